package targets

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// cause is a reason why a volume that node A serves cannot carry out commands for a while. begin makes it so, and
// returns the function that ends it.
type cause struct {
	name  string
	begin func(w *world, m *fakeMirror) (end func())
}

// causes returns every way in which a unit can be kept from carrying out commands by something that passes.
func causes() []cause {
	next := func(w *world) func() { return func() { w.a.serve() } }
	return []cause{
		{"no member is in reach, or a restore is under way", func(w *world, m *fakeMirror) func() {
			m.fence()
			w.a.hosts.Pause(w.volume)
			w.a.hosts.Wait(w.volume, geometry)
			return next(w)
		}},
		{"the mirror holds requests", func(_ *world, m *fakeMirror) func() {
			m.hold()
			return func() { m.release(nil) }
		}},
		{"the mirror has ended, and nobody has said so", func(w *world, m *fakeMirror) func() {
			m.fence()
			return next(w)
		}},
		{"one mirror after the other ends", func(w *world, m *fakeMirror) func() {
			stop, stopped := make(chan struct{}), make(chan struct{})
			m.hold()
			go func() {
				defer close(stopped)
				for {
					select {
					case <-stop:
						return
					case <-time.After(5 * time.Second):
					}
					m.fence()
					w.a.hosts.Pause(w.volume)
					m = &fakeMirror{data: w.data, held: map[*block.Request]*time.Timer{}, size: w.size, holding: true}
					w.a.hosts.Serve(w.volume, m, w.store)
				}
			}()
			return func() { close(stop); <-stopped; m.release(nil) }
		}},
	}
}

// servedWorld returns a world in which A leads and serves. If the volume is mapped, the host has a second LUN.
func servedWorld(t *testing.T, mapped bool) (*world, *fakeMirror) {
	w := newWorld(t, mapped)
	w.known, w.raft = true, groupA
	if mapped {
		w.second = ids.NewVolume()
		other := &fakeMirror{data: blocktest.NewMemory(geometry.Size, geometry.Logical), size: geometry.Size}
		w.a.hosts.Serve(w.second, other, nil)
	}
	w.catalog(groupA, groupA)
	return w, w.a.serve()
}

// TestHostsWait: for every cause that passes, every command that accesses blocks waits for ten minutes without a
// response, and then succeeds. That holds for commands that were under way, and for those that come later. Another LUN
// of the same session works meanwhile.
func TestHostsWait(t *testing.T) {
	for _, c := range causes() {
		tried := map[kind]bool{}
		for _, p := range probes() {
			if p.kind != read && p.kind != write && p.kind != zero && p.kind != flush {
				continue
			}
			if testing.Short() && tried[p.kind] { // The race detector needs one command of each kind only.
				continue
			}
			tried[p.kind] = true
			synctest.Test(t, func(t *testing.T) {
				w, m := servedWorld(t, true)
				defer w.close()
				i := w.a.fresh(c.name, nil)
				defer i.conn.Close()
				if p.kind == write {
					w.prepare(&p)
				}
				m.hold()
				before := i.start(&p, 1)
				synctest.Wait()
				end := c.begin(w, m)
				look := probeOf("READ(10)")
				later := i.start(&look, 1)
				for _, tag := range []uint32{before, later} {
					if got, _ := i.await(tag, 5*time.Minute); got != "held" {
						t.Fatalf("%s: %s: %s", c.name, p.name, got)
					}
				}
				for _, want := range []string{"6/2900", "good"} {
					if got, _ := i.await(i.start(&look, 2), time.Second); got != want {
						t.Errorf("%s: the other LUN: %s, want %s", c.name, got, want)
					}
				}
				end()
				for _, tag := range []uint32{before, later} {
					if got, _ := i.await(tag, time.Second); got != "good" {
						t.Errorf("%s: %s, in the end: %s", c.name, p.name, got)
					}
				}
				if p.kind == write && !bytes.Equal(w.data.Bytes(0, 512), p.out[len(p.out)-512:]) {
					t.Errorf("%s: %s has not written its data", c.name, p.name)
				}
			})
		}
	}
}

// TestPostponedAndGivenUp: a write waits at node A. Its host gives the path up, and A does not hear of that. The host
// writes something newer elsewhere. When the volume goes on at A, the old write must not undo that.
func TestPostponedAndGivenUp(t *testing.T) {
	for _, c := range causes() {
		synctest.Test(t, func(t *testing.T) {
			w, m := servedWorld(t, false)
			defer w.close()
			l := newLine()
			w.a.line = l
			i := w.a.fresh(c.name, nil)
			end := c.begin(w, m)
			old := writeOf(1)
			i.start(&old, 1)
			time.Sleep(worldHold + time.Second/2)
			l.stop()
			i.conn.Close()
			time.Sleep(5 * time.Second)
			w.prepare(&probe{out: bytes.Repeat([]byte{2}, 1024)})
			end()
			time.Sleep(time.Second)
			l.goOn()
			time.Sleep(time.Second)
			if got := w.data.Bytes(0, 1)[0]; got != 2 {
				t.Errorf("%s: the block has %d, and 2 was written last", c.name, got)
			}
		})
	}
}

// TestRetainedData: a disk that hangs keeps the buffer of a write. The write is repeated with a copy.
func TestRetainedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := servedWorld(t, false)
		defer w.close()
		i := w.a.fresh("", nil)
		defer i.conn.Close()
		var retained []byte
		m.fail(func(r *block.Request) error {
			if r.Op != block.Write || retained != nil {
				return nil
			}
			retained, r.Retained = r.Data, true
			return block.ErrHeld
		})
		for _, value := range []byte{7, 8} {
			c := writeOf(value)
			if got, _, _ := i.do(&c); got != "good" || !bytes.Equal(w.data.Bytes(0, 512), c.out) {
				t.Errorf("write %d: %s", value, got)
			}
		}
		if !bytes.Equal(retained, writeOf(7).out) {
			t.Error("the buffer that the disk still uses was changed")
		}
	})
}

// TestImpatientHost: a host that aborts a command or resets the unit after hold_timeout loses its session, and is let
// in again when the volume goes on. The commands of a host that waits are not disturbed, and other hosts may log in.
func TestImpatientHost(t *testing.T) {
	for _, c := range causes()[:3] {
		for _, f := range []target.Function{target.AbortTask, target.LogicalUnitReset, target.TargetWarmReset} {
			synctest.Test(t, func(t *testing.T) {
				w, m := servedWorld(t, false)
				defer w.close()
				login := func(port byte, want iscsi.LoginStatus) *initiator {
					t.Helper()
					i, status := w.a.connect(portName(port), false)
					if status != want {
						t.Fatalf("%s: login of port %d: %v, want %v", c.name, port, status, want)
					}
					if i != nil {
						i.attentions()
					}
					return i
				}
				impatient, patient := login(1, iscsi.LoginOK), login(2, iscsi.LoginOK)
				end := c.begin(w, m)
				write := writeOf(3)
				waits := patient.start(&write, 1)
				early := impatient.manage(target.AbortTask, impatient.start(&write, 1))
				if got, _ := impatient.await(early, time.Second); got != "response 0" {
					t.Errorf("%s: an abort before hold_timeout: %s", c.name, got)
				}
				tag := impatient.start(&write, 1)
				time.Sleep(worldHold + time.Second)
				if got, _ := impatient.await(impatient.manage(f, tag), time.Second); got != "dropped" {
					t.Errorf("%s: function %d: %s", c.name, f, got)
				}
				time.Sleep(10 * time.Minute)
				login(1, comeAgain)
				login(3, iscsi.LoginOK)
				end()
				if got, _ := patient.await(waits, time.Second); got != "good" {
					t.Errorf("%s: the patient host gets %s", c.name, got)
				}
				login(1, iscsi.LoginOK)
			})
		}
	}
}

// TestImpatientHostWithOtherLUN: a host keeps its session as long as one of its LUNs works.
func TestImpatientHostWithOtherLUN(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := servedWorld(t, true)
		defer w.close()
		i := w.a.fresh("", nil)
		defer i.conn.Close()
		end := causes()[0].begin(w, m)
		write := writeOf(3)
		tag := i.start(&write, 1)
		time.Sleep(time.Minute)
		if got, _ := i.await(i.manage(target.AbortTask, tag), time.Second); got != "response 0" {
			t.Errorf("the abort: %s", got)
		}
		end()
		if got, _ := i.await(tag, time.Minute); got != "held" || w.data.Bytes(0, 1)[0] != 0 {
			t.Errorf("the aborted write: %s", got)
		}
	})
}

// TestRefusalsAreConfirmed: a server that was replaced, and does not know it, refuses nothing that rests on the size or
// the write protection that it knows. When it serves again, it judges by the unit as it is then.
func TestRefusalsAreConfirmed(t *testing.T) {
	for _, p := range probes() {
		if p.kind != read && p.kind != write && p.kind != zero && p.kind != flush {
			continue
		}
		for _, protected := range []bool{false, true} {
			if protected && p.kind != write && p.kind != zero {
				continue
			}
			synctest.Test(t, func(t *testing.T) {
				w, m := servedWorld(t, false)
				defer w.close()
				i := w.a.fresh("", nil)
				defer i.conn.Close()
				c, refusal := beyond(p, uint32(w.size/512)), "5/2100"
				if protected {
					c, refusal = p, "7/2702"
					protect := probe{cdb: []byte{0x15, 0x10, 0, 0, 16}, out: protectingPage()}
					if got, _, _ := i.do(&protect); got != "good" {
						t.Fatalf("MODE SELECT: %s", got)
					}
				}
				if got, _, _ := i.do(&c); got != refusal {
					t.Fatalf("%s, at a node that serves: %s, want %s", p.name, got, refusal)
				}
				m.hold()
				tag := i.start(&c, 1)
				if got, _ := i.await(tag, time.Minute); got != "held" {
					t.Fatalf("%s, at a node that is cut off: %s", p.name, got)
				}
				if protected {
					return
				}
				w.size *= 2
				w.a.serve()
				if got, _ := i.await(tag, time.Second); got != "6/2a09" {
					t.Errorf("%s, when the volume has grown: %s", p.name, got)
				}
			})
		}
	}
}

// TestUnknownLUN: a node says that a LUN does not exist only if its copy of the catalog is up to date.
func TestUnknownLUN(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, true)
		defer w.close()
		current := func() bool { return true }
		w.a.hosts.cfg.Current = currentIf(func() bool { return current() })
		w.known, w.raft = true, groupA
		w.catalog(groupA, groupA)
		w.a.serve()
		i := w.a.fresh("", nil)
		defer i.conn.Close()
		for _, c := range []struct {
			want    string
			current func() bool
		}{
			{"5/2500", func() bool { return true }},
			{"2/040a", func() bool { return false }},
			{"6/3f0e", func() bool { w.second = ids.NewVolume(); w.catalog(groupA, groupA); return true }},
		} {
			current = c.current
			read := probeOf("READ(10)")
			if got, _ := i.await(i.start(&read, 2), time.Second); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		}
	})
}

// protectingPage returns the parameters of a MODE SELECT(6) that sets SOFTWARE WRITE PROTECT.
func protectingPage() []byte {
	return []byte{0, 0, 0, 0, 0x0a, 10, 0x20, 0x10, 0x08, 0x40, 0, 0, 0xff, 0xff, 0, 0}
}

// beyond returns a command that accesses the block lba, which is a multiple of 256, instead of the first one.
func beyond(p probe, lba uint32) probe {
	p.cdb = append(bytes.Clone(p.cdb), make([]byte, 16-len(p.cdb))...)
	p.out = bytes.Clone(p.out)
	high := []byte{byte(lba >> 16), byte(lba >> 8)}
	switch {
	case p.name == "UNMAP":
		copy(p.out[13:], high)
	case strings.HasSuffix(p.name, "(6)"):
		copy(p.cdb[1:], high)
	case p.cdb[0]>>5 == 4: // 16 bytes
		copy(p.cdb[7:], high)
	default:
		copy(p.cdb[3:], high)
	}
	return p
}
