package delegation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// expect compares what the Observer was told since the last call.
func (w *world) expect(want ...string) {
	w.t.Helper()
	synctest.Wait()
	if d := cmp.Diff(want, w.hosts.take()); d != "" {
		w.t.Fatal("the hosts were told:", d)
	}
}

// TestServe: a volume is served by another node than the leader. A member is lost, is removed by way of the leader's
// catalog, and comes back by a resync. Then the volume is drained and closed.
func TestServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		c := w.config(7)
		var notified []mirror.NoticeCode
		joined := make(chan error, 1)
		c.Notify = func(n mirror.Notice) { notified = append(notified, n.Code) }
		c.Resynced = func(n ids.Node, _ mirror.ResyncStatus, err error) { joined <- err }
		m := w.mustOpen(c)
		w.expect("serving v7 1048576 false")
		if m.Server() != serverNode || m.Geometry().Size != volumeSize || w.server.Mirrors()[ids.Volume{7}] == nil {
			t.Error(m.Server(), m.Geometry())
		}
		data := bytes.Repeat([]byte{5}, 4096)
		if err := w.hosts.do(block.Write, 8192, data); err != nil {
			t.Fatal(err)
		}
		w.lose(leaderNode)
		if err := w.hosts.do(block.Write, 0, data); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if !slices.Contains(notified, mirror.MemberRemoved) {
			t.Error("the leader was not told that a member was removed:", notified)
		}
		third := catalog.Place{Node: thirdNode, Pool: ids.Pool(thirdNode)}
		if err := m.StartResync(context.Background(), mirror.Joiner{Place: third}); err != nil {
			t.Fatal(err)
		}
		if err := <-joined; err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(w.bytes[thirdNode][ids.Volume{7}][8192:12288], data) {
			t.Error("the joiner lacks a write")
		}
		if s := m.Status(); len(s.Members) != 2 || s.Version != 3 {
			t.Errorf("%+v", s)
		}
		if err := m.Drain(context.Background()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		m.Close(nil)
		if !errors.Is(m.Err(), mirror.ErrClosed) || time.Since(began) > CloseWait/2 {
			t.Error("the server has not confirmed the end:", m.Err(), time.Since(began))
		}
		w.expect("standby v7")
		w.finish()
	})
}

// TestOutOfReach: if the leader does not hear a server for a second, the mirror ends there with a peer.ErrLost, and
// the calls that the leader still expects are made. At the server, the volume is served until the leader's word
// arrives.
func TestOutOfReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		c := w.config(7)
		var cuts []mirror.PointReport
		c.PointStepDone = func(r mirror.PointReport) { cuts = append(cuts, r) }
		m := w.mustOpen(c)
		w.news.setCut(true)
		w.orders.setCut(true)
		began := time.Now()
		m.StepSnapshotPoint(mirror.PointRequest{ID: ids.ID{1}, Step: mirror.PointPrepare, Within: time.Minute})
		<-m.Done()
		if took := time.Since(began); !errors.Is(m.Err(), peer.ErrLost) || took < silenceTimeout ||
			took > 2*silenceTimeout {
			t.Error(m.Err(), took)
		}
		if len(cuts) != 1 || cuts[0].Step != mirror.PointPrepare || !errors.Is(cuts[0].Err, peer.ErrLost) {
			t.Error(cuts)
		}
		m.Close(nil)
		time.Sleep(time.Minute)
		w.expect("serving v7 1048576 false")
		if err := w.hosts.do(block.Write, 0, make([]byte, 512)); err != nil {
			t.Error("the server does not go on alone:", err)
		}
		w.news.setCut(false)
		time.Sleep(2 * maxPause)
		w.expect("standby v7")
		w.finish()
	})
}

// TestOneWay: the server's reports arrive, but the leader's tasks do not. Such a server is given up, too.
func TestOneWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		w.orders.setCut(true)
		if err := m.StartScrub(mirror.ScrubRequest{Rate: 1 << 20}); !errors.Is(err, peer.ErrLost) {
			t.Error(err)
		}
		time.Sleep(2 * heartbeatInterval)
		w.expect("serving v7 1048576 false", "standby v7")
		w.finish()
	})
}

// TestRestart: the server's process restarts. The leader notices that before a second of silence has passed, and the
// new process opens nothing by itself.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		w.news.setCut(true)
		go w.server.Close(nil)
		w.startServer(slog.New(slog.NewTextHandler(io.Discard, nil)))
		began := time.Now()
		<-m.Done()
		if took := time.Since(began); !errors.Is(m.Err(), errServerRestarted) || took >= silenceTimeout {
			t.Error(m.Err(), took)
		}
		w.news.setCut(false)
		w.expect("serving v7 1048576 false", "standby v7")
		w.mustOpen(w.config(7)).Close(nil)
		w.expect("serving v7 1048576 false", "standby v7")
		w.finish()
	})
}

// TestOpenedOnce: the server has opened a volume, but its answer is lost, and then its process restarts. The leader
// repeats the task, and the new process must not open the volume: hosts may have written to it meanwhile.
func TestOpenedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		w.opening = func() {
			w.orders.setMute(true)
			w.news.setCut(true)
		}
		time.AfterFunc(heartbeatInterval, func() {
			go w.server.Close(nil)
			w.startServer(slog.New(slog.NewTextHandler(io.Discard, nil)))
			w.orders.setMute(false)
		})
		if _, err := w.opener.Open(context.Background(), w.config(7)); !errors.Is(err, errServerRestarted) {
			t.Error(err)
		}
		time.Sleep(silenceTimeout)
		w.news.setCut(false)
		w.expect("serving v7 1048576 false", "standby v7")
		w.finish()
	})
}

// TestLeave: the leader's node stops leading. The server goes on until a new leader has taken over.
func TestLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		w.opener.StopLeading()
		time.Sleep(time.Second)
		if m.Err() != nil {
			t.Error("the leader's end has ended by itself, so the volume would be given to another server:", m.Err())
		}
		m.Close(nil)
		time.Sleep(time.Minute)
		w.expect("serving v7 1048576 false")
		if err := w.hosts.do(block.Write, 0, make([]byte, 512)); err != nil {
			t.Error(err)
		}
		w.server.EndEpochsBefore(2)
		time.Sleep(10 * time.Second)
		w.expect("standby v7")
		w.finish()
	})
}

// TestFenced: a new leader fences the nodes. That alone ends the mirror at the server.
func TestFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		w.takeOver()
		<-m.Done()
		if !errors.Is(m.Err(), peer.ErrEpoch) {
			t.Error(m.Err())
		}
		w.expect("serving v7 1048576 false", "standby v7")
		w.finish()
	})
}

// TestLateOpen: the task to open a volume comes again after the volume was closed, or after a higher generation.
// Nothing is opened.
func TestLateOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		first := w.config(7)
		w.mustOpen(first).Close(nil)
		w.expect("serving v7 1048576 false", "standby v7")
		if _, err := w.opener.Open(context.Background(), first); !errors.Is(err, peer.ErrGeneration) {
			t.Error(err)
		}
		second := w.mustOpen(w.config(7))
		if _, err := w.opener.Open(context.Background(), first); !errors.Is(err, peer.ErrGeneration) {
			t.Error(err)
		}
		w.expect("serving v7 1048576 false")
		if err := w.hosts.do(block.Write, 0, make([]byte, 512)); err != nil {
			t.Error("the present mirror has ended:", err)
		}
		second.Close(nil)
		w.finish()
	})
}

// TestReplaced: the volume is given to the same node again, although the leader could not close it there. Hosts see the
// end of the first service before the second begins.
func TestReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		first := w.mustOpen(w.config(7))
		second := w.mustOpen(w.config(7))
		w.expect("serving v7 1048576 false", "standby v7", "serving v7 1048576 false")
		if <-first.Done(); !errors.Is(first.Err(), peer.ErrEpoch) && first.Err().Error() != errReplaced.Error() {
			t.Error(first.Err())
		}
		second.Close(nil)
		w.finish()
	})
}

// TestWaitsForGeneration: the server waits until the leader has told the nodes about the generation. If the generation
// is not the newest any more, the server does not tell hosts that it serves the volume.
func TestWaitsForGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		c := w.config(7)
		notify := func(term uint32) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.terms[ids.Volume{7}] = term
		}
		notify(0)
		time.AfterFunc(300*time.Millisecond, func() { notify(1) })
		began := time.Now()
		m := w.mustOpen(c)
		if took := time.Since(began); took < 300*time.Millisecond || took > 500*time.Millisecond {
			t.Error("the server has waited", took)
		}
		if w.dialled != 2 {
			t.Errorf("%d sessions were opened with 2 nodes", w.dialled)
		}
		m.Close(nil)
		w.expect("serving v7 1048576 false", "standby v7")
		c = w.config(7)
		notify(3)
		if _, err := w.opener.Open(context.Background(), c); !errors.Is(err, peer.ErrGeneration) {
			t.Error(err)
		}
		w.expect()
		w.finish()
	})
}

// TestChanges: hosts learn of a new size, and of a volatile cache before a write is acknowledged from memory.
func TestChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		m.SetDurability(false, true)
		m.SetDurability(true, true)
		m.Resize(2*volumeSize, 512)
		if g := m.Geometry(); g.Size != 2*volumeSize || g.Padding != 512 || !g.Volatile {
			t.Errorf("%+v", g)
		}
		w.expect("serving v7 1048576 false", "serving v7 1048576 true", "serving v7 2097152 true")
		m.Close(nil)
		w.finish()
	})
}

// TestStopResync: a resync is stopped while the server still tries to reach the joiner. Other tasks do not wait for
// it.
func TestStopResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		w.mu.Lock()
		w.terms[ids.Volume{7}] = 0 // as if the leader had not told the joiner yet
		w.mu.Unlock()
		began := time.Now()
		var calls sync.WaitGroup
		calls.Go(func() {
			third := catalog.Place{Node: thirdNode, Pool: ids.Pool(thirdNode)}
			if err := m.StartResync(context.Background(), mirror.Joiner{Place: third}); err == nil {
				t.Error("a resync has begun that was stopped")
			}
		})
		time.Sleep(heartbeatInterval)
		m.StopResync(thirdNode)
		calls.Wait()
		if took := time.Since(began); took > 2*heartbeatInterval {
			t.Error("it was stopped after", took)
		}
		m.Close(nil)
		w.finish()
	})
}

// TestLastProposal: the leader gives the volume up while a proposal of the server is under way. Done is not closed
// before the proposal has ended, and no other is made after that. Otherwise it could be applied after those of the
// next server.
func TestLastProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		m := w.mustOpen(w.config(7))
		began, goOn := make(chan struct{}), make(chan struct{})
		w.propose = func(catalog.Body) { close(began); <-goOn }
		var calls sync.WaitGroup
		for range 2 {
			calls.Go(func() {
				v := ids.Volume{7}
				_, err := w.server.Propose(context.Background(), v, catalog.RemoveMember{Volume: v})
				if !errors.Is(err, catalog.ErrUnknown) {
					t.Error(err)
				}
			})
		}
		<-began
		synctest.Wait() // until the other proposal waits for its turn
		calls.Go(func() { m.Close(nil) })
		time.Sleep(10 * CloseWait)
		select {
		case <-m.Done():
			t.Error("the mirror has ended before its proposal")
		default:
		}
		close(goOn)
		calls.Wait()
		if <-m.Done(); len(w.applied) != 1 {
			t.Errorf("%d proposals were made", len(w.applied))
		}
		w.finish()
	})
}

// TestStatusWaits: the status of many volumes is asked for while their server does not answer. All of them together
// wait for one answer only, and the last known status counts.
func TestStatusWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		var all []*Mirror
		for i := range byte(5) {
			all = append(all, w.mustOpen(w.config(10+i)))
		}
		for _, m := range all {
			if s := m.Status(); len(s.Members) != 2 {
				t.Errorf("%+v", s)
			}
		}
		time.Sleep(statusAge)
		w.orders.setCut(true)
		began := time.Now()
		for _, m := range all {
			if s := m.Status(); len(s.Members) != 2 {
				t.Errorf("%+v", s)
			}
		}
		if took := time.Since(began); took > statusWait {
			t.Error("it has taken", took)
		}
		w.orders.setCut(false)
		w.finish()
		for _, m := range all {
			<-m.Done()
		}
	})
}
