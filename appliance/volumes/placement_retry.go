package volumes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Every call that needs a place for a new replica goes through placeWithRetry. The retry covers a race: the status may
// show all nodes as alive a moment before the leader has a session with each of them. A script that has waited for that
// status must not be refused.

const (
	// firstSessionWait is how long placeWithRetry waits for a node that a new leader has not reached yet.
	firstSessionWait = 10 * time.Second
	// reconnectWait is how long the call waits for a node that gossip reports as alive, but whose session with the
	// leader has broken.
	reconnectWait = 4 * time.Second
)

// placeWithRetry calls the function create with the present space of the pools. If that function finds no pool for a
// replica, placeWithRetry retries as long as the leader is still connecting to further nodes, for at most
// firstSessionWait.
func (b *Backend) placeWithRetry(ctx context.Context, size int64, over bool,
	create func([]controller.Space) error) (err error) {
	began := time.Now()
	await.Within(ctx, firstSessionWait, func() bool {
		early := isAboutToReach(b.Controller.NodeStatuses(), b.Cluster.Liveness(), time.Since(began))
		err = create(b.Storage.SpaceFor(ctx, size, over))
		return !early || !errors.Is(err, controller.ErrNoPlace)
	})
	return err
}

// isAboutToReach tells whether a call should keep waiting for a node with which the leader has no session. It should if
// the leader is still opening its first session with that node, or if the node has probably just started. The parameter
// waited is how long the call has waited so far. A leader that is still taking over knows no nodes yet.
func isAboutToReach(nodes []controller.NodeStatus, opinions map[ids.Node]cluster.Liveness, waited time.Duration) bool {
	return len(nodes) == 0 || slices.ContainsFunc(nodes, func(x controller.NodeStatus) bool {
		opinion, isKnown := opinions[x.Node]
		return !x.Reachable && (x.Err == "" || isKnown && opinion == cluster.Alive && waited < reconnectWait)
	})
}
