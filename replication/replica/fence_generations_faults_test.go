package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// TestGenerationsAndFaults lets a leader and two servers write to a node with slow disks, while the leader gives the
// volumes to other nodes, sessions are lost, and the node's process starts again. Each write says under which
// generation its sender serves the volume. No write may reach the disk when the leader has been told that the node
// refuses its generation.
func TestGenerationsAndFaults(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newGenerationWorld(t, seed).run() })
		})
	}
}

// epochGeneration is the time in which one node serves a volume. Its fields are compared in this order.
type epochGeneration struct {
	epoch peer.Epoch
	term  uint32
}

func (r epochGeneration) before(s epochGeneration) bool {
	return r.epoch < s.epoch || r.epoch == s.epoch && r.term < s.term
}

// generationVolume is a volume of a generationWorld.
type generationVolume struct {
	spec  peer.Spec
	now   epochGeneration // what the leader has decided last
	by    int             // who serves the volume then: 0 is the leader, 1 and 2 are the servers
	least epochGeneration // the leader was told that the node refuses all earlier ones
	own   sync.WaitGroup  // the writes of the leader's own mirror that are under way
}

type generationWorld struct {
	t       *testing.T
	disk    *memDisk
	servers [3]ids.Node

	mu       sync.Mutex // guards the fields below, and the random numbers
	rnd      *sim.Rand
	node     *Store // nil while the process is dead
	epoch    peer.Epoch
	volumes  [3]*generationVolume
	stopped  bool
	written  int // writes that have reached the disk
	refused  int // commands that were refused for their generation
	confirms int // confirmations that servers got
}

func newGenerationWorld(t *testing.T, seed uint64) *generationWorld {
	m := newMachine(seed)
	return &generationWorld{t: t, disk: m.d, rnd: sim.NewRand(seed + 2),
		servers: [3]ids.Node{1: ids.NewNode(), 2: ids.NewNode()}}
}

func (w *generationWorld) chance(p float64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rnd.Chance(p)
}

// pause waits up to most, and much less in most cases.
func (w *generationWorld) pause(most time.Duration) {
	w.mu.Lock()
	d := time.Duration(w.rnd.Intn(int(most)))
	if w.rnd.Chance(0.8) {
		d /= 50
	}
	w.mu.Unlock()
	time.Sleep(d)
}

// slowDisk is a disk in memory that may keep each write of hosts' data waiting.
type slowDisk struct {
	*memDisk
	w *generationWorld
}

func (d slowDisk) Open(path string, grain int) (vfs.File, error) {
	f, err := d.memDisk.Open(path, grain)
	if err != nil || filepath.Base(path) != fileData {
		return f, err
	}
	return slowFile{f, d.w}, nil
}

type slowFile struct {
	vfs.File
	w *generationWorld
}

func (f slowFile) WriteAt(b []byte, off int64) error {
	f.w.pause(time.Second)
	f.w.check(b)
	return f.File.WriteAt(b, off)
}

func (f slowFile) SupportsBatch() bool { return true }

func (f slowFile) DoBatch(_ *vfs.AIOQueues, list []vfs.IO) {
	for i := range list {
		if x := &list[i]; x.Read {
			x.Err = f.ReadAt(x.Data, x.Off)
		} else {
			x.Err = f.WriteAt(x.Data, x.Off)
		}
	}
}

// tagged returns the data of a write, which say who has sent it.
func tagged(volume int, r epochGeneration) []byte {
	b := make([]byte, 4096)
	b[0] = byte(volume)
	binary.BigEndian.PutUint64(b[8:], r.epoch)
	binary.BigEndian.PutUint32(b[16:], r.term)
	return b
}

// check is called when data reach the disk.
func (w *generationWorld) check(b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.written++
	r := epochGeneration{binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint32(b[16:])}
	if v := w.volumes[b[0]]; r.before(v.least) {
		w.t.Errorf("volume %d: a write of %+v reaches the disk after %+v has begun", b[0], r, v.least)
	}
}

// start begins a life of the node's process.
func (w *generationWorld) start() {
	n, err := OpenStore(Config{Dir: "/state", Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
		disk: slowDisk{w.disk, w}, free: true})
	if err != nil {
		w.t.Fatal(err)
	}
	if _, err := n.AddPool("/pool", true); err != nil {
		w.t.Fatal(err)
	}
	w.mu.Lock()
	w.node = n
	w.mu.Unlock()
}

func (w *generationWorld) store() *Store {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.node
}

func (w *generationWorld) run() {
	w.start()
	l := &generationLeader{w: w}
	l.open(1)
	for i := range w.volumes {
		v := &generationVolume{spec: peer.Spec{Volume: ids.Volume{byte(i + 1)}, Lineage: ids.Lineage{1},
			Pool: w.node.poolList()[0].id, Size: 1 << 20, Region: 1 << 16}}
		v.now.epoch, v.least.epoch = 1, 1
		w.volumes[i] = v
		must(w.t, l.s, peer.Command{Kind: peer.Create, Spec: v.spec})
	}
	var servers sync.WaitGroup
	for i := 1; i < len(w.servers); i++ {
		servers.Go(func() { (&generationServer{w: w, id: i}).run() })
	}
	for range 250 {
		l.step()
	}
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	servers.Wait()
	w.node.Close()
	if w.written < 50 || w.refused < 10 || w.confirms < 10 {
		w.t.Errorf("too little has happened: %d writes, %d refused commands, %d confirmations", w.written, w.refused,
			w.confirms)
	}
}

// generationLeader is the leader. It runs on another node, so a restart of this one ends only its session.
type generationLeader struct {
	w *generationWorld
	s peer.Session
}

// open opens a session, and waits until no earlier command can reach the pool.
func (l *generationLeader) open(e peer.Epoch) {
	s, err := l.w.store().Open(context.Background(), e)
	if err != nil {
		l.w.t.Fatal(err)
	}
	l.s = s
	l.w.mu.Lock()
	l.w.epoch = e
	l.w.mu.Unlock()
}

// fenced waits until the pool is not busy.
func (l *generationLeader) fenced() {
	for f := l.s.FenceReport(); f.Pools[0].Busy; {
		var err error
		if f, err = l.s.Poll(context.Background()); err != nil {
			l.w.t.Fatal(err)
		}
	}
}

// announce sends SetGeneration for a volume until it succeeds.
func (l *generationLeader) announce(v *generationVolume) {
	l.w.mu.Lock()
	c := setTerm(v.spec.Volume, v.now.term)
	l.w.mu.Unlock()
	for c.Generation > 0 {
		switch err := do(l.w.t, l.s, c).Err; {
		case err == nil:
			return
		case !errors.Is(err, peer.ErrBusy):
			l.w.t.Fatal(err)
		}
	}
}

func (l *generationLeader) step() {
	w := l.w
	w.mu.Lock()
	what, i := w.rnd.Intn(20), w.rnd.Intn(len(w.volumes))
	w.mu.Unlock()
	switch {
	case what == 0: // the node's process starts again
		w.mu.Lock()
		old := w.node
		w.node = nil
		w.mu.Unlock()
		old.Close()
		w.start()
		w.pause(time.Second)
		l.again()
	case what == 1: // another leader
		l.open(w.epoch + 1)
		l.fenced()
		w.mu.Lock()
		for _, v := range w.volumes {
			v.now, v.by = epochGeneration{epoch: w.epoch}, 0
			v.least = v.now
		}
		w.mu.Unlock()
	case what < 4: // the connection was lost
		l.again()
	case what < 12:
		l.move(w.volumes[i])
	default:
		l.write(i)
		w.pause(100 * time.Millisecond)
	}
}

// again opens another session under the same epoch, and tells the node all generations, as each leader does.
func (l *generationLeader) again() {
	l.open(l.w.epoch)
	if l.w.chance(0.5) {
		l.w.pause(time.Second) // servers may come before the node knows their generations
	}
	for _, v := range l.w.volumes {
		l.announce(v)
	}
}

// move gives a volume to another node, or takes it back.
func (l *generationLeader) move(v *generationVolume) {
	w := l.w
	// The leader's own mirror is closed. That waits for its calls. They are answered when the session is lost, although
	// the node may still be at work.
	if w.chance(0.5) {
		l.again()
	}
	v.own.Wait()
	w.mu.Lock()
	v.now.term++
	w.mu.Unlock()
	l.announce(v)
	w.mu.Lock()
	v.least, v.by = v.now, w.rnd.Intn(3)
	w.mu.Unlock()
}

// write begins a write of the leader's own mirror. Like a session over the network, it answers with ErrLost when the
// session ends.
func (l *generationLeader) write(i int) {
	v := l.w.volumes[i]
	l.w.mu.Lock()
	r, mine := v.now, v.by == 0
	l.w.mu.Unlock()
	if !mine {
		return
	}
	answer, s := begin(l.s, write(v.spec.Volume, 0, tagged(i, r), 1)), l.s
	v.own.Go(func() {
		select {
		case <-answer:
		case <-s.Done():
		}
	})
}

// generationServer is a node that serves volumes. It learns late that it does not any more.
type generationServer struct {
	w         *generationWorld
	id        int
	knows     [3]epochGeneration // under which generations it has served the volumes last
	s         peer.Session
	epoch     peer.Epoch               // the epoch of the session
	announced map[epochGeneration]bool // generations under which a command was carried out in this session
}

func (x *generationServer) run() {
	for {
		x.w.mu.Lock()
		stopped, node, epoch, i := x.w.stopped, x.w.node, x.w.epoch, x.w.rnd.Intn(len(x.w.volumes))
		if v := x.w.volumes[i]; v.by == x.id && x.w.rnd.Chance(0.5) {
			x.knows[i] = v.now
		}
		x.w.mu.Unlock()
		if stopped {
			return
		}
		if node != nil && (x.s == nil || x.s.Err() != nil || x.w.chance(0.05)) {
			s, err := node.OpenServer(context.Background(), x.w.servers[x.id], epoch)
			if err == nil {
				x.s, x.epoch, x.announced = s, epoch, map[epochGeneration]bool{}
			}
		}
		if x.s != nil && x.knows[i].term > 0 && x.knows[i].epoch == x.epoch {
			x.work(i)
		}
		x.w.pause(100 * time.Millisecond)
	}
}

// work writes, and asks for a confirmation. The node must not give it if it has told the leader that it refuses this
// server.
func (x *generationServer) work(i int) {
	r, v := x.knows[i], x.w.volumes[i]
	begin(x.s, under(r.term, write(v.spec.Volume, 4096, tagged(i, r), 1)))
	x.w.mu.Lock()
	least := v.least
	x.w.mu.Unlock()
	err := do(x.w.t, x.s, peer.Command{Kind: peer.ConfirmEpoch, Volume: v.spec.Volume, Generation: r.term}).Err
	x.w.mu.Lock()
	defer x.w.mu.Unlock()
	key := epochGeneration{uint64(i), r.term}
	switch {
	case err == nil:
		x.w.confirms++
		x.announced[key] = true
		if r.before(least) {
			x.w.t.Errorf("volume %d: %+v is confirmed after %+v has begun", i, r, least)
		}
	case errors.Is(err, peer.ErrNotAnnounced) && x.announced[key]:
		x.w.t.Errorf("volume %d: the term of %+v is not known any more in the same session", i, r)
	case errors.Is(err, peer.ErrGeneration), errors.Is(err, peer.ErrNotAnnounced):
		x.w.refused++
	}
}
