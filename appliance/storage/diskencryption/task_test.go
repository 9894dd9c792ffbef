package diskencryption

import (
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// The removal of a node makes all others change their keys, and one of them is off. Any node may lead next, so each
// must see from the catalog alone that the task goes on, until the absent node has returned and changed its keys.
func TestTaskWaitsForAnAbsentNodeUnderEachLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		w.Nodes[1].Kill()
		w.Do(catalog.RemoveNode{Node: w.Nodes[4].Self()})
		w.run()

		for i, m := range w.machines[:4] {
			if all := m.manager.Tasks(w.State()); len(all) != 1 || all[0].Ended || all[0].Stop != nil {
				t.Errorf("expected machine %d to list a task that cannot be cancelled, got %+v", i, all)
			}
		}

		if got := outcome(w.State(), task.Ref{}); got.Ended {
			t.Errorf("expected the task to go on while a node has its former keys, got %+v", got)
		}

		w.Nodes[1].Revive()
		w.finish()

		all := w.machines[2].manager.Tasks(w.State())
		if got := outcome(w.State(), task.Ref{}); len(all) > 0 || got.State != api.TaskDone {
			t.Errorf("expected the task to be done, got %+v and %+v", all, got)
		}
	})
}
