package targets

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/target"
)

// A home address is a dead end if its node cannot relay logins to the serving nodes, although it still answers the
// leader's heartbeats. Either the node is partitioned, and its heartbeats pass through a third node. Or its copy of the
// catalog is not advancing, and names the wrong serving nodes.

// deadEndAfter is how long the relays or logins at a floating address must have kept failing before the address counts
// as a dead end. The failover of a dead serving node takes less time than this.
const deadEndAfter = 3 * time.Second

// failureStreak tracks an unbroken series of failed attempts (connections of relays, or logins) at one floating
// address.
type failureStreak struct {
	began   time.Time // of the first attempt
	failed  time.Time // the end of the last one
	pending int       // attempts that are under way
}

func (s *failureStreak) isOngoing(now time.Time) bool {
	return s != nil && (s.pending > 0 || now.Sub(s.failed) < deadEndAfter)
}

func (s *failureStreak) isLong(now time.Time) bool {
	return s.isOngoing(now) && now.Sub(s.began) >= deadEndAfter
}

// failureStreaks has the streaks of one kind of attempt, by floating address. Registry.mu guards it.
type failureStreaks map[netip.Addr]*failureStreak

// begin notes an attempt, and returns the function that notes its end.
func (all failureStreaks) begin(a netip.Addr, now time.Time) (end func(now time.Time, hasSucceeded bool)) {
	s := all[a]
	if !s.isOngoing(now) {
		s = &failureStreak{began: now}
		all[a] = s
	}
	s.pending++
	return func(now time.Time, hasSucceeded bool) {
		if s.pending, s.failed = s.pending-1, now; hasSucceeded {
			delete(all, a)
		}
	}
}

// beginAttempt records the start of an attempt at the address a, and returns the function that records its end. That
// function takes mu itself, and ignores all calls but the first. The caller holds mu.
func (r *Registry) beginAttempt(of failureStreaks, a netip.Addr) (end func(hasSucceeded bool)) {
	var once sync.Once
	note := of.begin(a, r.now())
	return func(hasSucceeded bool) {
		once.Do(func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			note(r.now(), hasSucceeded)
		})
	}
}

// dial connects to the node with the given portal group, in order to relay a login that came to the floating address a.
// It records the outcome for IsDeadEnd.
func (r *Registry) dial(ctx context.Context, a netip.Addr, group uint16) (net.Conn, error) {
	r.mu.Lock()
	end := r.beginAttempt(r.dials, a)
	r.mu.Unlock()
	c, err := r.cfg.Floating.Dial(ctx, group)
	end(err == nil)
	return c, err
}

// noteUnserved records, for IsDeadEnd, that a login was refused because this node does not serve its volume. Logins
// that another node has relayed are not recorded. The caller holds mu.
func (r *Registry) noteUnserved(l target.Login) {
	if now := r.now(); l.Relay == "" {
		r.unserved.begin(l.Portal.Addr(), now)(now, false)
	}
}

// HasUnservedLogin reports whether a login at the floating address a has lately found no serving node, or has waited
// for one for maxPause. A younger login may just be on its way through a relay.
func (r *Registry) HasUnservedLogin(a netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	s, now := r.unserved[a], r.now()

	return s.isOngoing(now) && (now.Sub(s.failed) < deadEndAfter || now.Sub(s.began) >= maxPause)
}

// IsDeadEnd reports whether the floating address a is useless on this node: this node has no session at it, and relays
// from it have failed to connect for deadEndAfter. The parameter isBehind means that this node's copy of the catalog is
// not advancing. Only then do logins that find no serving node count as failures, too. With a current catalog such a
// login would find no serving node at the leader either, so moving the address would not help.
func (r *Registry) IsDeadEnd(a netip.Addr, isBehind bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := r.now(); !r.dials[a].isLong(now) && !(isBehind && r.unserved[a].isLong(now)) {
		return false
	}
	for _, w := range r.views {
		for s := range w.sessions {
			if s.login.Portal.Addr() == a {
				return false
			}
		}
	}
	return true
}
