package target

import (
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/iotrace"
)

// MaxCDB is the length of the longest possible CDB in bytes: a variable-length one (SPC-5 4.2.3) has 8 bytes and up
// to 252 more.
const MaxCDB = 260

// maxSense is the largest size of a task's sense data in bytes (SPC-5 4.5.1).
const maxSense = 252

// Attribute is a task attribute as RFC 7143 section 11.3.1 codes it.
type Attribute uint8

const (
	Untagged Attribute = iota
	Simple
	Ordered
	HeadOfQueue
	ACA
)

// LUN is the 8-byte logical unit number of SAM-5 4.7.
type LUN [8]byte

// FlatLUN returns the LUN for a number below 16384 in the form that REPORT LUNS uses: peripheral device addressing up
// to 255, flat space addressing above.
func FlatLUN(n uint16) (l LUN) {
	if n > 255 {
		n |= 0x4000
	}
	binary.BigEndian.PutUint16(l[:], n)
	return l
}

// Number returns the number of a single-level LUN, in either addressing method; ok is false for any other LUN.
func (l LUN) Number() (n uint16, ok bool) {
	n = binary.BigEndian.Uint16(l[:])
	if binary.BigEndian.Uint64(l[:])&0x0000ffffffffffff != 0 {
		return 0, false
	}
	switch n >> 14 {
	case 0:
		return n, n <= 255
	case 1:
		return n & 0x3fff, true
	}
	return 0, false
}

// Task is one SCSI command of a session.
//
// The connection layer owns a Task and its buffers, except between the call of Nexus.Execute and the call of Done,
// when the nexus owns them. A nexus that wants to keep DataOut after Done sets the field to nil. With Done the nexus
// gives DataIn to the connection layer, which passes it to block.Put after sending it. So DataIn must be a buffer of
// block.Get, or nil, or a slice that nothing else uses any more.
type Task struct {
	LUN      LUN
	CDB      []byte // 16 bytes, or up to MaxCDB
	Attr     Attribute
	Tag      uint32    // the initiator task tag
	Read     bool      // the R flag
	Write    bool      // the W flag
	ExpIn    int64     // bytes that the initiator expects to receive at most
	ExpOut   int64     // bytes that the initiator announced to send
	Accepted TaskNeeds // what Nexus.Accept asked for

	// DataOut is what the initiator sent, in a buffer of block.Get. Its length is Accepted.Out, never more than ExpOut.
	DataOut []byte

	// Arrival identifies a batch of commands that have arrived together in one session: all commands with the same
	// value were received before the first of them was accepted. 0 means unknown.
	Arrival uint64

	// Trace, if not nil, records the times at which the task passes each stage of its processing. The nexus may set it
	// in Accept.
	Trace *iotrace.Request

	// DataIn is the response's data. The connection layer sends at most ExpIn bytes of it, and reports the rest as an
	// overflow.
	DataIn []byte
	// Moved is the number of bytes that the command would have transferred according to its CDB. The difference between
	// Moved and ExpOut or ExpIn is reported as the residual. A command that returns data may leave Moved 0; len(DataIn)
	// is then used instead.
	Moved int64
	// Flow tells apart the volumes of a nexus whose commands all have the same LUN. They share the link equally.
	Flow uint64
	// Status is the SCSI status (SAM-5 5.3).
	Status byte
	// Sense is the sense data that is sent with the status, if it is not empty. SenseBuf is memory that Sense may
	// use.
	Sense    []byte
	SenseBuf [maxSense]byte
	// Drop, if not nil, means that the task must never be answered and that its session must end (invariant 8,
	// fence). The error is the cause with which the session ends.
	Drop error
	// Retry is set by the nexus if the task was interrupted, and may be executed again. Its status is not sent. The
	// task is postponed, as with TaskNeeds.Postpone. DataOut must still have the data that the initiator sent.
	Retry bool

	// Done ends the task. The nexus calls it exactly once for each call of Execute, from any goroutine. The call may
	// come before Execute has returned, and also after Nexus.End has returned. It does not block.
	Done func(*Task)
	// Stop may be set by Execute. The connection layer calls it if the task is aborted after Execute has returned. When
	// Stop returns, the task can change the medium only by requests that already keep their range locked (invariant 4,
	// dead writes stay dead). The nexus still has to call Done. Stop is not needed if everything is submitted within
	// Execute. It may be called even after Done.
	Stop func()
	// Interrupt is set together with Stop. It is called when another session logs in to the same target at a floating
	// address. When it has returned, the task submits no more writes. Unlike after Stop, the initiator may still be
	// waiting for the task, so the nexus must end the task with a response, or set Retry.
	Interrupt func()
	// Delivered, if it is not nil when Done is called, is called once the initiator has acknowledged the response. It
	// is never called if there is no acknowledgement or no response. It must not block.
	Delivered func()
	// State belongs to the nexus. Tasks are reused, always with the same Nexus, and keep their State, so that the
	// nexus can allocate what it needs for a command once. In a new Task it is nil.
	State any

	cdb [MaxCDB]byte
	taskState
}

// TaskNeeds is what a nexus needs before it can execute a task.
type TaskNeeds struct {
	Out int64 // bytes of Data-Out to collect before Execute, at most ExpOut; bytes beyond that are thrown away
	In  int64 // bytes of memory that the data of the response will take
	// Ping, if not 0, is a number that Login.Ping has returned. The task is not executed before the initiator has
	// answered that ping or a later one. The answer proves that the initiator had not yet abandoned the task and
	// retried it at another node (DESIGN.md, "Old commands").
	Ping uint32
	// Modifies says that the task may modify its unit. Such a task also waits for the ping that the login of another
	// session causes (OpenResult.Floating).
	Modifies bool
	// Postpone postpones the task, because its unit cannot carry it out now. The other fields are ignored. The nexus
	// calls Login.Ping when the task is to be passed to Accept again (DESIGN.md, "Postponed commands").
	Postpone bool
}
