package targets

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// seen is everything that a host can see of a node in one state: the result of each kind of command, and the access
// states that the node reports for its own port and for the other one. A kind that is not listed has the result
// "good". "busy" must come after hold_timeout, and not before. "again" is BUSY at once. "held" means that no response
// comes within a minute.
type seen struct {
	name       string
	login      iscsi.LoginStatus
	want       map[kind]string
	own, other byte
}

// all gives all kinds but identity the result s, with exceptions. The sense 04h/0Ah means "wait here", 04h/0Bh "look
// elsewhere".
func all(s string, but map[kind]string) map[kind]string {
	m := map[kind]string{}
	for _, k := range []kind{ready, size, local, noBlocks, read, write, zero, flush, reserved} {
		m[k] = s
	}
	maps.Copy(m, but)
	return m
}

func unknownYet() seen { return seen{name: "does not know the volume", login: comeAgain} }

// standsBy is a node that stands by while the other one serves. It asks the other one, so commands about the unit and
// about reservations are answered, and a reset reaches the unit.
func standsBy(other byte) seen {
	return seen{"stands by", 0, all("2/040b", map[kind]string{size: "good", reserved: "good", reset: "good"}), 2, other}
}

// alone is a node that stands by while no node serves. Questions that describe the unit are held. A host has to repeat
// commands about reservations.
func alone(other byte) seen {
	return seen{"stands by, nobody serves", 0,
		all("2/040b", map[kind]string{size: "busy", reserved: "2/040a", reset: "refused"}), 2, other}
}

// coming is a node that has begun to lead, or served a moment ago, and has no device.
func coming(other byte) seen {
	return seen{"is about to serve", 0,
		all("2/040a", map[kind]string{size: "busy", reserved: "2/040a", reset: "refused"}), 0xf, other}
}

// waits is a node that leads but does not reach the volume. It holds I/O, and reports its port as active: hosts give
// up a port that is in transition for too long.
func waits() seen {
	return seen{"waits for members", 0, map[kind]string{read: "held", write: "held", zero: "held", flush: "held",
		noBlocks: "held", reserved: "busy"}, 0, 2}
}

func serves() seen { return seen{"serves", 0, nil, 0, 2} }

// holds is a node that serves, but whose members do not answer.
func holds() seen {
	return seen{"holds", 0, map[kind]string{size: "held", read: "held", write: "held", zero: "held", flush: "held",
		noBlocks: "held", reserved: "busy"}, 0, 2}
}

// fenced is a node that still believes that it serves, but may not. Commands wait for the next server.
func fenced() seen {
	return seen{"is fenced", 0, map[kind]string{size: "held", read: "held", write: "held", zero: "held",
		flush: "held", noBlocks: "held", reserved: "again"}, 0, 2}
}

// step is one step of a failover: what happens, what hosts see of both nodes after it, and what sessions see that
// existed before it: unit attentions in their order, or "dropped".
type step struct {
	name       string
	do         func(w *world)
	a, b       seen
	oldA, oldB string
}

// scenario is the life of a volume: it is exported, taken over, has all sorts of trouble, loses its leader, is taken
// over again, handed over, and unexported.
func scenario() []step {
	var m *fakeMirror
	raft := func(leader uint16) func(*world) {
		return func(w *world) { w.mu.Lock(); w.raft = leader; w.mu.Unlock() }
	}
	catalog := func(leader, serves uint16) func(*world) { return func(w *world) { w.catalog(leader, serves) } }
	return []step{
		{"boot", catalog(0, 0), unknownYet(), unknownYet(), "", ""},
		{"the catalog is there", func(w *world) { w.known = true; w.catalog(0, 0) }, alone(2), alone(2), "", ""},
		{"A is elected", raft(groupA), alone(2), alone(2), "", ""},
		{"A's take-over is applied", catalog(groupA, 0), coming(2), alone(0), "", ""},
		{"A cannot reach the members", func(w *world) { w.a.hosts.Wait(w.volume, geometry) }, waits(),
			with(alone(0), size, "good"), "", ""},
		{"A serves", func(w *world) { m = w.a.serve() }, serves(), standsBy(0), "", ""},
		{"the catalog says so", catalog(groupA, groupA), serves(), standsBy(0), "2a06", "2a06"},
		{"a member is silent", func(*world) {
			m.hold()
		}, holds(), with(standsBy(0), size, "busy", reserved, "busy", reset, "busy"), "", ""},
		{"it was removed", func(*world) { m.release(nil) }, serves(), standsBy(0), "", ""},
		{"a pool is full", func(*world) {
			m.fail(func(r *block.Request) error {
				if r.Op == block.Write || r.Op == block.Update {
					return block.ErrNoSpace
				}
				return nil
			})
		}, with(serves(), write, "7/2707"), standsBy(0), "", ""},
		{"a threshold", func(w *world) { m.fail(nil); w.a.hosts.SoftThreshold(w.volume) }, serves(), standsBy(0),
			"3807", ""},
		{"the last member's medium fails", func(*world) {
			m.fail(func(r *block.Request) error {
				if r.Len > 0 {
					return fmt.Errorf("broken: %w", block.ErrMedium)
				}
				return nil
			})
		}, with(serves(), read, "3/1100", write, "3/0c00", zero, "3/0c00", flush, "3/0c00"), standsBy(0), "", ""},
		{"it is mended", func(*world) { m.fail(nil) }, serves(), standsBy(0), "", ""},
		{"members have accepted a newer epoch", func(*world) {
			m.fence()
		}, fenced(), with(standsBy(0), size, "busy", reserved, "again", reset, "refused"), "", ""},
		{"A steps down", func(w *world) { raft(0)(w); w.a.hosts.StandbyAll() }, coming(2), alone(0), "dropped", ""},
		{"B is elected", raft(groupB), coming(2), alone(0), "", ""},
		{"B's take-over is applied", catalog(groupB, 0), alone(0), coming(2), "2a06", "2a06"},
		{"B serves", func(w *world) { m = w.b.serve() }, standsBy(0), serves(), "", ""},
		{"the catalog says so, too", catalog(groupB, groupB), standsBy(0), serves(), "2a06", "2a06"},
		{"B hands over", func(w *world) { w.b.hosts.StandbyAll() }, alone(0), coming(2), "", "dropped"},
		{"to A", raft(groupA), alone(0), coming(2), "", ""},
		{"A takes over", catalog(groupA, 0), coming(2), alone(0), "2a06", "2a06"},
		{"and serves", func(w *world) { m = w.a.serve() }, serves(), standsBy(0), "", ""},
		{"as the catalog says", catalog(groupA, groupA), serves(), standsBy(0), "2a06", "2a06"},
		{"several things happen, one of them twice", func(w *world) {
			w.catalog(groupA, 0)
			w.a.hosts.SoftThreshold(w.volume)
			w.catalog(groupA, groupA)
			w.size *= 2
			w.a.serve()
			w.catalog(groupA, groupA)
		}, serves(), standsBy(0), "2a06 3807 2a09", "2a06 2a09"},
		{"it grows, where it is served", func(w *world) { w.size *= 2; w.a.serve() }, serves(), standsBy(0), "2a09",
			""},
		{"and in the catalog", catalog(groupA, groupA), serves(), standsBy(0), "", "2a09"},
		{"what was acknowledged in memory may be lost", func(w *world) { w.a.serveLost(1) }, serves(), standsBy(0),
			"2901", ""},
	}
}

// with returns a state in which some kinds of commands have another result.
func with(s seen, pairs ...any) seen {
	want := map[kind]string{}
	maps.Copy(want, s.want)
	for i := 0; i < len(pairs); i += 2 {
		want[pairs[i].(kind)] = pairs[i+1].(string)
	}
	s.want = want
	return s
}

// TestTransitions: at every step of a failover, and of all other trouble, every command at every node has the result
// that the table gives, on existing sessions and on new ones.
func TestTransitions(t *testing.T) {
	for _, mapped := range []bool{false, true} {
		if testing.Short() && !mapped { // The race detector needs one of them only.
			continue
		}
		t.Run(map[bool]string{false: "exported", true: "mapped"}[mapped], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, mapped)
				defer w.close()
				var oldA, oldB *initiator
				for _, s := range scenario() {
					t.Logf("%s: A %s, B %s", s.name, s.a.name, s.b.name)
					s.do(w)
					time.Sleep(time.Second / 10) // a unit that has stalled tries its device
					oldA, oldB = w.a.checkNotified(s.name, s.a, oldA, s.oldA), w.b.checkNotified(s.name, s.b, oldB,
						s.oldB)
					w.a.look(s.name, s.a, oldA)
					w.b.look(s.name, s.b, oldB)
					if oldA, oldB = nil, nil; s.a.login == iscsi.LoginOK {
						oldA, oldB = w.a.fresh(s.name, nil), w.b.fresh(s.name, nil)
					}
				}
			})
		})
	}
}

// checkNotified checks what an existing session was notified of after a step. It returns the session if it still
// exists.
func (n *worldNode) checkNotified(at string, s seen, old *initiator, want string) *initiator {
	t := n.w.t
	t.Helper()
	if old == nil {
		return nil
	}
	at = fmt.Sprintf("%s: node %d, which %s", at, n.group, s.name)
	got, dropped := old.attentions()
	if dropped {
		got = append(got, "dropped")
		if !slices.Equal(old.async, []byte{iscsi.AsyncDropConnection}) {
			t.Errorf("%s: events %v before the connection ended", at, old.async)
		}
	}
	if g := strings.Join(got, " "); g != want {
		t.Errorf("%s: an old session has got %q, want %q", at, g, want)
	}
	if dropped {
		old.conn.Close()
		return nil
	}
	return old
}

// look checks what hosts see of a node after a step, first on an existing session. Resets that it sends also reach the
// sessions of the other node, and are checked there.
func (n *worldNode) look(at string, s seen, old *initiator) {
	t := n.w.t
	t.Helper()
	at = fmt.Sprintf("%s: node %d, which %s", at, n.group, s.name)
	if old != nil {
		if a, dropped := old.attentions(); dropped || len(a) > 0 && !slices.Equal(a, []string{"2903"}) {
			t.Errorf("%s: the other node's resets have told an old session %v, dropped: %v", at, a, dropped)
		}
		n.table(at+", old session", s, old)
		old.conn.Close()
	}
	d, status := n.connect(portName(9), true)
	if status != s.login {
		t.Errorf("%s: discovery: %v, want %v", at, status, s.login)
	}
	if d != nil {
		d.conn.Close()
	}
	l := target.Login{Initiator: "iqn.h", Portal: n.addr}
	if d := n.hosts.Discover(l); n.w.known && (len(d) != 1 || len(d[0].Portals) != 2) {
		t.Errorf("%s: discovered %v", at, d)
	}
	i, status := n.connect(n.w.port(), false)
	if status != s.login {
		t.Errorf("%s: login %v, want %v", at, status, s.login)
	}
	if i != nil {
		n.table(at, s, n.fresh(at, i))
	}
}

// fresh fetches the first unit attention of a session. Without a session it makes a new one.
func (n *worldNode) fresh(at string, i *initiator) *initiator {
	n.w.t.Helper()
	if i == nil {
		var status iscsi.LoginStatus
		if i, status = n.connect(n.w.port(), false); i == nil {
			n.w.t.Fatalf("%s: login %v", at, status)
		}
	}
	if a, dropped := i.attentions(); dropped || !slices.Equal(a, []string{"2900"}) {
		n.w.t.Errorf("%s: a new session has got %v, dropped: %v", at, a, dropped)
	}
	return i
}

// table sends all commands, and compares their results with the table.
func (n *worldNode) table(at string, s seen, i *initiator) {
	t := n.w.t
	t.Helper()
	for _, c := range probes() {
		if c.kind == write {
			n.w.prepare(&c)
		}
		got, took, data := i.do(&c)
		want := s.want[c.kind]
		if want == "" {
			want = "good"
		}
		if got == "busy" && took == 0 {
			got = "again"
		}
		if got != want {
			t.Errorf("%s: %s: %s, want %s", at, c.name, got, want)
		}
		if early := want != "busy" && want != "held" && took > 0; early || want == "busy" && took != worldHold {
			t.Errorf("%s: %s: %s after %v", at, c.name, got, took)
		}
		if got == "good" {
			n.check(at, s, &c, data)
		}
	}
	if s.want[read] == "held" { // a host that gives commands up by now is sent away
		if got, _ := i.await(i.manage(target.AbortTaskSet, 0), time.Second); got != "dropped" {
			t.Errorf("%s: an abort: %s", at, got)
		}
		n.w.sentAway++
		return
	}
	for _, f := range []struct {
		f    target.Function
		want string
	}{{target.AbortTask, "response 1"}, {target.AbortTaskSet, "response 0"}, {target.ClearTaskSet, "response 0"},
		{target.ClearACA, "response 5"},
		{target.TaskReassign, "response 4"}} {
		if got, _ := i.await(i.manage(f.f, 4711), time.Minute); got != f.want {
			t.Errorf("%s: task management function %d: %s, want %s", at, f.f, got, f.want)
		}
	}
	begin, want := time.Now(), "response 0"
	if s.want[reset] == "refused" || s.want[reset] == "busy" {
		want = "response 255"
	}
	got, _ := i.await(i.manage(target.LogicalUnitReset, 0), time.Minute)
	if took := time.Since(begin); got != want || s.want[reset] == "busy" && took != worldHold ||
		s.want[reset] != "busy" && took > 0 {
		t.Errorf("%s: reset: %s after %v, want %s", at, got, took, want)
	}
	if a, dropped := i.attentions(); dropped || !slices.Equal(a, []string{"2903"}) {
		t.Errorf("%s: after a reset: %v, dropped: %v", at, a, dropped)
	}
	i.conn.Close()
	synctest.Wait()
}

// check examines the data of a command that has ended with GOOD, because hosts remember it.
func (n *worldNode) check(at string, s seen, c *probe, data []byte) {
	t := n.w.t
	t.Helper()
	bad := func() { t.Errorf("%s: %s: %x", at, c.name, data) }
	switch c.name {
	case "INQUIRY":
		if len(data) < 36 || data[0] != 0 || data[5]&0x30 != 0x10 || string(data[8:14]) != "PMSAPP" {
			bad()
		}
	case "REPORT LUNS":
		if len(data) != 16 || data[9] != 1 {
			bad()
		}
	case "REPORT TARGET PORT GROUPS":
		states := map[byte]byte{data[7]: data[4] & 0xf, data[19]: data[16] & 0xf}
		if len(data) != 28 || states[byte(n.group)] != s.own || states[groupA+groupB-byte(n.group)] != s.other {
			t.Errorf("%s: %v, want own %x, other %x", at, states, s.own, s.other)
		}
	case "READ CAPACITY(10)":
		if len(data) != 8 || !bytes.Equal(data, []byte{0, 0, byte((n.w.size - 1) >> 17), 0xff, 0, 0, 2, 0}) {
			bad()
		}
	case "READ CAPACITY(16)":
		if len(data) != 32 || data[6] != byte((n.w.size-1)>>17) || data[7] != 0xff || data[10] != 2 || data[13] != 3 ||
			data[14] != 0xc0 {
			bad()
		}
	case "MODE SENSE(6)", "MODE SENSE(10)":
		if len(data) < 24 {
			bad()
		}
	case "INQUIRY, page b0":
		if data[5] != 8 || data[7] != 8 || data[21] == 0 || data[26] == 0 || data[31] != 8 {
			bad()
		}
	case "INQUIRY, page b2":
		if data[5] != 0xe4 || data[4] != 11 {
			bad()
		}
	}
	if c.kind == write && !bytes.Equal(n.w.data.Bytes(0, 512), c.out[len(c.out)-512:]) {
		t.Errorf("%s: %s: GOOD, and nothing was written", at, c.name)
	}
}

// prepare writes the data that a command expects on the disk: for COMPARE AND WRITE what it compares with, otherwise
// zeros.
func (w *world) prepare(c *probe) {
	b := make([]byte, 512)
	copy(b, c.out[:len(c.out)-512])
	w.data.Submit(&block.Request{Op: block.Write, Len: 512, Data: b, Done: func(*block.Request) {}})
}
