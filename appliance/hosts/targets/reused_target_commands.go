package targets

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/target"
)

// errWhichSession ends an ambiguous session: it may belong to a former disk, or replace a session whose loss this node
// has not noticed yet.
var errWhichSession = errors.New("the host has logged in again, although it has lost no session with this disk")

// The states of a diskCheck. The state changes only once, from `undecided` to one of the other two.
const (
	undecided int32 = iota // no command has shown yet which disk the host means
	opened                 // the host means the present disk
	stale                  // the host has used the disk without opening it
)

// diskCheck classifies a session at a reused target, which is a target whose name belonged to another disk before, or
// at a LUN whose content has gone back. The first SCSI commands show whether the host opens the disk afresh, or resumes
// I/O to a disk that it has opened earlier.
type diskCheck struct {
	diskVersion
	history  *localHistory // that of the unit when the check began
	isServed bool          // this node served the unit then, or held its I/O
	isMapped bool          // the session may carry other LUNs
	isNew    bool          // the catalog does not have the port among the openers
	hadOther bool          // this node has ended a session of the same port with another disk behind this target
	state    atomic.Int32

	confirmed   sync.Once   // checks the state `stale` against the newest catalog, and reports it
	isConfirmed atomic.Bool // takes the place of confirmed in refuseBarredLUN

	mu          sync.Mutex // guards the fields below
	isRecording bool       // the port is being recorded in the catalog
	answers     []func()   // each completes a task whose response waits for that record
}

func (c *diskCheck) is(state int32) bool { return c.state.Load() == state }

// isDescriptive reports whether a command neither reads nor changes the disk or its reservations.
func isDescriptive(cdb []byte) bool { return isIdentityCommand(cdb) || isProbe(cdb) }

// isProbe reports whether a command is TEST UNIT READY or READ CAPACITY.
func isProbe(cdb []byte) bool {
	return cdb[0] == 0x00 || cdb[0] == 0x25 || cdb[0] == 0x9e && cdb[1]&0x1f == 0x10
}

// opensDisk reports whether a SCSI command shows that the host opens the disk afresh, instead of resuming earlier I/O.
// Kernel initiators open a disk with a standard INQUIRY. libiscsi and boot loaders, whose ISIDs are random, open it
// with TEST UNIT READY or READ CAPACITY. After a lost connection they only repeat their I/O.
func (s *session) opensDisk(cdb []byte, c *diskCheck) bool {
	isStandardInquiry := cdb[0] == 0x12 && cdb[1]&1 == 0
	return isStandardInquiry || isProbe(cdb) && isRandom(s.login.ISID) && !c.hadOther
}

// classifyCommand settles a diskCheck if the command t shows whether the host means the present disk, or a
// former disk behind the same target name. It must not take Registry.mu, whose holders may wait for the locks of a
// session.
func (s *session) classifyCommand(t *target.Task, c *diskCheck) {
	switch {
	case !c.is(undecided):
	case s.opensDisk(t.CDB, c):
		s.admitToDisk(c)
	case isDescriptive(t.CDB):
	case c.isNew || c.hadOther:
		c.state.Store(stale)
	case c.history.isOtherProgram(s.login):
		// This may also be the same program, which has noticed a lost connection before this node has. So drop the
		// session instead of returning an error, and let the host retry.
		c.state.Store(stale)
		c.confirmed.Do(func() { s.in.cfg.Stale(s.login, errFormerDisk) })
		s.login.Drop(errWhichSession)
	default:
		c.state.Store(opened)
	}
}

// admitToDisk lets a session use the disk. If the catalog does not yet list the session's initiator port as an opener,
// all responses are held until it does. So once a host has seen the disk, every node at which it may log in again can
// recognise it.
func (s *session) admitToDisk(c *diskCheck) {
	r, port := s.in, openerOf(s.login)
	c.state.Store(opened)
	if !c.isNew {
		return
	}
	if port.ISID == "" && c.isServed {
		c.history.noteFirst(s.login)
	}
	c.mu.Lock()
	c.isRecording = true
	c.mu.Unlock()
	r.cfg.Record(c.disk, c.fence, port, func(err error) {
		if err != nil { // The responses are not sent, so the host repeats its commands in its next session.
			s.login.Drop(fmt.Errorf("recording that the host has opened the disk: %w", err))
		}
		c.mu.Lock()
		answers := c.answers
		c.isRecording, c.answers = false, nil
		c.mu.Unlock()
		for _, answer := range answers {
			answer()
		}
	})
}

// holdResponse delays the response to a task while the session's initiator port is being committed to the catalog as an
// opener of the disk.
func (c *diskCheck) holdResponse(t *target.Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isRecording {
		return
	}
	done := t.Done
	t.Done = func(t *target.Task) {
		t.Done = done // Tasks are used again.
		c.mu.Lock()
		waits := c.isRecording
		if waits {
			c.answers = append(c.answers, func() { done(t) })
		}
		c.mu.Unlock()
		if !waits {
			done(t)
		}
	}
}

// Execute executes a SCSI command of the host. It refuses the command instead, if that would read or change a disk that
// the host has yet to open. A check may begin or end after Accept, so only Execute decides.
func (s *session) Execute(t *target.Task) {
	if t.CDB[0] == extendedCopy && s.hasUnopenedLUN() { // The host then copies by reads and writes, which are checked.
		refuseCommand(t, noSuchCommand)
		return
	}

	switch c := s.checkAt(t.LUN); {
	case c == nil:
	case !c.is(opened) && !isDescriptive(t.CDB):
		go s.refuseFormerDisk(t, c) // It may wait for the leader. The command window bounds these goroutines.
		return
	case c.isNew:
		c.holdResponse(t)
	}
	s.Nexus.Execute(t)
}
