package controller

import (
	"fmt"
	"maps"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// clones executes the commands of golden scripts that are about clones:
//
//	gold v a.1 b.1        volume v has the snapshot gold, whole in these pools
//	clone c v 2 [OTHER]   somebody asks for c, a clone of gold with 2 replicas, or of a snapshot that does not exist
//	made c a.1 v          a replica of c, made as a clone of gold, is in the pool a.1, whatever the catalog says
//	refused               the node refuses the oldest command: it does not have, or still needs, the source
//	flatten c [stop]      somebody asks to flatten c, or to stop that
//	flattened c [left]    the mirror has flattened c, except for some bytes that nobody can read
//	filled c a.1          the replica of c in the pool a.1 has forgotten its source
//	erase v               admins purge v, which is hidden
//	unlisted v            the catalog does not list any snapshot of v any more
func (s *script) clones(cmd string, a []string) {
	switch cmd {
	case "gold":
		v := s.w.change()
		x := catalog.Snapshot{ID: ids.ID(volumeID("gold")), Volume: volumeID(a[0]), Name: "gold", Size: mib,
			Lineage: v.Lineage, Index: v.Index}
		for _, p := range a[1:] {
			x.CompleteIn = append(x.CompleteIn, poolID(p))
		}
		v.Snapshots = maps.Clone(v.Snapshots)
		if v.Snapshots == nil {
			v.Snapshots = map[ids.Volume][]catalog.Snapshot{}
		}
		v.Snapshots[x.Volume] = []catalog.Snapshot{x}
		s.w.view = v
	case "clone":
		s.req++
		tv := cloneOf(a[0], a[1])
		if len(a) > 3 {
			tv.Source.Snapshot = ids.ID(volumeID(a[3]))
		}
		ev := CloneVolume{Request: s.req, Volume: tv, Space: s.space()}
		fmt.Sscan(a[2], &ev.Replicas)
		s.step(ev)
	case "made":
		tv := cloneOf(a[0], a[2])
		s.w.pool(place(a[1])).put(specOf(&tv, place(a[1])))
	case "refused":
		s.step(CommandDone{ID: next(s, &s.cmds).(Command).ID, Err: peer.ErrNoSource})
	case "flatten":
		s.req++
		s.step(FlattenVolume{Request: s.req, Volume: volumeID(a[0]), Stop: len(a) > 1})
	case "flattened":
		ev := FlattenEnded{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch}
		if len(a) > 1 {
			ev.Status.Left = map[string]int64{"left": 4096}[a[1]]
			ev.Err = map[string]error{"stopped": mirror.ErrStopped, "full": peer.ErrNoSpace}[a[1]]
		}
		s.step(ev)
	case "filled":
		s.w.pool(place(a[1])).replica(volumeID(a[0])).Spec.Source = peer.CloneSource{}
	case "unlisted":
		s.w.view = s.w.change()
		s.w.view.Snapshots = nil
		s.step(ViewChanged{View: s.w.view})
	case "erase":
		s.w.view = s.w.change()
		find(s.w.view, volumeID(a[0])).Hidden = &catalog.HiddenVolume{Purged: true}
		s.step(ViewChanged{View: s.w.view})
	}
}

// cloneOf returns a new volume that is a clone of the snapshot gold of v.
func cloneOf(c, v string) catalog.Volume {
	return catalog.Volume{ID: volumeID(c), Lineage: lineageID("L" + c), Name: c, Size: mib, Region: mib, Logical: 512,
		Source: &catalog.CloneSource{Volume: volumeID(v), Snapshot: ids.ID(volumeID("gold")), Size: mib}}
}

func showSource(s peer.Spec) string {
	if s.Source.IsZero() {
		return ""
	}
	return " as " + name(s.Source.Point)
}

func showClones(p catalog.Body) (string, bool) {
	switch p := p.(type) {
	case catalog.EndSource:
		return fmt.Sprintf("EndSource epoch %d %s@%d", p.Epoch, name(p.Volume), p.Version), true
	}
	return "", false
}
