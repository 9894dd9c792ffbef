// Package catalogcheck compares the catalogs of the nodes, and records which of them differ. See DESIGN.md.
package catalogcheck

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Cluster is the part of *cluster.Cluster that a Checker needs.
type Cluster interface {
	calls.Cluster
	RecordStates() uint64
	RecordedState(ctx context.Context, index uint64) (*catalog.State, error)
	StopRecording()
}

// Config has what a Checker works with.
type Config struct {
	Cluster Cluster
	Release string                             // of this program; only nodes with the same one compare
	Words   func(context.Context) notify.Words // phrases the events of the warning
	Log     *slog.Logger
}

// Checker compares the catalogs while its node leads, and answers the leader otherwise. Its methods are safe for
// concurrent use.
type Checker struct {
	Config
	turn  chan struct{} // holds a token during a comparison; capacity 1
	held  heldState
	trees treeCache
}

// New makes a Checker.
func New(c Config) *Checker { return &Checker{Config: c, turn: make(chan struct{}, 1)} }

// Register implements subject.Subject.
func (c *Checker) Register(r *subject.Registry) {
	r.AddCalls(api.Bind(api.CompareCatalogsEndpoint,
		func(ctx context.Context, _ api.Input[api.None, api.None]) (api.CatalogComparison, error) {
			return c.Compare(ctx)
		}))
	r.AddLoops(c.loop())
	c.registerRPC(r)
}

const (
	// checkInterval is the time between two comparisons. A comparison that fails is repeated after retryInterval.
	checkInterval = 30 * time.Minute
	retryInterval = 5 * time.Minute
	// tick is how often the leader looks whether one is due. It also keeps the first one away from the take-over.
	tick = time.Minute
)

// loop compares the catalogs at intervals, and soon after the leader or the running nodes have changed.
func (c *Checker) loop() base.Loop {
	var (
		due      time.Time
		compared string // the running nodes at the last comparison
	)

	step := func(ctx context.Context) error {
		running := c.describeRunningNodes()
		if running == compared && time.Now().Before(due) {
			return nil
		}

		compared, due = running, time.Now().Add(retryInterval)

		return c.withComparison(ctx, func(round *comparison) {
			if !round.hasFailures {
				due = time.Now().Add(checkInterval)
			}
		})
	}

	return base.Loop{Name: "catalog-check", Every: tick, While: base.Leading(c.Cluster), Step: step,
		Begin: func() { compared = "" }}
}

func (c *Checker) describeRunningNodes() (text string) {
	opinions := c.Cluster.Liveness()
	for _, n := range calls.Nodes(c.Cluster.State()) {
		text += fmt.Sprintln(n.ID, n.Release, calls.IsDead(opinions, n.ID))
	}

	return text
}

// Compare compares the catalogs now, records the verdict, and says what differs. Only the leader may call it.
func (c *Checker) Compare(ctx context.Context) (result api.CatalogComparison, err error) {
	err = c.withComparison(ctx, func(round *comparison) { result = round.report(ctx) })

	return result, err
}

// withComparison compares the catalogs and records the verdict. Then it calls use, while the nodes still hold the
// compared states.
func (c *Checker) withComparison(ctx context.Context, use func(*comparison)) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return api.Errorf(api.ErrConflict.For(api.ReasonInProgress),
			"repeat the command later", "another comparison is still running")
	}

	round := c.newComparison()
	defer round.release(ctx)

	if err := round.collect(ctx); err != nil {
		return err
	}

	if err := c.record(ctx, round); err != nil {
		return err
	}

	use(round)

	return nil
}
