package mirror

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// mounted is a cluster whose sessions behave like those between nodes: Fenced always returns what the node said when
// the session was opened, and only Poll asks the node again.
type mounted struct {
	*fakeCluster
	absent map[ids.Node]bool // nodes whose pool is not mounted; guarded by fakeCluster.mu
	hangs  bool              // such a pool is there, but busy
	open   map[*fakeSession]*mountedSession
}

type mountedSession struct {
	*fakeSession
	c     *mounted
	first peer.FenceReport
}

func (m *mounted) Session(ctx context.Context, id ids.Node) (peer.Session, error) {
	s, err := m.fakeCluster.Session(ctx, id)
	if err != nil {
		return nil, err
	}
	f := s.(*fakeSession)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open[f] == nil {
		x := &mountedSession{fakeSession: f, c: m}
		if !m.absent[id] {
			x.first.Pools = []peer.FencedPool{{Pool: ids.Pool(id), Replicas: []peer.FencedReplica{
				{Spec: peer.Spec{Volume: m.vol.ID, Lineage: m.vol.Lineage}, Seq: f.n.seq}}}}
		}
		m.open[f] = x
	}
	return m.open[f], nil
}

func (s *mountedSession) FenceReport() peer.FenceReport { return s.first }
func (s *mountedSession) Poll(context.Context) (peer.FenceReport, error) {
	s.c.mu.Lock()
	absent := s.c.absent[s.n.id]
	s.c.mu.Unlock()
	if absent {
		return peer.FenceReport{Pools: []peer.FencedPool{{Pool: ids.Pool(s.n.id), Busy: s.c.hangs}}}, nil
	}
	return s.fakeSession.FenceReport(), nil
}

// TestPoolComesLate: the node of the last member restarts, and the disk of its pool is mounted only after the session
// was opened. I/O must go on with that same session.
func TestPoolComesLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &mounted{fakeCluster: newCluster(8<<20, 1, 1), absent: map[ids.Node]bool{},
			open: map[*fakeSession]*mountedSession{}}
		m := open(t, c.fakeCluster, func(cfg *Config) { cfg.Sessions = c })
		defer m.Close(nil)
		if err := do(m, block.Write, 0, bytes.Repeat([]byte{1}, 4096)); err != nil {
			t.Fatal(err)
		}
		n := c.nodes[node(1)]
		c.set(1, func(n *fakeNode) { c.absent[n.id] = true })
		n.session.die()
		go func() {
			time.Sleep(5 * time.Second)
			c.set(1, func(n *fakeNode) { c.absent[n.id] = false })
		}()
		begun := time.Now()
		if err := do(m, block.Write, 4096, bytes.Repeat([]byte{2}, 4096)); err != nil {
			t.Fatalf("%v after %v: the pool has been back for a long time", err, time.Since(begun))
		}
	})
}

// TestOwnPoolHangs: the mirror needs its own node for all I/O. So it must stop waiting for that node's pool as soon as
// the replica there has left the set.
func TestOwnPoolHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &mounted{fakeCluster: newCluster(8<<20, 2, 2), absent: map[ids.Node]bool{}, hangs: true,
			open: map[*fakeSession]*mountedSession{}}
		m := open(t, c.fakeCluster, func(cfg *Config) { cfg.Sessions = c })
		defer m.Close(nil)
		if err := do(m, block.Write, 0, make([]byte, 4096)); err != nil {
			t.Fatal(err)
		}
		c.set(1, func(n *fakeNode) { c.absent[n.id] = true })
		c.nodes[node(1)].session.die()
		begun := time.Now()
		if err := do(m, block.Write, 0, make([]byte, 4096)); err != nil || time.Since(begun) > time.Second {
			t.Errorf("the write has ended after %v: %v", time.Since(begun), err)
		}
	})
}
