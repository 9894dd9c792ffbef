package targets

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi/scsitest"
)

// writeOf returns a WRITE of the first block, with one value in all bytes.
func writeOf(value byte) probe {
	c := probeOf("WRITE(10)")
	c.out = bytes.Repeat([]byte{value}, 512)
	return c
}

// move moves the volume from one node to the other, in the order of the real program: the mirror drains and ends, the
// catalog names the other node, and then that node has a mirror.
func (w *world) move(m *fakeMirror, from, to *worldNode) *fakeMirror {
	m.hold()
	time.Sleep(20 * time.Millisecond)
	m.fail(func(*block.Request) error { return block.ErrNotBegun })
	m.release(block.ErrNotBegun)
	from.hosts.Pause(w.volume)
	time.Sleep(10 * time.Millisecond)
	w.catalog(groupB, to.group)
	time.Sleep(10 * time.Millisecond)
	return to.serve()
}

// TestOldWrite: writes lie in a connection of node A, which is frozen. The host gives that path up, repeats them at
// node B, which serves the volume by then, and writes something newer. Then A serves the volume again, and finds the
// old writes. They must not undo the newer one. If the host has not given the path up, A carries them out.
func TestOldWrite(t *testing.T) {
	for _, alive := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, false)
			defer w.close()
			w.known, w.raft = true, groupB
			w.catalog(groupB, groupA)
			m := w.a.serve()
			l := newLine()
			w.a.line = l
			a, b := w.a.fresh("A", nil), w.b.fresh("B", nil)
			l.stop()
			old := writeOf(1)
			tags := []uint32{a.start(&old, 1), a.start(&old, 1)} // A answers the first one with a unit attention
			m = w.move(m, w.a, w.b)
			want := byte(1)
			if !alive {
				a.conn.Close()
				b.attentions()
				for want = range byte(3) {
					newer := writeOf(want)
					if got, _, _ := b.do(&newer); got != "good" {
						t.Fatalf("write %d at B: %s", want, got)
					}
				}
			}
			w.move(m, w.b, w.a)
			l.goOn()
			if alive {
				first, _ := a.await(tags[0], time.Second)
				second, _ := a.await(tags[1], time.Second)
				if first != "6/2a06" || second != "good" {
					t.Errorf("the writes at A: %s, %s", first, second)
				}
				a.conn.Close()
			}
			synctest.Wait()
			if got := w.data.Bytes(0, 1)[0]; got != want {
				t.Errorf("the block has %d, and %d was written last", got, want)
			}
			b.conn.Close()
		})
	}
}

// paths is a host with a path to each node. Like dm-multipath it repeats a command on the same path, except if the
// unit is NOT READY there.
type paths struct {
	all []*initiator
	now int // the path in use
}

// write repeats a write until it has succeeded, and returns how long that took.
func (p *paths) write(t *testing.T, value byte) time.Duration {
	t.Helper()
	begin, c := time.Now(), writeOf(value)
	for time.Since(begin) < time.Minute {
		switch got, _, _ := p.all[p.now].do(&c); {
		case got == "good":
			return time.Since(begin)
		case got == "busy":
			time.Sleep(3 * time.Millisecond) // Linux' SCSI_QUEUE_DELAY
		case strings.HasPrefix(got, "2/"):
			p.now = 1 - p.now
			time.Sleep(time.Millisecond)
		case !strings.HasPrefix(got, "6/"):
			t.Fatalf("a write by path %d: %s", p.now, got)
		}
	}
	t.Fatal("a write does not end")
	return 0
}

// TestMove: a volume moves between nodes while its host writes. No session ends, so the host's other LUN, which A
// serves all the time, is not disturbed. Each port reports the state of each unit by itself.
func TestMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, true)
		defer w.close()
		w.known, w.raft, w.second = true, groupB, ids.NewVolume()
		w.catalog(groupB, groupA)
		other := &fakeMirror{data: blocktest.NewMemory(geometry.Size, geometry.Logical), size: geometry.Size}
		w.a.hosts.Serve(w.second, other, &scsitest.ReservationStore{TargetPorts: []uint16{groupA, groupB}})
		m := w.a.serve()
		h := &paths{all: []*initiator{w.a.fresh("A", nil), w.b.fresh("B", nil)}}
		ask := func(i *initiator, lun uint16, name string) []byte { // takes unit attentions, and repeats the command
			t.Helper()
			c, got := probeOf(name), "6/"
			var data []byte
			for strings.HasPrefix(got, "6/") {
				got, data = i.await(i.start(&c, lun), time.Second)
			}
			if got != "good" {
				t.Fatalf("%s to LUN %d: %s", name, lun, got)
			}
			return data
		}
		states := func(want ...byte) { // of the groups A and B, for LUN 1 and 2, as both nodes report them
			t.Helper()
			var got []byte
			for _, i := range h.all {
				for lun := range uint16(2) {
					data := ask(i, lun+1, "REPORT TARGET PORT GROUPS")
					got = append(got, data[4]&0xf, data[16]&0xf)
				}
			}
			if !slices.Equal(got, append(want, want...)) {
				t.Errorf("states %x, want %x from both nodes", got, want)
			}
		}
		const active, standby = 0, 2
		states(active, standby, active, standby)
		for n := range 4 {
			from, to := w.a, w.b
			if n%2 == 1 {
				from, to = to, from
			}
			moved := make(chan *fakeMirror)
			go func() { moved <- w.move(m, from, to) }()
			worst, value, over := time.Duration(0), byte(0), false
			for !over {
				select {
				case m = <-moved:
					over = true
				default:
				}
				value++
				worst = max(worst, h.write(t, value))
				if got := w.data.Bytes(0, 1)[0]; got != value {
					t.Fatalf("the block has %d after %d was written", got, value)
				}
				time.Sleep(time.Millisecond)
			}
			if t.Logf("move %d: the longest write took %v", n+1, worst); worst > 60*time.Millisecond {
				t.Error("the host stands still for longer than the move")
			}
			if to == w.b {
				states(standby, active, active, standby)
			} else {
				states(active, standby, active, standby)
			}
			ask(h.all[0], 2, "READ(10)")
		}
		for _, i := range h.all {
			i.conn.Close()
		}
	})
}

// TestPauseEnds: if nobody serves the volume soon after a server has ended, the unit stands by: this node may be
// partitioned from the others. A host with one path then has to log in again.
func TestPauseEnds(t *testing.T) {
	for _, p := range []Paths{PathsNodes, PathsVirtual} {
		synctest.Test(t, func(t *testing.T) {
			certain := true
			h := newRegistry(&certain)
			v, cause := ids.NewVolume(), error(nil)
			export := exportOf(v)
			export.Paths = p
			if err := h.Apply([]Export{export}, nil, nil); err != nil {
				t.Fatal(err)
			}
			h.Serve(v, disk{}, nil)
			var mu sync.Mutex // guards cause
			l := login("vol", "iqn.a", "", &cause)
			drop := l.Drop
			l.Drop = func(err error) { mu.Lock(); defer mu.Unlock(); drop(err) }
			if _, err := h.Open(l); err != nil {
				t.Fatal(err)
			}
			serving := func(want bool, one error) {
				t.Helper()
				synctest.Wait()
				mu.Lock()
				defer mu.Unlock()
				if got := h.units[v].lu.Serving(); got != want || p != PathsNodes && !errors.Is(cause, one) ||
					p == PathsNodes && cause != nil {
					t.Fatalf("%s: serving %v, the session ends with %v", p, got, cause)
				}
			}
			h.Pause(v)
			serving(true, nil)
			h.Serve(v, disk{}, nil)
			time.Sleep(2 * maxPause)
			serving(true, nil)
			h.Pause(v)
			h.Wait(v, geometry) // the leader waits for members, and holds I/O for as long as that takes
			time.Sleep(2 * maxPause)
			serving(true, nil)
			h.Pause(v) // another node is about to serve the volume
			time.Sleep(maxPause / 2)
			serving(true, nil)
			h.Wait(v, geometry)
			h.Pause(v)
			time.Sleep(maxPause * 3 / 4) // the first pause would have ended by now
			serving(true, nil)
			time.Sleep(maxPause)
			serving(false, target.ErrMoved)
		})
	}
}

// TestExpected: when the catalog names this node as the server of a volume, I/O is held until the device comes. The
// unit does not count as known before. If another node is named, nothing is held any more.
func TestExpected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		certain := true
		h := newRegistry(&certain)
		export := exportOf(ids.NewVolume())
		export.Paths = PathsNodes
		var cause error
		for _, c := range []struct {
			access        uint16
			device        bool
			serves, known bool
		}{{0, false, false, false}, {4, false, false, false}, {3, false, true, false}, {3, true, true, true},
			{4, false, true, true}} {
			export.Access = c.access
			if err := h.Apply([]Export{export}, nil, nil); err != nil {
				t.Fatal(err)
			}
			if c.device {
				h.Serve(export.Volume, disk{}, nil)
			}
			if cause == nil && c.access == 0 {
				if _, err := h.Open(login("vol", "iqn.a", "", &cause)); err != nil {
					t.Fatal(err)
				}
			}
			if lu := h.units[export.Volume].lu; lu.Serving() != c.serves || h.Ready() != c.known {
				t.Errorf("group %d: serving %v, known %v", c.access, lu.Serving(), h.Ready())
			}
		}
		h.Pause(export.Volume) // the catalog has named another node already
		if h.units[export.Volume].lu.Serving() || cause != nil {
			t.Errorf("I/O is held although group 4 serves; the session ends with %v", cause)
		}
	})
}

// TestNewLeader: node A serves a volume for the leader, which fails. The next leader fences A while a write is under
// way there, and then gives the volume to A again. The host repeats its write on the same path. No session ends, and no
// port ever tells the host to use another one.
func TestNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, true)
		defer w.close()
		w.known, w.raft = true, groupB
		w.catalog(groupB, groupA)
		m := w.a.serve()
		a, b := w.a.fresh("A", nil), w.b.fresh("B", nil)
		m.hold()
		took := make(chan time.Duration)
		go func() { took <- (&paths{all: []*initiator{a}}).write(t, 7) }() // it has no second path to go to
		time.Sleep(time.Second)
		m.fence()
		w.a.hosts.Pause(w.volume)
		w.presumed = true
		w.catalog(groupB, groupA)
		time.Sleep(50 * time.Millisecond)
		if reported, dropped := b.attentions(); dropped || len(reported) > 0 {
			t.Errorf("before the leader has decided, the other path has got %v, dropped: %v", reported, dropped)
		}
		w.presumed = false
		w.catalog(groupB, groupA)
		w.a.serve()
		if d := <-took; d > 1060*time.Millisecond || w.data.Bytes(0, 1)[0] != 7 {
			t.Errorf("the write took %v, and the block has %d", d, w.data.Bytes(0, 1)[0])
		}
		// A host may have found other states meanwhile, if the decision took long.
		if reported, dropped := b.attentions(); dropped || !slices.Equal(reported, []string{"2a06"}) {
			t.Errorf("in the end the other path has got %v, dropped: %v", reported, dropped)
		}
		a.conn.Close()
		b.conn.Close()
	})
}

// TestPresumedAway: the new leader reaches no replica, and holds I/O, although another node is presumed to serve the
// volume. When that node does, the leader holds nothing any more.
func TestPresumedAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, true)
		defer w.close()
		w.known, w.raft, w.presumed = true, groupB, true
		w.catalog(groupB, groupA)
		w.b.hosts.Wait(w.volume, geometry)
		time.Sleep(2 * maxPause)
		w.catalog(groupB, groupA)
		holds := func(n *worldNode) bool { return n.hosts.units[w.volume].lu.Serving() }
		if holds(w.a) || !holds(w.b) {
			t.Errorf("while the volume waits, A holds I/O: %v; the leader does: %v", holds(w.a), holds(w.b))
		}
		w.presumed = false
		w.catalog(groupB, groupA)
		if !holds(w.a) || holds(w.b) {
			t.Errorf("when A is to serve it, A holds I/O: %v; the leader does: %v", holds(w.a), holds(w.b))
		}
	})
}

// TestOtherLUN: when this node ends serving a volume for good, the session of a host with several paths goes on if it
// carries another LUN that this node still serves.
func TestOtherLUN(t *testing.T) {
	certain := true
	h := newRegistry(&certain)
	host := Host{Name: "a", IQNs: []string{"iqn.a"}, Paths: PathsNodes}
	var units []Unit
	for n := range uint16(2) {
		v := ids.NewVolume()
		host.LUNs = append(host.LUNs, HostLUN{v, n, false})
		units = append(units, Unit{Volume: v, Name: v.String(), Geometry: geometry})
	}
	if err := h.Apply(nil, []Host{host}, units); err != nil {
		t.Fatal(err)
	}
	var cause error
	l := login("", "iqn.a", "", &cause)
	l.Target = CommonName(h.cfg.Cluster)
	if _, err := h.Open(l); err != nil {
		t.Fatal(err)
	}
	for _, u := range units {
		h.Serve(u.Volume, disk{}, nil)
	}
	h.Standby(units[0].Volume)
	if cause != nil || h.units[units[0].Volume].lu.Serving() {
		t.Errorf("the session ends with %v", cause)
	}
	h.Standby(units[1].Volume)
	if !errors.Is(cause, ErrNotServed) {
		t.Errorf("the session ends with %v", cause)
	}
}

// TestReserveAfterTakeOver: a host changes reservations while, a second after the take-over, this node looks whether
// the device has come that it expected. The device is there, so the host must not notice anything.
func TestReserveAfterTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, false)
		defer w.close()
		w.known, w.raft = true, groupA
		w.catalog(groupB, groupB)
		w.catalog(groupA, groupA)
		w.a.serve()
		i := w.a.fresh("A", nil)
		w.store.Hold = true
		register := probeOf("PERSISTENT RESERVE OUT")
		tag := i.start(&register, 1)
		time.Sleep(2 * maxPause)
		if w.store.Waiting() != 1 {
			t.Fatal("the change was not proposed")
		}
		w.store.Release()
		if got, _ := i.await(tag, time.Second); got != "good" {
			t.Errorf("the host gets %q", got)
		}
		i.conn.Close()
	})
}

// TestCutOffServer: a server has the only replica, and the leader has lost it, but the hosts have not. The leader holds
// I/O, and must not draw the hosts away from the path that works.
func TestCutOffServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, true)
		defer w.close()
		w.known, w.raft = true, groupB
		w.catalog(groupB, groupA)
		w.a.serve()
		w.b.hosts.Wait(w.volume, geometry)
		b, groups := w.b.fresh("B", nil), probeOf("REPORT TARGET PORT GROUPS")
		defer b.conn.Close()
		const optimized, notOptimized = 0, 1
		if got, _, data := b.do(&groups); got != "good" || data[4]&0xf != optimized || data[16]&0xf != notOptimized {
			t.Errorf("the leader reports %s, %x", got, data)
		}
	})
}
