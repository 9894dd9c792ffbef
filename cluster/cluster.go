package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// Config has the settings of a Cluster.
type Config struct {
	Dir       string // the state directory
	Listen    string // host:port on which this node listens for other nodes, TCP and UDP
	Advertise string // host:port at which the other nodes reach this node
	// DescribeNode returns what the catalog should know of this node. The cluster fills in ID, Witness, Address, Group
	// and Version.
	DescribeNode func() catalog.Node
	// ConfiguredPools returns all pools of this node, including those whose disks are absent. DescribeNode returns only
	// the open ones. If ConfiguredPools is nil, the node has only open pools.
	ConfiguredPools func() []catalog.Pool
	// Evidence has earlier results of Cluster.WriteCount, which counts the durable writes of this node's catalog. The
	// count is saved with each epoch that is recorded, both in the node's pools and in the node's own epoch record. A
	// present count that is lower than a saved one proves that the catalog was reverted to an earlier state (invariant
	// 9).
	Evidence []catalog.WriteCount
	// HeartbeatTimeout, ElectionTimeout and LeaseTimeout are Raft's settings. A witness waits three times as long
	// before it stands for election again.
	HeartbeatTimeout, ElectionTimeout, LeaseTimeout time.Duration
	// DiskWrote returns when the disk of Dir last completed a write, for whatever file. It must not wait for the disk.
	// It may be nil; the disk watchdog then judges the disk by the catalog's own writes alone.
	DiskWrote func() time.Time
	// Observer is notified of changes of the leadership, of the catalog and of other nodes' liveness. Its methods must
	// not block. All except Copied are called one at a time.
	Observer Observer
	Log      *slog.Logger
	// Dial makes the TCP connections to other nodes. The default is a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Accept opens the TCP listener at Listen. The default is net.Listen.
	Accept func(address string) (net.Listener, error)
	// Divert is called with each outgoing gossip packet. It returns true if it has sent the packet itself, over another
	// path; the receiving node then passes the packet to TakeGossip. Divert must not block. It may be nil.
	Divert func(b []byte, to netip.AddrPort) bool
	// Packet is called with each UDP packet that arrives at Listen. It returns true if the packet belongs to another
	// protocol; gossip then does not see it. Packet must neither block nor keep b. It may be nil.
	Packet func(b []byte) bool
	// Backup is called with each stream that another node opens by DialBackup, and must close it. If Backup is nil,
	// such streams are refused.
	Backup func(conn net.Conn, from ids.Node)
	// Replicas describes the replicas of this node. A superseded node reports them to the cluster that has superseded
	// it. It must not wait for a disk, and may be nil.
	Replicas func() []lineage.Replica
	// Encrypted says that Dir is encrypted, so that this node may rejoin an encrypted cluster.
	Encrypted bool
	// HasOddCatalog tells whether a state records that a node's catalog differs from that of the others. Such a node
	// leads only if no other storage node can. It may be nil.
	HasOddCatalog func(*catalog.State, ids.Node) bool
	// LateHandler returns the handler of a method that was not given to Open, or nil if the method is unknown. It may
	// wait until the node has made its handlers. The field may be nil.
	LateHandler func(ctx context.Context, method string) (Handler, error)
	// IsQuery tells whether a method only reads, so that its calls may reuse streams, and arrive twice. It may be nil.
	IsQuery func(method string) bool

	testSeams
}

// testSeams has the parts of a Config that only tests set. The program uses their zero values.
type testSeams struct {
	// joinWait overrides the constant JoinWait.
	joinWait time.Duration
	// listenPacket is used instead of a UDP socket at Listen.
	listenPacket func(address string) (net.PacketConn, error)
}

// Observer is notified of events that the node has to act on. Copied may be called at any time, also while another
// method runs.
type Observer interface {
	// Leads is called when this node has become the Raft leader and has applied all log entries that were committed
	// before its election, and the catalog is at catalog.Floor.
	Leads()
	// Follows is called when this node is not the leader, or has ceased to be the leader.
	Follows()
	// Changed is called when State returns a newer state than before.
	Changed()
	// LivenessChanged is called when gossip changes its opinion on whether another node is alive.
	LivenessChanged(n ids.Node, l Liveness)
	// Copied is called when a copy of this machine, which runs at addr, asked for this node's identity. The copy is
	// refused.
	Copied(addr string)
	// Failed is called on a fatal error, after which this node has to exit. err is ErrRemoved, ErrReplaced, ErrCopied,
	// ErrPoolCopied, ErrSplitBrain, ErrSuperseded, ErrRejoins, ErrDiskHangs, ErrTermNotSaved, ErrLogNotSaved or
	// ErrLogPositionLost.
	Failed(err error)
}

// Cluster is this node's membership in its cluster. Its methods are safe for concurrent use.
type Cluster struct {
	cfg         Config
	id          *identity
	run         string // a random name of this process, different after each start
	log         *slog.Logger
	store       *store
	fsm         *fsm
	mux         *mux
	gossip      *gossip
	raft        *raft.Raft
	transport   *watchedTransport
	stable      *connQueue
	lineage     *lineageState
	notify      chan bool
	change      chan struct{} // signals that the state machine has a newer state; capacity 1
	refresh     chan struct{} // signals that DescribeNode returns something new; capacity 1
	revote      chan struct{} // signals that watchVotes may have something to do; capacity 1
	hangups     chan hangup   // for watchLeaderCrashes; capacity 1
	started     chan struct{} // closed when raft is set
	ctx         context.Context
	cancel      context.CancelFunc
	work        sync.WaitGroup
	leads       atomic.Bool // this storage node was elected, and has applied all that was committed before
	probingDisk atomic.Bool // a write of ProbeDisk is pending, or has ended within diskProbeInterval
	// idleStreams and runningCalls are those of CallIdempotent. Queries have idle streams, too.
	idleStreams  streamPool
	runningCalls atomic.Int32
	// reportedDuplicate is the process name (Run) of the last copy of this machine that was reported to the observer.
	reportedDuplicate atomic.Pointer[string]
	web               atomic.Pointer[string]   // the fingerprint of the certificate that browsers get from this node
	transferTarget    atomic.Pointer[ids.Node] // the node that this leader transfers the leadership to, or last did

	savedCommitIndex uint64 // the highest that this process has saved; only the state machine's goroutine uses it

	callbacks callbacks
	holdDown  holdDown

	recording chanMutex // held while this leader builds a node's catalog record, and commits it

	voting    chanMutex   // held while this leader decides whether a node votes, and changes Raft's configuration
	split     atomic.Bool // split brain: both of two nodes have forced the quorum, so this one must exit
	splitOnce sync.Once   // sets split

	loggedStaleKeys atomic.Int64 // when the log last said that this machine's keys are old, in seconds since 1970
	refusedOld      atomic.Int64 // when the log last said that another node's program is too old, in seconds since 1970

	mu              chanMutex // guards the fields below, and the file that stores the identity
	handlers        map[string]Handler
	membershipCache map[peer]cachedMembership
}

// Open opens this node's catalog, listens for other nodes, and starts Raft and gossip. It returns ErrNoCluster,
// ErrInUse, ErrCorrupt, ErrCopied, ErrSplitBrain, or the error of opening the port. handlers maps RPC method names to
// their handlers, for the methods that this package does not implement itself.
func Open(ctx context.Context, cfg Config, handlers map[string]Handler) (_ *Cluster, err error) {
	id, err := loadIdentity(cfg.Dir)
	if err != nil {
		return nil, err
	}
	c := &Cluster{cfg: cfg, id: id, run: rand.Text(), log: cfg.Log, handlers: handlers,
		notify: make(chan bool, 64), change: make(chan struct{}, 1), refresh: make(chan struct{}, 1),
		revote: make(chan struct{}, 1), started: make(chan struct{}), membershipCache: map[peer]cachedMembership{},
		recording: newChanMutex(), voting: newChanMutex(), mu: newChanMutex(), lineage: newLineageState()}
	c.hangups = make(chan hangup, 1)
	c.callbacks.pending = map[ids.Node]*callback{}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.fsm = newFSM(func() {
		select {
		case c.change <- struct{}{}:
		default:
		}
	}, cfg.Log)
	id.impostor = func(p peer) bool { return c.peerStatus(p) == catalog.PeerImpostor }
	id.connect, id.stranger = cfg.Dial, c.lineage.noteUnknownPeer
	c.lineage.superseded.Store(loadSupersession(cfg.Dir, id.Node))
	if id.Witness {
		c.fsm.leafCacheLimit = witnessLeafCache
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	if err := errors.Join(c.checkDuplicateRecord(), c.checkSplitBrain()); err != nil {
		return nil, err
	}
	if err := c.openCatalog(ctx); err != nil {
		return nil, err
	}
	if err := c.listen(); err != nil {
		return nil, err
	}
	if err := c.startRaft(); err != nil {
		return nil, err
	}
	if c.activate() {
		c.work.Go(c.registerLoop)
		c.work.Go(c.watchVotes)
		c.work.Go(c.watchKeys)
	}
	c.mux.serve()
	c.work.Go(c.watchLeadership)
	c.work.Go(c.watchLeaderCrashes)
	c.work.Go(c.watchChanges)
	c.work.Go(c.watchNodes)
	c.work.Go(c.watchLineage)
	c.work.Go(c.watchDisk)
	c.work.Go(func() {
		if err := watchLog(c.ctx, c.raft, c.store); err != nil {
			c.cfg.Observer.Failed(err)
		}
	})
	c.work.Go(func() { compactLogLoop(c.ctx, c.transport, c.fsm, c.store, c.log) })
	return c, nil
}

// listen opens the TCP and UDP port for other nodes, and registers a handler for each kind of stream.
func (c *Cluster) listen() error {
	open := c.cfg.Accept
	if open == nil {
		open = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	l, err := open(c.cfg.Listen)
	if err != nil {
		return fmt.Errorf("listening on address.cluster %s: %w", c.cfg.Listen, err)
	}
	c.mux = newMux(c.id, l, c.refuses, c.log)
	c.stable = newConnQueue(l.Addr())
	if c.gossip, err = newGossip(c.id, c.cfg); err != nil {
		return err
	}
	c.mux.streams[streamRaft] = func(conn net.Conn, from ids.Node) {
		if c.isSuperseded() {
			conn.Close()
			return
		}
		c.stable.put(acceptedRaftConn{c.guardVersion(conn), c, from})
	}
	c.mux.streams[streamLineage] = c.serveLineageExchange
	c.mux.streams[streamGossip] = func(conn net.Conn, _ ids.Node) { c.gossip.wire.enqueueStream(conn) }
	c.mux.streams[streamBackup] = c.cfg.Backup
	c.mux.streams[streamCall] = func(conn net.Conn, from ids.Node) {
		find := c.handler
		if refuse := c.refuseIfTooOld(conn, from); refuse != nil {
			find = refuse
		}
		serveCall(c.ctx, conn, from, maxMessage, find)
	}
	// A removed node may not know that it was removed, because it no longer receives the Raft log. The error in this
	// response tells it.
	c.mux.rejectCalls = func(conn net.Conn, from ids.Node) {
		serveCall(c.ctx, conn, from, maxMessage, func(method string) Handler {
			return func(_ context.Context, _ ids.Node, body json.RawMessage) (any, error) {
				return nil, c.removedCallerError(method, body)
			}
		})
	}
	c.mux.streams[streamJoin] = func(conn net.Conn, from ids.Node) {
		serveCall(c.ctx, conn, from, 64<<10, func(method string) Handler {
			if method != string(joinMethod) && method != string(joinProbeMethod) {
				return nil
			}
			if refuse := c.refuseIfTooOld(conn, from); refuse != nil {
				return refuse(method)
			}
			if method == string(joinProbeMethod) {
				return Handle(c.handleJoinProbe)
			}
			return c.directJoinHandler(conn.RemoteAddr())
		})
	}
	return nil
}

// wasRemoved tells whether the node n was removed from the cluster.
func (c *Cluster) wasRemoved(n ids.Node) bool {
	return slices.Contains(c.State().Removed, n)
}

// Propose proposes a catalog command to this node's Raft and returns when the command was applied here. The error is
// the catalog's rejection of the command, or ErrNotLeader (nothing was proposed), or ErrUnknown (the command may or may
// not be committed). If ctx ends or the node stops, Propose returns, but the command may still be committed.
func (c *Cluster) Propose(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	if err := rehearsal.Stop(ctx); err != nil {
		return catalog.Result{}, err
	}

	if cmd.Time.IsZero() {
		cmd.Time = time.Now()
	}
	b, err := c.State().Encode(cmd)
	if err != nil {
		return catalog.Result{}, err
	}
	if c.ctx.Err() != nil {
		return catalog.Result{}, fmt.Errorf("%w: %w", ErrNotLeader, ErrClosed)
	}
	f := c.raft.Apply(b, 5*time.Second)
	err = c.awaitFuture(ctx, f)
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return catalog.Result{}, fmt.Errorf("%w: %w", ErrNotLeader, err)
	case err != nil:
		return catalog.Result{}, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	a, ok := f.Response().(applyResult)
	if !ok {
		return catalog.Result{}, fmt.Errorf("%w: no answer of the state machine", ErrUnknown)
	}
	return a.result, a.err
}

// Transfer transfers the leadership to a voter, after Raft has brought the voter's log up to date.
func (c *Cluster) Transfer(ctx context.Context, to ids.Node) error {
	f := c.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return fmt.Errorf("reading the configuration: %w", err)
	}
	for _, s := range f.Configuration().Servers {
		if s.ID != raft.ServerID(to.String()) || s.Suffrage != raft.Voter {
			continue
		}
		if err := c.transport.awaitTransferTarget(ctx, s.ID); err != nil {
			return fmt.Errorf("transferring the leadership: %w", err)
		}
		c.transferTarget.Store(&to)
		if err := c.awaitFuture(ctx, c.raft.LeadershipTransferToServer(s.ID, s.Address)); err != nil {
			if ctx.Err() == nil { // Otherwise the transfer may still succeed.
				c.transferTarget.Store(nil)
			}
			return fmt.Errorf("transferring the leadership: %w", err)
		}
		return nil
	}
	return fmt.Errorf("node %s does not vote: %w", to, ErrCall)
}

// RemoveNode removes a node from the catalog and from Raft's configuration. Further commands are committed in the same
// entry of the log.
func (c *Cluster) RemoveNode(ctx context.Context, request string, n ids.Node, with ...catalog.Body) error {
	var body catalog.Body = catalog.RemoveNode{Node: n}
	if len(with) > 0 {
		body = append(catalog.Batch{body}, with...)
	}

	if _, err := c.Propose(ctx, catalog.Command{Request: request, Body: body}); err != nil {
		return err
	}
	if err := c.awaitFuture(c.ctx, c.raft.RemoveServer(raft.ServerID(n.String()), 0, 10*time.Second)); err != nil {
		return fmt.Errorf("%w: removing the node from Raft: %w", ErrUnknown, err)
	}
	return nil
}

// CallLeader calls a method of the leader, and decodes the response into out. Use it through Method.CallLeader.
func (c *Cluster) CallLeader(ctx context.Context, method string, in, out any) error {
	leader := c.Leader()
	if leader.IsZero() {
		return ErrNoLeader
	}
	if leader == c.Self() {
		return ErrNotLeader // this node is Raft's leader, but has not yet applied everything that was committed before
	}

	addr, _ := c.raft.LeaderWithID()
	dial := func(ctx context.Context, to ids.Node) (net.Conn, error) {
		conn, err := c.dialNode(ctx, to, string(addr), streamCall)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
		}

		return conn, nil
	}

	return c.call(ctx, callee{leader, dial}, method, in, out)
}

// Call calls a method of another node and decodes the response into out. Use it through Method.Call.
func (c *Cluster) Call(ctx context.Context, to ids.Node, method string, in, out any) error {
	return c.call(ctx, callee{to, c.dialForCall}, method, in, out)
}

func (c *Cluster) dialForCall(ctx context.Context, to ids.Node) (net.Conn, error) {
	st := c.State()
	n, ok := st.Nodes[to]
	if st.Cluster.IsZero() { // a node that has started without a leader may have only Raft's configuration
		n.Address, ok = c.Addresses()[to]
	}
	if !ok {
		return nil, fmt.Errorf("node %s: %w", to, catalog.ErrNoNode)
	}
	return c.dialNode(ctx, to, n.Address, streamCall)
}

// DialBackup opens an authenticated and encrypted stream to another node, which passes it to its Config.Backup.
func (c *Cluster) DialBackup(ctx context.Context, to ids.Node) (net.Conn, error) {
	n, ok := c.State().Nodes[to]
	if !ok {
		return nil, fmt.Errorf("node %s: %w", to, catalog.ErrNoNode)
	}
	return c.dialNode(ctx, to, n.Address, streamBackup)
}

// Close stops Raft, gossip and all connections with other nodes. Raft stops before the port closes, so that this node
// neither proposes nor votes after that. The store closes last, when nothing writes to it.
func (c *Cluster) Close() error {
	c.cancel()
	c.idleStreams.closeIf(func(keptStream) bool { return true })
	var err error
	if c.raft != nil {
		err = c.raft.Shutdown().Error()
	}
	if c.stable != nil {
		c.stable.Close()
	}
	if c.transport != nil {
		err = errors.Join(err, c.transport.Close())
	}
	if c.gossip != nil {
		c.gossip.close(true)
	}
	if c.mux != nil {
		c.mux.close()
	}
	c.work.Wait()
	if c.mux != nil {
		c.mux.work.Wait()
	}
	if c.store != nil {
		err = errors.Join(err, c.store.close())
	}
	return err
}

var _ io.Closer = (*Cluster)(nil)

// Handle makes a Handler of a function with typed parameters. The Handler decodes the body of the call.
func Handle[In, Out any](f func(context.Context, ids.Node, In) (Out, error)) Handler {
	return func(ctx context.Context, from ids.Node, body json.RawMessage) (any, error) {
		var in In
		if err := json.Unmarshal(body, &in); err != nil {
			return nil, fmt.Errorf("%w: the call cannot be read: %w", ErrCall, err)
		}
		return f(ctx, from, in)
	}
}

// PeekIdentity returns the id of the cluster that a state directory belongs to, and whether the node there is a
// witness. It returns ErrNoCluster or ErrCorrupt.
func PeekIdentity(dir string) (c ids.Cluster, witness bool, err error) {
	id, err := loadIdentity(dir)
	if err != nil {
		return ids.Cluster{}, false, err
	}
	return id.Cluster, id.Witness, nil
}

// Refresh makes this node update its record in the catalog now, instead of at the next periodic check. Call it when the
// result of Config.DescribeNode has changed.
func (c *Cluster) Refresh() {
	select {
	case c.refresh <- struct{}{}:
	default:
	}
}
