package targets

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// These are the reasons to refuse logins to mapped LUNs, logins after too many failures, and logins during which
// something has changed.
var (
	errUnknownHost = &target.Refusal{Status: iscsi.LoginForbidden, Why: "no host has this iSCSI name (pmsapp host add)"}
	errNoLUN       = &target.Refusal{Status: iscsi.LoginForbidden,
		Why: "no LUN is mapped to this host (pmsapp lun map)"}
	errTooManyFailures = &target.Refusal{Status: iscsi.LoginUnavailable, Temporary: true,
		Why: "it has failed to prove its identity too often, and has to wait"}
	errChanged = &target.Refusal{Status: iscsi.LoginUnavailable, Temporary: true,
		Why: "its CHAP user name was changed while it logged in"}
	// errOtherNode refuses a leader that logs in to the target of another node, which formerly had this address. The
	// refusal is final and immediate, because a take-over waits for the responses of all nodes.
	errOtherNode = &target.Refusal{Status: iscsi.LoginUnavailable, Why: "another node is at this address now"}
)

// These constants set the backoff for logins after failed authentications.
const (
	// An initiator at one target may fail authentication this many times before the backoff begins.
	freeFailures  = 3
	minLoginDelay = time.Second
	maxLoginDelay = time.Minute
	forgetAfter   = 10 * time.Minute // counted from the end of the delay

	// These rate-limit the failed authentications from one address at one target, whatever initiator names are used.
	// They allow a burst of freeGuesses failures, and then one failure per guessEvery.
	freeGuesses = 30
	guessEvery  = 2 * time.Second

	maxBackoffEntries = 1024 // how many entries each of the two tables has at most
)

// loginAttempt identifies who tries to log in, and to which target. So failures of one host at one target do not affect
// other hosts behind the same address, nor the same host at other targets.
type loginAttempt struct {
	from              netip.Addr
	target, initiator string // iSCSI names in lower case
}

func attemptOf(l target.Login) loginAttempt {
	return loginAttempt{l.Remote.Addr(), strings.ToLower(l.Target), strings.ToLower(l.Initiator)}
}

// loginBackoff applies a backoff of up to a minute to initiators that fail authentication at a target. An attacker
// could evade it with a new initiator name for each attempt. So the failures of one address at one target are
// rate-limited, too. That limit is far above the rate of hosts that merely have a wrong secret. loginBackoff has no
// clock and no lock of its own.
type loginBackoff struct {
	failed map[loginAttempt]failure
	// guesses has one entry for each address and target, without an initiator. It is a leaky bucket: one failure is
	// forgiven in each guessEvery, and the value is the time at which all will have been forgiven.
	guesses map[loginAttempt]time.Time
}

// failure counts the failures of one initiator.
type failure struct {
	n     int       // how many there were
	until time.Time // until then its logins are refused
}

// blocked reports whether a login is refused because of earlier failures.
func (b *loginBackoff) blocked(a loginAttempt, now time.Time) bool {
	if now.Before(b.failed[a].until) {
		return true
	}
	a.initiator = ""
	return b.guesses[a].Sub(now) >= freeGuesses*guessEvery
}

// fail records a failed authentication, both for the initiator's backoff and for the rate limit of its address.
func (b *loginBackoff) fail(a loginAttempt, now time.Time) {
	if b.failed == nil {
		b.failed, b.guesses = map[loginAttempt]failure{}, map[loginAttempt]time.Time{}
	}
	f := b.failed[a]
	if now.Sub(f.until) >= forgetAfter {
		f.n = 0
	}
	f.n++
	f.until = now
	if f.n > freeFailures {
		f.until = now.Add(min(minLoginDelay<<min(f.n-freeFailures-1, 10), maxLoginDelay))
	}
	evictIfFull(b.failed, a, func(f failure) time.Time { return f.until })
	b.failed[a] = f

	a.initiator = ""
	paid := b.guesses[a]
	if paid.Before(now) {
		paid = now
	}
	evictIfFull(b.guesses, a, func(paid time.Time) time.Time { return paid })
	b.guesses[a] = paid.Add(guessEvery)
}

// evictIfFull makes room for the key a in a full table, by removing the entry that expires first. It does nothing if
// the table already has that key.
func evictIfFull[V any](all map[loginAttempt]V, a loginAttempt, ends func(V) time.Time) {
	if _, known := all[a]; known || len(all) < maxBackoffEntries {
		return
	}
	var first loginAttempt
	var at time.Time
	for o, v := range all {
		if e := ends(v); at.IsZero() || e.Before(at) {
			first, at = o, e
		}
	}
	delete(all, first)
}

// clearFailures removes the failures of all attempts for which match returns true.
func (b *loginBackoff) clearFailures(match func(loginAttempt) bool) {
	maps.DeleteFunc(b.failed, func(a loginAttempt, _ failure) bool { return match(a) })
}

// Refused is called for each login that was refused. It reports whether the refusal is worth an event: the name or the
// secret was wrong, the initiator may not log in, the target does not exist, or the target is out of resources.
func (r *Registry) Refused(l target.Login, err error) bool {
	var why *target.Refusal
	if !errors.As(err, &why) {
		return false
	}
	if why.Status == iscsi.LoginAuthFailed {
		r.mu.Lock()
		r.loginBackoff.fail(attemptOf(l), r.now())
		r.mu.Unlock()
	}
	switch why.Status {
	case iscsi.LoginAuthFailed, iscsi.LoginForbidden, iscsi.LoginNotFound, iscsi.LoginOutOfResources:
		return true
	}
	return false
}

// RefusalArgs returns the arguments of the event about a login that was refused.
func RefusalArgs(l target.Login, err error) event.Args {
	a := event.Args{Name: fmt.Sprintf("%.223s", l.Initiator), Address: l.Remote.Addr().String(),
		Target: fmt.Sprintf("%.223s", l.Target)}

	r, isRefusal := errors.AsType[*target.Refusal](err)

	switch {
	case isRefusal && r.Status == iscsi.LoginOutOfResources:
		a.Case, a.Why = event.AtLimit, r.Why
		return a
	case isRefusal && r.Status == iscsi.LoginAuthFailed:
		a.Case = event.WrongSecret
	}

	return a.With(err)
}

// These are the limits for events about refused logins.
const (
	// refusalEventInterval is the shortest time between two events about the same initiator, target and address.
	refusalEventInterval = time.Minute
	maxRefusals          = 32 // how many different refusals are reported in that time
)

// RefusalLimiter limits the rate of events about refused logins. Its zero value is ready to use. It has no clock, and
// must not be used concurrently.
type RefusalLimiter struct{ recorded map[string]time.Time }

// Allow reports whether an event about a refusal may be recorded now.
func (t *RefusalLimiter) Allow(what string, now time.Time) bool {
	for k, at := range t.recorded {
		if now.Sub(at) >= refusalEventInterval {
			delete(t.recorded, k)
		}
	}
	if _, again := t.recorded[what]; again || len(t.recorded) >= maxRefusals {
		return false
	}
	if t.recorded == nil {
		t.recorded = map[string]time.Time{}
	}
	t.recorded[what] = now
	return true
}
