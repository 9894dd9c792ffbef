package cluster

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// These tests run the real Raft with this package's store, snapshots, state machine and transport in virtual time.
// They show that Raft behaves as systemtest/sim models it.

// voter is a node in these tests.
type voter struct {
	t     *testing.T
	w     *wires
	name  string
	dir   string
	id    ids.Node
	store *store
	fsm   *fsm
	trans *watchedTransport
	raft  *raft.Raft
	small bool // take snapshots after a few entries

	cancel context.CancelFunc
	work   sync.WaitGroup

	written uint64 // the number of writes that the store had when it was closed
}

func newVoter(t *testing.T, w *wires, name string) *voter {
	v := &voter{t: t, w: w, name: name, dir: t.TempDir(), id: ids.NewNode()}
	w.all = append(w.all, v)
	return v
}

func (v *voter) server() raft.Server {
	return raft.Server{ID: raft.ServerID(v.id.String()), Address: raft.ServerAddress(v.name)}
}

// start starts the node. first is the configuration with which the node begins a cluster, if it does.
func (v *voter) start(first ...raft.Server) {
	v.t.Helper()
	var err error
	if v.store, err = openStore(filepath.Join(v.dir, "catalog.db")); err != nil {
		v.t.Fatal(err)
	}
	if v.id[0]%2 == 0 {
		if err := v.store.beginJournal(); err != nil {
			v.t.Fatal(err)
		}
	}
	v.fsm = newFSM(func() {}, slog.New(slog.DiscardHandler))
	log := hclog.New(&hclog.LoggerOptions{Output: io.Discard})
	started := make(chan struct{})
	var r *raft.Raft // set before started is closed
	hopes := func(id raft.ServerID, addr raft.ServerAddress, term uint64) bool {
		<-started
		time.Sleep(appendRetryInterval) // virtual time, because this runs in a bubble
		return shouldRetryAppend(r, id, addr, term)
	}
	v.trans = newTransport(v.w.join(v.name, v.id), 500*time.Millisecond, log, hopes)
	v.trans.useStore(v.store)
	v.store.node = voterLeadership{v, started, &r}
	rc := raft.DefaultConfig()
	rc.LocalID = v.server().ID
	rc.HeartbeatTimeout, rc.ElectionTimeout, rc.LeaderLeaseTimeout = 500*time.Millisecond, 500*time.Millisecond,
		300*time.Millisecond
	rc.CommitTimeout, rc.Logger, rc.NoLegacyTelemetry = 20*time.Millisecond, log, true
	disableRaftSnapshots(rc)
	if _, err := v.store.verifyAndRestore(v.fsm); err != nil {
		v.t.Fatal(err)
	}
	if v.small {
		rc.SnapshotThreshold, rc.TrailingLogs, rc.SnapshotInterval = 20, 5, time.Second
	}
	if len(first) > 0 {
		if err := raft.BootstrapCluster(rc, v.store, v.store, snapshotStore{v.store}, v.trans, raft.Configuration{
			Servers: first}); err != nil {
			v.t.Fatal(err)
		}
	}
	if r, err = raft.NewRaft(rc, v.fsm, v.store, v.store, newRaftSnapshots(v.store, v.fsm), v.trans); err != nil {
		v.t.Fatal(err)
	}
	v.trans.raft.Store(r)
	close(started)
	v.raft = r
	var ctx context.Context
	ctx, v.cancel = context.WithCancel(context.Background())
	v.work.Go(func() { compactLogLoop(ctx, v.trans, v.fsm, v.store, slog.New(slog.DiscardHandler)) })
}

// voterLeadership lets a voter with a journal append in parallel.
type voterLeadership struct {
	v       *voter
	started <-chan struct{}
	raft    **raft.Raft // set before started is closed
}

func (l voterLeadership) mayAppendInParallel() bool {
	<-l.started
	return leadsAnotherVoter(*l.raft, l.v.id.String())
}

func (l voterLeadership) stop(err error) { l.v.t.Errorf("want no failed write: %v", err) }

func (v *voter) runs() bool { return v.raft != nil }

// stop ends the node's process. Everything that it has written to its store stays.
func (v *voter) stop() {
	if v.raft == nil {
		return
	}
	v.cancel()
	if err := v.raft.Shutdown().Error(); err != nil {
		v.t.Error(err)
	}
	v.trans.Close()
	v.work.Wait()
	if err := v.store.close(); err != nil {
		v.t.Error(err)
	}
	v.raft = nil
}

// propose adds an event with this text to the catalog. If the error is nil, the event was applied. Some errors mean
// that it was rejected, and others that the outcome is unknown.
func (v *voter) propose(text string) (index uint64, err error) {
	b, err := catalog.Encode(catalog.Command{Body: catalog.AddEvents{Events: []catalog.Event{{Text: text}}}})
	if err != nil {
		return 0, err
	}
	f := v.raft.Apply(b, time.Second)
	if err := f.Error(); err != nil {
		return 0, err
	}
	return f.Index(), nil
}

// texts returns the texts of the events that the node has applied, in order.
func (v *voter) texts() (out []string) {
	for _, e := range v.fsm.state.Load().Events {
		out = append(out, e.Text)
	}
	return out
}

// nodes are the nodes of a cluster in a bubble.
type nodes []*voter

func (n nodes) leader() *voter {
	var lead *voter
	for _, v := range n {
		if v.runs() && v.raft.State() == raft.Leader &&
			(lead == nil || v.raft.CurrentTerm() > lead.raft.CurrentTerm()) {
			lead = v
		}
	}
	return lead
}

// wait waits, in virtual time, until a leader has applied everything that was committed before. It returns the leader
// and how long that took.
func (n nodes) wait(t *testing.T, limit time.Duration) (*voter, time.Duration) {
	t.Helper()
	began := time.Now()
	for time.Since(began) < limit {
		if v := n.leader(); v != nil && v.raft.Barrier(time.Second).Error() == nil {
			took := time.Since(began)
			// About half of the clusters use the newest formats.
			if n[0].id[1]%2 == 0 && v.fsm.state.Load().Upgraded == 0 {
				b, err := catalog.Encode(catalog.Command{Body: catalog.FinishUpgrade{To: catalog.JournalSince}})
				if err == nil {
					err = v.raft.Apply(b, time.Second).Error()
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			return v, took
		}
		time.Sleep(10 * time.Millisecond) // virtual time, because this runs in a bubble
	}
	t.Fatalf("no leader within %v", limit)
	return nil, 0
}

func (w *wires) stop() {
	for _, v := range w.all {
		v.stop()
	}
}

// formVoters starts a cluster of three nodes.
func formVoters(t *testing.T, w *wires, small bool) nodes {
	var n nodes
	var servers []raft.Server
	for i := range 3 {
		v := newVoter(t, w, fmt.Sprint("n", i))
		v.small = small
		n = append(n, v)
		servers = append(servers, v.server())
	}
	for _, v := range n {
		v.start(servers...)
	}
	return n
}

// inBubble runs a test in virtual time, with the seed of this run.
func inBubble(t *testing.T, f func(t *testing.T, r *rand.Rand)) {
	r := seed.Rand(t)
	synctest.Test(t, func(t *testing.T) { f(t, r) })
}
