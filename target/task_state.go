package target

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// minQueue is the smallest command window that a session can be given.
const minQueue = 4

// taskStage is how far a task has come.
type taskStage uint8

const (
	early      taskStage = iota // commands with a lower CmdSN are missing; the nexus does not know the task yet
	postponed                   // its unit cannot carry it out now; it will be passed to Accept again
	collecting                  // accepted by the nexus; waits for data, memory or earlier tasks
	executing                   // Nexus.Execute was called, or is about to be
	ended                       // the response is queued to be sent
)

// taskState is the connection layer's part of a Task: its stage, its memory, and the progress of its data. session.mu
// guards it, except for the content of the buffers while the reader fills them.
type taskState struct {
	sess      *session
	cmdSN     uint32
	order     uint64 // the task's position in its session's command order; not valid in the stage `early`
	immediate bool   // the immediate flag of the command: it takes no place in the window
	begun     int64  // Server.clock when the command arrived
	stage     taskStage
	// stopped means that the task was aborted. It is no longer in session.tasks, its execution never begins after
	// this, and the nexus's answer to it is not sent.
	stopped bool
	// expectsUnsolicited means that more unsolicited Data-Out PDUs will come.
	expectsUnsolicited bool
	// hasMemory means that the task has its full memory in DataOut. Before that, its data is in backlogData: what came
	// unsolicited, or what the task had received before it was postponed.
	hasMemory    bool
	backlogData  []byte
	small, large int64 // bytes taken from the two halves of the budget
	backlogBytes int64 // bytes taken from the backlog

	received      int64  // bytes received, in order, including those that the nexus does not want
	solicited     int64  // bytes received or requested by R2Ts
	r2ts          uint32 // R2Ts sent
	completedR2Ts uint32 // R2Ts whose data has arrived completely
	from          int64  // the outstanding R2T with the number n begins at the offset from + n*MaxBurst
	dataSN        uint32 // the DataSN of the next Data-Out PDU
	seqLeft       int64  // bytes that are still missing for the oldest outstanding R2T

	// These two belong to whoever sends the response.
	sentIn   int    // bytes of DataIn that were encoded
	dataInSN uint32 // the DataSN of the next Data-In PDU

	receivedAtCheck int64     // the value of received when the watchdog last saw it change
	lastProgress    time.Time // the time of that change
}

// begin sets the fields of a new or reused task for a command that has just arrived.
func (t *Task) begin(s *session, h *iscsi.BHS, cdb []byte, bidi uint32) {
	t.LUN = LUN(h[8:16])
	t.CDB, t.Tag = cdb, h.ITT()
	t.Attr = Attribute(h.Flags() & iscsi.AttrMask)
	t.Read, t.Write = h.Has(iscsi.FlagRead), h.Has(iscsi.FlagWrite)
	t.ExpIn, t.ExpOut = 0, 0
	switch {
	case t.Read && t.Write:
		t.ExpOut, t.ExpIn = int64(h.EDTL()), int64(bidi)
	case t.Write:
		t.ExpOut = int64(h.EDTL())
	case t.Read:
		t.ExpIn = int64(h.EDTL())
	}
	t.clearResult()
	t.Arrival = s.reader.Fills()
	t.taskState = taskState{sess: s, cmdSN: h.CmdSN(), immediate: h.Immediate(), begun: s.srv.clock.Load(),
		expectsUnsolicited: t.Write && !h.Final() && !s.params.InitialR2T}
}

// clearResult clears what the nexus has set, and what was set for one execution.
func (t *Task) clearResult() {
	t.Accepted, t.Moved, t.Status, t.Sense, t.Drop, t.Retry = TaskNeeds{}, 0, 0, nil, nil, false
	t.Stop, t.Interrupt, t.Delivered, t.Arrival, t.Flow = nil, nil, nil, 0, 0
}

// missingBytes returns how many of the bytes that the nexus wants have not arrived yet.
func (t *Task) missingBytes() int64 { return t.Accepted.Out - t.received }

// hasAllWantedData reports whether more unsolicited data will arrive for the task, but the nexus needs none of it. The
// reader must then discard the data and not touch the task, because the task is already in a list of waiting tasks,
// from which the writer goroutine may execute it at any time. The result is also true for a task that was postponed
// after its execution, because session.postpone counts all its data as received.
func (t *Task) hasAllWantedData() bool {
	return t.expectsUnsolicited && (t.stage == collecting && t.missingBytes() <= 0 || t.received == t.ExpOut)
}

// freeBuffer returns the free part of the task's buffer, where the next data goes. It may be empty.
func (t *Task) freeBuffer() []byte {
	b := t.DataOut
	if !t.hasMemory {
		b = t.backlogData
	}
	return b[min(t.received, int64(len(b))):]
}

// allocateDataOut allocates DataOut and copies the data that has already arrived into it. The memory was taken from the
// budget before.
func (t *Task) allocateDataOut() {
	t.hasMemory = true
	t.DataOut = block.GetForTransfer(int(t.Accepted.Out))
	copy(t.DataOut, t.backlogData[:min(t.received, int64(len(t.backlogData)))])
	block.Put(t.backlogData)
	t.backlogData = nil
}

// free releases the task's buffers with block.Put, and aborts its trace if the task was not answered.
func (t *Task) free() {
	block.Put(t.backlogData)
	block.Put(t.DataOut)
	block.Put(t.DataIn)
	t.backlogData, t.DataOut, t.DataIn = nil, nil, nil
	if t.Trace != nil { // it was not answered; otherwise freeSent has cleared the field
		t.Trace.Abort()
		t.Trace = nil
	}
}
