package appliance

import (
	"context"
	"sync"

	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// coldStart delays the first take-over after a start of the whole site, while the standby site is asked whether it was
// promoted. Hosts wait meanwhile, as they do during an election.
type coldStart struct {
	mu     sync.Mutex // guards cancel, and is held while the take-over is started
	cancel context.CancelFunc
	work   panicguard.Group
}

// askStandbyThenLead tells the controller that this node leads, once the standby has answered or its time is over.
func (l *leadership) askStandbyThenLead() {
	n, c := l.node, &l.coldStart

	c.mu.Lock()
	defer c.mu.Unlock()

	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.work.Go(func() {
		if err := n.extensions.Standby.AskAtStart(ctx); err != nil && ctx.Err() == nil {
			n.log.Error("the paired volumes are served, although the standby site may have been promoted", "err", err)
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		if ctx.Err() == nil {
			n.controller.LeadFirst()
		}
	})
}

// abandon makes sure that a delayed take-over does not begin any more.
func (c *coldStart) abandon() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.cancel != nil {
		c.cancel()
	}
}

func (c *coldStart) close() {
	c.abandon()
	c.work.Wait()
}
