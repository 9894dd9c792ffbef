package targets

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// Credentials returns the CHAP credentials with which a login has to authenticate. It refuses the login for a while if
// the host has failed authentication several times, or if this node's catalog may lag.
func (r *Registry) Credentials(l target.Login) (iscsi.Auth, error) {
	// On a node that is leaving, the session would end at once, and QEMU would pause then.
	if l.Relay != "" && (!r.isFloating(l) || r.cfg.Floating.IsLeaving()) {
		return iscsi.Auth{}, errNoServer
	}
	r.mu.Lock()
	late := r.loginBackoff.blocked(attemptOf(l), r.now())
	r.mu.Unlock()
	if late {
		return iscsi.Auth{}, errTooManyFailures
	}
	if r.isVerifierLogin(l) {
		return r.cfg.Verifier, nil
	}

	w, _, err := r.viewAndCredentials(l)
	if err != nil {
		return iscsi.Auth{}, err
	}
	if !r.mayAnswerLogin(l, w) {
		return iscsi.Auth{}, errMayLag
	}

	_, auth, err := r.viewAndCredentials(l) // The catalog may be newer now.

	return auth, err
}

// viewAndCredentials returns the view that a login may use, and its secrets. The caller must not hold mu.
func (r *Registry) viewAndCredentials(l target.Login) (*view, iscsi.Auth, error) {
	w, err := r.admit(l)
	defer r.mu.Unlock()
	if err != nil {
		return nil, iscsi.Auth{}, err
	}
	if r.awaitsServer(l, w) { // before the host has had a response, so that its login may still take another route
		r.noteUnserved(l)
		return nil, iscsi.Auth{}, errNoServer
	}
	return w, iscsi.Auth{Initiator: w.chap, Own: w.own}, nil
}

// Open accepts or refuses a login, after the host has proved its identity.
func (r *Registry) Open(l target.Login) (target.OpenResult, error) {
	if r.isVerifierLogin(l) {
		return r.openVerifier(l)
	}
	isCurrent := r.learnOpeners(l)
	w, err := r.admit(l)
	defer r.mu.Unlock()
	if err != nil {
		return target.OpenResult{}, err
	}
	if l.User != w.chap.Name { // the credentials were changed after Credentials was called
		return target.OpenResult{}, errChanged
	}
	if l.User != "" {
		me := attemptOf(l)
		r.loginBackoff.clearFailures(func(a loginAttempt) bool { return a == me })
	}
	if r.awaitsServer(l, w) && !slices.Contains([]uint16{0, r.cfg.Group}, r.destination(l)) {
		return target.OpenResult{}, errTooLate
	}
	if err := r.checkRightNode(l, w); err != nil {
		return target.OpenResult{}, err
	}
	if err := r.checkLockout(l, w); err != nil {
		return target.OpenResult{}, err
	}
	s := &session{login: l, view: w, in: r, ended: make(chan struct{}), opened: r.now(),
		start: w.nextSessionStart(r.now()), index: r.index}
	r.updateChecks(s)
	if err := s.checkReusedLogin(isCurrent); err != nil {
		return target.OpenResult{}, err
	}
	s.Nexus = w.target.Nexus(l)
	w.sessions[s] = struct{}{}
	if r.isFloating(l) {
		s.AllowLeases()
	}
	return target.OpenResult{Nexus: s, Floating: r.isFloating(l)}, nil
}

func (r *Registry) now() time.Time {
	if r.cfg.Now != nil {
		return r.cfg.Now()
	}
	return time.Now()
}

// admit returns the view (the target as this initiator sees it) that a login may use. It returns with mu held, also if
// there is an error: the view is valid only until mu is released.
func (r *Registry) admit(l target.Login) (*view, error) {
	r.mu.Lock()
	w, err := r.findView(l)
	if err != nil {
		r.mu.Unlock()
		isCertain := r.cfg.Certain()
		isCurrent := isCertain || w != nil && r.catchUp()
		r.mu.Lock()

		w, err = r.findView(l)
		if w == nil && !isCertain || err != nil && !isCurrent {
			// Refuse only temporarily: the target may exist and admit the host although this node does not know that
			// yet, and the host would treat a final refusal as a permanent device loss.
			return nil, target.ErrUnavailable
		}
	}
	if w != nil && r.isLosingView(l, w) {
		return nil, target.ErrUnavailable
	}
	return w, err
}

// findView returns the view for a login, or the reason for a refusal. If a view exists but does not allow the
// initiator, it returns both. The caller holds mu.
func (r *Registry) findView(l target.Login) (*view, error) {
	if r.isCommon(l.Target) {
		switch w := r.hostView(l.Initiator); {
		case w == nil:
			return nil, errUnknownHost
		case w.checkLogin(l) != nil:
			return w, w.checkLogin(l)
		case len(w.luns) == 0:
			return nil, errNoLUN
		default:
			return w, nil
		}
	}
	w := r.views[viewKey{target: strings.ToLower(l.Target)}]
	if w == nil {
		return nil, target.ErrNoTarget
	}
	for _, host := range w.hosts {
		if its := r.views[viewKey{w.key.target, host}]; its.listsInitiator(l.Initiator) {
			return its, its.checkLogin(l)
		}
	}
	return w, w.checkLogin(l)
}

// isCommon reports whether name is that of the target that all hosts with mapped LUNs share.
func (r *Registry) isCommon(name string) bool {
	return strings.EqualFold(name, CommonName(r.cfg.Cluster))
}

// hostView returns the view with the mapped LUNs of the host that owns the initiator name iqn, or nil. The caller holds
// mu.
func (r *Registry) hostView(iqn string) *view {
	for _, w := range r.views {
		if !w.isExport() && w.listsInitiator(iqn) {
			return w
		}
	}
	return nil
}

// Close refuses new logins to an exported volume's target, drops its sessions, and waits until they have ended. After
// that no command from them can reach the volume. The function undo allows logins again.
func (r *Registry) Close(ctx context.Context, v ids.Volume) (undo func(), err error) {
	return r.closeViews(ctx, viewOwner{volume: v}, "the export")
}

// CloseHost refuses new logins of a host to its mapped LUNs, drops its sessions with them, and waits until these have
// ended. The function undo allows logins again.
func (r *Registry) CloseHost(ctx context.Context, name string) (undo func(), err error) {
	return r.closeViews(ctx, viewOwner{host: name}, "a map of "+name)
}

// closeViews does the work of Close and CloseHost. The text `what` names the export or host in errors.
func (r *Registry) closeViews(ctx context.Context, o viewOwner, what string) (undo func(), err error) {
	r.mu.Lock()
	if _, twice := r.closing[o]; twice {
		r.mu.Unlock()
		return nil, fmt.Errorf("%s is being ended already: %w", what, ErrUnexported)
	}
	r.closing[o] = struct{}{}
	var open []*session
	for _, w := range r.views {
		if o.includes(w) {
			w.drop(ErrUnexported, every)
			open = slices.AppendSeq(open, maps.Keys(w.sessions))
		}
	}
	r.mu.Unlock()
	return awaitEnd(ctx, open, func() {
		r.mu.Lock()
		delete(r.closing, o)
		r.mu.Unlock()
	})
}

// awaitEnd waits until sessions that were dropped have ended, and returns the function undo. If ctx ends first, it
// calls undo itself, and returns an error.
func awaitEnd(ctx context.Context, open []*session, undo func()) (func(), error) {
	for _, s := range open {
		select {
		case <-s.ended:
		case <-ctx.Done():
			undo()
			return nil, fmt.Errorf("ending the hosts' sessions: %w", context.Cause(ctx))
		}
	}
	return undo, nil
}
