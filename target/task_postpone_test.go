package target_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// wake makes the nexus ask for its postponed tasks, and answers the ping.
func (c *client) wake(x *fakeNexus) {
	c.t.Helper()
	x.login.Ping()
	ping := c.expect(iscsi.OpNopIn)
	var h iscsi.BHS
	h.Init(iscsi.OpNopOut, iscsi.FlagFinal)
	h.SetImmediate()
	h.SetITT(iscsi.NoTag)
	h.SetTTT(ping.TTT())
	c.send(&h, nil)
}

// TestPostponed: a postponed write holds only the data that came unasked, also if they come in several PDUs. It is
// executed with all its data when the nexus takes it after a ping.
func TestPostponed(t *testing.T) {
	p := &fakeProvider{}
	s, addr := serve(t, p, scarce)
	small, large := s.Free()
	c := login(t, addr)
	x := p.last()
	x.stalled.Store(true)
	data := bytesOf(2 * unit)
	h := writeCommand(len(data), false)
	h[33] = fakeLater
	c.send(h, data[:512])
	c.wake(x) // The nexus postpones it again.
	c.dataOut(h.ITT(), iscsi.NoTag, 0, 512, data[512:unit], true)
	c.ping()
	if a, b := s.Free(); a != small || b != large || s.Backlog() != unit || s.Sessions()[0].Waits.Unit != 1 {
		t.Errorf("%d and %d bytes are free, and the backlog has %d", a, b, s.Backlog())
	}
	x.stalled.Store(false)
	c.wake(x)
	c.finishWrites(1, data)
	if len(x.written) != 1 || !bytes.Equal(x.written[0], data) || s.Backlog() != 0 {
		t.Errorf("%d writes were executed, and the backlog has %d bytes", len(x.written), s.Backlog())
	}
}

// TestRetry: a write that was interrupted gets no response, and gives its memory to others. It is executed again, with
// the same data, only when the initiator has answered a ping, and not at all if the initiator has aborted it.
func TestRetry(t *testing.T) {
	for _, aborted := range []bool{false, true} {
		p := &fakeProvider{}
		s, addr := serve(t, p, scarce)
		small, _ := s.Free()
		c := login(t, addr)
		x := p.last()
		c.slowWrite()
		tag := c.itt
		c.ping()
		x.held[0].Retry, x.held[0].Status = true, 8
		x.release()
		c.ping()
		if free, _ := s.Free(); free != small || s.Backlog() != unit {
			t.Errorf("%d of %d bytes are free, and the backlog has %d", free, small, s.Backlog())
		}
		want := 2
		if aborted {
			var h iscsi.BHS
			h.Init(iscsi.OpTaskReq, byte(target.AbortTask)|iscsi.FlagFinal)
			h.SetImmediate()
			h[9] = 1 // LUN 1
			h.SetRefTag(tag)
			c.send(&h, nil)
			if a := c.expect(iscsi.OpTaskResp); a.Response() != 0 {
				t.Errorf("the abort has got %d", a.Response())
			}
			want = 1
		}
		c.wake(x)
		c.ping()
		if executed, _, _ := x.count(); executed != want || !bytes.Equal(x.written[want-1], bytesOf(unit)) {
			t.Errorf("aborted: %v; the write was executed %d times", aborted, executed)
		}
		if !aborted {
			x.release()
			c.finishWrites(1, nil)
		}
		if c.ping(); s.Backlog() != 0 || c.max+1-c.cmdSN != 24 {
			t.Errorf("the backlog has %d bytes, and the window %d commands", s.Backlog(), c.max+1-c.cmdSN)
		}
	}
}

// TestPostponedInNarrowWindow: while the backlog is crowded, postponed commands do not close the window for those of
// other units.
func TestPostponedInNarrowWindow(t *testing.T) {
	p := &fakeProvider{}
	_, addr := serve(t, p, scarce)
	c := login(t, addr)
	p.last().stalled.Store(true)
	postpone := func(h *iscsi.BHS, data []byte) { h[33] = fakeLater; c.send(h, data) }
	for range 9 {
		postpone(writeCommand(unit, true), bytesOf(unit))
	}
	for range 15 { // The responses open the window only a little.
		c.read(512)
	}
	for !iscsi.SNLess(c.max, c.cmdSN) {
		postpone(readCommand(512), nil)
	}
	if c.expect(iscsi.OpNopIn); iscsi.SNLess(c.max, c.cmdSN) {
		t.Error("the window stays closed")
	}
}

// TestOrderedBehindPostponed: the tasks behind a postponed write wait for it, because one of them is ORDERED. They hold
// all the memory. The write gets some all the same, because otherwise none of them would ever end.
func TestOrderedBehindPostponed(t *testing.T) {
	for name, v := range map[string]struct{ length, behind int }{"small": {unit, 8}, "large": {2 * unit, 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &fakeProvider{}
				_, addr := serveInMemory(t, p, scarce)
				c := login(t, addr)
				x := p.last()
				x.stalled.Store(true)
				first := writeCommand(v.length, true)
				first[33] = fakeLater
				c.send(first, nil)
				for range v.behind {
					h := command(fakeRead, iscsi.FlagFinal|iscsi.FlagRead, v.length, 0)
					h[1] = h[1]&^iscsi.AttrMask | iscsi.AttrOrdered
					c.send(h, nil)
				}
				c.ping()
				x.stalled.Store(false)
				c.wake(x)
				c.finishWrites(1+v.behind, bytesOf(v.length))
			})
		})
	}
}
