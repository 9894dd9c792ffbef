package target_test

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/iscsi"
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
