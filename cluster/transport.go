package cluster

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/gcstall"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// watchedTransport is Raft's transport with four additions.
//
// First, it dials a node by its identity and address, not by the address alone. A machine that has lost its disk comes
// back at the same address under a new identity. A candidate must not count its vote as that of the old identity,
// because a node with an empty log votes for any candidate.
//
// Second, it records the terms and log indexes that other identities have sent, as evidence for invariant 9. A node
// that sends or answers a request has persisted its term. A follower has also persisted the entries that it
// acknowledges, and a leader those up to its commit index.
//
// Third, it passes a follower's acknowledgement on to Raft only when this node has the entries on its own disk
// (store_parallel_append.go).
//
// Fourth, it keeps messages away from known faults of the library (DESIGN.md, "The Raft library").
type watchedTransport struct {
	*raft.NetworkTransport
	timeout time.Duration
	paces   *linkPacers
	// harmlessSilence is how long a follower may have been silent, so that the next append still keeps the lease.
	harmlessSilence time.Duration
	// shouldRetry tells whether to repeat an append; see transport_retry.go.
	shouldRetry func(id raft.ServerID, addr raft.ServerAddress, term uint64) bool
	// awaitDurable returns when this node's log is on its disk up to an index.
	awaitDurable func(index uint64) error
	// snapshotIndex returns the index of the last entry in this node's snapshot.
	snapshotIndex func() uint64

	// The field raft is the Raft that uses this transport. It is set before the first request arrives.
	raft atomic.Pointer[raft.Raft]
	// reconfiguring is held while Raft's configuration is read, changed and reloaded.
	reconfiguring sync.Mutex

	preVotesFrom atomic.Pointer[time.Time] // no pre-vote is requested before this time; see leader_crash.go

	heartbeats    chan raft.RPC             // on their way to Raft's main loop; capacity 1
	lastHeartbeat atomic.Pointer[time.Time] // when one of the present term was last answered

	rpcs chan raft.RPC
	over chan struct{}
	once sync.Once
	work sync.WaitGroup

	steppedDown atomic.Bool // see stepdown.go
	// These are for whilePaused (force_quorum.go). When listen receives a channel from pause, it passes no incoming
	// request to Raft until that channel is closed. No outgoing request is sent while paused is set.
	pause  chan chan struct{}
	paused atomic.Bool

	peerHistory
}

// newTransport makes a transport. l must accept the addresses that serverAddress makes. timeout is for one request and
// its response.
func newTransport(l raft.StreamLayer, timeout time.Duration, log hclog.Logger,
	hopes func(raft.ServerID, raft.ServerAddress, uint64) bool) *watchedTransport {
	p := newLinkPacers()
	w := &watchedTransport{NetworkTransport: raft.NewNetworkTransportWithLogger(pacedLayer{l, p}, maxIdleConns, timeout,
		log), timeout: timeout, paces: p, shouldRetry: hopes, rpcs: make(chan raft.RPC), over: make(chan struct{}),
		pause: make(chan chan struct{}), heartbeats: make(chan raft.RPC, 1), peerHistory: newPeerHistory(),
		awaitDurable: func(uint64) error { return nil }, snapshotIndex: func() uint64 { return 0 }}
	w.work.Go(w.listen)
	return w
}

// useStore tells the transport which store its Raft has. It must be called before Raft starts.
func (t *watchedTransport) useStore(s *store) {
	t.awaitDurable, t.snapshotIndex = s.awaitDurable, s.snapshotIndex.Load
}

// reconfigure changes the settings of the running Raft.
func (t *watchedTransport) reconfigure(change func(*raft.ReloadableConfig)) error {
	t.reconfiguring.Lock()
	defer t.reconfiguring.Unlock()

	r := t.raft.Load()
	rc := r.ReloadableConfig()
	change(&rc)

	return r.ReloadConfig(rc)
}

// serverAddress returns an address of the form ID@ADDRESS, which names both a node's identity and its network address.
// parseServer reads it.
func serverAddress(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + addr
}

// parseServer splits an address that serverAddress has made.
func parseServer(a raft.ServerAddress) (n ids.Node, addr string, err error) {
	id, addr, ok := strings.Cut(string(a), "@")
	parsed, err := ids.Parse(id)
	if !ok || err != nil {
		return n, "", fmt.Errorf("%w: %q names no server", ErrCall, a)
	}
	return ids.Node(parsed), addr, nil
}

// listen passes incoming requests on to Raft and records the term and log index that each request shows of its sender.
func (t *watchedTransport) listen() {
	in := t.NetworkTransport.Consumer()
	for {
		select {
		case <-t.over:
			return
		case resume := <-t.pause:
			<-resume
		case r := <-t.heartbeats:
			t.deliver(r)
		case r := <-in:
			t.recordRequest(r.Command)
			if !t.refusesTransfer(r) && !t.guardLog(r) {
				t.deliver(r)
			}
		}
	}
}

// deliver hands a request to Raft's main loop, unless the transport is closed first.
func (t *watchedTransport) deliver(r raft.RPC) {
	select {
	case t.rpcs <- r:
	case <-t.over:
	}
}

// recordRequest remembers the term and the last index that a request shows. A pre-vote is ignored, because it names a
// term that its sender does not have yet.
func (t *watchedTransport) recordRequest(request any) {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		last := r.PrevLogEntry
		if n := len(r.Entries); n > 0 {
			last = r.Entries[n-1].Index
		}
		unconfirmed := last - min(last, r.LeaderCommitIndex)
		t.merge(raft.ServerID(r.ID), evidence{Term: r.Term, Index: last, Within: r.Term, Unconfirmed: unconfirmed})
	case *raft.RequestVoteRequest:
		// A candidate's last index is not recorded as evidence. If two candidates stand in one term, the winner may
		// lack entries of the loser, and may legitimately truncate them from the loser's log.
		t.record(raft.ServerID(r.ID), r.Term, 0)
	}
}

// Consumer returns the channel from which Raft reads requests.
func (t *watchedTransport) Consumer() <-chan raft.RPC { return t.rpcs }

// Close closes the transport and waits for its goroutine.
func (t *watchedTransport) Close() error {
	t.once.Do(func() { close(t.over) })
	err := t.NetworkTransport.Close()
	t.work.Wait()
	return err
}

// acknowledged returns the index up to which a response has acknowledged entries, or 0 if it has not.
func acknowledged(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) uint64 {
	if !resp.Success || len(args.Entries) == 0 {
		return 0
	}
	return args.Entries[len(args.Entries)-1].Index
}

// errDeposed is the error of a request that was made for an earlier term than the node's.
var errDeposed = errors.New("this node has a newer term than the request")

// checkStillInTerm must pass before a leader's request is sent. Raft's goroutines that make these requests outlive the
// leadership, and would send a later leader's entries and commit index under the former term. The term never falls, so
// a request that passes was made before a later leader could change anything.
func (t *watchedTransport) checkStillInTerm(term uint64) error {
	if r := t.raft.Load(); r != nil && r.CurrentTerm() != term {
		return errDeposed
	}

	return nil
}

func (t *watchedTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if err := t.checkStillInTerm(args.Term); err != nil {
		return err
	}

	to, p, all := serverAddress(id, addr), t.paces.to(id), args.Entries
	if !isHeartbeat(args) {
		to += logConnSuffix
	}

	gcstall.Wait() // A follower takes each request for a heartbeat.

	err := retryAppend(args, func() error {
		args.Entries = all
		p.limitBatch(args)
		began := time.Now()
		err := t.retryOnStaleConn(id, func() error { return t.NetworkTransport.AppendEntries(id, to, args, resp) })
		if !isHeartbeat(args) {
			t.updatePacer(id, args.Entries, began, err)
		}
		return err
	}, func() bool { return t.shouldRetry(id, addr, args.Term) })
	if err != nil {
		return err
	}

	return t.acceptResponse(id, args, resp)
}

// acceptResponse records what the response to an append shows of a follower. It returns when Raft may count the
// acknowledgement, or with an error if Raft must not.
func (t *watchedTransport) acceptResponse(id raft.ServerID, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	index := acknowledged(args, resp)
	t.record(id, resp.Term, index)

	return t.awaitDurable(index)
}

// heartbeatSlack helps to tell a slow link from an offline node after a request has timed out. The node counts as alive
// if it was heard during the request, or at most this long before the request began.
const heartbeatSlack = time.Second

// updatePacer adapts the batch limit and the timeout for a node (linkPacer) to the result of a request that carried log
// entries or a snapshot.
func (t *watchedTransport) updatePacer(id raft.ServerID, logs []*raft.Log, began time.Time, err error) {
	p, took := t.paces.to(id), time.Since(began)
	if err != nil {
		p.catchUp.restart()
	}

	switch {
	case err == nil:
		p.recordSuccess(logs, took, t.timeout)
	case took >= t.timeout:
		p.recordTimeout(logs, t.silentFor(id) < took+heartbeatSlack)
	}
}

func (t *watchedTransport) RequestVote(id raft.ServerID, addr raft.ServerAddress, args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	err := t.retryOnStaleConn(id, func() error {
		return t.NetworkTransport.RequestVote(id, serverAddress(id, addr),
			args, resp)
	})
	if err == nil {
		t.record(id, resp.Term, 0)
	}
	return err
}

func (t *watchedTransport) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	t.awaitCandidateDelay()

	return t.retryOnStaleConn(id, func() error {
		return t.NetworkTransport.RequestPreVote(id, serverAddress(id, addr),
			args, resp)
	})
}

func (t *watchedTransport) TimeoutNow(id raft.ServerID, addr raft.ServerAddress, args *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse) error {
	return t.retryOnStaleConn(id, func() error {
		return t.NetworkTransport.TimeoutNow(id, serverAddress(id, addr), args,
			resp)
	})
}

func (t *watchedTransport) InstallSnapshot(id raft.ServerID, addr raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.checkStillInTerm(args.Term); err != nil {
		return err
	}

	began := time.Now()
	err := t.sendUnlessSteppedDown(func() error {
		to := serverAddress(id, addr) + snapshotConnSuffix + logConnSuffix
		return t.NetworkTransport.InstallSnapshot(id, to, args, resp, data)
	})
	if err != nil {
		t.updatePacer(id, nil, began, err)
	}
	if err == nil && resp.Success {
		t.record(id, resp.Term, args.LastLogIndex)
	}
	return err
}

func (t *watchedTransport) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline,
	error) {
	if t.isCatchingUp(id) {
		return nil, raft.ErrPipelineReplicationNotSupported
	}

	p, err := t.NetworkTransport.AppendEntriesPipeline(id, serverAddress(id, addr)+logConnSuffix)
	if err != nil {
		return nil, err
	}
	return newPipeline(t, id, p), nil
}
