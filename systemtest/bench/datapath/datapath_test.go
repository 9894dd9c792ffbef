// Package datapath measures the path of a command from a host's socket to the disks and back, within one process: the
// target, the device server, the mirror, and the replicas of one or two nodes, with a TCP session between the nodes.
// The client is our initiator.
package datapath

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/ioloop/looptest"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/systemtest/rig/lunserver"
	"github.com/pmsapp/pmsapp/systemtest/rig/peering"
	"github.com/pmsapp/pmsapp/target"
)

const (
	small = 64 << 20
	epoch = 1
)

// member is a node with one replica, together with the leader's session with it.
type member struct {
	id      ids.Node
	session peer.Session
	place   catalog.Place
	path    string // the path of its pool
}

// sessions has the leader's sessions with the nodes.
type sessions map[ids.Node]peer.Session

func (s sessions) Session(_ context.Context, n ids.Node) (peer.Session, error) {
	if x := s[n]; x != nil {
		return x, nil
	}
	return nil, peer.ErrLost
}

// fixedCatalog is a catalog that accepts no changes, so no member may fail.
type fixedCatalog struct{}

func (fixedCatalog) View() *catalog.View { return &catalog.View{} }

func (fixedCatalog) Propose(context.Context, catalog.Body) (catalog.Result, error) {
	return catalog.Result{}, errors.New("nothing is to be decided")
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// start makes a node with a replica of v, and a session with it. far selects a session over TCP instead of a local
// one.
func start(t testing.TB, v catalog.Volume, remote bool) member {
	t.Helper()
	return startWith(t, v, remote, looptest.Unwatched(t))
}

// startWith is like start. A test in virtual time has no loops, because the time stands still while one waits.
func startWith(t testing.TB, v catalog.Volume, remote bool, loops *ioloop.Group) member {
	t.Helper()
	cluster := ids.NewCluster()
	n, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: cluster, Log: quiet(), Cache: 2 * small,
		Loops: loops, MayWrite: func(int) bool { return true }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	path := t.TempDir()
	pool, err := n.AddPool(path, true)
	if err != nil {
		t.Fatal(err)
	}
	m := member{id: ids.NewNode(), path: path}
	m.place = catalog.Place{Node: m.id, Pool: pool}
	if remote {
		m.session = dial(t, cluster, m.id, n)
	} else {
		s, err := n.Open(t.Context(), epoch)
		if err != nil {
			t.Fatal(err)
		}
		m.session = replica.WithTimeout(s, time.Minute)
	}
	t.Cleanup(m.session.Close)
	made := make(chan error, 1)
	spec := peer.Spec{Volume: v.ID, Lineage: v.Lineage, Pool: pool, Size: v.Size, Region: v.Region}
	m.session.Submit(&peer.Call{Kind: peer.Create, Volume: v.ID, Spec: spec,
		Done: func(c *peer.Call) { made <- c.Err }})
	if err := <-made; err != nil {
		t.Fatal(err)
	}
	return m
}

// dial serves a node's replicas over TCP, and opens a session with the node.
func dial(t testing.TB, cluster ids.Cluster, id ids.Node, n *replica.Store) peer.Session {
	s, err := peering.Serve(t, cluster, id, n).Open(t.Context(), id, epoch)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// path is a LUN together with a host's session with it.
type path struct {
	session *initiator.Session
	size    int64
	first   *intentCounter // the session with the leader's own replica
	url     string         // the URL of the LUN, for other initiators
}

// open makes a volume with this number of replicas, serves it and logs in.
func open(t testing.TB, replicas int, size, region int64, tune mirror.Tunables) *path {
	t.Helper()
	return openFilled(t, replicas, size, region, tune, nil)
}

// openFilled does what open does. If fill is not nil, it is called first for each replica, which has the Seq 1
// afterwards.
func openFilled(t testing.TB, replicas int, size, region int64, tune mirror.Tunables,
	fill func(peer.Session, ids.Volume)) *path {
	t.Helper()
	v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: "v", Size: size, Region: region,
		Logical: 512, Version: 1}
	all, first, p := sessions{}, new(intentCounter), mirror.Params{Epoch: epoch, Tunables: tune}
	for i := range replicas {
		m := start(t, v, i > 0)
		seq := peer.Seq(0)
		if fill != nil {
			seq = 1
			fill(m.session, v.ID)
		}
		if i == 0 {
			p.Self = m.id
		}
		if all[m.id] = m.session; i == 0 {
			first.Session = m.session
			all[m.id] = first
		}
		v.Replicas, v.InSync = append(v.Replicas, m.place), append(v.InSync, m.place)
		p.Members = append(p.Members, mirror.Member{Node: m.id, Seq: seq, Durable: seq})
	}
	p.Volume = v
	m, err := mirror.Open(t.Context(), mirror.Config{Params: p, Sessions: all, Catalog: fixedCatalog{}, Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close(nil) })
	s := lunserver.Start(t, m, func(c *target.Config) { c.Loops = looptest.Unwatched(t) })
	in, err := initiator.Dial(t.Context(), initiator.Config{Portal: s.Addr.String(),
		Initiator: "iqn.2026-11.app.pmsapp:host", Target: lunserver.Name,
		Timeouts: initiator.HostTimeouts(), Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(in.Close)
	x := &path{in, size, first, s.URL()}
	for range 4 { // the first answers are unit attentions
		x.once(t, &initiator.Command{CDB: []byte{0, 0, 0, 0, 0, 0}}, false)
	}
	return x
}

// once runs one command.
func (x *path) once(t testing.TB, c *initiator.Command, must bool) {
	t.Helper()
	ended := make(chan struct{})
	c.LUN, c.Done = 1<<48, func(*initiator.Command) { close(ended) }
	x.session.Submit(c)
	<-ended
	if must && (c.Err != nil || c.Status != initiator.StatusGood) {
		t.Fatal(c.Err, c.Status, c.Sense)
	}
}

// kind describes the commands to measure.
type kind struct {
	write        bool
	bytes, depth int
}

func (k kind) String() string {
	return fmt.Sprintf("%s%dK/QD%d", map[bool]string{true: "write", false: "read"}[k.write], k.bytes>>10, k.depth)
}

func kinds() []kind {
	return []kind{{true, 4096, 1}, {true, 4096, 32}, {false, 4096, 1}, {false, 4096, 32}, {true, 256 << 10, 8},
		{false, 256 << 10, 8}}
}

// load keeps commands under way. The commands are allocated once and reused.
type load struct {
	x    *path
	k    kind
	free chan *initiator.Command // the commands that have ended
	next func() int64            // returns the offset of the next command; nil: random offsets
	rnd  *rand.Rand

	ended []*initiator.Command // the memory of awaitAll
}

func (x *path) load(k kind) *load {
	l := &load{x: x, k: k, free: make(chan *initiator.Command, k.depth), rnd: rand.New(rand.NewPCG(1, 2))}
	for range k.depth {
		c := &initiator.Command{LUN: 1 << 48, CDB: make([]byte, 16), Done: func(c *initiator.Command) { l.free <- c }}
		buf := block.Get(k.bytes)
		if c.CDB[0] = 0x88; k.write {
			c.CDB[0], c.DataOut = 0x8a, buf
		} else {
			c.DataIn = buf
		}
		binary.BigEndian.PutUint32(c.CDB[10:], uint32(k.bytes/512))
		l.free <- c
	}
	return l
}

// visitPlaces lets the commands go round some offsets, of which none is adjacent to another. Otherwise writes would
// form streams, for which a replica works in the background only if its disk is slow.
func (l *load) visitPlaces(places int64) {
	var visits int64

	l.next = func() int64 {
		visits++

		return visits % places * 2 * int64(l.k.bytes)
	}
}

// run executes n commands.
func (l *load) run(t testing.TB, n int) {
	for range n {
		l.x.submit(t, l)
	}

	for _, c := range l.awaitAll() {
		l.check(t, c)
		l.free <- c
	}
}

// awaitAll takes all commands from the channel free. The result is valid until the next call.
func (l *load) awaitAll() []*initiator.Command {
	l.ended = l.ended[:0]
	for range l.k.depth {
		l.ended = append(l.ended, <-l.free)
	}

	return l.ended
}

func (l *load) check(t testing.TB, c *initiator.Command) {
	if c.Err != nil || c.Status != initiator.StatusGood {
		t.Fatal(c.Err, c.Status, c.Sense)
	}
}

func (x *path) submit(t testing.TB, l *load) {
	c := <-l.free
	l.check(t, c)
	off := l.rnd.Int64N(x.size/int64(l.k.bytes)) * int64(l.k.bytes)
	if l.next != nil {
		off = l.next()
	}
	binary.BigEndian.PutUint64(c.CDB[2:], uint64(off/512))
	x.session.Submit(c)
}

// fill writes every block, so that reads find data and writes need not allocate blocks.
func (x *path) fill(t testing.TB) {
	buf := block.Get(1 << 20)
	for off := int64(0); off < x.size; off += int64(len(buf)) {
		c := &initiator.Command{CDB: make([]byte, 16), DataOut: buf}
		c.CDB[0] = 0x8a
		binary.BigEndian.PutUint64(c.CDB[2:], uint64(off/512))
		binary.BigEndian.PutUint32(c.CDB[10:], uint32(len(buf)/512))
		x.once(t, c, true)
	}
}

// TestAllocations: a READ or WRITE allocates no memory anywhere once the path is warm. Timers and the clearing of
// write-intent bits do allocate, and the more for each command the slower the machine is. But they miss some short
// bursts, whereas an allocation of the commands is in each. So the burst with the fewest allocations counts.
func TestAllocations(t *testing.T) {
	const most, bursts, places = 0.25, 500, 64

	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the garbage collector would empty the pools of buffers
	for replicas := 1; replicas <= 2; replicas++ {
		x := open(t, replicas, small, 1<<20, mirror.Tunables{})
		x.fill(t)
		for _, k := range kinds() {
			l := x.load(k)
			l.visitPlaces(places)
			l.run(t, 2*places) // The read cache allocates while it fills.

			n, best, tried := max(k.depth, 8), math.Inf(1), 0
			for ; tried < bursts && best >= most; tried++ {
				best = min(best, mallocs(func() { l.run(t, n) })/float64(n))
			}

			t.Logf("%d replicas, %v: %.3f allocations for a command after %d bursts", replicas, k, best, tried)
			if best >= most {
				t.Errorf("%d replicas, %v: %.2f allocations for a command, want fewer than %v", replicas, k, best, most)
			}
		}
	}
}

// mallocs returns the number of allocations of the whole process while fn runs. testing.AllocsPerRun would not do,
// because many goroutines work together.
func mallocs(fn func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return float64(after.Mallocs - before.Mallocs)
}

// BenchmarkPath measures the whole path of commands, including the client.
func BenchmarkPath(b *testing.B) {
	for replicas := 1; replicas <= 2; replicas++ {
		x := open(b, replicas, small, 1<<20, mirror.Tunables{})
		x.fill(b)
		for _, k := range kinds() {
			b.Run(fmt.Sprintf("replicas=%d/%v", replicas, k), func(b *testing.B) {
				l := x.load(k)
				l.run(b, 4*k.depth)
				b.SetBytes(int64(k.bytes))
				b.ReportAllocs()
				b.ResetTimer()

				_, before := usage(b)
				l.run(b, b.N)
				_, after := usage(b)
				b.ReportMetric(float64((after-before).Microseconds())/float64(b.N), "cpu-us/op")
			})
		}
	}
}
