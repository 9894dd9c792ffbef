package targets

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// After a volume's content has gone back, its hosts must open it again, as at a reused target. Unlike there, their
// sessions may be open already, and may carry other LUNs. So this file gives a session a diskCheck for each such LUN,
// and keeps these up to date ("Fencing hosts" in internal/catalog/DESIGN.md).

// Fence is the last step that took a volume's content back, as the catalog has it.
type Fence struct {
	Index      uint64   // the index of the catalog at that step; 0: there was none
	Initiators []string // those that must open the volume again if it is mapped to them
	Openers    []Opener // the ports of these initiators that have done so
}

// diskVersion identifies the content of a disk between two steps that take it back.
type diskVersion struct {
	disk  ids.Volume
	fence uint64 // Fence.Index
}

func (u *Unit) version() diskVersion { return diskVersion{u.Volume, u.Fence.Index} }

// openersOf returns the ports that have opened a unit of the view, and whether the initiator of a login has to.
func (t *viewConfig) openersOf(u *unit, l target.Login) (openers []Opener, mustOpen bool) {
	if t.isExport() {
		return t.openers, t.isReused
	}

	return u.Fence.Openers, slices.Contains(u.Fence.Initiators, strings.ToLower(l.Initiator))
}

// updateChecks brings the checks of a session up to date with its view and the view's units. The caller holds mu.
func (r *Registry) updateChecks(s *session) {
	var versions map[uint16]diskVersion
	var checks map[uint16]*diskCheck

	for _, l := range s.view.luns {
		u := r.units[l.Volume]
		if u == nil {
			continue
		}

		r.notePath(s, u)

		if u.Fence.Index == 0 && !s.view.isExport() {
			continue
		}

		if versions == nil {
			versions, checks = map[uint16]diskVersion{}, map[uint16]*diskCheck{}
		}

		versions[l.LUN] = u.version()

		c := s.checkOf(l.LUN)
		if s.versions[l.LUN] != u.version() {
			c = r.newCheck(s, u)
		}

		if c != nil && !s.isPassed(c, u) {
			checks[l.LUN] = c
		}
	}

	s.versions = versions
	if len(checks) == 0 {
		s.checks.Store(nil)
	} else {
		s.checks.Store(&checks)
	}
}

// isPassed reports whether the catalog has made the check of a mapped LUN needless. A random ISID stays checked,
// because another process may have opened the LUN. The caller holds Registry.mu.
func (s *session) isPassed(c *diskCheck, u *unit) bool {
	openers, mustOpen := s.view.openersOf(u, s.login)

	return c.isMapped && (!mustOpen || !isRandom(s.login.ISID) && slices.Contains(openers, openerOf(s.login)))
}

// checkOf returns the check that the session has to pass at a LUN, or nil.
func (s *session) checkOf(lun uint16) *diskCheck {
	if all := s.checks.Load(); all != nil {
		return (*all)[lun]
	}

	return nil
}

// checkAt is like checkOf, for a LUN as a host sends it.
func (s *session) checkAt(lun target.LUN) *diskCheck {
	if s.checks.Load() == nil {
		return nil
	}

	if n, ok := lun.Number(); ok {
		return s.checkOf(n)
	}

	return nil
}

// extendedCopy is the operation code of the commands that reach other LUNs than the one to which they are sent.
const extendedCopy = 0x83

// hasUnopenedLUN reports whether the session has yet to open one of its mapped LUNs.
func (s *session) hasUnopenedLUN() bool {
	if all := s.checks.Load(); all != nil {
		for _, c := range *all {
			if c.isMapped && !c.is(opened) {
				return true
			}
		}
	}

	return false
}

// hasFormerTarget reports whether the session is barred from the only disk of its target.
func (s *session) hasFormerTarget() bool {
	return slices.ContainsFunc(s.staleChecks(), func(c *diskCheck) bool { return !c.isMapped })
}

// refuseBarredLUN refuses a command to a mapped LUN, and never ends the session, which carries the host's other LUNs.
// Until the newest catalog has confirmed the bar, the host is told to repeat the command. The refusal is ACCESS DENIED,
// because Linux' multipath would queue the I/O after LOGICAL UNIT NOT SUPPORTED, and send it in the next session.
func (s *session) refuseBarredLUN(t *target.Task, c *diskCheck) {
	if !c.isConfirmed.Load() && (!s.in.catchUp() || s.checkAt(t.LUN) != c) {
		t.Status = statusBusy
		t.Done(t)

		return
	}

	if !c.isConfirmed.Swap(true) {
		n, _ := t.LUN.Number()
		s.in.cfg.Stale(s.login, &target.Refusal{Status: iscsi.LoginForbidden, Why: fmt.Sprintf(
			"only its LUN %d is barred, whose content has gone back: stop using it, log out, and log in again", n)})
	}

	refuseCommand(t, accessDenied)
}
