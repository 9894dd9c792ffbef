package replica

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

const (
	rotSize   = 2 << 20
	rotRegion = 1 << 20
	rotRate   = 1 << 20 // of the verifier, in bytes a second
	// rotSettle is long enough for all background work, and for write-intent bits to expire.
	rotSettle = 3 * time.Minute
)

// rotSite is one volume with a real mirror and real replicas, on disks in memory, in virtual time. The test takes the
// controller's place.
type rotSite struct {
	t     *testing.T
	nodes []*rotNode
	m     *mirror.Mirror
	epoch peer.Epoch
	want  []byte     // what hosts have written
	ended chan error // gets the outcome of each resync

	isUpgrading atomic.Bool

	mu         sync.Mutex // guards the fields below, and the sessions of the nodes
	vol        catalog.Volume
	notices    []mirror.Notice
	unverified []peer.Extent // what the nodes have reported
	// isPaused makes the mirror's attempts to reach a node wait, as for a connection that takes a moment.
	isPaused bool
}

// rotNode is a node with two pools, of which the first has the replica until it is moved.
type rotNode struct {
	disk    *memDisk
	store   *Store       // nil while the node is off
	session peer.Session // nil while the node is off
	place   catalog.Place
	pools   [2]ids.Pool
	pool    int
	// refuse returns the error with which the node answers a command without executing it, or nil. It may be nil.
	refuse func(*peer.Call) error
}

// rotOptions says how a site differs from the usual one.
type rotOptions struct {
	nodes    int // 0 means 2
	isClone  bool
	isMemory bool
	// isUpgrading says that the upgrade is not finished, so the replicas store CRCs, and keep no checksum log.
	isUpgrading bool
}

// newRotSite returns a site whose volume is full of data and at rest, with a snapshot of that data.
func newRotSite(t *testing.T, o rotOptions) *rotSite {
	s := &rotSite{t: t, epoch: 1, want: random(rotSize), ended: make(chan error, 1)}
	s.vol = catalog.Volume{ID: ids.Volume{1}, Lineage: ids.Lineage{1}, Name: "v", Size: rotSize, Region: rotRegion,
		Logical: 512, Version: 1, Memory: o.isMemory}

	s.isUpgrading.Store(o.isUpgrading)

	if o.nodes == 0 {
		o.nodes = 2
	}
	for i := range o.nodes {
		s.addNode(i, o.isClone)
	}
	t.Cleanup(s.close)

	s.takeOver(s.all()...)
	s.write(0, s.want)
	time.Sleep(rotSettle)

	for i := range s.nodes {
		s.snapshot(i, s.vol.ID, beforeCrash)
	}

	return s
}

// beforeCrash is the snapshot point of a new site.
var beforeCrash = ids.ID{1}

func (s *rotSite) addNode(i int, isClone bool) {
	n := &rotNode{disk: newMemDisk(uint64(i + 1)), place: catalog.Place{Node: ids.Node{byte(i + 1)}}}
	for _, path := range append([]string{"/state"}, movePaths[:]...) {
		noErr(s.t, n.disk.Mkdir(path))
	}
	noErr(s.t, n.disk.SyncDir("/"))

	s.nodes = append(s.nodes, n)
	s.boot(i)

	var source peer.CloneSource
	if isClone {
		source = peer.CloneSource{Volume: ids.Volume{2}, Point: ids.ID{2}, Size: rotSize}
		s.create(i, source.Volume, peer.CloneSource{})
		s.snapshot(i, source.Volume, source.Point)
	}
	s.create(i, s.vol.ID, source)

	s.vol.Replicas = append(s.vol.Replicas, n.place)
}

func (s *rotSite) all() (all []int) {
	for i := range s.nodes {
		all = append(all, i)
	}

	return all
}

func (s *rotSite) call(i int, c peer.Command) peer.Response {
	s.t.Helper()

	if c.Volume.IsZero() {
		c.Volume = s.vol.ID
	}

	return do(s.t, s.nodes[i].session, c)
}

func (s *rotSite) create(i int, v ids.Volume, source peer.CloneSource) {
	s.t.Helper()

	spec := peer.Spec{Volume: v, Lineage: s.vol.Lineage, Pool: s.nodes[i].place.Pool, Size: rotSize,
		Region: rotRegion, Source: source}
	noErr(s.t, s.call(i, peer.Command{Kind: peer.Create, Volume: v, Spec: spec}).Err)
}

func (s *rotSite) snapshot(i int, v ids.Volume, point ids.ID) {
	s.t.Helper()

	for _, kind := range []peer.Kind{peer.BeginSnapshot, peer.PersistSnapshot} {
		noErr(s.t, s.call(i, peer.Command{Kind: kind, Volume: v, Point: peer.SnapshotPoint{ID: point}}).Err)
	}

	label := peer.SnapshotPoint{ID: point, Lineage: s.vol.Lineage, Index: uint64(point[0])}
	noErr(s.t, s.call(i, peer.Command{Kind: peer.LabelSnapshot, Volume: v, Point: label}).Err)
}

func (s *rotSite) mayWrite(version int) bool {
	if version == catalog.DurableChecksumsSince {
		return !s.isUpgrading.Load()
	}

	return version == catalog.DigestsSince
}

// boot starts a node, and fences it under the present epoch.
func (s *rotSite) boot(i int) {
	s.t.Helper()

	n := s.nodes[i]
	store, err := OpenStore(Config{Dir: "/state", Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
		MayWrite:   s.mayWrite,
		VerifyRate: func() int64 { return rotRate },
		disk:       n.disk, free: true})
	noErr(s.t, err)

	store.ReportUnverified(func(found UnverifiedBlocks) {
		s.mu.Lock()
		defer s.mu.Unlock()

		s.unverified = append(s.unverified, found.Ranges...)
	})

	for k, path := range movePaths {
		n.pools[k], err = store.AddPool(path, true)
		noErr(s.t, err)
	}

	n.store, n.place.Pool = store, n.pools[n.pool]
	s.fence(n)
}

func (s *rotSite) fence(n *rotNode) {
	session, err := n.store.Open(s.t.Context(), s.epoch)
	noErr(s.t, err)

	s.mu.Lock()
	defer s.mu.Unlock()

	n.session = &refusingSession{session, n.refuse}
}

// refusingSession is a session that fails some commands.
type refusingSession struct {
	peer.Session
	refuse func(*peer.Call) error
}

func (s *refusingSession) Submit(c *peer.Call) {
	if s.refuse == nil || s.refuse(c) == nil {
		s.Session.Submit(c)
		return
	}

	c.Response = peer.Response{Err: s.refuse(c)}
	c.Done(c)
}

// cutPower switches a node off. It loses all checksums that it has not flushed.
func (s *rotSite) cutPower(i int) {
	n, sums := s.nodes[i], s.file(i, checksum.FileName)

	n.disk.mu.Lock()
	n.disk.steps, n.disk.stop = 0, 1
	n.disk.mu.Unlock()

	s.stop(i)

	sums.data = sums.data.Clone()
	n.disk.crash()
	n.disk.stop = 0
}

func (s *rotSite) stop(i int) {
	n := s.nodes[i]

	s.mu.Lock()
	store := n.store
	n.store, n.session = nil, nil
	s.mu.Unlock()

	if store != nil {
		store.Close()
	}
}

// blackout cuts the power of the leader and of all nodes that run.
func (s *rotSite) blackout() {
	s.closeMirror()

	for i, n := range s.nodes {
		if n.store != nil {
			s.cutPower(i)
		}
	}
}

func (s *rotSite) closeMirror() {
	if s.m != nil {
		s.m.Close(nil)
		s.m = nil
	}
}

func (s *rotSite) close() {
	s.closeMirror()

	for i := range s.nodes {
		s.stop(i)
	}
}

// file returns a file of a node's replica.
func (s *rotSite) file(i int, name string) *memNode {
	s.t.Helper()

	n := s.nodes[i]
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()

	f, err := n.disk.find(filepath.Join(movePaths[n.pool], dirReplicas, s.vol.ID.String(), name))
	noErr(s.t, err)

	return f
}

// rot changes some bytes on a node's disk.
func (s *rotSite) rot(i int, off int64) {
	data, d := s.file(i, fileData).data, s.nodes[i].disk

	d.mu.Lock()
	sector := data.Read(off, 512)
	d.mu.Unlock()

	copy(sector, "rotrotrot")
	s.put(i, off, sector)
}

// put changes the bytes on a node's disk, and nothing else.
func (s *rotSite) put(i int, off int64, b []byte) {
	data, d := s.file(i, fileData).data, s.nodes[i].disk

	d.mu.Lock()
	defer d.mu.Unlock()

	data.CorruptMedia(off, b, true)
}

// blackoutDuringWrite cuts the power during a write, of which only the data has reached node i, and nothing the others.
// The write's region has to be active.
func (s *rotSite) blackoutDuringWrite(i int, off int64, data []byte) {
	s.closeMirror()

	for k := range s.nodes { // This saves the old bytes, as the write would have done first.
		seq := s.call(k, peer.Command{Kind: peer.ReadIntents}).Active[0].Seq
		noErr(s.t, s.call(k, write(s.vol.ID, off, slices.Clone(s.want[off:][:len(data)]), seq)).Err)
	}

	s.blackout()
	s.put(i, off, data)
	copy(s.want[off:], data)
}

// stored returns the bytes on a node's disk.
func (s *rotSite) stored(i int) []byte {
	data, d := s.file(i, fileData).data, s.nodes[i].disk

	d.mu.Lock()
	defer d.mu.Unlock()

	return data.Read(0, rotSize)
}

// takeOver opens a mirror under a new epoch, on the first of the given nodes. They are its members, and are booted if
// they are off. It returns when the mirror has had the time to open and to reconcile.
func (s *rotSite) takeOver(members ...int) {
	s.t.Helper()

	s.closeMirror()
	s.epoch++

	for i, n := range s.nodes {
		if n.store != nil {
			s.fence(n)
		} else if slices.Contains(members, i) {
			s.boot(i)
		}
	}

	p := mirror.Params{Epoch: s.epoch, Prior: s.epoch - 1, Self: s.nodes[members[0]].place.Node}
	s.vol.InSync = nil

	for _, i := range members {
		n := s.nodes[i]
		r := n.session.FenceReport().Pools[n.pool].Replicas
		k := slices.IndexFunc(r, func(r peer.FencedReplica) bool { return r.Spec.Volume == s.vol.ID })

		s.vol.InSync = append(s.vol.InSync, n.place)
		p.Members = append(p.Members, mirror.Member{Node: n.place.Node, Seq: r[k].Seq, Durable: r[k].Durable,
			Incarnation: r[k].Incarnation, Linked: !r[k].Spec.Source.IsZero()})
	}
	p.Volume = s.vol

	var err error
	s.m, err = mirror.Open(s.t.Context(), mirror.Config{Params: p, Sessions: s, Catalog: s,
		Log: slog.New(slog.DiscardHandler), Notify: s.note,
		Resynced: func(_ ids.Node, _ mirror.ResyncStatus, err error) { s.ended <- err }})
	noErr(s.t, err)

	time.Sleep(10 * time.Millisecond)
}

// resync brings a replica back, and boots its node if that is off.
func (s *rotSite) resync(i int, isAhead bool) {
	s.t.Helper()

	noErr(s.t, s.tryResync(i, isAhead))
}

func (s *rotSite) tryResync(i int, isAhead bool) error {
	if s.nodes[i].store == nil {
		s.boot(i)
	}

	joiner := mirror.Joiner{Place: s.nodes[i].place, Ahead: isAhead, Accepted: []peer.EpochRange{{Lo: 1, Hi: s.epoch}}}
	if err := s.m.StartResync(s.t.Context(), joiner); err != nil {
		return err
	}

	return <-s.ended
}

// move moves a node's replica to its second pool. The mirror has to be opened again afterwards.
func (s *rotSite) move(i int) {
	s.t.Helper()

	s.closeMirror()

	n := s.nodes[i]
	move := &peer.Move{From: n.pools[0], To: n.pools[1], Volumes: []ids.Volume{s.vol.ID}}

	for _, kind := range []peer.Kind{peer.BeginMove, peer.ReadMove, peer.SealMove, peer.Supersede} {
		noErr(s.t, s.call(i, peer.Command{Kind: kind, Move: move}).Err)
	}
	noErr(s.t, s.call(i, peer.Command{Kind: peer.Delete, Spec: peer.Spec{Pool: n.pools[0]}}).Err)

	n.pool, n.place.Pool = 1, n.pools[1]
	s.vol.Replicas = slices.Clone(s.vol.Replicas)
	s.vol.Replicas[i] = n.place
}

func (s *rotSite) request(op block.Op, off, n int64, data []byte) error {
	done := make(chan struct{})
	r := &block.Request{Op: op, Off: off, Len: n, Data: data, Done: func(*block.Request) { close(done) }}
	s.m.Submit(r)
	<-done

	return r.Err
}

// write is a host's write that is acknowledged.
func (s *rotSite) write(off int64, data []byte) {
	s.t.Helper()

	noErr(s.t, s.request(block.Write, off, int64(len(data)), slices.Clone(data)))
	copy(s.want[off:], data)
}

func (s *rotSite) read(off, n int64) ([]byte, error) {
	b := make([]byte, n)

	return b, s.request(block.Read, off, n, b)
}

// scrub runs a scrub, and waits until all is at rest.
func (s *rotSite) scrub() {
	s.t.Helper()

	noErr(s.t, s.m.StartScrub(mirror.ScrubRequest{Rate: 1 << 30, Now: time.Now()}))
	time.Sleep(rotSettle)
}

func (s *rotSite) note(n mirror.Notice) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.notices = append(s.notices, n)
}

// reported returns the notices with a code.
func (s *rotSite) reported(code mirror.NoticeCode) []mirror.Notice {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.DeleteFunc(slices.Clone(s.notices), func(n mirror.Notice) bool { return n.Code != code })
}

// Session implements mirror.Sessions.
func (s *rotSite) Session(_ context.Context, id ids.Node) (peer.Session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for s.isPaused {
		s.mu.Unlock()
		time.Sleep(time.Millisecond)
		s.mu.Lock()
	}

	if session := s.nodes[id[0]-1].session; session != nil {
		return session, nil
	}

	return nil, errors.New("the node is off")
}

// View implements catalog.Proposer.
func (s *rotSite) View() *catalog.View { return nil }

// Propose implements catalog.Proposer.
func (s *rotSite) Propose(_ context.Context, body catalog.Body) (catalog.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	set := slices.Clone(s.vol.InSync)

	if idle, isIdle := body.(catalog.RemoveIdleMember); isIdle {
		body = idle.Removal
	}

	switch b := body.(type) {
	case catalog.RemoveMember:
		set = slices.DeleteFunc(set, func(p catalog.Place) bool { return p.Node == b.Node })
	case catalog.AddMember:
		set = append(set, s.vol.Replicas[b.Node[0]-1])
	default:
		return catalog.Result{}, nil
	}

	s.vol.InSync = set
	s.vol.Version++

	return catalog.Result{Version: s.vol.Version, InSync: slices.Clone(set)}, nil
}
