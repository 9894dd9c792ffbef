package recovery

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func TestPreviewReportsWhichRecordKeepsAVolumeWaiting(t *testing.T) {
	place := func(n byte) []catalog.Place { return []catalog.Place{{Node: ids.Node{n}, Pool: ids.Pool{n}}} }

	// node3 has rejoined, so its id is not the one in the records.
	rejoined := catalog.Node{ID: ids.Node{33}, Name: "node3", Pools: []catalog.Pool{{ID: ids.Pool{3}}}}
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{rejoined.ID: rejoined}}

	type replica = controller.ForceCandidate
	for want, change := range map[string]func(*replica){
		"were not all in sync":                       func(k *replica) { k.InSyncWith, k.Absent = nil, place(2) },
		"on node3 is on record, but was not found":   func(k *replica) { k.Missing = place(3) },
		"on node3 is on record; that is harmless if": func(k *replica) { k.Absent = place(3) },
		"a further replica on an unknown node":       func(k *replica) { k.Absent = place(4) },
	} {
		v := verdict{volume: catalog.Volume{Name: "v", Foreign: true}}
		for n := range byte(2) {
			v.replicas = append(v.replicas, replica{Place: place(n + 1)[0], InSync: true, Fenced: true, Restored: true,
				InSyncWith: place(2 - n)})
		}
		change(&v.replicas[0])
		_, v.objection = controller.AgreedReplica(&v.volume, v.replicas, true)

		got := leftVolume(st, v).Why
		if !strings.Contains(got, want) {
			t.Errorf("expected a reason with %q, got %q", want, got)
		}
	}
}
