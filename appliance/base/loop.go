package base

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Loop describes work that a node does in the background. A Runner calls its function Step.
//
// A run is one period in which the loop is active, and calls Step repeatedly. A run begins when the node has started
// and While holds. It ends when While stops holding, when the node stops, or when a step panics. Begin, Step and End
// are called by one goroutine, so they can share variables without a lock.
type Loop struct {
	// Name is what events and pmsapp support call the loop. It is unique on a node.
	Name string
	// Every is the interval between calls of Step, and a signal on Wake causes an additional call. If neither is set,
	// Step is called only once, and may block until its context ends. It is then called again only after a panic.
	Every time.Duration
	Wake  <-chan struct{}
	// AtOnce says that the first step does not wait for Every or Wake.
	AtOnce bool
	// While is the condition for running, and is checked before each step; nil means always. Loops that run only on the
	// leader use Leading. While it is false, it is checked only after a change of the catalog or of the leader, and
	// every few seconds (Runner.Recheck).
	While func() bool
	// StopTimeout is for steps that use a disk, which may hang. It is how long the shutdown of the node waits for such
	// a step. With 0 it waits until the step has returned.
	StopTimeout time.Duration

	// Begin is called before the first step of each run. It resets the state that former runs have left. It may be nil.
	Begin func()
	// Step does the work once. Its context ends with the run. Its error is kept for the support bundle, and does not
	// stop the loop.
	Step func(ctx context.Context) error
	// End is called after each run, once the goroutines that the function Go started for that run have ended. It may be
	// nil.
	End func()
}

// Leadership is the part of *cluster.Cluster that tells who leads.
type Leadership interface {
	Self() ids.Node
	State() *catalog.State
	IsLeader() bool
}

// Leads tells whether this node leads: Raft has elected it, and it has committed its take-over. So it is false on a
// witness: Raft may elect a witness, but the witness only passes the leadership on.
func Leads(c Leadership) bool { return c.IsLeader() && c.State().Leader == c.Self() }

// Leading returns a condition for Loop.While that holds while this node leads.
func Leading(c Leadership) func() bool { return func() bool { return Leads(c) } }
