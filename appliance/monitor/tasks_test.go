package monitor

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// TestAllTasks: the list of all tasks also has copies of snapshots, flattens that wait, the work on deleted volumes,
// and the tasks of other subjects. The list for older programs has none of these.
func TestAllTasks(t *testing.T) {
	s := newSite(t)
	node2 := s.vm.Replicas[1]
	clone := Volume{Volume: s.vm, Missed: []controller.MissedStatus{{Node: node2.Node, Snapshots: 2, Left: 1 << 20}},
		Shown: api.Volume{Replicas: []api.Replica{{Node: "node1", Move: &api.PoolMove{To: "/ssd", State: "running"}}}}}
	clone.Flatten = true
	deleted := Volume{ID: ids.NewVolume(), Name: "gold", Hidden: &catalog.HiddenVolume{},
		Now: []health.Replica{{Place: node2, State: health.Unreachable}}}
	list := TaskList{State: s.State, Volumes: func(*catalog.State) []Volume { return []Volume{deleted, clone} },
		Subjects: func(*catalog.State) []task.Task {
			return []task.Task{{Kind: api.TaskRekey, Title: "change of keys", State: task.Running}}
		}}
	list.Propose = noQuorum
	all, _ := list.AllTasks(t.Context())
	var got []string
	for _, x := range all {
		if got = append(got, x.Kind+"|"+x.Volume+"|"+x.State+"|"+x.Title); x.Seconds >= 0 {
			t.Errorf("nobody knows how long this takes: %+v", x)
		}
	}
	if want := []string{
		"resync||waiting|resync of the deleted volume gold to node2",
		"move|vm1|running|move of vm1 to pool /ssd of node1",
		"snapshot-copy|vm1|running|copy of snapshots of vm1 to node2",
		"flatten|vm1|waiting|flatten of vm1",
		"rekey||running|change of keys",
	}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if basic, _ := list.list(t.Context(), false); len(basic) != 1 || basic[0].ID != all[1].ID || basic[0].Title != "" {
		t.Errorf("%+v", basic)
	}
}
