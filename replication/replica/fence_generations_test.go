package replica

import (
	"bytes"
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// served is a host with one replica in each pool. Other nodes serve the volumes.
type served struct {
	*host
	leader peer.Session
	specs  []peer.Spec
	a, b   ids.Node // two nodes that serve volumes
}

func newServed(t *testing.T, pools int) *served {
	t.Helper()
	x := &served{host: newHost(t, pools), a: ids.NewNode(), b: ids.NewNode()}
	x.leader = x.open(1)
	for i := range pools {
		x.specs = append(x.specs, x.spec(i))
		must(t, x.leader, peer.Command{Kind: peer.Create, Spec: x.specs[i]})
	}
	return x
}

// serve opens the session of a server under the epoch e.
func (x *served) serve(n ids.Node, e peer.Epoch) peer.Session {
	x.t.Helper()
	s, err := x.node.OpenServer(x.t.Context(), n, e)
	if err != nil {
		x.t.Fatal(err)
	}
	return s
}

func setTerm(v ids.Volume, n uint32) peer.Command {
	return peer.Command{Kind: peer.SetGeneration, Volume: v, Generation: n}
}

// under returns the command as a server sends it that has a generation.
func under(n uint32, c peer.Command) peer.Command {
	c.Generation = n
	return c
}

// is checks the error of a command. want may be nil.
func is(t *testing.T, s peer.Session, c peer.Command, want error) {
	t.Helper()
	if err := do(t, s, c).Err; !errors.Is(err, want) {
		t.Errorf("kind %d with the generation %d: %v, and not %v", c.Kind, c.Generation, err, want)
	}
}

// TestGenerations: two servers and the leader have sessions with the node at the same time. A volume is served by the
// one that has its highest generation, and what is refused for one volume does not concern others.
func TestGenerations(t *testing.T) {
	x := newServed(t, 2)
	v, other := x.specs[0].Volume, x.specs[1].Volume
	a, b := x.serve(x.a, 1), x.serve(x.b, 1)
	block := bytes.Repeat([]byte{7}, 4096)
	commands := []peer.Command{{Kind: peer.ConfirmEpoch, Volume: v}, write(v, 0, block, 1), {Kind: peer.ReadIntents,
		Volume: v},
		readAt(v, 0, make([]byte, 4096))}
	all := func(s peer.Session, n uint32, want error) {
		t.Helper()
		for _, c := range commands {
			is(t, s, under(n, c), want)
		}
	}
	all(a, 1, peer.ErrNotAnnounced)
	must(t, x.leader, setTerm(v, 1))
	must(t, x.leader, setTerm(other, 5))
	all(a, 1, nil)
	all(a, 2, peer.ErrNotAnnounced) // the leader has told the server first
	must(t, x.leader, setTerm(v, 2))
	must(t, x.leader, setTerm(v, 2)) // repeated
	all(a, 1, peer.ErrGeneration)
	all(b, 2, nil)
	all(x.leader, 1, peer.ErrGeneration) // the generation decides, and not the session
	is(t, x.leader, setTerm(v, 1), peer.ErrGeneration)
	is(t, a, under(5, write(other, 0, block, 1)), nil)
	// The leader's own commands have no generation. It knows when its own mirror is closed.
	must(t, x.leader, write(v, 4096, block, 2))
	must(t, x.leader, peer.Command{Kind: peer.ConfirmEpoch})
	// A server's commands need a generation, and only the leader decides which replicas there are.
	all(b, 0, peer.ErrInvalid)
	for _, c := range []peer.Command{setTerm(v, 3), {Kind: peer.Delete, Volume: v, Generation: 2},
		{Kind: peer.Reset, Volume: v, Spec: x.specs[0], Generation: 2},
		{Kind: peer.Grow, Volume: v, Spec: x.specs[0], Generation: 2}} {
		is(t, b, c, peer.ErrInvalid)
	}
	is(t, x.leader, setTerm(v, 0), peer.ErrInvalid)
	for _, s := range []peer.Session{x.leader, a, b} {
		if s.Err() != nil {
			t.Error("a session has ended:", s.Err())
		}
	}
}

// TestServerSeesItsReplicas: a server finds the replicas of volumes that have a generation, and no others.
func TestServerSeesItsReplicas(t *testing.T) {
	x := newServed(t, 2)
	must(t, x.leader, setTerm(x.specs[0].Volume, 1))
	s := x.serve(x.a, 1)
	f := s.FenceReport()
	if len(f.Pools) != 2 || f.Pools[0].Busy || f.Pools[1].Busy || len(f.Pools[0].Replicas) != 1 ||
		len(f.Pools[1].Replicas) != 0 || f.Pools[0].Replicas[0].Incarnation.IsZero() {
		t.Fatalf("%+v", f)
	}
	must(t, x.leader, setTerm(x.specs[1].Volume, 1))
	f, err := s.Poll(t.Context())
	if err != nil || len(f.Pools) != 2 || len(f.Pools[1].Replicas) != 1 ||
		f.Pools[1].Replicas[0].Spec != x.specs[1] {
		t.Fatalf("%+v, %v", f, err)
	}
	// Its disk fails a flush. Poll opens the replica again, as it does for the leader.
	x.node.pools[1].find(x.specs[1].Volume).setBroken(errors.New("injected"))
	if f, err = s.Poll(t.Context()); err != nil || len(f.Pools[1].Replicas) != 1 || f.Pools[1].Replicas[0].Foreign {
		t.Fatalf("%+v, %v", f, err)
	}
}

// TestServersFence: a server's session fences and records nothing. It ends with its epoch, and not when the leader of
// that epoch has to open a new session.
func TestServersFence(t *testing.T) {
	x := newServed(t, 1)
	v := x.specs[0].Volume
	for e, want := range map[peer.Epoch]error{0: peer.ErrEpoch, 2: peer.ErrNotAnnounced} {
		if _, err := x.node.OpenServer(t.Context(), x.a, e); !errors.Is(err, want) {
			t.Errorf("epoch %d: %v", e, err)
		}
	}
	if x.node.Accepted() != 1 || x.node.pools[0].highestEpoch() != 1 {
		t.Fatal("a server's session has fenced the node")
	}
	must(t, x.leader, setTerm(v, 1))
	s, former := x.serve(x.a, 1), x.leader
	x.leader = x.open(1)
	if former.Err() == nil {
		t.Error("the leader's former session goes on")
	}
	is(t, s, under(1, write(v, 0, make([]byte, 4096), 1)), nil)
	is(t, x.leader, setTerm(v, 1), nil)
	x.open(2)
	for _, c := range []peer.Command{{Kind: peer.ConfirmEpoch, Volume: v, Generation: 1},
		under(1, write(v, 0, make([]byte, 4096), 1)), {Kind: peer.ConfirmEpoch, Volume: v, Generation: 9}} {
		is(t, s, c, peer.ErrEpoch)
		if errors.Is(do(t, s, c).Err, peer.ErrGeneration) {
			t.Error("the whole session is over, and not this volume's term")
		}
	}
	// The generations of the next epoch begin again.
	s = x.serve(x.a, 2)
	is(t, s, peer.Command{Kind: peer.ConfirmEpoch, Volume: v, Generation: 1}, peer.ErrNotAnnounced)
}

// TestGenerationsAfterRestart: a process that has just started does not know which servers were replaced. So it carries
// out nothing for any of them until the leader has told it the generations again.
func TestGenerationsAfterRestart(t *testing.T) {
	x := newServed(t, 1)
	v := x.specs[0].Volume
	must(t, x.leader, setTerm(v, 1))
	must(t, x.leader, setTerm(v, 2))
	check := func() {
		t.Helper()
		if _, err := x.node.OpenServer(t.Context(), x.a, 1); !errors.Is(err, peer.ErrNotAnnounced) {
			t.Fatal(err)
		}
		x.leader = x.open(1)
		a := x.serve(x.a, 1)
		for _, n := range []uint32{1, 2} {
			is(t, a, peer.Command{Kind: peer.ConfirmEpoch, Volume: v, Generation: n}, peer.ErrNotAnnounced)
			is(t, a, under(n, write(v, 0, make([]byte, 4096), 1)), peer.ErrNotAnnounced)
		}
		must(t, x.leader, setTerm(v, 2))
		is(t, a, under(1, write(v, 0, make([]byte, 4096), 1)), peer.ErrGeneration)
		is(t, a, under(2, write(v, 0, make([]byte, 4096), 1)), nil)
	}
	x.restart()
	check()
	// The same holds after a pool was removed, since it may come back in an earlier state.
	a := x.serve(x.a, 1)
	if err := x.node.RemovePool(t.Context(), x.ids[0]); err != nil {
		t.Fatal(err)
	}
	if a.Err() == nil {
		t.Error("a server's session goes on without the pool")
	}
	if _, err := x.node.AddPool(x.pools[0], false); err != nil {
		t.Fatal(err)
	}
	check()
}

// TestServerAndNewPool: a server may not use a pool before a session of the leader may use it. Until then an earlier
// leader's commands could reach the pool.
func TestServerAndNewPool(t *testing.T) {
	x := newServed(t, 1)
	late := t.TempDir()
	spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.NewLineage(), Size: 1 << 20, Region: 1 << 16}
	must(t, x.leader, setTerm(spec.Volume, 1))
	s := x.serve(x.a, 1)
	var err error
	if spec.Pool, err = x.node.AddPool(late, true); err != nil {
		t.Fatal(err)
	}
	if err := x.node.poolList()[1].create(spec); err != nil {
		t.Fatal(err)
	}
	if f, err := s.Poll(t.Context()); err != nil || len(f.Pools) != 2 || !f.Pools[1].Busy {
		t.Fatalf("%+v, %v", f, err)
	}
	is(t, s, under(1, write(spec.Volume, 0, make([]byte, 4096), 1)), peer.ErrNoReplica)
	is(t, s, peer.Command{Kind: peer.ConfirmEpoch, Volume: spec.Volume, Generation: 1}, nil)
	if _, err := x.leader.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	is(t, s, under(1, write(spec.Volume, 0, make([]byte, 4096), 1)), nil)
}

// stuck is a file whose writes wait until release is closed.
type stuck struct {
	vfs.File
	begun, release chan struct{}
}

func (f *stuck) WriteAt(b []byte, off int64) error {
	select {
	case <-f.release:
	default:
		f.begun <- struct{}{}
		<-f.release
	}
	return f.File.WriteAt(b, off)
}

// hang has all writes to a replica hang until release is called.
func (x *served) hang(i int) (f *stuck, release func()) {
	r := x.node.pools[i].find(x.specs[i].Volume)
	f = &stuck{r.data, make(chan struct{}, 16), make(chan struct{})}
	r.data = f
	return f, func() { close(f.release) }
}

func begin(s peer.Session, c peer.Command) (answer chan error) {
	answer = make(chan error, 1)
	s.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) { answer <- c.Err }})
	return answer
}

// TestSetGenerationWaits: SetGeneration succeeds only when all commands of lower generations have ended. Until then the
// next server's commands are refused, too. Another volume on the disk that hangs does not matter.
func TestSetGenerationWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newServed(t, 1)
		v, block := x.specs[0].Volume, make([]byte, 4096)
		must(t, x.leader, setTerm(v, 1))
		a, b := x.serve(x.a, 1), x.serve(x.b, 1)
		f, release := x.hang(0)
		old := begin(a, under(1, write(v, 0, block, 1)))
		<-f.begun
		began := time.Now()
		is(t, x.leader, setTerm(v, 2), peer.ErrBusy)
		if took := time.Since(began); took != drainWait {
			t.Errorf("the answer came after %v", took)
		}
		is(t, b, peer.Command{Kind: peer.ConfirmEpoch, Volume: v, Generation: 2}, peer.ErrNotAnnounced)
		is(t, b, under(2, write(v, 0, block, 2)), peer.ErrNotAnnounced)
		is(t, a, under(1, write(v, 0, block, 1)), peer.ErrGeneration)
		is(t, x.leader, setTerm(ids.NewVolume(), 1), nil)
		// The server comes again. Its former write still hangs, so it may not use the pool (invariant 4).
		a = x.serve(x.a, 1)
		if p := a.FenceReport().Pools[0]; !p.Busy {
			t.Errorf("%+v", p)
		}
		set := begin(x.leader, setTerm(v, 3))
		synctest.Wait()
		if len(set) > 0 {
			t.Fatal("it was answered while a command of a lower term was in progress:", <-set)
		}
		release()
		if err := <-old; !errors.Is(err, peer.ErrLost) {
			t.Error(err)
		}
		if err := <-set; err != nil {
			t.Fatal(err)
		}
		is(t, a, under(3, write(v, 0, block, 2)), nil)
	})
}

// TestGenerationAndLostSession: the leader's own write hangs when the leader loses its session with the node. Then it
// gives the volume to a server. The server's writes must not be overtaken by the one that hangs.
func TestGenerationAndLostSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newServed(t, 2)
		v := x.specs[0].Volume
		must(t, x.leader, setTerm(x.specs[1].Volume, 1))
		s := x.serve(x.a, 1)
		f, release := x.hang(0)
		old := begin(x.leader, write(v, 0, make([]byte, 4096), 1))
		<-f.begun
		x.leader = x.open(1)
		if p := x.leader.FenceReport().Pools; !p[0].Busy || p[1].Busy {
			t.Errorf("%+v", p)
		}
		is(t, x.leader, setTerm(v, 1), peer.ErrBusy)
		is(t, s, under(1, write(v, 0, make([]byte, 4096), 1)), peer.ErrNotAnnounced)
		is(t, x.leader, setTerm(x.specs[1].Volume, 1), nil)
		is(t, s, under(1, write(x.specs[1].Volume, 0, make([]byte, 4096), 1)), nil)
		release()
		<-old
		is(t, x.leader, setTerm(v, 1), nil)
		is(t, s, under(1, write(v, 0, make([]byte, 4096), 1)), nil)
	})
}

// TestGenerationOfQueuedCommand: a command that has waited for a worker is not carried out any more if its volume has
// got a higher generation meanwhile. SetGeneration waits only for those that were begun.
func TestGenerationOfQueuedCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newServed(t, 1)
		v := x.specs[0].Volume
		must(t, x.leader, setTerm(v, 1))
		a := x.serve(x.a, 1)
		f, release := x.hang(0)
		var all []chan error
		x.node.pools[0].aioQueues.IsExhausted.Store(true) // so each write needs a worker, and none goes into a batch
		for i := range int64(maxWorkers + 10) {
			all = append(all, begin(a, under(1, write(v, i<<20, make([]byte, 4096), 1))))
			if i < maxWorkers {
				<-f.begun
			}
		}
		set := begin(x.leader, setTerm(v, 2))
		synctest.Wait()
		release()
		if err := <-set; err != nil {
			t.Fatal(err)
		}
		for i, c := range all {
			if err := <-c; i < maxWorkers && err != nil || i >= maxWorkers && !errors.Is(err, peer.ErrGeneration) {
				t.Errorf("write %d: %v", i, err)
			}
		}
	})
}

// TestServerBehindOthers: a command of a server waits behind one of the leader that takes very long. That holds up
// neither the next server of the volume, nor the next session of this one.
func TestServerBehindOthers(t *testing.T) {
	x := newServed(t, 1)
	v, p := x.specs[0].Volume, x.node.poolList()[0]
	must(t, x.leader, setTerm(v, 1))
	a := x.serve(x.a, 1)
	p.provisionMu.Lock()
	other := x.spec(0)
	long := begin(x.leader, peer.Command{Kind: peer.Create, Volume: other.Volume, Spec: other})
	waits := begin(a, peer.Command{Kind: peer.PrepareSnapshot, Volume: v, Generation: 1})
	must(t, x.leader, setTerm(v, 2))
	a = x.serve(x.a, 1)
	// On a busy machine the new generation may come before the command has begun to wait.
	if err := <-waits; !errors.Is(err, peer.ErrLost) && !errors.Is(err, peer.ErrGeneration) {
		t.Error(err)
	}
	if f := a.FenceReport(); f.Pools[0].Busy {
		t.Errorf("%+v", f)
	}
	is(t, a, under(2, write(v, 0, make([]byte, 4096), 1)), nil)
	p.provisionMu.Unlock()
	if err := <-long; err != nil {
		t.Error(err)
	}
}

// TestServerAndNewReplica: the leader recreates a replica while a server has a session. What the server has sent for
// the former replica must not reach the new one. Each resync begins with ReadIntents, which says that the new one is
// meant.
func TestServerAndNewReplica(t *testing.T) {
	x := newServed(t, 1)
	v := x.specs[0].Volume
	must(t, x.leader, setTerm(v, 1))
	s := x.serve(x.a, 1)
	late := under(1, write(v, 0, make([]byte, 4096), 1))
	is(t, s, late, nil)
	must(t, x.leader, peer.Command{Kind: peer.Reset, Volume: v, Spec: x.specs[0]})
	is(t, s, late, peer.ErrNoReplica)
	must(t, s, peer.Command{Kind: peer.ReadIntents, Volume: v, Generation: 1})
	is(t, s, late, nil)
}

// TestServerWithTimeout: a server uses the replicas of its own node through a TimeoutSession. That passes generations
// on in both directions, also for reads from the cache.
func TestServerWithTimeout(t *testing.T) {
	x := &served{host: &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{t.TempDir()},
		cache: 8 << 20}, a: ids.NewNode()}
	x.start()
	t.Cleanup(func() { x.node.Close() })
	x.leader = WithTimeout(x.open(1), time.Minute)
	spec := x.spec(0)
	v := spec.Volume
	must(t, x.leader, peer.Command{Kind: peer.Create, Spec: spec})
	must(t, x.leader, setTerm(v, 1))
	s := WithTimeout(x.serve(x.a, 1), time.Minute)
	is(t, s, under(1, write(v, 0, bytes.Repeat([]byte{5}, 4096), 1)), nil)
	got := make([]byte, 4096)
	read := readAt(v, 0, got)
	read.Cacheable = true
	for range 2 { // the second one comes from the cache
		is(t, s, under(1, read), nil)
	}
	if !x.hits(s, under(1, read)) || got[0] != 5 {
		t.Error("the block is not in the cache")
	}
	for name, c := range map[string]*peer.Call{"the server": {Command: under(1, read)}, "the leader": {Command: read}} {
		c.Done = func(*peer.Call) {}
		session := s.inner.(*Session)
		if c.Generation == 0 {
			session = x.leader.(*TimeoutSession).inner.(*Session)
		}
		hit := true
		if n := testing.AllocsPerRun(100, func() { hit = hit && session.ReadFromCache(c) }); n >= 1 || !hit {
			t.Errorf("a read of %s: in the cache: %v; memory is allocated %v times", name, hit, n)
		}
	}
	must(t, x.leader, setTerm(v, 2))
	for _, c := range []peer.Command{read, {Kind: peer.ConfirmEpoch, Volume: v}, write(v, 0, got, 1)} {
		is(t, s, under(1, c), peer.ErrGeneration)
		is(t, s, under(3, c), peer.ErrNotAnnounced)
	}
	if x.hits(s, under(1, read)) || x.hits(s, read) {
		t.Error("the cache answers a server that was replaced")
	}
	if s.Err() != nil {
		t.Error(s.Err())
	}
	s.Close()
	x.leader.Close()
}

// hits reports whether a read is answered from the cache.
func (x *served) hits(s *TimeoutSession, c peer.Command) bool {
	return s.inner.(*Session).ReadFromCache(&peer.Call{Command: c, Done: func(*peer.Call) {}})
}

// TestManySessionsOfServers: the store keeps no session that has ended and has no command in progress, even if no
// leader fences the node for long.
func TestManySessionsOfServers(t *testing.T) {
	x := newServed(t, 1)
	for range 100 {
		x.serve(x.a, 1)
		x.serve(x.b, 1)
	}
	x.node.mu.Lock()
	defer x.node.mu.Unlock()
	if n := len(x.node.sessions); n > 4 {
		t.Errorf("the store has %d sessions", n)
	}
}

// TestServerOfClosedStore: a store that is closed ends the sessions of servers, and opens none.
func TestServerOfClosedStore(t *testing.T) {
	x := newServed(t, 1)
	s := x.serve(x.a, 1)
	x.node.Close()
	if _, err := s.Poll(context.Background()); !errors.Is(err, peer.ErrLost) {
		t.Error(err)
	}
	if _, err := x.node.OpenServer(t.Context(), x.a, 1); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// TestCommandsIgnoringIncarnation: the leader asks about snapshots while a server writes to the volume. It does not
// hear that the replica may have lost writes that it had only in memory. That does not matter for what is durable, but
// it does for a write.
func TestCommandsIgnoringIncarnation(t *testing.T) {
	x := newServed(t, 1)
	v, block := x.specs[0].Volume, make([]byte, 4096)
	point := peer.SnapshotPoint{ID: ids.New()}
	about := func(k peer.Kind) peer.Command { return peer.Command{Kind: k, Volume: v, Point: point} }
	must(t, x.leader, write(v, 0, block, 1))
	for _, k := range []peer.Kind{peer.PrepareSnapshot, peer.BeginSnapshot, peer.PersistSnapshot} {
		must(t, x.leader, about(k))
	}
	must(t, x.leader, setTerm(v, 1))
	s := x.serve(x.a, 1)
	must(t, s, under(1, volatile(write(v, 0, block, 1))))
	x.node.poolList()[0].find(v).setBroken(errors.New("injected"))
	is(t, s, under(1, write(v, 0, block, 1)), peer.ErrNoReplica)
	is(t, x.leader, write(v, 0, block, 1), peer.ErrNoReplica)
	if a := must(t, x.leader, about(peer.ListSnapshots)); len(a.Points) != 1 || a.Points[0].ID != point.ID {
		t.Errorf("%+v", a.Points)
	}
	must(t, x.leader, about(peer.LabelSnapshot))
	must(t, x.leader, about(peer.FreeSnapshot))
	must(t, s, peer.Command{Kind: peer.ReadIntents, Volume: v, Generation: 1}) // from now on it knows
	is(t, s, under(1, write(v, 0, block, 1)), nil)
}

// TestGenerationAfterNoSpace: a server's write is refused because there is no space for its old bytes. It does not
// count as in progress afterwards, whether or not it was in a batch. Otherwise the volume could never get another
// server.
func TestGenerationAfterNoSpace(t *testing.T) {
	for _, batches := range []bool{true, false} {
		p, d := newWithNoSpace(t)
		const size = 40 << 20 // more than the space that is reserved ahead for old bytes
		v, data := p.spec.Volume, random(1<<20)
		for off := int64(0); off < size; off += 1 << 20 {
			p.write(off, data)
		}
		p.cut()
		p.write(0, data)
		p.settled()
		must(t, p.s, setTerm(v, 1))
		server, err := p.node.OpenServer(t.Context(), ids.NewNode(), 1)
		if err != nil {
			t.Fatal(err)
		}
		pool := p.node.pools[0]
		pool.find(v).batched.Store(batches)
		var full error = syscall.ENOSPC
		d.err.Store(&full)
		for off := int64(0); err == nil && off < size; off += 1 << 20 {
			p.seq++
			err = do(t, server, under(1, write(v, off, data, p.seq))).Err
		}
		if !errors.Is(err, peer.ErrNoSpace) {
			t.Fatalf("batches %v: the writes end with %v", batches, err)
		}
		d.err.Store(nil)
		if err := do(t, p.s, setTerm(v, 2)).Err; err != nil {
			t.Errorf("batches %v: the next term: %v", batches, err)
		}
	}
}
