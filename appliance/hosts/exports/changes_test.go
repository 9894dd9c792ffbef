package exports

import (
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestAreSame: AreSame is true after the changes that do not alter the targets, and false after the others.
func TestAreSame(t *testing.T) {
	leader, server, id := ids.NewNode(), ids.NewNode(), ids.NewVolume()
	set := []catalog.Place{{Node: leader}, {Node: server}}
	was := &catalog.State{Epoch: 5, Leader: leader,
		Nodes: map[ids.Node]catalog.Node{leader: {Group: 3}, server: {Group: 4}},
		Volumes: map[ids.Volume]catalog.Volume{id: {ID: id, Name: "v", LastServed: 4, ServedBy: server, Server: server,
			InSync: set}},
		Classes: map[ids.Pool]catalog.PoolClass{{}: {Class: catalog.SSD}},
		Exports: map[ids.Volume]catalog.Export{id: {Volume: id}}}
	snapshot := func(e *catalog.SnapshotExport) map[ids.Volume][]catalog.Snapshot {
		return map[ids.Volume][]catalog.Snapshot{id: {{ID: ids.New(), Volume: id, Export: e}}}
	}
	type (
		state  = catalog.State
		volume = catalog.Volume
	)
	for name, change := range map[string]func(*state, *volume){
		"an event":                   func(s *state, _ *volume) { s.Events = []catalog.Event{{}} },
		"a note":                     func(_ *state, v *volume) { v.Note = "x" },
		"a member leaves":            func(_ *state, v *volume) { v.InSync, v.Version = set[1:], 2 },
		"the presumed server leaves": func(_ *state, v *volume) { v.InSync, v.Version = set[:1], 2 },
		"a volatile member":          func(_ *state, v *volume) { v.Volatile = []catalog.VolatileMember{{}} },
		"a replica on an SSD":        func(_ *state, v *volume) { v.Replicas = set[:1] },
		"a new name":                 func(_ *state, v *volume) { v.Name = "w" },
		"a snapshot":                 func(s *state, _ *volume) { s.Snapshots = snapshot(nil) },
		"an exported snapshot":       func(s *state, _ *volume) { s.Snapshots = snapshot(&catalog.SnapshotExport{}) },
		"the export ends":            func(s *state, _ *volume) { s.Exports = nil },
	} {
		now, v := *was, was.Volumes[id]
		change(&now, &v)
		now.Volumes = map[ids.Volume]catalog.Volume{id: v}
		want := reflect.DeepEqual(VolumeTargets(was), VolumeTargets(&now)) && len(Snapshots(&now)) == 0
		if AreSame(was, &now) != want || AreSame(&now, was) != want {
			t.Errorf("%s: AreSame is not %v", name, want)
		}
	}
}
