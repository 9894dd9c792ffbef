package targets

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// TestHeld: what happens to held commands when something else happens. They may wait on, go on, be dropped with their
// session, be told that another host has aborted them, or never be answered because their own host has aborted them.
// None gets BUSY, and a command that was not carried out is never answered GOOD.
func TestHeld(t *testing.T) {
	const when = 3 * time.Second // after this time the event happens
	type outcome struct {
		want  string        // the result of each held command
		first string        // the result of the first one, if that differs
		at    time.Duration // how long after it was sent
		async []byte        // asynchronous events before the connection ended
		next  []string      // unit attentions on the session after it, or on the next session
		login iscsi.LoginStatus
	}
	aborted := outcome{want: "status 40", at: when, next: []string{"2903"}} // TASK ABORTED
	dropped := outcome{want: "dropped", at: when, async: []byte{iscsi.AsyncDropConnection}, next: []string{"2900"}}
	for _, c := range []struct {
		name  string
		waits bool // the node reaches no member; otherwise one member does not answer
		do    func(w *world, m *fakeMirror, i *initiator, tags []uint32)
		out   outcome
	}{
		{"nothing", false, func(*world, *fakeMirror, *initiator, []uint32) {}, outcome{want: "held", at: time.Minute}},
		{"nothing, for a volume out of reach", true, func(*world, *fakeMirror, *initiator, []uint32) {},
			outcome{want: "held", at: time.Minute}},
		{"the member answers", false, func(_ *world, m *fakeMirror, _ *initiator, _ []uint32) { m.release(nil) },
			outcome{want: "good", at: when}},
		{"the volume is served", true, func(w *world, _ *fakeMirror, _ *initiator, _ []uint32) { w.a.serve() },
			outcome{want: "good", at: when}},
		{"the volume is served by the other node", true, func(w *world, _ *fakeMirror, _ *initiator, _ []uint32) {
			w.catalog(groupA, groupB)
		}, outcome{want: "2/040b", first: "6/2a06", at: when}},
		{"the epoch ends", false, func(_ *world, m *fakeMirror, _ *initiator, _ []uint32) { m.fence() },
			outcome{want: "held", at: time.Minute}},
		{"the epoch ends, and the next one begins", false, func(w *world, m *fakeMirror, _ *initiator, _ []uint32) {
			m.fence()
			w.a.hosts.Pause(w.volume)
			w.a.serve()
		}, outcome{want: "good", at: when}},
		{"leadership is lost", false, func(w *world, _ *fakeMirror, _ *initiator, _ []uint32) {
			w.a.hosts.StandbyAll()
		}, dropped},
		{"leadership is lost, of a volume out of reach", true, func(w *world, _ *fakeMirror, _ *initiator, _ []uint32) {
			w.a.hosts.StandbyAll()
		}, dropped},
		{"they are aborted", false, func(w *world, m *fakeMirror, i *initiator, tags []uint32) {
			for _, tag := range tags {
				if got, _ := i.await(i.manage(target.AbortTask, tag), time.Second); got != "response 0" {
					w.t.Errorf("abort: %s", got)
				}
			}
			m.release(nil)
		}, outcome{want: "held", at: time.Minute}},
		{"another host resets the unit", false, func(w *world, m *fakeMirror, _ *initiator, _ []uint32) {
			o, _ := w.a.connect(portName(2), false)
			if got, _ := o.await(o.manage(target.LogicalUnitReset, 0), time.Second); got != "response 0" {
				w.t.Errorf("reset: %s", got)
			}
			m.release(nil)
		}, aborted},
		{"another host resets the target", false, func(w *world, m *fakeMirror, _ *initiator, _ []uint32) {
			o, _ := w.a.connect(portName(2), false)
			if got, _ := o.await(o.manage(target.TargetWarmReset, 0), time.Second); got != "response 0" {
				w.t.Errorf("reset: %s", got)
			}
			m.release(nil)
		}, aborted},
		{"another host resets the unit by a port that stands by", false, func(w *world, m *fakeMirror, _ *initiator,
			_ []uint32) {
			o, _ := w.b.connect(portName(2), false)
			tag := o.manage(target.LogicalUnitReset, 0)
			synctest.Wait()
			if len(o.in) > 0 { // no node has confirmed yet that A still serves
				w.t.Error("the reset was answered")
			}
			m.release(nil)
			if got, _ := o.await(tag, time.Second); got != "response 0" {
				w.t.Errorf("reset: %s", got)
			}
		}, aborted},
		{"another host resets the target by a port that stands by", false, func(w *world, m *fakeMirror, _ *initiator,
			_ []uint32) {
			o, _ := w.b.connect(portName(2), false)
			tag := o.manage(target.TargetWarmReset, 0)
			synctest.Wait()
			m.release(nil)
			if got, _ := o.await(tag, time.Second); got != "response 0" {
				w.t.Errorf("reset: %s", got)
			}
		}, aborted},
		{"the host logs in again", false, func(w *world, _ *fakeMirror, _ *initiator, _ []uint32) {
			o, status := w.a.connect(portName(1), false)
			if status != 0 {
				w.t.Errorf("login: %v", status)
			}
			o.conn.Close()
		}, outcome{want: "dropped", at: when, next: []string{"2900"}}},
		{"the export ends", false, func(w *world, _ *fakeMirror, _ *initiator, _ []uint32) {
			if _, err := w.a.hosts.Close(context.Background(), w.volume); err != nil {
				w.t.Error(err)
			}
		}, outcome{want: "dropped", at: when, login: comeAgain}},
		{"the node goes down", false, func(w *world, _ *fakeMirror, i *initiator, _ []uint32) {
			go w.a.server.Shutdown(context.Background())
			synctest.Wait()
			if again, status := w.a.connect(portName(1), false); again != nil || status != 0 {
				w.t.Errorf("login: %v", status)
			}
		}, outcome{want: "dropped", at: when + target.DefaultTunables().LogoutTimeout}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, false)
				defer w.close()
				w.known = true
				w.catalog(groupA, groupA)
				w.raft = groupA
				m := &fakeMirror{}
				if c.waits {
					w.a.hosts.Wait(w.volume, geometry)
				} else {
					m = w.a.serve()
					m.hold()
				}
				i := w.a.fresh(c.name, nil)
				// A command about reservations gets BUSY where the others wait on or are repeated.
				question := probeOf("PERSISTENT RESERVE IN, action 0")
				asked := i.start(&question, 1)
				begin := time.Now()
				var tags []uint32
				var sent []probe
				for _, p := range probes() {
					changes := p.kind == write || p.kind == zero || p.kind == read || p.kind == flush ||
						p.kind == size && !c.waits
					if changes && p.name != "COMPARE AND WRITE" {
						tags = append(tags, i.start(&p, 1))
						sent = append(sent, p)
					}
				}
				time.Sleep(when)
				synctest.Wait()
				if len(i.in) > 0 {
					t.Fatalf("%d answers, and nothing has happened", len(i.in))
				}
				c.do(w, m, i, append(tags, asked))
				if got, _ := i.await(asked, time.Minute-time.Since(begin)); got != c.out.want && got != "busy" {
					t.Errorf("%s: %s", question.name, got)
				}
				for k, tag := range tags {
					got, _ := i.await(tag, time.Minute-time.Since(begin))
					want := c.out.want
					if k == 0 && c.out.first != "" {
						want = c.out.first
					}
					if at := time.Since(begin); got != want || at != c.out.at {
						t.Errorf("%s: %s after %v, want %s after %v", sent[k].name, got, at, want, c.out.at)
					}
				}
				if c.name == "the node goes down" {
					if got, _, _ := i.do(&sent[0]); got != "dropped" {
						t.Errorf("at the end: %s", got)
					}
					if !slices.Equal(i.async, []byte{iscsi.AsyncLogoutRequest, iscsi.AsyncDropConnection}) {
						t.Errorf("events %v", i.async)
					}
					return
				}
				if !slices.Equal(i.async, c.out.async) {
					t.Errorf("events %v, want %v", i.async, c.out.async)
				}
				if c.out.want == "dropped" {
					var status iscsi.LoginStatus
					if i, status = w.a.connect(portName(1), false); status != c.out.login {
						t.Errorf("login: %v, want %v", status, c.out.login)
					}
				}
				if i == nil {
					return
				}
				if a, gone := i.attentions(); gone || !slices.Equal(a, c.out.next) {
					t.Errorf("unit attentions %v, want %v", a, c.out.next)
				}
			})
		})
	}
}

// TestNothingBetween: while an export is being ended, hosts are told to try again. Only after it has ended does a node
// that is certain tell them that the target does not exist.
func TestNothingBetween(t *testing.T) {
	for _, mapped := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, mapped)
			defer w.close()
			login := func(want iscsi.LoginStatus) {
				t.Helper()
				i, status := w.a.connect(portName(1), false)
				if status != want {
					t.Errorf("login: %v, want %v", status, want)
				}
				if i != nil {
					i.conn.Close()
				}
			}
			none := iscsi.LoginNotFound
			if mapped {
				none = iscsi.LoginForbidden
			}
			login(comeAgain)
			w.certain = true
			login(none)
			if d, status := w.a.connect(portName(9), true); d == nil {
				t.Errorf("discovery of nothing, by a node that knows: %v", status)
			} else {
				d.conn.Close()
			}
			w.certain, w.known = false, true
			w.catalog(0, 0)
			login(iscsi.LoginOK)
			var undo func()
			var err error
			if mapped {
				undo, err = w.a.hosts.CloseHost(t.Context(), "h")
			} else {
				undo, err = w.a.hosts.Close(t.Context(), w.volume)
			}
			if err != nil {
				t.Fatal(err)
			}
			w.certain = true
			login(comeAgain)
			undo()
			login(iscsi.LoginOK)
			w.known, w.certain = false, false
			w.catalog(0, 0)
			login(comeAgain)
			w.certain = true
			login(none)
		})
	}
}

// TestRetryDescribes: a forwarded command that only describes the unit is repeated until a node answers, or the time is
// over. If the host gives it up, it ends and leaves nothing behind. Any other command is sent only once.
func TestRetryDescribes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, false)
		defer w.close()
		w.known = true
		w.catalog(0, 0)
		i := w.a.fresh("", nil)
		c := probes()[slices.IndexFunc(probes(), func(p probe) bool { return p.name == "READ CAPACITY(10)" })]
		tag := i.start(&c, 1)
		time.Sleep(4 * time.Second)
		w.catalog(groupB, 0)
		w.mu.Lock()
		w.raft = groupB
		w.mu.Unlock()
		m := w.b.serve()
		m.hold() // a leader that does not answer is given up after a while
		time.Sleep(time.Second)
		m.release(nil)
		begin := time.Now()
		if got, data := i.await(tag, time.Minute); got != "good" || len(data) != 8 ||
			time.Since(begin) > forwardRetryInterval {
			t.Errorf("%s after %v, %x", got, time.Since(begin), data)
		}
		// Now an abort and the end of the session, while the command is held. A reset waits for the node that serves
		// the unit, as long as that node holds I/O.
		m.hold()
		if got, _ := i.await(i.manage(target.AbortTask, i.start(&c, 1)), time.Second); got != "response 0" {
			t.Errorf("abort: %s", got)
		}
		i.start(&c, 1)
		if got, _ := i.await(i.manage(target.LogicalUnitReset, 0), worldHold+time.Second); got != "response 255" {
			t.Errorf("reset: %s", got)
		}
		i.start(&c, 1)
		i.conn.Close()
		synctest.Wait()
		asked := 0
		m.fail(func(*block.Request) error { asked++; return nil })
		time.Sleep(time.Minute)
		if asked > 0 {
			t.Errorf("%d questions, and nobody is there", asked)
		}
	})
}
