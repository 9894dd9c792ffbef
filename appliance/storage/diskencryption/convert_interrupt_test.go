package diskencryption

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestInterruptKeepsTheAddress: an admin who accepts that hosts wait has not accepted that they lose their storage.
func TestInterruptKeepsTheAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		leader := w.Nodes[0].Self()
		lock := w.State().DiskEncryption.NodeStatus[leader]
		lock.StateEncrypted = false
		w.Do(catalog.SetNodeEncryption{Node: leader, Lock: lock})
		st := *w.State()
		st.DiskEncryption.Interrupt = true
		f := health.Facts{State: &st, Leading: true, Leader: leader, Self: leader, Votes: 3}
		for _, n := range w.Nodes {
			f.Nodes = append(f.Nodes, health.Node{ID: n.Self(), Name: n.Name, Role: health.Storage, State: health.Alive,
				Votes: true, Machine: &health.Machine{}, Virtual: &health.VirtualView{Portal: "192.0.2.10:3260"}})
		}
		f.Nodes[1].Virtual.Portal = "192.0.2.20:3260"
		got := nextStep(f, nil)
		if !got.restart.IsZero() || !strings.Contains(got.heldUp, "lose their storage") || !got.needsAdmin {
			t.Errorf("%+v", got)
		}

		// Scripts wait for a node that is joining, but not for a disk that somebody has to replace.
		f.Nodes[1].Votes = false
		if got := nextStep(f, nil); got.heldUp == "" || got.needsAdmin {
			t.Errorf("beside a joining node: %+v", got)
		}
		f.Nodes[1].Pools = []health.Pool{{State: health.PoolFailed}}
		if got := nextStep(f, nil); got.heldUp == "" || !got.needsAdmin {
			t.Errorf("beside a failed pool: %+v", got)
		}
	})
}
