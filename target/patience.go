package target

import (
	"errors"
	"net/netip"
	"syscall"
	"time"
)

// firstPause is the pause before the provider is asked again about a login that it refused with Refusal.Again. The
// pause doubles each time.
const firstPause = 50 * time.Millisecond

// For the first soonFor of a login, the pause after a refusal with Refusal.Soon is soonPause.
const soonFor, soonPause = 2 * time.Second, 15 * time.Millisecond

// isSoon tells whether err is a refusal that usually ends within a fraction of a second.
func isSoon(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Soon
}

// mayPass tells whether err is a refusal that may end by itself (Refusal.Again).
func mayPass(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Again
}

// isQuiet tells whether err is a refusal that the initiator expects.
func isQuiet(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Quiet
}

// patient calls ask until it returns something other than a refusal with Again, for at most half of the time that a
// login may take. This spares Linux initiators a long wait or a busy loop: during the first login of a session they
// notice a closed connection only after their own timeout of 15 s, and later they reconnect without any pause.
// patient gives up early when over is closed, when the initiator has closed the connection, or when the server shuts
// down. Discovery is never repeated, because the initiator can ask other portals.
func (l *loggingIn) patient(over <-chan struct{}, ask func() error) error {
	for pause := firstPause; ; pause *= 2 {
		err := ask()
		if !mayPass(err) || refusalOf(err).Anew || l.login.Discovery {
			return err
		}
		left := time.Until(l.patience)
		if left <= 0 {
			l.srv.waitedInVain(l.login.Remote.Addr())
			return err
		}
		if isSoon(err) && time.Since(l.began) < soonFor {
			pause = soonPause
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
func (l *loggingIn) initiatorLeft() (left bool) {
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

// vainFor is how long an address gets less patience after one of its logins has waited without success. Some hosts
// try one disk after the other when they start, and would otherwise wait the full time for each.
const vainFor = 30 * time.Second

// patienceWith returns how long the server may retry a login from this address, if the login may take the time limit.
func (s *Server) patienceWith(a netip.Addr, limit time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := s.vain[a]; ok && time.Since(at) < vainFor {
		return limit / 20
	}
	return limit / 2
}

// waitedInVain records that a login from this address was retried until its time was over, without success.
func (s *Server) waitedInVain(a netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if makeRoom(s.vain, vainFor, now); len(s.vain) < maxRepeated {
		s.vain[a] = now
	}
}

// makeRoom deletes the entries that are older than age, if the table is full.
func makeRoom[K comparable](all map[K]time.Time, age time.Duration, now time.Time) {
	if len(all) < maxRepeated {
		return
	}
	for k, at := range all {
		if now.Sub(at) >= age {
			delete(all, k)
		}
	}
}

const (
	repeatAfter = time.Minute // the same refusal is logged again after this time
	maxRepeated = 1024        // the most entries in a table of refusals or of addresses
)

// repeated has the time at which each refusal with Again was last logged. An initiator repeats such a login until it
// succeeds, so the log would fill up otherwise.
type repeated map[repeatedKey]time.Time

type repeatedKey struct {
	from   netip.Addr
	target string
	why    string
}

// isRecent tells whether the same refusal was logged less than repeatAfter ago. If not, it records it as logged now.
func (r repeated) isRecent(l Login, err error, now time.Time) bool {
	if !mayPass(err) {
		return false
	}
	k := repeatedKey{l.Remote.Addr(), l.Target, err.Error()}
	if at, ok := r[k]; ok && now.Sub(at) < repeatAfter {
		return true
	}
	if makeRoom(r, repeatAfter, now); len(r) < maxRepeated {
		r[k] = now
	}
	return false
}
