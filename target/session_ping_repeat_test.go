package target_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// mostPings is how many unanswered pings an initiator may get.
const mostPings = 4

func withoutProbes(c *target.Config) { c.Tunables.NoopInterval = 0 }

// ignorePings reads for the given time, or until the session ends, and returns the tags of the pings. It answers none.
func (c *client) ignorePings(d time.Duration) (tags []uint32) {
	c.t.Helper()

	c.conn.SetReadDeadline(time.Now().Add(d))
	defer func() { c.conn.SetDeadline(time.Now().Add(hangTimeout)) }()

	for {
		a, err := c.recv()
		if err != nil {
			return tags
		}
		if a.Opcode() != iscsi.OpNopIn {
			c.t.Fatalf("expected only pings, got %s", a.Opcode())
		}

		tags = append(tags, a.TTT())
	}
}

func (c *client) answerPing() {
	c.t.Helper()

	ping := c.expect(iscsi.OpNopIn)
	c.pong(ping.TTT())
}

// Linux discards the pings that arrive before it has started the connection.
func TestWriteDoesNotWaitForDiscardedPings(t *testing.T) {
	for _, logins := range []byte{1, 2 * mostPings} {
		for _, deaf := range []time.Duration{time.Millisecond, 350 * time.Millisecond, 5 * time.Second} {
			t.Run(fmt.Sprintf("%d logins in %v", logins, deaf), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					_, addr := serveInMemory(t, &fakeProvider{}, atMoving, withoutProbes)
					c := login(t, addr)
					for i := range logins {
						login(t, addr, isid(i+1))
					}
					lost := c.ignorePings(deaf)

					began := time.Now()
					c.send(writeCommand(512, true), make([]byte, 512))
					c.answerPing()
					c.expect(iscsi.OpSCSIResponse)

					if took := time.Since(began); took > 300*time.Millisecond || len(lost) >= mostPings {
						t.Errorf("expected 300 ms and %d lost pings at most, got %v and %v", mostPings-1, took, lost)
					}
				})
			})
		}
	}
}

func TestPingIsRepeatedBeforeTheFirstCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{}, atMoving, withoutProbes)
		c := login(t, addr)
		login(t, addr, isid(2))
		c.ignorePings(time.Millisecond)
		c.answerPing()

		if tags := c.ignorePings(time.Minute); len(tags) > 0 {
			t.Errorf("expected no ping after the answer, got %v", tags)
		}
		c.write(make([]byte, 512))
	})
}

func TestRepeatedPingsKeepLimitAndDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		_, addr := serveInMemory(t, p, atMoving, withoutProbes)
		c := login(t, addr)
		x, began := p.last(), time.Now()
		login(t, addr, isid(2))
		c.send(writeCommand(512, true), make([]byte, 512))

		tags := c.ignorePings(time.Minute)

		limit := target.DefaultTunables().NoopTimeout
		if took := time.Since(began); len(tags) != mostPings || took < limit || took > limit+200*time.Millisecond {
			t.Errorf("expected %d pings and the end after %v, got %d and %v", mostPings, limit, len(tags), took)
		}
		if executed, _, _ := x.count(); executed != 0 {
			t.Errorf("expected no write without an answer, got %d", executed)
		}
	})
}

func TestPingRepeatedBeforeLoginReleasesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{}, atMoving, withoutProbes)
		c := login(t, addr)
		login(t, addr, isid(2))
		early := c.ignorePings(time.Second)
		login(t, addr, isid(3))
		c.send(writeCommand(512, true), make([]byte, 512))

		for _, tag := range early {
			c.pong(tag)
		}

		late := c.ignorePings(time.Second) // It fails if the write is answered.
		c.pong(late[0])
		c.expect(iscsi.OpSCSIResponse)
	})
}

func TestSlowAnswerEndsTheRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{}, atMoving, withoutProbes)
		c := login(t, addr)
		login(t, addr, isid(2))

		c.pong(c.ignorePings(time.Second)[0])

		if tags := c.ignorePings(time.Minute); len(tags) > 0 {
			t.Errorf("expected no ping after the answer, got %v", tags)
		}
		c.write(make([]byte, 512))
	})
}
