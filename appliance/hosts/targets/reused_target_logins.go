package targets

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// A host whose export has ended keeps its disk, and logs in again by itself. If another volume or snapshot has got the
// name of the target meanwhile, the host must not mistake the new disk for its old one. So at such a reused target only
// a host that has opened the present disk may use it (docs/adr/reused-identities.md). This file decides what is known
// of a host at its login, and reused_target_commands.go what its commands show.

// maxDroppedSessions is the maximum number of entries in Registry.droppedSessions, and in localHistory.first.
const maxDroppedSessions = 4096

var errFormerDisk = &target.Refusal{Status: iscsi.LoginForbidden,
	Why: "it may still have a former disk, or cache former content: stop using that disk, log out, and log in again"}

// Opener identifies an initiator port that has opened a disk, by the parts that stay the same when its host logs in
// again.
type Opener struct {
	Initiator string // in lower case
	ISID      string // in hexadecimal digits; empty if it is random, because libiscsi takes a new one for each login
}

func openerOf(l target.Login) Opener {
	o := Opener{Initiator: strings.ToLower(l.Initiator)}
	if !isRandom(l.ISID) {
		o.ISID = hex.EncodeToString(l.ISID[:])
	}
	return o
}

// isRandom reports whether an ISID has the type for random values (RFC 7143, 11.12.5).
func isRandom(id iscsi.ISID) bool { return id[0]>>6 == 2 }

// portAtTarget identifies a session of a host across logins, if the host keeps its ISID.
type portAtTarget struct {
	target, initiator string // in lower case
	isid              iscsi.ISID
}

func portAt(l target.Login) portAtTarget {
	return portAtTarget{strings.ToLower(l.Target), strings.ToLower(l.Initiator), l.ISID}
}

// localHistory records the logins to a unit that this node has seen while it has served the unit without interruption.
// It is reset when hosts may have used another node.
type localHistory struct {
	// allLogins says that this node has served the unit since it was exported, so Registry.droppedSessions is not
	// outdated.
	allLogins bool

	mu    sync.Mutex           // guards first
	first map[string]firstOpen // the initiators with random ISIDs that have opened the unit here first
}

// firstOpen has the ISID with which an initiator has opened a unit, and whether it has lost a session since.
type firstOpen struct {
	isid    iscsi.ISID
	hasLost bool
}

func (h *localHistory) noteFirst(l target.Login) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.first == nil {
		h.first = map[string]firstOpen{}
	}
	name := strings.ToLower(l.Initiator)
	if _, known := h.first[name]; !known && len(h.first) < maxDroppedSessions {
		h.first[name] = firstOpen{isid: l.ISID}
	}
}

func (h *localHistory) noteLoss(l target.Login) {
	h.mu.Lock()
	defer h.mu.Unlock()
	name := strings.ToLower(l.Initiator)
	if f, known := h.first[name]; known {
		h.first[name] = firstOpen{f.isid, true}
	}
}

// isOtherProgram reports whether a session that begins with I/O must belong to another process on the host than the
// process that opened the unit. It concludes this if the session has a different ISID, although the opening process has
// lost no session, and so had no reason to log in again.
func (h *localHistory) isOtherProgram(l target.Login) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	f, known := h.first[strings.ToLower(l.Initiator)]
	return known && !f.hasLost && f.isid != l.ISID
}

// wasOpenedByOther reports whether the initiator of a login has opened the unit here with another random ISID.
func (h *localHistory) wasOpenedByOther(l target.Login) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	f, known := h.first[strings.ToLower(l.Initiator)]

	return known && isRandom(l.ISID) && f.isid != l.ISID
}

// lacksOpener reports whether a login is to a reused target, and the catalog does not list its initiator port as having
// opened the present disk.
func (t *viewConfig) lacksOpener(l target.Login) bool {
	return t.isReused && !slices.Contains(t.openers, openerOf(l))
}

// learnOpeners refreshes the list of openers from the catalog if the login's initiator port is not in it, because that
// port may have opened the disk at another node a moment ago. It returns true if a refresh was needed, and has
// succeeded. The caller must not hold mu.
func (r *Registry) learnOpeners(l target.Login) bool {
	r.mu.Lock()
	w := r.views[viewKey{target: strings.ToLower(l.Target)}]
	lacks := w != nil && w.lacksOpener(l)
	r.mu.Unlock()
	return lacks && r.catchUp()
}

// newCheck returns the diskCheck that a session has to pass before it may use a unit, or nil if it needs none. The
// caller holds mu.
func (r *Registry) newCheck(s *session, u *unit) *diskCheck {
	l := s.login
	openers, mustOpen := s.view.openersOf(u, l)
	had, wasCutOff := r.droppedSessions[portAt(l)]
	c := &diskCheck{diskVersion: u.version(), history: u.history, isServed: r.isHere(u.Volume),
		isMapped: !s.view.isExport(), isNew: mustOpen && !slices.Contains(openers, openerOf(l)),
		hadOther: wasCutOff && had != u.Volume && u.history.allLogins}
	switch {
	case !c.isNew && !c.hadOther && !(mustOpen && isRandom(l.ISID)):
		return nil
	case c.isNew && s.index < u.Fence.Index: // The session is older than the disk's content.
		c.hadOther = isRandom(l.ISID) // so an opener of its name is another process
		c.state.Store(stale)
	case c.isMapped && !isRandom(l.ISID) && !l.BeginsSession():
		// Kernels also send INQUIRY when they recover a session, or rescan it for a LUN that was mapped again.
		c.state.Store(stale)
	}
	return c
}

// checkReusedLogin returns why a new session may not use a reused target at all, or nil. isCurrent is the result of
// learnOpeners. The caller holds Registry.mu.
func (s *session) checkReusedLogin(isCurrent bool) error {
	if !s.view.isExport() {
		return nil
	}
	switch c := s.checkOf(s.view.luns[0].LUN); {
	case c == nil:
		return nil
	case c.isNew && !isCurrent:
		return target.ErrUnavailable
	case s.login.ContinuesSession():
		s.in.noteBarredLogin(s.login, s.view)
		return errFormerDisk
	}
	return nil
}

// wasDroppedByTarget reports whether the cause of a session's end shows that this node ended it, and not the host. A
// host that closes its connection itself has usually ended the program that used the disk.
func wasDroppedByTarget(cause error) bool {
	return errors.Is(cause, ErrUnexported) || errors.Is(cause, target.ErrIdle) || errors.Is(cause, target.ErrStalled) ||
		target.IsInterruption(cause)
}

// noteDisk is called when a session ends. It records what newCheck needs to classify the next session of the same
// initiator port. The caller holds mu.
func (r *Registry) noteDisk(s *session, cause error) {
	isLost := !errors.Is(cause, target.ErrLogout)
	for _, l := range s.view.luns {
		c, u := s.checkOf(l.LUN), r.units[l.Volume]
		if isLost && u != nil && (c != nil && c.is(opened) || c == nil && s.view.isExport()) {
			u.history.noteLoss(s.login)
		}
	}
	if !s.view.isExport() {
		return
	}
	if c := s.checkOf(s.view.luns[0].LUN); c != nil && !c.is(opened) {
		return
	}
	delete(r.droppedSessions, portAt(s.login))
	if !isLost || !wasDroppedByTarget(cause) {
		return
	}
	// Any entry may be evicted, because the entries only add to what the catalog knows.
	for port := range r.droppedSessions {
		if len(r.droppedSessions) < maxDroppedSessions {
			break
		}
		delete(r.droppedSessions, port)
	}
	r.droppedSessions[portAt(s.login)] = s.view.owner.volume
}
