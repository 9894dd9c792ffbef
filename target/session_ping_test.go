package target_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// pinged sends a write that has to wait for a ping. It returns the write's tag, and the transfer tag of the ping.
func (c *client) pinged() (itt, ttt uint32) {
	c.t.Helper()
	h := writeCommand(512, true)
	h[33] = fakePing
	c.send(h, make([]byte, 512))
	a := c.expect(iscsi.OpNopIn)
	if a.TTT() == iscsi.NoTag || a.ITT() != iscsi.NoTag {
		c.t.Fatalf("not a ping: %x", a.BHS)
	}
	return h.ITT(), a.TTT()
}

// pong answers a ping.
func (c *client) pong(ttt uint32) {
	c.t.Helper()
	var h iscsi.BHS
	h.Init(iscsi.OpNopOut, iscsi.FlagFinal)
	h.SetImmediate()
	h.SetITT(iscsi.NoTag)
	h.SetTTT(ttt)
	c.send(&h, nil)
}

// TestPing: a task that waits for a ping is executed when the initiator has answered that ping or a later one, in the
// order of its arrival. Others do not wait for it.
func TestPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		_, addr := serveInMemory(t, p)
		c := login(t, addr)
		first, _ := c.pinged()
		second, late := c.pinged()
		c.read(512)
		c.pong(late + 1) // there was no such ping
		c.pong(1)        // the response to a probe of the watchdog
		c.ping()
		x := p.last()
		if n, _, _ := x.count(); n != 1 {
			t.Fatalf("%d tasks were executed before the answer to the ping", n)
		}
		c.pong(late)
		for _, want := range []uint32{first, second} {
			if a := c.expect(iscsi.OpSCSIResponse); a.ITT() != want || a.Status() != 0 {
				t.Errorf("task %d ended with %d, want task %d", a.ITT(), a.Status(), want)
			}
		}
		x.mu.Lock()
		defer x.mu.Unlock()
		if got := x.executed[1:]; !slices.Equal(got, []uint32{first, second}) {
			t.Errorf("executed %v, want %v", got, []uint32{first, second})
		}
	})
}

// TestPingUnanswered: a task that waits for a ping is never executed if it is aborted, or if the connection ends. An
// initiator that does not answer loses its session, although it is otherwise active.
func TestPingUnanswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		tuned := target.DefaultTunables()
		tuned.NoopInterval, tuned.NoopTimeout = 300*time.Millisecond, 200*time.Millisecond
		_, addr := serveInMemory(t, p, func(c *target.Config) { c.Tunables = tuned })
		c := login(t, addr)
		itt, ttt := c.pinged()
		var h iscsi.BHS
		h.Init(iscsi.OpTaskReq, byte(target.AbortTask)|iscsi.FlagFinal)
		h.SetImmediate()
		h[9] = 1 // LUN 1
		h.SetRefTag(itt)
		c.send(&h, nil)
		if a := c.expect(iscsi.OpTaskResp); a.Response() != 0 {
			t.Errorf("the abort: response %d", a.Response())
		}
		c.pong(ttt)
		c.pinged()
		x := p.last()
		begin := time.Now()
		for { // The initiator is active until the target has ended the session.
			time.Sleep(time.Millisecond)
			var ping iscsi.BHS
			ping.Init(iscsi.OpNopOut, iscsi.FlagFinal)
			ping.SetImmediate()
			ping.SetTTT(iscsi.NoTag)
			c.itt++
			ping.SetITT(c.itt)
			ping.SetCmdSN(c.cmdSN)
			if c.w.Write(&ping, nil, nil) != nil || c.w.Flush() != nil {
				break
			}
			if _, err := c.recv(); err != nil {
				break
			}
		}
		if took := time.Since(begin); took > 5*time.Second || took < tuned.NoopTimeout {
			t.Errorf("the session has ended after %v", took)
		}
		if executed, canceled, _ := x.count(); executed != 0 || canceled == 0 {
			t.Errorf("%d tasks were executed, %d cancelled", executed, canceled)
		}
	})
}

// TestFewPings: many units begin to be served at once, and the first command to each of them needs a ping. An
// initiator gets only a few pings at a time: Linux has 15 tasks for answers to them, and gives up the connection if it
// needs more.
func TestFewPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tasks = 20
		p := &fakeProvider{}
		_, addr := serveInMemory(t, p)
		c := login(t, addr)
		for range tasks {
			h := writeCommand(512, true)
			h[33] = fakePing
			c.send(h, make([]byte, 512))
		}
		var question iscsi.BHS // when it is answered, all pings that were sent for the tasks have come
		question.Init(iscsi.OpNopOut, iscsi.FlagFinal)
		question.SetImmediate()
		question.SetTTT(iscsi.NoTag)
		c.send(&question, nil)
		var open []uint32 // pings without a response
		for done := 0; done < tasks; {
			a, err := c.recv()
			switch {
			case err != nil:
				t.Fatalf("after %d tasks: %v", done, err)
			case a.Opcode() == iscsi.OpSCSIResponse:
				done++
			case a.ITT() == iscsi.NoTag:
				if open = append(open, a.TTT()); len(open) > 8 {
					t.Fatalf("the initiator got %d pings before it has answered one", len(open))
				}
				if done == 0 && question.ITT() != 0 {
					continue
				}
				c.pong(a.TTT())
				open = nil
			default: // the response to the request
				question.SetITT(0)
				c.pong(open[len(open)-1])
				open = nil
			}
		}
	})
}

// TestPingBothWays: an initiator may answer a ping and ask for a response in the same PDU (RFC 7143 11.18).
func TestPingBothWays(t *testing.T) {
	_, addr := serve(t, &fakeProvider{})
	c := login(t, addr)
	itt, ttt := c.pinged()
	var h iscsi.BHS
	h.Init(iscsi.OpNopOut, iscsi.FlagFinal)
	h.SetImmediate()
	h.SetTTT(ttt)
	c.send(&h, nil)
	answers := map[uint32]iscsi.Opcode{}
	for range 2 {
		a, err := c.recvSkippingRepeats()
		if err != nil {
			t.Fatalf("after %v: %v", answers, err)
		}
		answers[a.ITT()] = a.Opcode()
	}
	if answers[itt] != iscsi.OpSCSIResponse || answers[h.ITT()] != iscsi.OpNopIn {
		t.Errorf("got %v", answers)
	}
}
