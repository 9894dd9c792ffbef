package views

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

const (
	// waitTimeout is how long a call waits for views. They normally catch up within milliseconds, but may have to wait
	// for several flushes of a slow disk.
	waitTimeout = 3 * time.Second
	// leaderIndexTimeout is how long a node waits for the leader's index. A leader that takes longer is probably being
	// replaced.
	leaderIndexTimeout = time.Second
	// leaderCheckPause is how often a node that waits for the leader's index checks whether that node still leads.
	leaderCheckPause = 10 * time.Millisecond
)

// These are the names of the methods that nodes call on each other.
const (
	// NewestIndexMethod asks the leader for the index of the newest state. Views.Index answers it.
	NewestIndexMethod cluster.Method[struct{}, uint64] = "index"
	// AwaitIndexMethod is answered when the node's views have reached an index. Views.AwaitIndex answers it.
	AwaitIndexMethod cluster.Method[uint64, struct{}] = "views"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	Self() ids.Node
	State() *catalog.State
	Liveness() map[ids.Node]cluster.Liveness
	Leader() ids.Node
	IsLeader() bool
	VerifyLeader(ctx context.Context) bool
	AwaitObserved(ctx context.Context, index uint64) error
	BroadcastCommit()
	Call(ctx context.Context, to ids.Node, method string, in, out any) error
	CallLeader(ctx context.Context, method string, in, out any) error
}

// Config is what Views needs.
type Config struct {
	Cluster Cluster
	// Local has a function for each view of this node that is still behind when Observer.Changed has returned. Each
	// function waits until its view has caught up, or ctx ends. The functions are called in order.
	Local []func(ctx context.Context) error
	Log   *slog.Logger
}

// Views waits for the views of the catalog. Its methods are safe for concurrent use.
type Views struct {
	cfg Config

	announced atomic.Uint64 // the index of the state that the other nodes were last told of

	catchingUp chan struct{} // has an item while sharedIndex asks the leader; it guards lastGood and lastIndex
	rounds     atomic.Uint64 // how often sharedIndex has begun to ask
	lastGood   uint64        // the number of the last round that a leader has answered
	lastIndex  uint64        // its answer

	mu    sync.Mutex // guards peers
	peers map[ids.Node]peerState
}

// New returns the Views of a node.
func New(cfg Config) *Views {
	return &Views{cfg: cfg, peers: map[ids.Node]peerState{}, catchingUp: make(chan struct{}, 1)}
}

// Register implements subject.Subject.
func (v *Views) Register(r *subject.Registry) {
	r.AddRPC(
		calls.Bind(AwaitIndexMethod, v.HandleAwaitIndex),
		calls.BindWithoutArgs(NewestIndexMethod, v.Index),
	)
}

// AwaitIndex waits until all views of this node reflect the catalog up to a Raft log index. If ctx ends first, it
// returns the cause.
func (v *Views) AwaitIndex(ctx context.Context, index uint64) error {
	if err := v.cfg.Cluster.AwaitObserved(ctx, index); err != nil {
		return err
	}
	for _, followed := range v.cfg.Local {
		if err := followed(ctx); err != nil {
			return err
		}
	}
	return nil
}

// HandleAwaitIndex answers another node as soon as AwaitIndex has returned.
func (v *Views) HandleAwaitIndex(ctx context.Context, index uint64) (struct{}, error) {
	return struct{}{}, v.AwaitIndex(ctx, index)
}

// Index returns the index of the newest state of the catalog. The error is cluster.ErrNotLeader unless a quorum
// confirms that this node leads.
func (v *Views) Index(ctx context.Context) (uint64, error) {
	if !v.cfg.Cluster.VerifyLeader(ctx) {
		return 0, cluster.ErrNotLeader
	}
	return v.cfg.Cluster.State().Index, nil
}

// Settle waits until the views of this node have caught up with its own copy of the catalog.
func (v *Views) Settle(ctx context.Context) { v.AwaitIndexBriefly(ctx, v.cfg.Cluster.State().Index) }

// CatchUp waits until the views of this node reflect everything that was committed before the call. A follower asks the
// leader for the newest index. If no leader answers, the views only catch up with the node's own copy of the catalog.
func (v *Views) CatchUp(ctx context.Context) {
	var newest uint64
	if !v.cfg.Cluster.IsLeader() {
		asking, cancel := context.WithTimeout(ctx, leaderIndexTimeout)
		defer cancel()
		var err error
		newest, err = v.askLeader(asking)
		if err != nil {
			v.cfg.Log.Debug("no leader says how far the catalog is", "err", err)
		}
	}
	v.AwaitIndexBriefly(ctx, max(newest, v.cfg.Cluster.State().Index))
}

// IsCurrent waits until this node has applied and observed (cluster.Observer.Changed) everything that was committed
// before the call. It does not wait for Config.Local. It returns false if no leader has answered, or after waitTimeout.
func (v *Views) IsCurrent(ctx context.Context) bool {
	isCurrent, _ := v.ConfirmCurrent(ctx)

	return isCurrent
}

// ConfirmCurrent is IsCurrent, and also reports whether a leader has answered. A node that has an answer and is not
// current knows that it lags.
func (v *Views) ConfirmCurrent(ctx context.Context) (isCurrent, hasLeader bool) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()

	newest, err := v.sharedIndex(ctx)
	if err != nil {
		return false, false
	}

	return v.cfg.Cluster.AwaitObserved(ctx, newest) == nil, true
}

// sharedIndex returns an index that the leader has had after the call began. Strangers can cause such calls, by logins
// that are refused. So callers share their questions to the leader.
func (v *Views) sharedIndex(ctx context.Context) (uint64, error) {
	arrived := v.rounds.Load()
	select {
	case v.catchingUp <- struct{}{}:
		defer func() { <-v.catchingUp }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}

	if v.lastGood > arrived { // Only a round that began after this call proves anything.
		return v.lastIndex, nil
	}

	round := v.rounds.Add(1)

	newest, err := v.askLeader(ctx)
	if err != nil {
		return 0, err
	}

	v.lastGood, v.lastIndex = round, newest

	return newest, nil
}

// askLeader returns the leader's newest index. It gives up as soon as the leader changes, because nothing else ends a
// call to a node that has lost power, and logins would queue behind that call during the failover.
func (v *Views) askLeader(ctx context.Context) (uint64, error) {
	if v.cfg.Cluster.IsLeader() {
		return v.Index(ctx)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	asked := v.cfg.Cluster.Leader()

	panicguard.Go(v.cfg.Log, func() error {
		await.Every(ctx, leaderCheckPause, func() bool { return v.cfg.Cluster.Leader() != asked })
		cancel()

		return nil
	})

	return cluster.CallLeader(ctx, v.cfg.Cluster, NewestIndexMethod, struct{}{})
}

// AwaitIndexBriefly waits until all views of this node have reached a catalog index. After waitTimeout it logs a
// warning and returns.
func (v *Views) AwaitIndexBriefly(ctx context.Context, index uint64) {
	waiting, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if err := v.AwaitIndex(waiting, index); err != nil && ctx.Err() == nil {
		v.cfg.Log.Warn("this node is slow to follow the catalog, so a command may not see the latest changes",
			"index", index, "waited", waitTimeout)
	}
}
