package catalog

import (
	"maps"
	"reflect"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// HasSameConfiguration tells whether two states agree in all that a node uses without a leader: who has access, which
// nodes and volumes there are, and the settings. A restart must not take back a change of these (cluster/DESIGN.md).
func (s *State) HasSameConfiguration(was *State) bool {
	return len(s.Volumes) == len(was.Volumes) && s.hasSameSnapshotExports(was) &&
		reflect.DeepEqual(s.configuration(), was.configuration())
}

// configuration returns the state without what changes during failovers, the I/O of hosts and background work. The
// exceptions are listed, so that a new field counts as configuration.
func (s *State) configuration() *State {
	c := *s
	c.Index, c.Epoch, c.Leader, c.Homes = 0, 0, ids.Node{}, nil
	c.Volumes, c.Trash, c.Deleted, c.PendingPurges, c.Snapshots, c.Trees = nil, nil, nil, nil, nil, nil
	c.Reservations, c.Outcomes, c.LUNHistory, c.TargetHistory = nil, nil, LUNHistory{}, TargetHistory{}
	c.Events, c.Audit, c.Requests, c.Calls, c.ExpiryClock = nil, AuditLog{}, nil, nil, 0
	c.Receivers, c.Alarms, c.Connectors, c.Repairs = nil, nil, nil, nil
	c.Schedules, c.Repositories, c.PoolMoves, c.Removals = nil, nil, nil, nil
	c.Tasks, c.Mutes, c.Order = TaskLog{}, nil, VolumeOrder{}

	c.Pairing = Pairing{Demotion: s.Pairing.Demotion, Unconfirmed: s.Pairing.Unconfirmed,
		Switched: s.Pairing.Switched, Primary: s.Pairing.Primary}
	if invitation := s.Pairing.Invitation; invitation != nil {
		c.Pairing.Invitation = &Invitation{Digest: invitation.Digest, Token: invitation.Token,
			Volumes: invitation.Volumes}
	}

	return &c
}

func (s *State) hasSameSnapshotExports(was *State) bool {
	if hasSameBytes(&s.Snapshots, &was.Snapshots) {
		return true
	}

	return maps.Equal(s.exportsOfChangedSnapshots(was), was.exportsOfChangedSnapshots(s))
}

// exportsOfChangedSnapshots returns the exports in the lists of snapshots that the other state does not share. An
// export is never changed in place, so its address identifies it.
func (s *State) exportsOfChangedSnapshots(other *State) map[*SnapshotExport]bool {
	exports := map[*SnapshotExport]bool{}
	for volume, list := range s.Snapshots {
		if IsSameList(list, other.Snapshots[volume]) {
			continue
		}

		for i := range list {
			if list[i].Export != nil {
				exports[list[i].Export] = true
			}
		}
	}

	return exports
}
