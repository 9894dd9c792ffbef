package mirror_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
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
	"github.com/pmsapp/pmsapp/replication/replica"
)

const (
	siteRegion = 4 << 20
	// commandBytes is about what a command and its response take on the network beside their data: the headers of
	// iSCSI, TLS and TCP.
	commandBytes = 500
)

// site is a volume of 256 GiB with two replicas on disks of this machine. It counts what the mirror asks of each.
type site struct {
	t       *testing.T
	cluster ids.Cluster
	nodes   [2]*siteNode
	m       *mirror.Mirror
	epoch   peer.Epoch
	budget  mirror.Budget
	random  *rand.ChaCha8
	ended   chan error // gets the outcome of each resync
	written []int64    // the offsets of the blocks that were written

	resynced mirror.ResyncStatus // of the resync whose outcome was last sent to ended

	mu  sync.Mutex // guards vol, and the sessions of the nodes
	vol catalog.Volume
}

// siteNode is a node of a site.
type siteNode struct {
	session   countingSession
	store     *replica.Store // nil while the node is down
	place     catalog.Place
	dir, pool string
	isKilled  atomic.Bool // it records nothing when it stops

	sent, read, digests atomic.Int64 // bytes on the network and from the disk; commands that ask for digests
	dropped             chan int     // gets the number of regions in each checkpoint
}

// countingSession is a session that counts for its node.
type countingSession struct {
	peer.Session
	n *siteNode
}

func (s countingSession) Submit(c *peer.Call) {
	n, done := s.n, c.Done
	c.Done = func(c *peer.Call) {
		n.sent.Add(int64(commandBytes + len(c.Data) + 32*len(c.Digests) + 16*(len(c.Extents)+len(c.Missed)) +
			12*(len(c.Active)+len(c.Regions))))
		switch c.Kind {
		case peer.Digests:
			n.digests.Add(1)
			n.read.Add(c.Len)
		case peer.Read:
			n.read.Add(c.Len)
		case peer.DropMissed:
			n.dropped <- len(c.Missed)
		}
		c.Done = done
		done(c)
	}
	s.Session.Submit(c)
}

func newSite(t *testing.T) *site {
	return newSiteWith(t, catalog.Volume{Size: 256 << 30}, t.TempDir(), t.TempDir())
}

// newSiteWith makes a site for a volume whose size and kind are set, on two pools.
func newSiteWith(t *testing.T, v catalog.Volume, pools ...string) *site {
	s := &site{t: t, cluster: ids.NewCluster(), random: rand.NewChaCha8([32]byte{1}), ended: make(chan error, 1)}
	s.vol = catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: "v", Size: v.Size, Share: v.Share,
		Region: siteRegion, Logical: 512, Version: 1}
	s.epoch = 1
	for i := range s.nodes {
		s.nodes[i] = &siteNode{dir: t.TempDir(), pool: pools[i], place: catalog.Place{Node: ids.Node{byte(i + 1)}},
			dropped: make(chan int, 1000)}
		s.start(i)
		s.provision(i, peer.Create)
		s.vol.Replicas = append(s.vol.Replicas, s.nodes[i].place)
	}
	s.vol.InSync = slices.Clone(s.vol.Replicas)
	s.takeOver(0)
	s.request(block.Read, 0, make([]byte, 512))
	s.takeOver(0) // by now the replicas have each other on record
	t.Cleanup(func() {
		s.m.Close(nil)
		s.stop(0)
		s.stop(1)
	})
	return s
}

func (s *site) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) call(i int, c peer.Command) {
	done := make(chan struct{})
	c.Volume = s.vol.ID
	k := &peer.Call{Command: c, Done: func(*peer.Call) { close(done) }}
	s.nodes[i].session.Session.Submit(k)
	<-done
	s.ok(k.Err)
}

func (s *site) provision(i int, kind peer.Kind) {
	s.call(i, peer.Command{Kind: kind, Spec: peer.Spec{Volume: s.vol.ID, Lineage: s.vol.Lineage,
		Pool: s.nodes[i].place.Pool, Size: s.vol.Size, Region: siteRegion}})
}

func (s *site) start(i int) {
	n := s.nodes[i]
	n.isKilled.Store(false)
	store, err := replica.OpenStore(replica.Config{Dir: n.dir, Cluster: s.cluster, Log: slog.New(slog.DiscardHandler),
		MayWrite: func(version int) bool { return version == catalog.DigestsSince && !n.isKilled.Load() }})
	s.ok(err)
	n.place.Pool, err = store.AddPool(n.pool, true)
	s.ok(err)
	session, err := store.Open(s.t.Context(), s.epoch)
	s.ok(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	n.store, n.session = store, countingSession{session, n}
}

func (s *site) stop(i int) {
	s.mu.Lock()
	store := s.nodes[i].store
	s.nodes[i].store = nil
	s.mu.Unlock()
	if store != nil {
		store.Close()
	}
}

func (s *site) kill(i int) {
	s.nodes[i].isKilled.Store(true)
	s.stop(i)
}

// takeOver ends the mirror without a drain, and opens the next one on a node. Write-intent bits do not expire in it.
func (s *site) takeOver(self int) {
	if s.m != nil {
		s.m.Close(nil)
	}
	s.epoch++
	p := mirror.Params{Volume: s.vol, Epoch: s.epoch, Prior: s.epoch - 1, Self: s.nodes[self].place.Node,
		Tunables: mirror.Tunables{IntentExpiry: time.Hour, Hold: time.Hour, Slow: time.Hour, Progress: 1}}
	for _, n := range s.nodes {
		if n.store == nil {
			continue
		}
		var err error
		n.session.Session, err = n.store.Open(s.t.Context(), s.epoch)
		s.ok(err)
		if r := n.session.FenceReport().Pools[0].Replicas[0]; slices.Contains(s.vol.InSync, n.place) {
			p.Members = append(p.Members, mirror.Member{Node: n.place.Node, Seq: r.Seq, Durable: r.Durable,
				Incarnation: r.Incarnation})
		}
	}
	var err error
	s.m, err = mirror.Open(s.t.Context(), mirror.Config{Params: p, Sessions: s, Catalog: s, Budget: s.budget,
		Log: slog.New(slog.DiscardHandler),
		Resynced: func(_ ids.Node, status mirror.ResyncStatus, err error) {
			s.resynced = status
			s.ended <- err
		}})
	s.ok(err)
}

func (s *site) handOver(to int) {
	s.ok(s.m.Drain(s.t.Context()))
	s.takeOver(to)
}

func (s *site) Session(_ context.Context, id ids.Node) (peer.Session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.nodes[id[0]-1]; n.store != nil {
		return n.session, nil
	}
	return nil, errors.New("the node is down")
}

func (s *site) View() *catalog.View { return nil }

func (s *site) Propose(_ context.Context, x catalog.Body) (catalog.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isEnd := x.(catalog.EndEligibility); isEnd {
		return catalog.Result{}, nil
	}
	s.vol.Version++
	s.vol.InSync = s.vol.Replicas
	switch x.(type) {
	case catalog.RemoveMember, catalog.RemoveIdleMember:
		s.vol.InSync = s.vol.Replicas[:1]
	}
	return catalog.Result{Version: s.vol.Version, InSync: slices.Clone(s.vol.InSync)}, nil
}

func (s *site) request(op block.Op, off int64, b []byte) {
	done := make(chan struct{})
	r := &block.Request{Op: op, Off: off, Len: int64(len(b)), Data: b, Done: func(*block.Request) { close(done) }}
	s.m.Submit(r)
	<-done
	s.ok(r.Err)
}

// scatter writes 4 KiB to each of n regions that were not written before.
func (s *site) scatter(n int) {
	for range n {
		off, b := int64(len(s.written))*300*siteRegion+int64(s.random.Uint64()%1024)*4096, make([]byte, 4096)
		s.random.Read(b)
		s.request(block.Write, off, b)
		s.written = append(s.written, off)
	}
}

// beginResync resets the counts, and begins the resync of node 1.
func (s *site) beginResync(empty bool) {
	s.request(block.Read, 0, make([]byte, 512)) // it ends when the mirror has opened
	s.resetCounts()
	s.ok(s.m.StartResync(s.t.Context(), mirror.Joiner{Place: s.nodes[1].place, Empty: empty,
		Accepted: []peer.EpochRange{{Lo: 1, Hi: s.epoch}}}))
}

func (s *site) resetCounts() {
	for _, n := range s.nodes {
		n.sent.Store(0)
		n.read.Store(0)
		n.digests.Store(0)
	}
}

// wantEqual checks that both replicas have the same bytes in all blocks that were written.
func (s *site) wantEqual() {
	s.t.Helper()
	a, b := make([]byte, 4096), make([]byte, 4096)
	for _, off := range s.written {
		s.call(0, peer.Command{Kind: peer.Read, Off: off, Len: 4096, Data: a})
		s.call(1, peer.Command{Kind: peer.Read, Off: off, Len: 4096, Data: b})
		if !bytes.Equal(a, b) {
			s.t.Fatalf("the replicas differ at %d", off)
		}
	}
}
