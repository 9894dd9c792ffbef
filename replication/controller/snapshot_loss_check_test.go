package controller

import (
	"errors"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// cluster is the part of Core that the code for snapshots needs in these tests. All other methods panic.
type cluster struct {
	coreQueries
	away map[ids.Node]bool // out of reach
	lost map[ids.Node]bool // for so long that they count as lost
}

func (c *cluster) isFenced(p catalog.Place) bool     { return !c.away[p.Node] }
func (c *cluster) countsAsLost(p catalog.Place) bool { return c.lost[p.Node] }
func (c *cluster) isRemoving(ids.Node) bool          { return false }
func (c *cluster) isServed(ids.Volume) bool          { return true }

func (c *cluster) isLossAccepted(ids.Volume, catalog.Place) bool { return false }

// TestMayRemove: volume v has replicas on the nodes a and b. The replica on a may be removed if b has the snapshot.
// How certain that must be depends on the occasion.
func TestMayRemove(t *testing.T) {
	a, b := place("a.1"), place("b.1")
	for _, c := range []struct {
		name      string
		whole     string // the pools in which the catalog has the snapshot
		listed    string // the nodes whose replicas have listed their snapshot points
		unchecked string // those whose lists the catalog was not compared with yet
		damaged   string // those that have said that the snapshot is corrupt
		away      string
		lost      string
		why       string
		on        removalKind
		want      error
		wantText  string
	}{
		{name: "b has it", whole: "ab", listed: "ab", on: removalDue},
		{name: "a alone", whole: "a", listed: "ab", on: removalDue, want: ErrOnlyCopy, wantText: "monday"},
		{name: "b has not said so yet", whole: "ab", listed: "a", on: removalDue, want: ErrOnlyCopy},
		{name: "the catalog may be wrong about b", whole: "ab", listed: "ab", unchecked: "b", on: removalForReset,
			want: ErrOnlyCopy},
		{name: "but it is looked at again", whole: "ab", listed: "a", on: removalPlanned},
		{name: "b is away", whole: "ab", listed: "ab", away: "b", on: removalPlanned, want: ErrOnlyCopy},
		{name: "a copy of live data waits", whole: "ab", listed: "a", away: "b", on: removalForReset},
		{name: "b has it damaged", whole: "ab", listed: "ab", damaged: "b", on: removalForReset, want: ErrOnlyCopy},
		{name: "a is away", whole: "a", listed: "ab", away: "a", on: removalDue, want: ErrOnlyCopy,
			wantText: "out of reach"},
		{name: "a is lost", whole: "a", listed: "ab", away: "a", lost: "a", on: removalDue},
		{name: "damaged on a", whole: "a", listed: "ab", damaged: "a", on: removalDue},
		{name: "and a person asks", whole: "a", listed: "ab", damaged: "a", why: catalog.WhyAsked, on: removalPlanned,
			want: errCorruptSnapshots},
		{name: "or removes the node", whole: "a", listed: "ab", damaged: "a", on: removalOfNode,
			want: errCorruptSnapshots},
	} {
		t.Run(c.name, func(t *testing.T) {
			set := func(names string) map[ids.Node]bool {
				out := map[ids.Node]bool{}
				for _, n := range names {
					out[nodeID(string(n))] = true
				}
				return out
			}
			v := catalog.Volume{ID: volumeID("v"), Name: "v", Replicas: []catalog.Place{a, b}}
			x := catalog.Snapshot{ID: ids.New(), Volume: v.ID, Name: "monday"}
			core := NewCore(Default(), a.Node)
			core.view = &catalog.View{Volumes: []catalog.Volume{v},
				Snapshots: map[ids.Volume][]catalog.Snapshot{v.ID: {x}}}
			s := core.snapshots
			s.core, s.epoch = &cluster{away: set(c.away), lost: set(c.lost)}, 1
			for _, p := range v.Replicas {
				if set(c.whole)[p.Node] {
					list := core.view.Snapshots[v.ID]
					list[0].CompleteIn = append(list[0].CompleteIn, p.Pool)
				}
				i := &inventory{failingSince: -1}
				s.inventories[replicaKey{v.ID, p}] = i
				if set(c.listed)[p.Node] {
					i.state, i.points = pointsCurrent, []peer.SnapshotPoint{{ID: x.ID, Complete: true}}
					i.aligned = !set(c.unchecked)[p.Node]
				}
				if set(c.damaged)[p.Node] {
					i.corrupt = []ids.ID{x.ID}
				}
			}
			err := s.mayRemove(&v, a.Node, c.why, c.on)
			if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), c.wantText) {
				t.Errorf("%v, not %v", err, c.want)
			}
		})
	}
}
