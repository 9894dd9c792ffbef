package replicatls

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestTasks: a switch is a task until the leader has taken over again.
func TestTasks(t *testing.T) {
	c := memcluster.New(t, memcluster.Shape{})
	for _, to := range []string{"unencrypted", "encrypted"} {
		c.Do(catalog.SetReplicaTLS{Encrypt: to == "encrypted"})
		if all := Tasks(c.State()); len(all) != 1 || !strings.Contains(all[0].Title, "to "+to) {
			t.Errorf("to %s: %+v", to, all)
		}
		c.Elect(c.Nodes[0])
		if all := Tasks(c.State()); len(all) > 0 {
			t.Errorf("after the take-over: %+v", all)
		}
	}
}
