package nodes

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestKeyTask: a change of keys is a task, which names the nodes that it waits for.
func TestKeyTask(t *testing.T) {
	c := memcluster.New(t, memcluster.Shape{})
	if all := Tasks(c.State()); len(all) > 0 {
		t.Errorf("before the change: %+v", all)
	}
	c.Do(catalog.ChangeKeys{})
	all := Tasks(c.State())
	if len(all) != 1 || all[0].Kind != api.TaskRekey || !strings.Contains(all[0].Why, "node2") {
		t.Errorf("%+v", all)
	}
}
