package appliance

import (
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/target"
)

// refusalLimiter rate-limits the events about refused iSCSI logins.
type refusalLimiter struct {
	mu      sync.Mutex
	limiter targets.RefusalLimiter
}

// recordRefusedLogin records an event for a login that was refused.
func (n *node) recordRefusedLogin(l target.Login, err error) {
	for _, note := range n.hooks.LoginRefused {
		note(l)
	}

	if targets.IsNodeTarget(l.Target) || !n.targets.Refused(l, err) {
		return
	}
	n.refusals.mu.Lock()
	shouldReport := n.refusals.limiter.Allow(l.Initiator+" "+l.Target+" "+l.Remote.Addr().String(), time.Now())
	n.refusals.mu.Unlock()
	if !shouldReport {
		return
	}
	n.events.Add(event.Event{Kind: event.LoginRefused, Node: n.cluster.Self(), Args: targets.RefusalArgs(l, err)})
}
