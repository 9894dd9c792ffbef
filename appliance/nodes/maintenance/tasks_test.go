package maintenance

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestTasks: a maintenance is a task from its beginning to its end.
func TestTasks(t *testing.T) {
	c := memcluster.New(t, memcluster.Shape{})
	c.Do(catalog.SetMaintenance{Node: c.Nodes[1].Self(), On: true})
	if all := Tasks(c.State()); len(all) != 1 || all[0].Node != "node2" || all[0].State != task.Running {
		t.Errorf("%+v", all)
	}
	c.Do(catalog.SetMaintenance{Node: c.Nodes[1].Self()})
	if all := Tasks(c.State()); len(all) > 0 {
		t.Errorf("after its end: %+v", all)
	}
}
