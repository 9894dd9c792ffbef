package target

import (
	"errors"
	"net/netip"
	"syscall"
	"time"
)

// initialBackoff is the first delay before the Provider is asked again about a login that it refused with
// Refusal.Temporary. The delay doubles each time.
const initialBackoff = 50 * time.Millisecond

// For the first quickRetryPeriod of a login, the pause after a refusal with Refusal.RetrySoon is quickRetryInterval.
const quickRetryPeriod, quickRetryInterval = 2 * time.Second, 15 * time.Millisecond

// maxRetrySoonInterval bounds that pause later on, because it adds to the I/O pause of a guest.
const maxRetrySoonInterval = 200 * time.Millisecond

// isRetrySoon tells whether err is a login refusal whose cause usually goes away within a fraction of a second.
func isRetrySoon(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.RetrySoon
}

// isTemporaryRefusal tells whether err is a login refusal whose cause may go away by itself (Refusal.Temporary).
func isTemporaryRefusal(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Temporary
}

// isQuiet tells whether err is a login refusal that the initiator expects, and that is therefore logged only at debug
// level (Refusal.Quiet).
func isQuiet(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Quiet
}

// retryWhileTemporary calls the function ask until it returns something other than a temporary refusal, for at most
// half of the login timeout. Closing the connection at once would cost a Linux initiator a long wait or a busy loop:
// during the first login of a session it notices a closed connection only after its own timeout of 15 s, and during
// later logins it reconnects without any delay.
//
// retryWhileTemporary gives up early when the channel `over` is closed, when the initiator has closed the connection,
// or when the server shuts down. A discovery login is never retried, because the initiator can ask other portals.
func (l *pendingLogin) retryWhileTemporary(over <-chan struct{}, ask func() error) error {
	for pause := initialBackoff; ; pause *= 2 {
		err := ask()
		if !isTemporaryRefusal(err) || refusalOf(err).NeedsNewLogin || l.login.Discovery {
			return err
		}
		left := time.Until(l.retryUntil)
		if left <= 0 {
			l.srv.recordRetryTimeout(l.login.Remote.Addr())
			return err
		}
		if isRetrySoon(err) && time.Since(l.began) < quickRetryPeriod {
			pause = quickRetryInterval
		} else if isRetrySoon(err) {
			pause = min(pause, maxRetrySoonInterval)
		}
		timer := time.NewTimer(min(pause, left))
		select {
		case <-timer.C:
			if l.initiatorLeft() {
				return err
			}
			continue
		case <-over:
		case <-l.srv.quit:
		}
		timer.Stop()
		return err
	}
}

// initiatorLeft tells whether the initiator has closed the connection. It only peeks, and consumes no data.
func (l *pendingLogin) initiatorLeft() (left bool) {
	c, ok := l.conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return true
	}
	err = raw.Control(func(fd uintptr) {
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		left = n == 0 && err == nil || err != nil && err != syscall.EAGAIN && err != syscall.EINTR
	})
	return left || err != nil
}

// shortRetryPeriod is how long the server shortens its retries for an initiator address, after it has retried a login
// from that address until the time ran out. During this period, it retries further logins from the address for a 20th
// of the login timeout instead of half of it. Some hosts log in to one disk after the other when they boot, and would
// otherwise wait the full time for each disk.
const shortRetryPeriod = 30 * time.Second

// retryTimeFor returns how long the server may keep asking the Provider about a temporarily refused login from the
// address a. The parameter limit is the login timeout.
func (s *Server) retryTimeFor(a netip.Addr, limit time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := s.retryTimeouts[a]; ok && time.Since(at) < shortRetryPeriod {
		return limit / 20
	}
	return limit / 2
}

// recordRetryTimeout records that a login from this address was retried until its time was over, without success.
func (s *Server) recordRetryTimeout(a netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if pruneIfFull(s.retryTimeouts, shortRetryPeriod, now); len(s.retryTimeouts) < maxTableEntries {
		s.retryTimeouts[a] = now
	}
}

// pruneIfFull deletes the entries that are older than age, if the table is full.
func pruneIfFull[K comparable](all map[K]time.Time, age time.Duration, now time.Time) {
	if len(all) < maxTableEntries {
		return
	}
	for k, at := range all {
		if now.Sub(at) >= age {
			delete(all, k)
		}
	}
}

const (
	logRepeatAfter  = time.Minute // the same refusal is logged again after this time
	maxTableEntries = 1024        // the most entries in a table of refusals or of addresses
)

// loggedRefusals has the time at which each temporary refusal was last logged. It serves to rate-limit these log lines,
// because an initiator repeats such a login until it succeeds.
type loggedRefusals map[refusalKey]time.Time

type refusalKey struct {
	from   netip.Addr
	target string
	why    string
}

// isRecent tells whether the same refusal was logged less than logRepeatAfter ago. If not, it records it as logged now.
func (r loggedRefusals) isRecent(l Login, err error, now time.Time) bool {
	if !isTemporaryRefusal(err) {
		return false
	}
	k := refusalKey{l.Remote.Addr(), l.Target, err.Error()}
	if at, ok := r[k]; ok && now.Sub(at) < logRepeatAfter {
		return true
	}
	if pruneIfFull(r, logRepeatAfter, now); len(r) < maxTableEntries {
		r[k] = now
	}
	return false
}
