package daemons

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// This file has the helpers for the tests of delegated volumes, which other nodes than the leader serve.

const (
	spreadSize  = 4 << 20 // bytes of such a volume
	spreadBlock = 4096
)

// delegatedCluster is a cluster of three storage nodes whose hosts use the portals of all nodes.
type delegatedCluster struct {
	*testsite.Site
}

func newDelegatedCluster(t *testing.T) delegatedCluster {
	t.Helper()
	return delegatedCluster{testsite.New(t, testsite.Options{Nodes: 3})}
}

// export creates a volume with a replica on each node, and exports it.
func (s delegatedCluster) export(name, durability string) api.LUN {
	s.T.Helper()
	s.CreateVolume(api.NewVolume{Name: name, Size: spreadSize, Replicas: 3, Durability: durability})
	return s.Export(api.NewLUN{Volume: name, Paths: "nodes"})
}

// wait waits for a condition. The test ends if it has failed meanwhile. On a busy machine a server may be given up
// several times, and gets its volumes back after pauses that double. So the limit is long.
func (s delegatedCluster) wait(what string, is func(context.Context) (bool, error)) {
	s.T.Helper()
	s.Within(5*local.Timeout).Await(what, func(ctx context.Context) (bool, error) {
		if s.T.Failed() {
			return true, nil
		}
		return is(ctx)
	})
	if s.T.Failed() {
		s.T.FailNow()
	}
}

// waitHealthy waits until all volumes are served, and all their replicas are in sync.
func (s delegatedCluster) waitHealthy() api.Status {
	s.T.Helper()
	return s.AwaitStatus("all replicas to be in sync", func(st api.Status) bool {
		return st.Leader != "" && testsite.AllInSync(st)
	})
}

// servedBy waits until a node serves a volume.
func (s delegatedCluster) servedBy(volume string, node int) {
	s.T.Helper()
	s.wait(s.Nodes[node].Name+" to serve "+volume, func(ctx context.Context) (bool, error) {
		v, err := s.Client().Volume(ctx, volume)
		return err == nil && v.Served && v.ServedBy == s.Nodes[node].Name, err
	})
}

// move makes a node serve a volume.
func (s delegatedCluster) move(volume string, node int) {
	s.T.Helper()
	s.Must(program.RetryOnConflict(s.Ctx, func(ctx context.Context) error {
		_, err := s.Client().SetServer(ctx, volume, s.Nodes[node].Name)
		return err
	}))
	s.servedBy(volume, node)
}

// multipath is a host with a session at each node. A Disk opens a session only when it needs it, but a volume moves
// only to a node at which its hosts have one. So the host keeps a spare session at each node, which it does not use.
type multipath struct {
	*initiator.Disk
	name  string
	lun   api.LUN
	leave func() // ends all sessions of the host
}

func (s delegatedCluster) host(name string, lun api.LUN) *multipath {
	s.T.Helper()
	h := &multipath{name: "iqn.2026-11.app.pmsapp:" + name, lun: lun}
	var portals []string
	for _, n := range s.Nodes {
		portals = append(portals, n.Config.Address.Portal)
	}
	opening, cancel := context.WithTimeout(s.Ctx, local.Timeout)
	defer cancel()
	var err error
	h.Disk, err = s.OpenDisk(opening, lun.Volume, initiator.DiskConfig{Portals: portals, Initiator: h.name,
		Target: lun.Target, LUN: int(lun.Number)})
	s.Must(err)
	ctx, stop := context.WithCancel(s.Ctx)
	var spares sync.WaitGroup
	h.leave = func() { stop(); spares.Wait(); h.Close() }
	s.T.Cleanup(h.leave)
	first := make(chan struct{}, len(portals))
	for _, p := range portals {
		spares.Go(func() { h.keep(ctx, p, sync.OnceFunc(func() { first <- struct{}{} })) })
	}
	s.wait("a login at each node", func(context.Context) (bool, error) { return len(first) == len(portals), nil })
	return h
}

// keep keeps a spare session at a portal until ctx ends. It calls loggedIn after each login.
func (h *multipath) keep(ctx context.Context, portal string, loggedIn func()) {
	for ok := true; ok; ok = pause(ctx, 100*time.Millisecond) == nil {
		x, err := initiator.Dial(ctx, initiator.Config{Portal: portal, Initiator: h.name, Target: h.lun.Target,
			Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			continue // the node may be down
		}
		loggedIn()
		forget := context.AfterFunc(ctx, x.Close)
		<-x.Done()
		forget()
	}
}

// numbered returns a block that is filled with its index and a number. The number 0 stands for a block that was never
// written.
func numbered(index int, n uint64) []byte {
	var word [8]byte
	if n > 0 {
		binary.BigEndian.PutUint64(word[:], n<<16|uint64(index))
	}
	return bytes.Repeat(word[:], spreadBlock/len(word))
}

// numberOf returns the number in a block that numbered has made.
func numberOf(index int, block []byte) (uint64, error) {
	n := binary.BigEndian.Uint64(block) >> 16
	if !bytes.Equal(block, numbered(index, n)) {
		return 0, fmt.Errorf("block %d is torn, or is another block: it begins with %x", index, block[:8])
	}
	return n, nil
}

// workers are goroutines that repeat something until they are stopped.
type workers struct {
	done atomic.Int64 // how often they have done it
	stop func()       // returns when they have ended
}

// repeat starts workers that call f again and again. An error of f makes the test fail, unless ctx has ended.
func (s delegatedCluster) repeat(ctx context.Context, count int, f func(ctx context.Context,
	worker int) error) *workers {
	var isStopped atomic.Bool
	var work sync.WaitGroup
	w := &workers{stop: func() { isStopped.Store(true); work.Wait() }}
	for i := range count {
		work.Go(func() {
			for !isStopped.Load() && ctx.Err() == nil {
				if err := f(ctx, i); err != nil && ctx.Err() == nil {
					s.T.Errorf("worker %d has failed: %v", i, err)
					return
				}
				w.done.Add(1)
			}
		})
	}
	s.T.Cleanup(w.stop) // the context of the test has ended by then
	return w
}

// waitForProgress waits until the workers have done some more.
func (s delegatedCluster) waitForProgress(all ...*workers) {
	s.T.Helper()
	for _, w := range all {
		before := w.done.Load()
		s.wait("the hosts to go on", func(context.Context) (bool, error) { return w.done.Load() > before+20, nil })
	}
}

// ledger knows which number each block of a volume must have. Several hosts may share it.
type ledger [spreadSize / spreadBlock]struct {
	mu    sync.Mutex // held while a host uses the block; guards the fields below
	acked uint64     // the number of the last write that was acknowledged
	sent  uint64     // that of the last write; it is higher if the host has given that write up
}

// use checks a block, and writes its next number. Every second time it is one of a few blocks, so that hosts often read
// what another one has just written.
func (l *ledger) use(ctx context.Context, h *multipath, r *rand.Rand) error {
	i := r.IntN([]int{16, len(l)}[r.IntN(2)])
	b := &l[i]
	b.mu.Lock()
	defer b.mu.Unlock()
	got := make([]byte, spreadBlock)
	if err := h.ReadAt(ctx, got, int64(i)*spreadBlock); err != nil {
		return err
	}
	if err := l.check(i, got); err != nil {
		return fmt.Errorf("%s reads %s: %w", h.name, h.lun.Volume, err)
	}
	b.sent++
	if err := h.WriteAt(ctx, numbered(i, b.sent), int64(i)*spreadBlock); err != nil {
		return err
	}
	b.acked = b.sent
	return nil
}

func (l *ledger) check(i int, block []byte) error {
	n, err := numberOf(i, block)
	if err == nil && (n < l[i].acked || n > l[i].sent) {
		err = fmt.Errorf("block %d has the number %d; %d was acknowledged, and %d sent", i, n, l[i].acked, l[i].sent)
	}
	return err
}

// checkAll checks every block of a volume's content, while no host writes.
func (l *ledger) checkAll(t testing.TB, where string, content []byte) {
	t.Helper()
	for i := range l {
		if err := l.check(i, content[i*spreadBlock:][:spreadBlock]); err != nil {
			t.Fatalf("%s: %v", where, err)
		}
	}
}

// checkServed checks every block as a host reads it.
func (l *ledger) checkServed(t *testing.T, h *multipath) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	content := make([]byte, spreadSize)
	testsite.Must(t, h.ReadAt(ctx, content, 0))
	l.checkAll(t, h.name+" reads "+h.lun.Volume, content)
}

// checkStored checks every block in the file of each replica, and that the files are the same.
func (l *ledger) checkStored(t testing.TB, v api.Volume) {
	t.Helper()
	var first []byte
	for _, r := range v.Replicas {
		content, err := os.ReadFile(filepath.Join(r.Pool, "replicas", v.ID, "data"))
		testsite.Must(t, err)
		content = content[:v.Size] // The checksum logs behind the data differ.
		l.checkAll(t, "the replica of "+v.Name+" on "+r.Node, content)
		if first == nil {
			first = content
		}
		if !bytes.Equal(content, first) {
			t.Fatalf("the replicas of %s on %s and %s differ", v.Name, v.Replicas[0].Node, r.Node)
		}
	}
}
