package serving

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A node must not remain the server of a volume whose hosts cannot log in there (docs/adr/final-refusals.md).

const (
	// storeCheckInterval is how often a node looks whether its catalog stores the leader's changes.
	storeCheckInterval = time.Second
	// On request, the leader keeps volumes away from a node for half a minute, so the node repeats the request every
	// requestInterval. Every requestRetry it checks whether the leader has changed, or the last request has failed.
	requestInterval = 10 * time.Second
	requestRetry    = 250 * time.Millisecond
)

// EvacuationConfig is what an Evacuation needs of its node.
type EvacuationConfig struct {
	Cluster interface {
		Leader() ids.Node
		CheckStore() (since time.Time, err error)
	}
	// StepsDown reports whether the node's port in the network has a fault.
	StepsDown func() bool
	// Serves reports whether the leader has delegated a volume to the node.
	Serves func() bool
	// ConfirmCurrent waits for the node to catch up with the leader, for as long as a login does.
	ConfirmCurrent func(context.Context) (isCurrent, hasLeader bool)
	// Request asks the leader to take the node's volumes back, and to delegate no others to it for a while.
	Request func(context.Context) error
}

// Evacuation hands a node's volumes back to the leader while the node has stepped down, or lags behind the leader.
// Its methods are safe for concurrent use.
type Evacuation struct {
	wake          chan struct{}
	hasHeldALogin atomic.Bool // a host has waited in vain for this node to catch up

	// These belong to the loop.
	lags     bool
	agreed   ids.Node // the leader that has last agreed to a request
	agreedAt time.Time
}

// NewEvacuation returns an Evacuation, whose Loop has to be run.
func NewEvacuation() *Evacuation { return &Evacuation{wake: make(chan struct{}, 1)} }

// Wake is called when the node may have stepped down.
func (e *Evacuation) Wake() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// NoteLag is called when a host has waited in vain for this node to catch up with a leader that answers. That finds
// each kind of lag, also one that the disk does not show.
func (e *Evacuation) NoteLag() {
	e.hasHeldALogin.Store(true)
	e.Wake()
}

// Loop returns the loop that asks the leader for the evacuation.
func (e *Evacuation) Loop(cfg EvacuationConfig) base.Loop {
	step := func(ctx context.Context) error {
		for {
			e.lags = e.isLagging(ctx, cfg)
			if !e.lags && !cfg.StepsDown() {
				return nil
			}

			e.requestIfDue(ctx, cfg)

			if !await.Sleep(ctx, requestRetry) {
				return nil
			}
		}
	}

	return base.Loop{Name: "evacuation", Every: storeCheckInterval, Wake: e.wake, Step: step}
}

// isLagging reports whether the node would refuse logins because it lags. A healthy node asks nobody.
func (e *Evacuation) isLagging(ctx context.Context, cfg EvacuationConfig) bool {
	_, fault := cfg.Cluster.CheckStore()

	switch {
	case e.hasHeldALogin.Swap(false) && cfg.Serves():
		return true
	case fault == nil && !e.lags:
		return false
	case fault != nil && (e.lags || !errors.Is(fault, cluster.ErrStalled)):
		return true
	}

	// A slow disk alone is no lag: the leader's may be just as slow, and a move would then hold the guests for long.
	isCurrent, hasLeader := cfg.ConfirmCurrent(ctx)
	if !hasLeader {
		return e.lags
	}

	return !isCurrent
}

func (e *Evacuation) requestIfDue(ctx context.Context, cfg EvacuationConfig) {
	leader := cfg.Cluster.Leader()
	if leader == e.agreed && time.Since(e.agreedAt) < requestInterval {
		return
	}

	if cfg.Request(ctx) == nil {
		e.agreed, e.agreedAt = leader, time.Now()
	}
}
