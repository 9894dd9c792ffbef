package exports

import (
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// SnapshotUnit returns the id of the logical unit through which hosts read a snapshot. It is the snapshot's id,
// converted to the type of volume ids.
func SnapshotUnit(x catalog.Snapshot) ids.Volume { return ids.Volume(x.ID) }

// snapshotGroup returns the port group of the node through which hosts read the snapshots of a volume. That is the
// leader, whichever node serves the volume itself. It returns 0 if no node serves the volume.
func snapshotGroup(s *catalog.State, v catalog.Volume) uint16 {
	if s.ServerOf(v).IsZero() {
		return 0
	}
	return s.Nodes[s.Leader].Group
}

// Snapshots returns the snapshots that hosts can read. A snapshot is left out if it is exported to a host that does
// not exist any more, or to the hosts of a volume that is not exported any more.
func Snapshots(s *catalog.State) (out []targets.Export) {
	for _, x := range s.SnapshotExports() {
		v, rules := s.Volumes[x.Volume], s.SnapshotRules(x)
		if v.IsSuspended() || len(rules) == 0 {
			continue
		}
		g := Geometry(v)
		g.Size, g.Padding = x.Size, x.Padding
		e := targets.Export{LUN: targets.DefaultLUN, ReadOnly: true, Volume: SnapshotUnit(x),
			Name: v.Name + "@" + x.Name, Target: x.Export.Target, Geometry: g, Access: snapshotGroup(s, v),
			SolidState: isSolidState(s, v), Index: s.Index}
		use := s.SnapshotTarget(x)
		e.Reused, e.Openers = use.Reused, openers(use.Openers)
		out = append(out, withRules(s, e, rules))
	}
	return out
}
