package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestUnencryptedPools: each way in which the controller chooses a pool follows placement.EncryptionRule. Volume v has
// encrypted replicas on a and b. The pools a.2 and c.1 are unencrypted, and have the most space. c.2 is encrypted.
func TestUnencryptedPools(t *testing.T) {
	first := func(all []catalog.Place, _ error) catalog.Place { return append(all, catalog.Place{})[0] }
	add := func(ev AddReplica) func(*Core, *catalog.Volume, []Space) catalog.Place {
		return func(c *Core, v *catalog.Volume, space []Space) catalog.Place {
			ev.Space = space
			p, _ := c.placeToAdd(v, &ev)
			return p
		}
	}
	byItself := func(how func(*Core, *vol, *catalog.Volume) bool) func(*Core, *catalog.Volume, []Space) catalog.Place {
		return func(c *Core, v *catalog.Volume, _ []Space) catalog.Place {
			how(c, c.current.vols[v.ID], v)
			if c.current.vols[v.ID].change.request == nil {
				return catalog.Place{}
			}
			return c.current.vols[v.ID].change.request.place
		}
	}
	for _, x := range []struct {
		name, open   string
		change       func(*world)
		choose       func(*Core, *catalog.Volume, []Space) catalog.Place
		withoutSpace string // what is chosen if c.2 is too small; with space it is always c.2
	}{
		{"a new volume", "a b c", nil, func(c *Core, _ *catalog.Volume, space []Space) catalog.Place {
			return first(c.placesForNew(&CreateVolume{Volume: catalog.Volume{Size: mib}, Replicas: 1, Space: space,
				On: []ids.Node{nodeID("c")}}))
		}, "c.1"},
		{"a further replica", "a b c", nil, add(AddReplica{}), "c.1"},
		{"a move by an admin", "a b c", nil, add(AddReplica{Instead: nodeID("b")}), ""},
		{"the replacement of a dead node", "a c", nil, add(AddReplica{Instead: nodeID("b")}), "c.1"},
		{"a drain", "a b c", func(w *world) { w.drain("b", true) }, byItself((*Core).beginReplicaMove), ""},
		{"the drain of a dead node", "a c", func(w *world) { w.drain("b", true) }, byItself((*Core).beginReplicaMove),
			"c.1"},
		{"a missing replica", "a b c", func(w *world) { find(w.view, volumeID("v")).Wanted = 3 },
			byItself(func(c *Core, v *vol, tv *catalog.Volume) bool {
				c.autoMoves.missing[tv.ID] = c.now - missingPause
				return c.addMissing(v, tv)
			}), "c.1"},
	} {
		for spare, want := range map[int64]string{2 * mib: "c.2", 0: x.withoutSpace} {
			w := newWorld()
			w.addNode("a", false, "a.1", "a.2")
			w.addNode("b", false, "b.1")
			w.addNode("c", false, "c.1", "c.2")
			w.addVolume("v", "a.1", "b.1")
			find(w.view, volumeID("v")).Wanted, w.view.UnencryptedPools = 2, []ids.Pool{poolID("a.2"), poolID("c.1")}
			if x.change != nil {
				x.change(w)
			}
			s := &script{t: t, w: w, live: make(map[ids.Node]uint64)}
			for _, l := range []string{"core a", "lead", "commit", "open " + x.open} {
				f := strings.Fields(l)
				s.do(f[0], f[1:])
			}
			var space []Space
			for pool, free := range map[string]int64{"a.2": 99 * mib, "c.1": 99 * mib, "c.2": spare} {
				space = append(space, Space{Node: place(pool).Node, Pool: poolID(pool), Free: free})
			}
			s.c.spaceReported(SpaceReported{Space: space})
			v := find(w.view, volumeID("v"))
			if got := x.choose(s.c, v, space); got.Pool.IsZero() != (want == "") || want != "" && got != place(want) {
				t.Errorf("%s with %d bytes free: got %q, want %q", x.name, spare, name(got.Pool), want)
			}
			if has, _ := s.c.hasSpaceOnSameNode(v, place("a.1")); has {
				t.Errorf("%s: a replica would move to the plain pool of its node", x.name)
			}
		}
	}
}
