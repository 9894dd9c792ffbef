package delegation

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

const served = "serving v7 1048576 false"

// cutLeader fails the link between the leader and the server, or restores it.
func (w *world) cutLeader(cut bool) {
	w.news.setCut(cut)
	w.orders.setCut(cut)
}

// alone returns the Config of a volume whose only member is on the server's node.
func (w *world) alone() mirror.Config {
	c := w.config(7)
	c.Params.Volume.InSync, c.Params.Members = c.Params.Volume.InSync[:1], c.Params.Members[:1]
	return c
}

// TestIsolated: a server reaches neither the leader nor its other member. After some seconds hosts are sent elsewhere,
// and get back what the mirror holds. It makes no difference whether the volume is idle. When the partition ends, the
// server learns that it was replaced, and does not offer the volume in between.
func TestIsolated(t *testing.T) {
	for _, isIdle := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 0)
			w.mustOpen(w.config(7))
			w.cutLeader(true)
			w.lose(leaderNode)
			held := make(chan error, 1)
			if !isIdle {
				go func() { held <- w.hosts.do(block.Write, 0, make([]byte, 512)) }()
			}
			time.Sleep(minIsolationTimeout - heartbeatInterval)
			w.expect(served)
			time.Sleep(2 * heartbeatInterval)
			w.expect("isolated v7")
			if !isIdle && (len(held) == 0 || !errors.Is(<-held, block.ErrHeld)) {
				t.Error("the write was not given back")
			}
			time.Sleep(5 * time.Minute)
			w.expect()
			w.config(7) // the nodes are told of the next generation
			w.find(leaderNode)
			w.cutLeader(false)
			time.Sleep(2 * maxPause)
			w.expect("standby v7")
			w.finish()
		})
	}
}

// TestRejoined: nobody leads, so a server that was cut off was not replaced. It offers the volume again as soon as it
// reaches its members, and names the last command that the node's copy of the catalog must have for that.
func TestRejoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		if _, err := w.server.Propose(t.Context(), ids.Volume{7}, catalog.SetVolatile{}); err != nil {
			t.Fatal(err)
		}
		w.opener.StopLeading()
		m.Close(nil)
		w.expect(served)
		for _, cut := range []time.Duration{5 * time.Second, 100 * time.Second} {
			w.lose(leaderNode)
			time.Sleep(cut)
			w.expect("isolated v7")
			w.find(leaderNode)
			time.Sleep(time.Second)
			w.expect("rejoined v7 at 1")
		}
		if err := w.hosts.do(block.Write, 0, make([]byte, 512)); err != nil {
			t.Error(err)
		}
		w.finish()
	})
}

// TestNotIsolated: a server keeps its hosts while it reaches the leader or all members, and during an election.
func TestNotIsolated(t *testing.T) {
	for name, trouble := range map[string]func(w *world){
		"it reaches the leader": func(w *world) {
			w.mustOpen(w.config(7))
			w.lose(leaderNode)
		},
		"it reaches all members": func(w *world) {
			w.mustOpen(w.config(7))
			w.cutLeader(true)
		},
		"it has the only member": func(w *world) {
			w.mustOpen(w.alone())
			w.cutLeader(true)
			w.away[leaderNode] = true
		},
		"an election may take that long": func(w *world) {
			w.election.Store(int64(time.Minute))
			w.mustOpen(w.config(7))
			w.cutLeader(true)
			w.lose(leaderNode)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 0)
				trouble(w)
				time.Sleep(time.Minute)
				w.expect(served)
				w.finish()
			})
		})
	}
}

// TestReplacedWhileIdle: a server was replaced, and the leader cannot tell it. No host uses the volume. The server
// finds it out from a member's node, even if that is its own.
func TestReplacedWhileIdle(t *testing.T) {
	for _, config := range []func(*world) mirror.Config{(*world).alone,
		func(w *world) mirror.Config { return w.config(7) }} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 0)
			w.mustOpen(config(w))
			w.cutLeader(true)
			time.Sleep(10 * time.Second)
			w.expect(served)
			w.config(7)
			time.Sleep(probeAfter + heartbeatInterval)
			w.expect("standby v7")
			w.finish()
		})
	}
}

// TestProcessStalled: the time in which a server's own process stood still does not count as time without a leader.
func TestProcessStalled(t *testing.T) {
	leader, s := NewOpenerCore(ids.ID{1}), NewServerCore(serverNode, ids.ID{2})
	p := mirror.Params{Volume: catalog.Volume{ID: ids.Volume{7}}, Epoch: 1, Generation: 1, Self: serverNode}
	if _, err := leader.Open(p, false); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the first order only asks for the process
		e := leader.Effects()[0].(SendTasks)
		leader.Answered(e, s.HandleTasks(leaderNode, e.Batch), nil)
	}
	effects := s.Effects()
	s.Opened(effects[0].(BeginService).Served, block.Geometry{})
	s.Tick(time.Hour)
	s.Replied(effects[1].(SendReports), ReportAck{}, errServerSilent)
	for _, e := range s.Effects() {
		if _, isNews := e.(SendReports); !isNews {
			t.Errorf("%T", e)
		}
	}
}
