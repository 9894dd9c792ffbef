package appliance

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// A node whose catalog is below catalog.Floor does not complete its start: it answers admins, and takes part in Raft,
// but runs no loop, serves no host, and answers no call of another node. See "The floor" in internal/catalog/DESIGN.md.

// These are the times after which a waiting node first logs for whom it waits, and then repeats it.
const (
	floorLogDelay    = 5 * time.Second
	floorLogInterval = time.Minute
)

// awaitFloor waits until the catalog is at the floor. It returns false if ctx ends first.
func (n *node) awaitFloor(ctx context.Context) bool {
	due := time.NewTimer(floorLogDelay)
	defer due.Stop()

	for {
		select {
		case <-n.lead.atFloor:
			return true
		case <-ctx.Done():
			return false
		case <-due.C:
		}

		if err := n.refuseBelowFloor(); err != nil {
			n.log.Error("this node serves nothing", "err", err)
		}
		due.Reset(floorLogInterval)
	}
}

// refuseBelowFloor returns an error that says for whom the node waits, if it knows its catalog to be below the floor.
// Clients repeat a call after that error, so they do not notice the moments before a raise.
func (n *node) refuseBelowFloor() error {
	wait := n.admin.FloorWait()
	if wait == nil {
		return nil
	}

	return api.Errorf(api.ErrNoLeader, wait.Advice(), "%s", wait.Reason())
}
