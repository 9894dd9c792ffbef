package targets

import (
	"errors"
	"strings"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// SCSI commands to an unavailable volume are postponed for as long as their host waits for them. When the host's
// command timeout expires, the host aborts them, resets the unit, and finally returns I/O errors to its guests. But
// every such host waits longer for a target that is offline than for a command. So this node pretends to be offline for
// such a host: it ends the session, and locks the host out until one of its volumes is served again
// ("What a host is told while it has to wait" in target/DESIGN.md).

// maxLockouts is how many initiator ports one view locks out at most. Further ports are not locked out, and may log in
// again at once.
const maxLockouts = 1024

var errVolumeWaits = &target.Refusal{Status: iscsi.LoginUnavailable, Temporary: true,
	Why: "its volumes wait, and it is let in when one of them goes on (pmsapp status shows what they wait for)"}

// initiatorPort identifies a session of a host across logins. Other sessions of the same host, such as those of its
// QEMU processes, have other ISIDs.
type initiatorPort struct {
	name  string // in lower case
	isid  iscsi.ISID
	group uint16
}

func portOf(l target.Login) initiatorPort {
	return initiatorPort{strings.ToLower(l.Initiator), l.ISID, l.Group}
}

// Manage executes a task management function, such as an abort or a LUN reset. But if all volumes of the session have
// been unavailable for longer than hold_timeout, it drops the session instead. Dropping ends this host's commands, too,
// and spares other hosts a reset.
func (s *session) Manage(m target.Management) (target.Response, []any, func(func(target.Response))) {
	if s.hasFormerTarget() {
		return target.LUNDoesNotExist, nil, nil
	}
	if !s.view.target.HasWaited(s.in.cfg.Hold()) {
		return s.Nexus.Manage(m)
	}
	s.login.Drop(target.ErrWaitedTooLong)
	return target.FunctionRejected, nil, nil // The session is being dropped, so this is not sent.
}

// noteLockout locks out the initiator port of a session that Manage has dropped because its volumes were unavailable
// for too long. The caller holds Registry.mu.
func (w *view) noteLockout(l target.Login, cause error) {
	if errors.Is(cause, target.ErrWaitedTooLong) && len(w.lockedOut) < maxLockouts {
		if w.lockedOut == nil {
			w.lockedOut = map[initiatorPort]struct{}{}
		}
		w.lockedOut[portOf(l)] = struct{}{}
	}
}

// checkLockout temporarily refuses the login of an initiator port that is locked out (noteLockout). It lifts all
// lockouts of the view as soon as one of the view's volumes is available again. The caller holds mu.
func (r *Registry) checkLockout(l target.Login, w *view) error {
	if len(w.lockedOut) > 0 && !w.target.HasWaited(r.cfg.Hold()) {
		w.lockedOut = nil
	}
	if _, out := w.lockedOut[portOf(l)]; out {
		return errVolumeWaits
	}
	return nil
}
