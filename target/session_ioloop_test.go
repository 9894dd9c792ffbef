package target_test

import (
	"net"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/ioloop/looptest"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// stuckNexus waits in Manage, in End, and in Execute of a read of stuckBytes, until goesOn is closed.
type stuckNexus struct {
	*fakeNexus
	stuck, goesOn chan struct{}
}

const stuckBytes = 1536

func (x stuckNexus) wait() {
	select {
	case x.stuck <- struct{}{}:
		<-x.goesOn
	case <-x.goesOn:
	}
}

func (x stuckNexus) Execute(t *target.Task) {
	if length(t.CDB) == stuckBytes {
		x.wait()
	}
	x.fakeNexus.Execute(t)
}

func (x stuckNexus) Manage(m target.Management) (target.Response, []any, func(func(target.Response))) {
	x.wait()
	return x.fakeNexus.Manage(m)
}

func (x stuckNexus) End(cause error) {
	x.wait()
	x.fakeNexus.End(cause)
}

// twoOnLoop returns two sessions whose readers are on one loop.
func twoOnLoop(t *testing.T, loops *ioloop.Group) (s *target.Server, a, b *client, stuck <-chan struct{}) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p, waits, goesOn := &fakeProvider{}, make(chan struct{}), make(chan struct{})
	s = serveAt(t, looptest.Listener{Listener: l}, p, []func(*target.Config){func(c *target.Config) {
		c.Loops, c.NoopInterval = loops, 0
		c.Provider = openWith{p, func(x *fakeNexus) target.Nexus { return stuckNexus{x, waits, goesOn} }}
	}})
	t.Cleanup(func() { close(goesOn) })
	a, b = login(t, l.Addr(), isid(1)), login(t, l.Addr(), isid(2))
	eventually(t, "both readers are on the loop", func() bool {
		oneByOne(a, 20)
		oneByOne(b, 20)
		return s.OnLoops() == 2
	})
	return s, a, b, waits
}

// TestReadsOf256KiBStayOnTheLoop: but not beside short commands, which would have to wait for them.
func TestReadsOf256KiBStayOnTheLoop(t *testing.T) {
	s, c, other, _ := twoOnLoop(t, looptest.Unwatched(t))

	for name, leave := range map[string]func(){
		"a short command of another session": func() {
			eventually(t, "a read leaves the loop", func() bool {
				oneByOne(other, 1)
				c.read(256 << 10)
				return s.OnLoops() == 1
			})
		},
		"a longer read": func() { c.read(256<<10 + 512) },
		"a long write":  func() { c.write(make([]byte, ioloop.MaxSmall+512)) },
	} {
		eventually(t, "reads of 256 KiB bring the reader to the loop", func() bool {
			for range 20 {
				c.read(256 << 10)
			}
			return s.OnLoops() == 2
		})

		leave()
		if n := s.OnLoops(); n != 1 {
			t.Errorf("after %s %d readers are on the loop, expected only the other one", name, n)
		}
	}
}

// TestLoopWaitsForNobody has all causes for which a reader waits in normal operation. None holds another session.
func TestLoopWaitsForNobody(t *testing.T) {
	request := func(op iscsi.Opcode, flags byte) *iscsi.BHS {
		h := new(iscsi.BHS)
		h.Init(op, iscsi.FlagFinal|flags)
		return h
	}
	for cause, provoke := range map[string]func(c *client, stuck <-chan struct{}){
		"half a PDU":   func(c *client, _ <-chan struct{}) { c.conn.Write(make([]byte, 10)) },
		"a logout":     func(c *client, stuck <-chan struct{}) { c.send(request(iscsi.OpLogoutReq, 0), nil); <-stuck },
		"a closed end": func(c *client, stuck <-chan struct{}) { c.conn.Close(); <-stuck },
		"task management": func(c *client, stuck <-chan struct{}) {
			c.send(request(iscsi.OpTaskReq, byte(target.LogicalUnitReset)), nil)
			<-stuck
		},
		"a full socket": func(c *client, _ <-chan struct{}) {
			c.conn.(*net.TCPConn).SetReadBuffer(4096)
			for range 128 {
				c.send(readCommand(ioloop.MaxSmall), nil)
			}
		},
	} {
		t.Run(cause, func(t *testing.T) {
			s, a, b, stuck := twoOnLoop(t, looptest.Unwatched(t))
			provoke(a, stuck)
			if oneByOne(b, 300); s.OnLoops() == 0 {
				t.Error("the other reader has left the loop")
			}
			b.ping()
		})
	}
}

// TestLoopWithoutPlaces: a reader leaves the loop before it waits for a place for its response.
func TestLoopWithoutPlaces(t *testing.T) {
	s, a, b, _ := twoOnLoop(t, looptest.Unwatched(t))
	s.TakePlaces()
	rejected := readCommand(512)
	rejected.SetImmediate()
	rejected.SetITT(iscsi.NoTag)
	a.conn.Write(rejected[:])
	eventually(t, "the reader has left", func() bool { return s.OnLoops() == 1 })
	oneByOne(b, 40)
}

// TestLoopIsHeld: if a command has to wait for a lock all the same, the watchdog lets other sessions go on.
func TestLoopIsHeld(t *testing.T) {
	_, a, b, stuck := twoOnLoop(t, looptest.Start(t, ioloop.Config{Loops: 1, StepTimeout: 200 * time.Millisecond}))
	a.send(readCommand(stuckBytes), nil)
	<-stuck
	b.ping()
	oneByOne(b, 40)
}

// TestLoopAnswers: the responses that a loop gathers are whole, also if they outgrow the buffers of its writer and of
// the socket.
func TestLoopAnswers(t *testing.T) {
	loops := looptest.Unwatched(t)
	_, c, _, _ := twoOnLoop(t, loops)
	for _, size := range []int{1024, 4096, ioloop.MaxSmall} {
		const commands = 64
		gate := make(chan struct{})
		loops.For(0).Later(func() { <-gate; <-gate }) // So the loop finds all commands in one turn.
		gate <- struct{}{}
		for range commands {
			c.send(readCommand(size), nil)
		}
		close(gate)
		for left := commands * size; left > 0; {
			a := c.expect(iscsi.OpDataIn)
			for i, b := range a.data {
				if b != pattern(int(a.Offset())+i) {
					t.Fatalf("a read of %d bytes has a wrong one at %d", size, i)
				}
			}
			left -= len(a.data)
		}
	}
}

// TestEndWhileLoopSends ends a session in each way while its loop sends answers. What the initiator gets must be whole
// PDUs whose StatSNs have no gap, and all memory must come back. The race detector checks the rest.
func TestEndWhileLoopSends(t *testing.T) {
	for name, end := range map[string]func(*target.Server, *client){
		"a farewell":   func(s *target.Server, c *client) { dropAll(c.t, s, target.ErrMoved) },
		"no farewell":  func(s *target.Server, c *client) { dropAll(c.t, s, target.ErrIdle) },
		"a closed end": func(_ *target.Server, c *client) { c.conn.(*net.TCPConn).CloseWrite() },
		"a new login":  func(_ *target.Server, c *client) { login(c.t, c.conn.RemoteAddr()).conn.Close() },
		"a logout": func(_ *target.Server, c *client) {
			h := new(iscsi.BHS)
			h.Init(iscsi.OpLogoutReq, iscsi.FlagFinal)
			c.send(h, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			loops := looptest.Unwatched(t)
			s := serveAt(t, looptest.Listener{Listener: l}, &fakeProvider{}, []func(*target.Config){
				func(c *target.Config) { c.Loops, c.NoopInterval = loops, 0 }})
			small, large := s.Free()
			for round := range 20 {
				c := login(t, l.Addr())
				eventually(t, "the reader is on the loop", func() bool { oneByOne(c, 20); return s.OnLoops() == 1 })
				for range 64 {
					c.send(readCommand(4096), nil)
				}
				for range round {
					c.expect(iscsi.OpDataIn)
				}
				end(s, c)
				for err = nil; err == nil; {
					_, err = c.recv()
				}
				eventually(t, "the session has given everything back", func() bool {
					nowSmall, nowLarge := s.Free()
					return nowSmall == small && nowLarge == large && len(s.Sessions()) == 0
				})
			}
		})
	}
}
