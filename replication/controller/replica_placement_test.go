package controller

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// TestPlaceError: if there is no place for a replica, the error names what rules out each pool.
func TestPlaceError(t *testing.T) {
	w := newWorld()
	w.addNode("a", false, "a.1")
	w.addNode("b", false, "b.1")
	w.addNode("c", false, "c.1")
	s := &script{t: t, w: w, live: make(map[ids.Node]uint64)}
	for _, l := range []string{"core a", "lead", "commit", "open a b"} {
		f := strings.Fields(l)
		s.do(f[0], f[1:])
	}
	place := func(node string) catalog.Place {
		return catalog.Place{Node: nodeID(node), Pool: poolID(node + ".1")}
	}
	tv := &catalog.Volume{Replicas: []catalog.Place{place("a")}}
	_, err := s.c.placeToAdd(tv, &AddReplica{Space: []Space{
		{Node: nodeID("a"), Pool: poolID("a.1"), Free: mib},
		{Node: nodeID("b"), Pool: poolID("b.1")},
		{Node: nodeID("c"), Pool: poolID("c.1"), Free: mib},
	}})
	var why *PlaceError
	if !errors.As(err, &why) || !errors.Is(err, ErrNoPlace) {
		t.Fatal(err)
	}
	if want := "not enough storage nodes with free space: node a has one, node b has no free space, " +
		"node c cannot be reached, or its pool"; err.Error() != want {
		t.Errorf("got %q", err)
	}
	if d := cmp.Diff([]placing.Refusal{
		{Place: place("a"), Why: placing.NodeHasReplica, Free: mib},
		{Place: place("b"), Why: placing.PoolTooFull},
		{Place: place("c"), Why: placing.PoolOffline, Free: mib},
	}, why.Refused); d != "" {
		t.Error(d)
	}
}

// TestSitesAgree: those who foresee a move from the status, as package admin does, name the node that the controller
// chooses, and none if it finds no place. Volume v has replicas on a and b, and c has the pools c.1 and c.2.
func TestSitesAgree(t *testing.T) {
	remains := func(w *world) { find(w.view, volumeID("v")).Retired = []catalog.Place{place("c.1")} }
	for _, x := range []struct {
		name, before string // before is a line of the script
		change       func(*world)
		free         []int64 // in c.1 and c.2; -1: the pool does not work
		why          placing.Obstacle
		foreseen     string
	}{
		{name: "there is room", free: []int64{0, mib}, foreseen: "room"},
		{name: "there is too little", free: []int64{0, mib - 1}, why: placing.PoolTooFull, foreseen: "full"},
		{name: "no pool works", free: []int64{-1, -1}, why: placing.PoolOffline, foreseen: "waits"},
		{name: "the node is drained", change: func(w *world) { w.drain("c", true) }, free: []int64{mib, mib},
			why: placing.PoolDraining, foreseen: "none"},
		{name: "the node has another copy", before: "copy v c.1 L2 1048576", free: []int64{mib, mib},
			why: placing.NodeHasForeign, foreseen: "none"},
		{name: "the node has remains on a disk that fails", change: remains, free: []int64{-1, mib},
			why: placing.NodeHasRemains, foreseen: "waits"},
		{name: "the disk with the remains is lost", before: "absent c.1", change: remains, free: []int64{-1, mib},
			foreseen: "room"},
	} {
		t.Run(x.name, func(t *testing.T) {
			w := newWorld()
			w.addNode("a", false, "a.1")
			w.addNode("b", false, "b.1")
			w.addNode("c", false, "c.1", "c.2")
			w.addVolume("v", "a.1", "b.1")
			if x.change != nil {
				x.change(w)
			}
			s := &script{t: t, w: w, live: make(map[ids.Node]uint64)}
			for _, l := range []string{x.before, "core a", "lead", "commit", "open a b c"} {
				if f := strings.Fields(l); len(f) > 0 {
					s.do(f[0], f[1:])
				}
			}
			v, space := find(w.view, volumeID("v")), []Space{}
			for i, pool := range []string{"c.1", "c.2"} {
				if x.free[i] >= 0 {
					space = append(space, Space{Node: nodeID("c"), Pool: poolID(pool), Free: x.free[i]})
				}
			}
			goal := placing.NewReplicas{Volume: v, Size: placing.CopySize{Full: v.Size}, Nodes: []ids.Node{nodeID("c")}}
			places, refusal := s.c.place(goal, space)
			refused := refusal.Refused
			if len(places) == 0 && refused[len(refused)-1].Why != x.why || len(places) > 0 && x.why != "" {
				t.Errorf("the controller chooses %v, and refuses %+v", places, refused)
			}
			o := placing.Cluster{View: w.view, Pools: space, Report: s.c.Status().NodeReport}.Predict(goal)
			foreseen := map[string]bool{"room": len(o.Eligible) > 0, "full": len(o.Full) > 0,
				"waits": len(o.Unavailable) > 0,
				"none":  o.None()}
			if !foreseen[x.foreseen] || foreseen["room"] != (len(places) > 0) {
				t.Errorf("the controller chooses %v, and the outlook is %+v", places, o)
			}
		})
	}
}
