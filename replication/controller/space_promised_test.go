package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const promisedVolumeSize = 40 << 30

// leaderOfFiveNodes leads nodes with one pool each, and returns the space of these. The first two are a little larger.
func leaderOfFiveNodes(t *testing.T, change func(*world)) (*Core, []Space) {
	w := newWorld()

	var space []Space
	for i, name := range []string{"a", "b", "c", "d", "e"} {
		w.addNode(name, false, name+".1")
		size := int64(1000-i/2) << 30
		space = append(space, Space{Node: nodeID(name), Pool: poolID(name + ".1"), Size: size, Free: size})
	}
	change(w)

	s := &script{t: t, w: w, live: make(map[ids.Node]uint64)}
	for _, line := range []string{"core a", "lead", "commit", "open a b c d e"} {
		words := strings.Fields(line)
		s.do(words[0], words[1:])
	}

	return s.c, space
}

func expectEvenSpread(t *testing.T, replicas map[ids.Node]int, nodes int) {
	t.Helper()

	counts := slices.Collect(maps.Values(replicas))
	if len(counts) != nodes || slices.Max(counts)-slices.Min(counts) > 1 {
		t.Errorf("expected %d nodes whose replicas differ by at most one, got %v", nodes, counts)
	}
}

// All requests carry the same figures, as when a script creates its volumes at once.
func TestNewVolumesSpreadByWhatWasPromised(t *testing.T) {
	for _, isCommitted := range []bool{false, true} {
		c, space := leaderOfFiveNodes(t, func(*world) {})
		replicas := map[ids.Node]int{}

		for i := range 40 {
			v := catalog.Volume{ID: ids.Volume{byte(i + 1)}, Size: promisedVolumeSize}
			places, err := c.placesForNew(&CreateVolume{Volume: v, Replicas: 2, Space: space})
			if err != nil {
				t.Fatal(err)
			}

			v.Replicas = places
			for _, p := range places {
				replicas[p.Node]++
			}

			if isCommitted {
				view := *c.view
				view.Volumes = append(slices.Clone(view.Volumes), v)
				c.view = &view
			} else {
				c.current.creating = append(c.current.creating, &volumeCreation{volume: v})
			}
		}

		expectEvenSpread(t, replicas, 5)
	}
}

func TestSecondCopiesSpreadBesideThePreferredNode(t *testing.T) {
	c, space := leaderOfFiveNodes(t, func(*world) {})
	space[4].Preferred = true
	second := map[ids.Node]int{}

	for i := range 20 {
		v := catalog.Volume{ID: ids.Volume{byte(i + 1)}, Size: promisedVolumeSize}
		v.Replicas, _ = c.placesForNew(&CreateVolume{Volume: v, Replicas: 2, Space: space})
		if len(v.Replicas) != 2 || v.Replicas[0].Node != nodeID("e") {
			t.Fatalf("expected the first copy on the preferred node, got %v", v.Replicas)
		}

		second[v.Replicas[1].Node]++
		c.current.creating = append(c.current.creating, &volumeCreation{volume: v})
	}

	expectEvenSpread(t, second, 4)
}

// Rebuilds and drains choose their places by the same function.
func TestDrainSpreadsEmptyVolumes(t *testing.T) {
	c, space := leaderOfFiveNodes(t, func(w *world) {
		for i := range 9 {
			w.addVolume(fmt.Sprint("v", i), "a.1", "b.1")
			find(w.view, volumeID(fmt.Sprint("v", i))).Size = promisedVolumeSize
		}
		w.drain("b", true)
	})

	sizes := CopySizes{}
	for _, v := range c.view.Volumes {
		sizes[v.ID] = c.copySize(&catalog.Volume{Size: 1})
	}
	c.spaceReported(SpaceReported{Space: space, Sizes: sizes})

	replicas := map[ids.Node]int{}
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		if !c.beginReplicaMove(c.current.vols[tv.ID], tv) {
			t.Fatalf("expected a move of %s, got none", tv.Name)
		}

		c.current.gettingReplica[tv.ID] = true
		replicas[c.current.vols[tv.ID].change.request.place.Node]++
	}

	expectEvenSpread(t, replicas, 3)
}

// A restore of a site creates all its volumes before any has data.
func TestRestoredVolumesDoNotCrowdOntoSmallSSD(t *testing.T) {
	c, space := leaderOfFiveNodes(t, func(*world) {})
	space = space[:2]
	space[0].Class, space[0].Size, space[0].Free = catalog.SSD, 128<<30, 128<<30
	space[1].Class = catalog.HDD

	var got []ids.Node
	for i := range 4 {
		v := catalog.Volume{ID: ids.Volume{byte(i + 1)}, Size: promisedVolumeSize, Restoring: &catalog.RestoreState{}}

		places, err := c.placesForNew(&CreateVolume{Volume: v, Replicas: 1, Space: space})
		if err != nil {
			t.Fatal(err)
		}

		v.Replicas, got = places, append(got, places[0].Node)
		c.current.creating = append(c.current.creating, &volumeCreation{volume: v})
	}

	if ssd, hdd := nodeID("a"), nodeID("b"); !slices.Equal(got, []ids.Node{ssd, ssd, ssd, hdd}) {
		t.Errorf("expected three volumes on the SSD and the last on the hard disk, got %v", got)
	}
}
