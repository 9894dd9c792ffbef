package target

import (
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// tick is the interval at which the watchman looks at the sessions. It is well below the shortest useful timeout.
const tick = 100 * time.Millisecond

// watch is what the watchman remembers of a session.
type watch struct {
	pdus    uint64    // PDUs that had been received by the time of the last look
	changed time.Time // when pdus last changed
	probed  time.Time // when a probe was sent after which no PDU has arrived; zero if there is none
}

// step decides what to do about a session that has received heard PDUs so far. probe means that the initiator must be
// probed, dead that the session must end. busy tells whether the session has commands in flight; it is called only
// when that matters. step itself has no side effects beyond w.
func (w *watch) step(now time.Time, heard uint64, t *Tunables, busy func() bool) (probe, dead bool) {
	if heard != w.pdus || w.changed.IsZero() {
		*w = watch{pdus: heard, changed: now}
		return false, false
	}
	half := t.Recovery / 2
	if !w.probed.IsZero() {
		since := now.Sub(w.probed)
		return false, since >= t.NoopTimeout ||
			half > 0 && since >= half && now.Sub(w.changed) >= t.Recovery && busy()
	}
	silent := now.Sub(w.changed)
	if t.NoopInterval > 0 && (silent >= t.NoopInterval || half > 0 && silent >= half && busy()) {
		w.probed = now
		return true, false
	}
	return false, false
}

// stall returns how long an initiator may read nothing of what is sent to it, or send nothing of the data that it was
// asked for, even if it is otherwise active. Such an initiator holds memory that others need. 0 means that there is
// no limit.
func (t *Tunables) stall() time.Duration {
	if t.NoopInterval == 0 {
		return 0
	}
	return 2 * (t.NoopInterval + t.NoopTimeout)
}

// slowest is the rate in bytes per second at which an initiator must be able to receive data.
const slowest = 16 << 20

// withholds tells whether some write has had its memory for at least limit, but the initiator sent none of the data
// that is due.
func (s *session) withholds(now time.Time, limit time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tasks {
		if t.stage != collecting || t.small+t.large+t.kept == 0 || t.missing() <= 0 ||
			t.r2ts == t.filled && !t.pushing {
			continue
		}
		if t.seen.IsZero() || t.got != t.gotThen {
			t.seen, t.gotThen = now, t.got
		} else if now.Sub(t.seen) >= limit {
			return true
		}
	}
	return false
}

// watchAll is the watchman: the goroutine that probes silent initiators with NOP-Ins and ends the sessions of those
// that do not answer.
func (s *Server) watchAll() {
	defer s.work.Done()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var swept time.Time
	for {
		select {
		case <-s.quit:
			return
		case <-ticker.C:
		}
		tuned, now := s.tuned.Load(), time.Now()
		s.clock.Store(int64(now.Sub(s.begin)))
		s.mu.Lock()
		all := s.list(func(se *session) bool { return se.opened.Load() })
		s.mu.Unlock()
		sweep := now.Sub(swept) >= min(max(tuned.all.stall()/4, tick), time.Second)
		if sweep {
			swept = now
		}
		for _, se := range all {
			t := tuned.of(se.port.initiator)
			if limit := t.stall(); sweep && limit > 0 && se.withholds(now, limit) {
				se.drop(ErrStalled)
				continue
			}
			if sweep && se.owes(now, t) {
				se.drop(ErrIdle)
				continue
			}
			probe, dead := se.watch.step(now, se.heard.Load(), t, se.busy)
			if dead {
				se.drop(ErrIdle)
			} else if probe {
				se.probe()
			}
		}
	}
}

// busy tells whether the session has commands in flight. Commands whose answers are queued do not count: the
// initiator of a paused virtual machine does not read them, and is as idle as one without commands.
func (s *session) busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.tasks)
	for i := range s.queue {
		if s.queue[i].task != nil {
			n--
		}
	}
	return n > 0
}

// probe sends a NOP-In that the initiator must answer. Only one probe is outstanding at a time, so the tag can always
// be the same.
func (s *session) probe() {
	s.mu.Lock()
	s.push(item{kind: itemAnswer, head: pingOf(probeTag), quiet: true})
	s.mu.Unlock()
}

// askLogout sends an asynchronous message that asks the initiator to log out within the given time.
func (s *session) askLogout(within time.Duration) {
	if !s.opened.Load() || s.asked.Swap(true) {
		return
	}
	a := new(iscsi.BHS)
	a.Init(iscsi.OpAsync, iscsi.FlagFinal)
	a.SetITT(iscsi.NoTag)
	a.SetAsyncEvent(iscsi.AsyncLogoutRequest, 0)
	a.SetAsyncParam(3, uint16(min(within/time.Second, 1<<16-1)))
	s.mu.Lock()
	s.push(item{kind: itemAnswer, head: a})
	s.mu.Unlock()
}

// run is the reader of the session. It returns why the session is over, when everything of the session has ended.
func (s *session) run(l *loggingIn) error {
	s.begin(l)
	err := s.runner.Run(s.receive)
	sent := s.writerEnded
	if err == ErrLogout || err == ErrReset {
		// The last answer is in the queue. The writer ends after it.
		s.deadline.endIn(s.conn, s.tunables().LoginTimeout)
		select {
		case <-sent:
		case <-s.dead:
		}
	}
	s.drop(err)
	<-sent
	s.out.abandon()
	s.letGo()
	s.close(s.cause)
	s.srv.remove(s)
	return s.cause
}

// begin starts the writer.
func (s *session) begin(l *loggingIn) {
	o := &sender{s: s, w: l.writer, statSN: l.statSN}
	if c, ok := s.conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			o.raw = raw
		}
	}
	s.out, s.sendStep, s.writerEnded = o, o.now, make(chan struct{})
	s.mu.Lock()
	s.running, s.statSN, s.runner = true, l.statSN, s.srv.cfg.Loops.NewReader(s.conn)
	s.mu.Unlock()
	go func() {
		defer close(s.writerEnded)
		o.run()
	}()
}

// letGo frees the task that the reader was working on when it ended, if that task was stopped. All others are in the
// session's tables.
func (s *session) letGo() {
	s.mu.Lock()
	t := s.handling
	s.handling = nil
	isStopped := t != nil && t.stopped // Whoever stops it from now on also frees it.
	s.mu.Unlock()
	if isStopped {
		s.exec.Lock()
		s.discard(t)
		s.exec.Unlock()
	}
}
