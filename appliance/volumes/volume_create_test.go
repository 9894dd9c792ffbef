package volumes

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func TestRegionOf(t *testing.T) {
	for size, want := range map[int64]int64{minVolume: 1 << 20, 32 << 30: 1 << 20, 32<<30 + 4096: 2 << 20,
		64 << 30: 2 << 20, 100 << 30: 4 << 20, maxVolume: 4 << 20} {
		if got := regionSizeFor(size); got != want {
			t.Errorf("a volume of %d bytes has regions of %d, not %d", size, got, want)
		}
	}
}

// TestEnoughNodes: an admin who asks for more replicas than there are nodes with a pool is told how many are possible.
func TestEnoughNodes(t *testing.T) {
	for _, x := range []struct {
		replicas, storage int
		want              string
	}{{1, 1, ""}, {2, 3, ""}, {2, 1, "--replicas 1 "}, {3, 2, "--replicas 2)"}, {2, 0, "pmsapp pool add"}} {
		err := checkEnoughNodes(x.replicas, x.storage)
		if (err == nil) != (x.want == "") || err != nil && !strings.Contains(err.Error(), x.want) {
			t.Errorf("%d replicas on %d nodes: %v", x.replicas, x.storage, err)
		}
	}
}

// TestIsAboutToReach: a call that places a replica waits for pools of which nothing is known yet, and for a moment for
// a node that has just started. It does not wait for pools that are offline.
func TestIsAboutToReach(t *testing.T) {
	up, first := controller.NodeStatus{Reachable: true}, controller.NodeStatus{}
	away, back := controller.NodeStatus{Err: "refused"}, controller.NodeStatus{Node: ids.Node{1}, Err: "refused"}
	opinions := map[ids.Node]cluster.Liveness{back.Node: cluster.Alive}
	for _, x := range []struct {
		other  controller.NodeStatus
		waited time.Duration
		want   bool
	}{{up, 0, false}, {away, 0, false}, {first, reconnectWait, true}, {back, 0, true}, {back, reconnectWait, false}} {
		if got := isAboutToReach([]controller.NodeStatus{up, x.other}, opinions,
			x.waited); got != x.want {
			t.Errorf("%+v after %v: %v", x.other, x.waited, got)
		}
	}
}

func TestPlacementWaitsForALeaderThatIsStillTakingOver(t *testing.T) {
	if !isAboutToReach(nil, nil, 0) {
		t.Error("expected a call to wait while the leader knows no nodes")
	}
}
