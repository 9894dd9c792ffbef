package targets

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// This node's copy of the catalog may lag. So before it gives an answer that hosts do not retry, it catches up with the
// leader, and decides again. If it cannot catch up, it makes the host try again (docs/adr/final-refusals.md).

const (
	// discoveryWait is how long a discovery waits for a leader. It outlasts an election.
	discoveryWait       = 2500 * time.Millisecond
	discoveryRetryPause = 100 * time.Millisecond
)

// errMayHaveOpened ends a session at a reused target, so that its host's next login is judged by a newer catalog.
var errMayHaveOpened = errors.New("the host may have opened the disk at another node since its login")

// catchUp reports whether the Registry has all that was committed before the call. The caller must not hold mu.
func (r *Registry) catchUp() bool {
	isCurrent, _ := r.confirmCurrent()

	return isCurrent
}

// confirmCurrent is catchUp, and also reports whether a leader has answered.
func (r *Registry) confirmCurrent() (isCurrent, hasLeader bool) {
	if r.cfg.Current == nil {
		return true, true
	}

	return r.cfg.Current()
}

// admitDiscovery temporarily refuses a discovery session if this node's list of targets may be incomplete, because some
// hosts forget the targets that are no longer reported. Only the leader reports an empty list.
func (r *Registry) admitDiscovery(l target.Login) error {
	ctx, cancel := context.WithTimeout(context.Background(), discoveryWait)
	defer cancel()

	if !await.Every(ctx, discoveryRetryPause, r.catchUp) {
		return target.ErrUnavailable
	}
	if len(r.Discover(l)) == 0 && !r.cfg.Certain() {
		return target.ErrUnavailable
	}

	return nil
}

// IsAuthFailureFinal reports whether a login that has failed against the credentials in tried would fail against those
// of the newest catalog, too. It implements target.Config.IsAuthFailureFinal.
func (r *Registry) IsAuthFailureFinal(l target.Login, tried iscsi.Auth) bool {
	if IsNodeTarget(l.Target) || r.isVerifierLogin(l) { // Nodes retry, and a take-over must not wait for a leader.
		return true
	}
	if !r.catchUp() {
		return false
	}

	old := append([]iscsi.Account{{Initiator: tried.Initiator, Own: tried.Own}}, tried.Alternatives...)
	for _, now := range r.accountsFor(l) {
		isSame := func(a iscsi.Account) bool {
			return sameSecret(a.Initiator, now.Initiator) && sameSecret(a.Own, now.Own)
		}
		if !slices.ContainsFunc(old, isSame) {
			return false
		}
	}

	return true
}

// accountsFor returns the accounts with which a login could authenticate now.
func (r *Registry) accountsFor(l target.Login) []iscsi.Account {
	r.mu.Lock()
	defer r.mu.Unlock()

	if l.Discovery {
		return r.discoveryAccounts(l)
	}

	w, err := r.findView(l)
	if err != nil {
		return nil
	}

	return []iscsi.Account{{Initiator: w.chap, Own: w.own}}
}

// refuseFormerDisk refuses a command of a session that has not opened its disk. The first refusal waits for the leader.
func (s *session) refuseFormerDisk(t *target.Task, c *diskCheck) {
	switch {
	case !c.is(stale): // The check has begun since Accept, and will judge the repetition.
		t.Status = statusBusy
		t.Done(t)

		return
	case c.isMapped && !isRandom(s.login.ISID):
		s.refuseBarredLUN(t, c)
		return
	}

	c.confirmed.Do(func() {
		if s.mayHaveOpenedElsewhere(c) {
			s.login.Drop(errMayHaveOpened) // A dropped session sends no response.
		} else {
			s.in.cfg.Stale(s.login, errFormerDisk)
		}
	})

	refuseCommand(t, noSuchUnit)
}

// mayHaveOpenedElsewhere reports whether the initiator port may have opened the disk by another path since this login.
// A host that is known to have had the former disk, or whose other process has opened the present one, has not.
func (s *session) mayHaveOpenedElsewhere(c *diskCheck) bool {
	r := s.in
	if !c.isNew || c.hadOther || c.history.wasOpenedByOther(s.login) {
		return false
	}
	if !r.catchUp() {
		return true
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	u := r.units[c.disk]
	if u == nil {
		return true
	}

	openers, mustOpen := s.view.openersOf(u, s.login)

	return (!mustOpen || slices.Contains(openers, openerOf(s.login))) && !c.history.wasOpenedByOther(s.login)
}
