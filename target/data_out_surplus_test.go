package target_test

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// TestSurplusData: a task has to wait, and gets more unsolicited data than the nexus wants. It is executed only once.
func TestSurplusData(t *testing.T) {
	for name, hold := range map[string]func(c *client, x *fakeNexus) (release func()){
		"for memory": func(c *client, x *fakeNexus) func() {
			for range 8 {
				c.slowWrite()
			}
			return x.release
		},
		"for a ping": func(c *client, _ *fakeNexus) func() {
			login(c.t, c.addr, isid(2))
			ping := c.expect(iscsi.OpNopIn)
			return func() { c.pong(ping.TTT()) }
		},
		"for an earlier task": func(c *client, x *fakeNexus) func() {
			h := command(fakeWrite, iscsi.FlagFinal, 0, 0)
			h[1], h[33] = h[1]&^iscsi.AttrMask|iscsi.AttrOrdered, fakeHold
			c.send(h, nil)
			return x.release
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := &fakeProvider{}
			_, addr := serve(t, p, scarce, atMoving)
			c := login(t, addr)
			x := p.last()
			release := hold(c, x)
			h, part := command(fakeWrite, iscsi.FlagWrite, 512, 3*512), bytesOf(512)
			h[33] = fakeHold
			c.send(h, part)
			c.dataOut(h.ITT(), iscsi.NoTag, 0, 512, part, false)
			c.dataOut(h.ITT(), iscsi.NoTag, 1, 1024, part, true)
			last := writeCommand(512, true)
			c.send(last, part)
			c.ping()
			release()
			for a := (answer{}); a.ITT() != last.ITT(); {
				a = c.expect(iscsi.OpSCSIResponse)
			}
			x.mu.Lock()
			defer x.mu.Unlock()
			if i := slices.Index(x.executed, h.ITT()); i < 0 || slices.Contains(x.executed[i+1:], h.ITT()) {
				t.Errorf("task %d is not executed once: %v", h.ITT(), x.executed)
			}
		})
	}
}

// TestSurplusAfterRetry: a write is interrupted while its surplus data still arrives. That is no error of the
// initiator. But if the nexus then wants bytes for which the task has no room, the session ends.
func TestSurplusAfterRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		_, addr := serveInMemory(t, p)
		c := login(t, addr)
		x, part := p.last(), bytesOf(512)
		begin := func() uint32 {
			h := command(fakeWrite, iscsi.FlagWrite, 512, 3*512)
			h[33] = fakeHold
			c.send(h, part)
			return h.ITT()
		}
		tag := begin()
		c.dataOut(tag, iscsi.NoTag, 0, 512, part, false)
		c.interrupt(x, 512)
		c.dataOut(tag, iscsi.NoTag, 1, 1024, part, true)
		c.wake(x)
		c.finishWrites(1, nil)

		begin()
		c.interrupt(x, 3*512)
		c.wake(x)
		c.expect(iscsi.OpAsync)
	})
}

// interrupt ends the task that is held with Temporary. Next time the nexus wants so many bytes, and does not hold it.
func (c *client) interrupt(x *fakeNexus, wanted uint32) {
	c.ping()
	task := x.held[0]
	task.Retry, task.CDB[1] = true, 0
	binary.BigEndian.PutUint32(task.CDB[2:], wanted)
	x.release()
}

// TestMoreAfterRetry: the nexus wants more of an interrupted write than its R2Ts had asked for. It gets all of it.
func TestMoreAfterRetry(t *testing.T) {
	p := &fakeProvider{}
	_, addr := serve(t, p, func(c *target.Config) { c.FirstBurst, c.MaxBurst = 1024, 1024 })
	c := login(t, addr)
	x, data := p.last(), bytesOf(2048)
	h := command(fakeWrite, iscsi.FlagWrite|iscsi.FlagFinal, 512, len(data))
	h[33] = fakeHold
	c.send(h, nil)
	r2t := c.expect(iscsi.OpR2T)
	c.burst(h.ITT(), r2t.TTT(), data, 0, 512)
	c.interrupt(x, 2048)
	c.wake(x)
	if c.finishWrites(1, data); !slices.Equal(x.written[1], data) {
		t.Error("the write has other data than were sent")
	}
}
