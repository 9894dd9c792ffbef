package initiator

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/iscsi/iscsitest"
)

// inBubble runs a session with PeerTimeouts against a target, in virtual time. serve is the target's end.
func inBubble(t *testing.T, serve func(*iscsitest.Conn), test func(s *Session)) {
	synctest.Test(t, func(t *testing.T) {
		var peer sync.WaitGroup
		defer peer.Wait()
		cfg := config("target")
		cfg.Timeouts = PeerTimeouts()
		cfg.Dial = func(context.Context, string, string) (net.Conn, error) {
			a, b := net.Pipe()
			peer.Go(func() {
				defer b.Close()
				if c := iscsitest.Login(b, iscsitest.Config{}); c != nil {
					serve(c)
				}
			})
			return a, nil
		}
		s, err := Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		test(s)
		s.Close()
		<-s.Done()
	})
}

// swallow reads everything and answers nothing. It reports when a probe has arrived.
func swallow(probes chan<- time.Time) func(*iscsitest.Conn) {
	return func(c *iscsitest.Conn) {
		for {
			h, _, err := c.Next()
			if err != nil {
				return
			}
			if h.Opcode() == iscsi.OpNopOut {
				probes <- time.Now()
			}
		}
	}
}

func TestIdlePathDies(t *testing.T) {
	probes := make(chan time.Time, 10)
	began := time.Now()
	inBubble(t, swallow(probes), func(s *Session) {
		began = time.Now()
		<-s.Done()
		if took := time.Since(began); took != 3*time.Second || !errors.Is(s.Err(), ErrNoopTimeout) {
			t.Errorf("%v: %v", took, s.Err()) // the probe is sent after 1 s, and has 2 s to be answered
		}
	})
	if len(probes) != 1 {
		t.Fatal(len(probes))
	}
	if at := (<-probes).Sub(began); at != time.Second {
		t.Error("probed after", at)
	}
}

// TestTuned: a session follows changed timeouts, even if no command and no response comes in between.
func TestTuned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var now atomic.Pointer[Timeouts]
		slow := PeerTimeouts()
		slow.NoopTimeout = time.Hour
		now.Store(&slow)
		cfg := config("target")
		cfg.CurrentTimeouts = func() Timeouts { return *now.Load() }
		cfg.Dial = func(context.Context, string, string) (net.Conn, error) {
			a, b := net.Pipe()
			go func() {
				defer b.Close()
				if c := iscsitest.Login(b, iscsitest.Config{}); c != nil {
					swallow(make(chan time.Time, 10))(c)
				}
			}()
			return a, nil
		}
		s, err := Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if s.Err() != nil {
			t.Fatal(s.Err())
		}
		quick := PeerTimeouts()
		now.Store(&quick)
		began := time.Now()
		<-s.Done()
		if took := time.Since(began); took > slow.Recovery || !errors.Is(s.Err(), ErrNoopTimeout) {
			t.Errorf("%v: %v", took, s.Err())
		}
	})
}

func TestActivePathDies(t *testing.T) {
	probes := make(chan time.Time, 10)
	inBubble(t, swallow(probes), func(s *Session) {
		s.mu.Lock()
		s.cfg.Timeouts.NoopInterval = 0
		s.mu.Unlock()
		time.Sleep(500 * time.Millisecond) // within a bubble
		began := time.Now()
		c := run(s, &Command{CDB: cdb(2, 0), DataIn: make([]byte, 512)})
		if took := time.Since(began); took != 3*time.Second || !errors.Is(c.Err, ErrRecoveryTimeout) {
			t.Errorf("%v: %v", took, c.Err)
		}
	})
	if len(probes) != 0 {
		t.Error("it was probed although that is switched off")
	}
}

// TestHeldCommandKeepsThePath: if a target holds a command for a long time but answers probes, the session goes on.
func TestHeldCommandKeepsThePath(t *testing.T) {
	held := make(chan uint32, 1)
	inBubble(t, func(c *iscsitest.Conn) {
		for {
			h, _, err := c.Next()
			if err != nil {
				return
			}
			switch h.Opcode() {
			case iscsi.OpSCSICommand:
				held <- h.ITT()
			case iscsi.OpNopOut:
				var a iscsi.BHS
				a.Init(iscsi.OpNopIn, iscsi.FlagFinal)
				a.SetITT(h.ITT())
				a.SetTTT(iscsi.NoTag)
				c.Send(&a, nil)
			}
			select {
			case itt := <-held:
				if len(held) == 0 && h.Opcode() == iscsi.OpNopOut {
					// within a bubble
					time.AfterFunc(20*time.Second, func() { c.Answer(itt, 0, StatusGood, nil, nil) })
				} else {
					held <- itt
				}
			default:
			}
		}
	}, func(s *Session) {
		began := time.Now()
		c := run(s, &Command{CDB: cdb(1, 0)})
		if took := time.Since(began); took < 20*time.Second || c.Err != nil {
			t.Errorf("after %v: %v", took, c.Err)
		}
	})
}

func TestAnsweredPathLives(t *testing.T) {
	n := 0
	inBubble(t, func(c *iscsitest.Conn) {
		for {
			h, _, err := c.Next()
			if err != nil {
				return
			}
			n++
			var a iscsi.BHS
			a.Init(iscsi.OpNopIn, iscsi.FlagFinal)
			a.SetITT(h.ITT())
			a.SetTTT(iscsi.NoTag)
			time.Sleep(1900 * time.Millisecond) // within a bubble
			c.Send(&a, nil)
		}
	}, func(s *Session) {
		time.Sleep(time.Minute) // within a bubble
		if s.Err() != nil {
			t.Error(s.Err())
		}
	})
	if n < 15 || n > 25 {
		t.Error(n, "probes in a minute")
	}
}

// TestLogoutTimeout has a target that never answers a logout, nor the command that is under way.
func TestLogoutTimeout(t *testing.T) {
	inBubble(t, swallow(make(chan time.Time, 100)), func(s *Session) {
		s.mu.Lock()
		s.cfg.Timeouts.Recovery, s.cfg.Timeouts.NoopInterval = 0, 0
		s.mu.Unlock()
		ended := make(chan error, 1)
		s.Submit(&Command{CDB: cdb(2, 0), DataIn: make([]byte, 512), Done: func(c *Command) { ended <- c.Err }})
		synctest.Wait()
		began := time.Now()
		s.Logout(context.Background())
		if took := time.Since(began); took != 5*time.Second || !errors.Is(s.Err(), ErrClosed) ||
			!errors.Is(<-ended, ErrClosed) {
			t.Errorf("%v: %v", took, s.Err())
		}
	})
}

// hangs answers everything except the first command.
func hangs(c *iscsitest.Conn) {
	first := true
	for {
		h, _, err := c.Next()
		if err != nil {
			return
		}
		if h.Opcode() != iscsi.OpSCSICommand {
			continue
		}
		if first {
			first = false
			continue
		}
		c.Answer(h.ITT(), 0, StatusGood, nil, nil)
	}
}

// TestHungCommandEndsASession: the target answers all commands except one. The path is dead when that command is as
// old as the command timeout, unless it has NoTimeout.
func TestHungCommandEndsASession(t *testing.T) {
	for _, patient := range []bool{false, true} {
		inBubble(t, hangs, func(s *Session) {
			s.mu.Lock()
			s.cfg.Timeouts.Command = 3 * time.Second
			s.mu.Unlock()
			began := time.Now()
			hung := make(chan error, 1)
			s.Submit(&Command{CDB: cdb(2, 0), DataOut: make([]byte, 512), NoTimeout: patient, Done: func(c *Command) {
				hung <- c.Err
			}})
			for time.Since(began) < 10*time.Second && s.Err() == nil {
				run(s, &Command{CDB: cdb(1, 0)})
				time.Sleep(100 * time.Millisecond) // within a bubble
			}
			took := time.Since(began)
			if patient {
				if took < 10*time.Second || s.Err() != nil {
					t.Errorf("patient: %v: %v", took, s.Err())
				}
				return
			}
			if took > 3100*time.Millisecond || !errors.Is(s.Err(), ErrCommandTimeout) ||
				!errors.Is(<-hung, ErrCommandTimeout) {
				t.Errorf("%v: %v", took, s.Err())
			}
		})
	}
}

// TestFullWindowEndsASession: commands with NoTimeout fill the target's window, so a write cannot be sent. The target
// answers probes. The write must not wait longer than if it had been sent.
func TestFullWindowEndsASession(t *testing.T) {
	const window = 32 // the window of the target in iscsitest
	inBubble(t, func(c *iscsitest.Conn) {
		sn := c.StatSN()
		var exp, top uint32
		for {
			h, _, err := c.Next()
			if err != nil {
				return
			}
			switch h.Opcode() {
			case iscsi.OpSCSICommand:
				if exp = h.CmdSN() + 1; top == 0 {
					top = h.CmdSN() + window - 1
				}
			case iscsi.OpNopOut:
				var a iscsi.BHS
				a.Init(iscsi.OpNopIn, iscsi.FlagFinal)
				a.SetITT(h.ITT())
				a.SetTTT(iscsi.NoTag)
				a.SetStatSN(sn)
				a.SetExpCmdSN(exp)
				a.SetMaxCmdSN(top)
				sn++
				if c.SendRaw(&a, nil) != nil {
					return
				}
			}
		}
	}, func(s *Session) {
		s.mu.Lock()
		s.cfg.Timeouts.Command, s.cfg.Timeouts.Recovery = 3*time.Second, 0
		s.mu.Unlock()
		for range window + 2 { // two of them wait at this end, which alone ends nothing
			s.Submit(&Command{CDB: cdb(1, 0), NoTimeout: true, Done: func(*Command) {}})
		}
		time.Sleep(20 * time.Second) // within a bubble
		if err := s.Err(); err != nil {
			t.Fatal("patient commands have ended it:", err)
		}
		began := time.Now()
		hung := make(chan error, 1)
		s.Submit(&Command{CDB: cdb(2, 0), DataOut: make([]byte, 512), Done: func(c *Command) { hung <- c.Err }})
		select {
		case err := <-hung:
			if took := time.Since(began); took < 3*time.Second || took > 4*time.Second ||
				!errors.Is(err, ErrCommandTimeout) {
				t.Errorf("after %v: %v", took, err)
			}
		case <-time.After(time.Minute):
			t.Error("it waits for ever")
		}
	})
}
