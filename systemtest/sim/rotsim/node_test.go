package rotsim

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// node is a storage node with one pool.
type node struct {
	name    string
	id      ids.Node
	pool    ids.Pool
	disk    *disk
	process *process // nil while it is off, once the site has noticed that
}

func (n *node) isOn() bool { return n.process != nil && !n.process.mount.isDead() }

// process is one life of a node. It is the catalog, the dialer and the observer of its controller.
type process struct {
	site       *site
	node       *node
	mount      *mount
	store      *replica.Store
	controller *controller.Controller
	ended      chan struct{} // closed when none of its goroutines is left

	mu     sync.Mutex        // guards the fields below
	mirror controller.Mirror // nil unless it serves the volume
	links  map[ids.Node]*link
}

// start starts a node, unless it runs.
func (s *site) start(n *node) {
	s.noticeEnds()
	if n.process != nil {
		return
	}

	s.log("%s starts", n.name)
	p := &process{site: s, node: n, mount: &mount{disk: n.disk, dead: make(chan struct{})}, ended: make(chan struct{}),
		links: map[ids.Node]*link{}}
	quiet := slog.New(slog.DiscardHandler)

	store, err := replica.OpenStore(replica.Config{Dir: stateDir, Cluster: ids.Cluster{1}, Log: quiet,
		MayWrite:   func(version int) bool { return version <= s.catalog().Upgraded },
		VerifyRate: func() int64 { return 1 << 20 }}.OnDisk(p.mount))
	s.must(err)

	pool, err := store.AddPool(poolDir, n.pool.IsZero())
	s.must(err)

	if n.pool.IsZero() {
		n.pool = pool
	}

	cfg := controller.Default()
	cfg.ReplaceAfter = 0

	p.store = store
	p.controller, err = controller.New(cfg, controller.Deps{Self: n.id, Catalog: p, Dialer: p, Cluster: s, Observer: p,
		Log: quiet, Physical: blockSize, Tunables: s.tunables})
	s.must(err)

	go func() {
		<-p.mount.dead
		p.close()
		close(p.ended)
	}()

	s.mu.Lock()
	n.process = p
	s.mu.Unlock()

	for _, other := range s.running() {
		other.controller.Alive(n.id)
	}
}

func (p *process) close() {
	p.controller.Close(nil)
	p.store.Close()
}

// stop ends the process of a node, if it has one.
func (s *site) stop(n *node, how ending) {
	if n.process == nil {
		return
	}

	if how == orderly {
		n.process.close()
	}

	n.process.mount.endAfter(0, how)
	s.noticeEnds()
}

// noticeEnds takes note of the processes that have ended.
func (s *site) noticeEnds() {
	for _, n := range s.nodes {
		p := n.process
		if p == nil || n.isOn() {
			continue
		}

		<-p.ended
		s.log("%s is off after %s", n.name, p.mount.how)
		s.oracle.noteEnd(n.id, p.mount.how != orderly)

		s.mu.Lock()
		n.process = nil
		s.mu.Unlock()

		if s.leader == p {
			s.leader = nil
		}

		for _, other := range s.running() {
			other.controller.Suspect(n.id)
		}
	}
}

// elect makes a random node the leader, unless there is one.
func (s *site) elect() {
	s.noticeEnds()

	running := s.running()
	if s.leader != nil || len(running) == 0 {
		return
	}

	s.leader = running[s.rand.Intn(len(running))]
	s.log("%s leads", s.leader.node.name)
	s.leader.controller.Lead()
}

// mirror returns the open volume, or nil if no node serves it within a second.
func (s *site) mirror() (m controller.Mirror) {
	s.await(time.Second, func() bool {
		s.elect()
		if s.leader == nil {
			return true
		}

		s.leader.mu.Lock()
		defer s.leader.mu.Unlock()

		m = s.leader.mirror

		return m != nil
	})

	return m
}

// View implements catalog.Proposer.
func (p *process) View() *catalog.View { return p.site.catalog().View() }

// Propose implements catalog.Proposer.
func (p *process) Propose(_ context.Context, body catalog.Body) (catalog.Result, error) {
	time.Sleep(p.site.delay())

	if p.mount.isDead() {
		return catalog.Result{}, catalog.ErrUnknown
	}

	return p.site.commit(body)
}

// Serving implements controller.Observer.
func (p *process) Serving(_ catalog.Volume, dev block.Device) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.mirror = dev.(controller.Mirror)
}

// NotServing implements controller.Observer.
func (p *process) NotServing(ids.Volume, string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.mirror = nil
}

// Event implements controller.Observer.
func (p *process) Event(e controller.LogEvent) {
	if e.Kind == event.VolumeStale {
		p.site.t.Errorf("expected no report of lost writes, because no disk is reverted; got: %s", e.Text())
	}

	routine := []event.Kind{event.TookOver, event.NodeFenced, event.NodeUnreachable, event.DiskError, event.Unreadable}
	if slices.Contains(routine, e.Kind) && !*commandsFlag {
		return
	}

	p.site.log("  event %s, node%d, block %d %s", e.Kind, e.Node[0], e.Args.Offset/blockSize, e.Args.Error)
}

// Open implements peer.Dialer.
func (p *process) Open(ctx context.Context, id ids.Node, epoch peer.Epoch) (peer.Session, error) {
	for _, to := range p.site.running() {
		if to.node.id != id || p.mount.isDead() {
			continue
		}

		session, err := to.store.Open(ctx, epoch)
		if to.mount.isDead() {
			break
		}

		if err != nil {
			return nil, err
		}

		l := &link{Session: session, from: p, to: to}

		p.mu.Lock()
		defer p.mu.Unlock()

		p.links[id] = l

		return l, nil
	}

	return nil, peer.ErrLost
}

// link is a session whose commands and responses take time. Nothing passes once either process has ended.
type link struct {
	peer.Session
	from, to *process
}

func (l *link) isCut() bool { return l.from.mount.isDead() || l.to.mount.isDead() }

// Submit implements peer.Session.
func (l *link) Submit(c *peer.Call) {
	s := l.to.site
	sent := &peer.Call{Command: c.Command}

	sent.Done = func(*peer.Call) {
		if c.Kind == peer.BeginSnapshot && sent.Err == nil && !l.isCut() {
			s.oracle.notePoint(l.to.node.id)
		}

		time.AfterFunc(s.delay(), func() {
			c.Response = sent.Response
			if l.isCut() {
				c.Response = peer.Response{Err: peer.ErrLost}
			}

			if *commandsFlag {
				s.log("    %s: %v of blocks %d+%d, repair %v, strict %v, point %.4s: %v", l.to.node.name, c.Kind,
					c.Off/blockSize, c.Len/blockSize, c.Repair, c.Strict, c.Point.ID, c.Err)
			}

			c.Done(c)
		})
	}

	time.AfterFunc(s.delay(), func() {
		if l.isCut() {
			sent.Done(sent)
			return
		}

		if c.Kind.ChangesData() && !c.Repair {
			s.oracle.noteWriteTo(l.to.node.id, c.Off, c.Len)
			s.oracle.noteWindow(l.to.node.id, c.Off)
		}

		l.Session.Submit(sent)
	})
}

// Poll implements peer.Session.
func (l *link) Poll(ctx context.Context) (peer.FenceReport, error) {
	report, err := l.Session.Poll(ctx)
	if l.isCut() {
		return peer.FenceReport{}, peer.ErrLost
	}

	return report, err
}

// replicaReader returns a function that reads from one replica in the leader's session. It reads the volume if the
// snapshot is zero.
func (p *process) replicaReader(id ids.Node, snapshot ids.ID) reader {
	p.mu.Lock()
	l := p.links[id]
	p.mu.Unlock()

	kind := peer.ReadSnapshot
	if snapshot.IsZero() {
		kind = peer.Read
	}

	return func(off int64, b []byte) error {
		if l == nil {
			return peer.ErrLost
		}

		done := make(chan error, 1)
		l.Submit(&peer.Call{Kind: kind, Volume: volumeID, Point: peer.SnapshotPoint{ID: snapshot}, Off: off,
			Len: int64(len(b)), Data: b, Done: func(c *peer.Call) { done <- c.Err }})

		return <-done
	}
}
