package targets

import (
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// While a host has no session, no node can see whether it has I/O waiting. So an I/O pause has to be inferred from the
// first commands of the next session. A host that opens a disk first asks for its size. A host that has only lost its
// session repeats its open commands at once.

const (
	// immediateRetryWindow is the time after a login within which a host that has reconnected repeats its outstanding
	// SCSI commands.
	immediateRetryWindow = time.Second
	// longestSilence is the longest time that a host takes to time out a dead connection.
	longestSilence = 35 * time.Second
)

// SessionStart says whether a new session with an exported volume ends an I/O pause of its host, and when that pause
// may have begun.
type SessionStart struct {
	Volume    ids.Volume
	HasWaited bool // the host had commands waiting for this session
	// Lost is the earliest time at which the host may have lost its former session with this node. It is zero if there
	// was none.
	Lost time.Time
}

// Accept inspects a new SCSI command before it passes the command to the SCSI layer. The first commands of a session
// show which disk the host means (classifyCommand), and whether its I/O was waiting (noteStart).
func (s *session) Accept(t *target.Task) target.TaskNeeds {
	if c := s.checkAt(t.LUN); c != nil {
		s.classifyCommand(t, c)
	}
	if !s.hasBegun.Load() {
		s.noteStart(t.CDB)
	}
	s.view.noteUse(t)
	return s.Nexus.Accept(t)
}

// noteStart calls Config.SessionStarted at the session's first READ CAPACITY or I/O command. If an I/O command comes
// first, and right after the login, the host had I/O waiting.
func (s *session) noteStart(cdb []byte) {
	b := s.start
	switch cdb[0] {
	case 0x25, 0x9e: // READ CAPACITY (10) and (16)
	case 0x28, 0x88, 0x2a, 0x8a, 0x35, 0x91: // READ, WRITE and SYNCHRONIZE CACHE, (10) and (16)
		b.HasWaited = s.in.now().Sub(s.opened) < immediateRetryWindow
	default:
		return
	}
	if !s.hasBegun.Swap(true) && !b.Volume.IsZero() && s.in.cfg.SessionStarted != nil {
		s.in.cfg.SessionStarted(b)
	}
}

// nextSessionStart returns what is known of a session before its first command. The caller holds Registry.mu.
func (w *view) nextSessionStart(now time.Time) SessionStart {
	if len(w.sessions) > 0 { // this node may not have noticed that one of them is lost
		return SessionStart{Volume: w.owner.volume, Lost: now.Add(-longestSilence)}
	}
	return SessionStart{Volume: w.owner.volume, Lost: w.lost}
}

// noteLoss is called when a session has ended. It records the earliest time at which the host may have lost the
// session, for SessionStart.Lost. The caller holds Registry.mu.
func (w *view) noteLoss(now time.Time, cause error) {
	if w.lost = now; errors.Is(cause, target.ErrIdle) || errors.Is(cause, target.ErrStalled) {
		w.lost = now.Add(-longestSilence)
	}
}

// RecentLogins returns the exported volumes that have a session at a floating address that is younger than the
// parameter `age`.
func (r *Registry) RecentLogins(age time.Duration) map[ids.Volume]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, now := map[ids.Volume]bool{}, r.now()
	for _, w := range r.views {
		for s := range w.sessions {
			if w.isExport() && s.login.Group == VirtualGroup && now.Sub(s.opened) < age {
				all[w.owner.volume] = true
			}
		}
	}
	return all
}
