package target

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// receiveCommand receives a SCSI Command PDU. If it returns an error, the session ends.
func (s *session) receiveCommand(h *iscsi.BHS) error {
	n := s.reader.Pending()
	switch {
	case n == 0:
	case !h.Has(iscsi.FlagWrite):
		return fmt.Errorf("%w: a command that writes nothing came with data", ErrProtocol)
	case !s.params.ImmediateData:
		return fmt.Errorf("%w: a command came with immediate data, which was not negotiated", ErrProtocol)
	case n > s.params.FirstBurst || uint32(n) > h.EDTL():
		return fmt.Errorf("%w: a command came with too much immediate data, %d bytes", ErrProtocol, n)
	}

	s.mu.Lock()
	s.countLoneCommand(h)
	v := vNow
	if !h.Immediate() {
		v = s.window.classify(h.CmdSN())
	}
	if v == vIgnore {
		s.mu.Unlock()
		return s.reader.Discard()
	}
	if reason := s.rejectReason(h); reason != 0 {
		if v == vNow && !h.Immediate() {
			s.window.release(s.windowAllowance())
		} else if v == vEarly {
			s.window.early[h.CmdSN()] = nil
		}
		s.mu.Unlock()
		return s.reject(h, reason)
	}
	t := s.newTask()
	cdb, bidi, err := iscsi.CDB(t.cdb[:0], h, s.reader.AHS())
	if err != nil {
		s.mu.Unlock()
		return fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	t.begin(s, h, cdb, bidi)
	s.order++
	t.order = s.order
	if t.Attr == Ordered {
		s.ordered++
	}
	s.tasks[t.Tag] = t
	s.handling = t
	if t.immediate {
		s.immediate++
	}
	unasked, fits := n > 0 || t.expectsUnsolicited, true
	if v == vEarly {
		s.window.early[t.cmdSN] = &earlyRequest{task: t}
		fits = !unasked || s.bufferUnsolicited(t, t.ExpOut)
	}
	s.mu.Unlock()
	if !fits {
		return ErrBacklogFull
	}
	if v == vNow {
		if err := s.acceptTask(t, unasked); err != nil {
			return err
		}
	}
	if n > 0 {
		if err := s.readDataSegment(t, n); err != nil {
			return err
		}
	}
	s.advanceTask(t)
	return nil
}

// rejectReason returns the reason for which a command must be rejected (iscsi.Reject...), or 0. Called with mu.
func (s *session) rejectReason(h *iscsi.BHS) byte {
	if _, dup := s.tasks[h.ITT()]; dup || h.ITT() == iscsi.NoTag || s.nexus == nil {
		return iscsi.RejectProtocol
	}
	if h.Immediate() && s.immediate >= maxImmediate {
		return iscsi.RejectImmediate
	}
	return 0
}

// acceptTask passes a task to Nexus.Accept and tries to reserve memory for its data. The parameter unasked is true if
// the command has unsolicited data (in its own PDU, or in Data-Out PDUs that follow) and the task has no buffer for
// that data yet. Only the reader calls acceptTask, while session.handling is this task. If it returns an error, the
// session ends.
func (s *session) acceptTask(t *Task, unasked bool) error {
	s.exec.Lock()
	defer s.exec.Unlock()
	// Accept is called even if the task was stopped a moment ago. In that case advanceTask cancels it.
	w := s.nexus.Accept(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.Postpone {
		t.stage = postponed
		if !t.stopped {
			s.postponed = append(s.postponed, t)
		}
		s.reopenWindow() // No response carries a new MaxCmdSN for a postponed task, but other units need one.
		if unasked && !s.bufferUnsolicited(t, t.ExpOut) {
			return ErrBacklogFull
		}
		return nil
	}
	t.stage = collecting
	w.Out = min(max(w.Out, 0), t.ExpOut, s.srv.cfg.MaxData)
	w.In = min(max(w.In, 0), s.srv.cfg.MaxData)
	t.Accepted = w
	switch {
	case t.lacksData():
		return errDataGone
	case t.backlogData != nil: // It came before its turn, or was postponed. advanceTask gives it memory.
	case s.isNextForMemory(t) && s.tryTakeMemory(t, false):
		t.allocateDataOut()
	case unasked && !s.bufferUnsolicited(t, w.Out):
		return ErrBacklogFull
	}
	return nil
}

// isLarge reports whether a task takes its memory from the half of the budget for large commands.
func (s *session) isLarge(t *Task) bool { return s.memoryNeed(t) > int64(s.srv.cfg.FirstBurst) }

func (s *session) memoryNeed(t *Task) int64 {
	return min(t.Accepted.Out+t.Accepted.In, s.srv.cfg.MaxData)
}

// isNextForMemory reports whether a new task need not queue behind those that wait for memory. A small one passes large
// ones, because it takes nothing that they wait for. Called with mu.
func (s *session) isNextForMemory(t *Task) bool {
	return len(s.awaitingMemory) == 0 ||
		!s.isLarge(t) && !slices.ContainsFunc(s.awaitingMemory, func(u *Task) bool { return !s.isLarge(u) })
}

// tryTakeMemory takes the memory that a task needs from the budget, and returns false if the task has to wait.
// On success the bytes that the task held while it waited are no longer charged to the backlog, and the caller
// allocates the task's buffer. An urgent task (see urgentTaskIndex) may overdraw the budget. Called with mu.
func (s *session) tryTakeMemory(t *Task, isUrgent bool) bool {
	b := s.srv.budget
	switch need := s.memoryNeed(t); {
	case s.isLarge(t):
		if !b.takeLarge(s, s.largeBytes, need, isUrgent) {
			return false
		}
		t.large = need
		s.largeBytes += need
	case need > 0:
		if !b.takeSmall(s, need, isUrgent) {
			return false
		}
		t.small = need
	}
	s.refundBacklog(t)
	return true
}

// waitForMemory queues a task until memory is free. Called with mu.
func (s *session) waitForMemory(t *Task) {
	s.awaitingMemory = append(s.awaitingMemory, t)
	s.srv.budget.addWaiter(s)
	s.scheduleWaitingTasks() // Memory may have been returned before addWaiter registered the session.
}

// readDataSegment reads the next n bytes of the PDU's data segment into the task's buffer. Bytes beyond what the nexus
// wants are thrown away. Only the reader goroutine calls it, while session.handling points to this task.
func (s *session) readDataSegment(t *Task, n int) error {
	part := t.freeBuffer()
	part = part[:min(n, len(part))]
	if err := s.reader.ReadData(part); err != nil {
		return err
	}
	if err := s.reader.Skip(); err != nil {
		return err
	}
	s.mu.Lock() // The watchdog also reads Task.received.
	t.received += int64(n)
	t.solicited = max(t.solicited, t.received)
	s.mu.Unlock()
	return nil
}

// advanceTask takes the next step with the task that the reader is handling, after some of its data has arrived: it
// executes the task, sends R2Ts, or leaves the task waiting for data or memory. Afterwards the reader no longer
// handles the task.
func (s *session) advanceTask(t *Task) {
	s.exec.Lock()
	defer s.exec.Unlock()
	s.mu.Lock()
	s.handling = nil
	if t.stopped {
		s.mu.Unlock()
		s.discardTask(t)
		return
	}
	if t.stage != collecting || t.expectsUnsolicited && t.missingBytes() > 0 {
		s.mu.Unlock()
		return
	}
	if !t.hasMemory {
		if !s.isNextForMemory(t) || !s.tryTakeMemory(t, false) {
			s.waitForMemory(t)
			s.mu.Unlock()
			return
		}
		t.allocateDataOut()
	}
	ready := s.solicitData(t)
	s.mu.Unlock()
	if ready {
		s.nexus.Execute(t)
	}
}

// solicitData sends R2Ts for the Data-Out that the task still lacks. If all data has arrived, it moves the task to the
// stage `executing` and returns true. But if mustWait is true for the task, it adds the task to session.blocked
// instead. Called with mu.
func (s *session) solicitData(t *Task) (ready bool) {
	if t.missingBytes() <= 0 {
		if s.mustWait(t) {
			s.blocked = append(s.blocked, t)
			if len(s.awaitingMemory) > 0 {
				s.scheduleWaitingTasks() // A task that waits for memory may be urgent now (urgentTaskIndex).
			}
			return false
		}
		t.stage = executing
		return true
	}
	if t.r2ts == t.completedR2Ts { // The last R2T may have been short, if the task was postponed after it.
		t.from, t.solicited = t.received-int64(t.completedR2Ts)*int64(s.params.MaxBurst), t.received
	}
	for t.solicited < t.Accepted.Out && int(t.r2ts-t.completedR2Ts) < s.params.MaxR2T {
		n := min(t.Accepted.Out-t.solicited, int64(s.params.MaxBurst))
		if t.r2ts == t.completedR2Ts {
			t.seqLeft, t.dataSN = n, 0
		}
		s.enqueue(sendItem{kind: itemR2T, lun: t.LUN, itt: t.Tag, sn: t.r2ts, off: uint32(t.solicited),
			count: uint32(n)})
		t.r2ts++
		t.solicited += n
	}
	return false
}

// mustWait tells whether a task must wait although all its data has arrived. It must wait in two cases. First, the
// initiator has not yet answered a ping (NOP-In) that the nexus or another session's login has requested. Second, an
// earlier task for the same unit has not ended, and one of the two tasks has the ORDERED attribute (SAM-5 8.6). Only
// tasks of this session count, since the control mode page reports one task set per session (TST=001b). Called with mu.
func (s *session) mustWait(t *Task) bool {
	switch {
	case s.awaitsPing(t):
		return true
	case s.ordered == 0 || t.Attr == HeadOfQueue:
		return false
	}
	for _, u := range s.tasks {
		if u.precedes(t) && (t.Attr == Ordered || u.Attr == Ordered) {
			return true
		}
	}
	return false
}

// runWaitingTasks executes waiting tasks: first those that waited for earlier tasks or for a ping, then those for which
// there is memory now.
func (s *session) runWaitingTasks() {
	s.exec.Lock()
	defer s.exec.Unlock()
	for s.runUnblockedTask() {
	}
	for {
		s.mu.Lock()
		if len(s.awaitingMemory) == 0 || s.closed {
			s.mu.Unlock()
			return
		}
		s.srv.budget.addWaiter(s)
		urgent := s.urgentTaskIndex()
		i := max(urgent, 0)
		t := s.awaitingMemory[i]
		if !s.tryTakeMemory(t, urgent >= 0) {
			s.mu.Unlock()
			return
		}
		s.awaitingMemory = slices.Delete(s.awaitingMemory, i, i+1)
		t.allocateDataOut()
		ready := s.solicitData(t)
		s.mu.Unlock()
		if ready {
			s.nexus.Execute(t)
		}
	}
}

// urgentTaskIndex returns the index in awaitingMemory of an urgent task, or -1. An urgent task is one that must get
// memory first, to avoid a deadlock. The deadlock is possible while the session has an ORDERED task and session.blocked
// is not empty: the blocked tasks hold memory, and may be waiting for an older task that itself waits for memory. In
// that state, a task in awaitingMemory is urgent if it is the oldest task of its logical unit. Called with mu.
func (s *session) urgentTaskIndex() int {
	if s.ordered == 0 || len(s.blocked) == 0 {
		return -1
	}
	return slices.IndexFunc(s.awaitingMemory, func(t *Task) bool {
		for _, u := range s.tasks {
			if u.precedes(t) {
				return false
			}
		}
		return true
	})
}

// precedes tells whether t is an earlier task of the same unit as u, and has not ended.
func (t *Task) precedes(u *Task) bool {
	return t.order < u.order && t.stage != early && t.stage != ended && t.LUN == u.LUN
}

// runUnblockedTask executes one task for which mustWait has become false. It returns false if there is no such task.
// Called with the mutex exec held.
func (s *session) runUnblockedTask() bool {
	s.mu.Lock()
	for i, t := range s.blocked {
		if s.closed || s.mustWait(t) {
			continue
		}
		s.blocked = slices.Delete(s.blocked, i, i+1)
		t.stage = executing
		s.mu.Unlock()
		s.nexus.Execute(t)
		return true
	}
	s.mu.Unlock()
	return false
}

// receiveDataOut receives a Data-Out PDU. Unexpected data fails only the task that the PDU belongs to. If
// receiveDataOut returns an error, the session ends.
func (s *session) receiveDataOut(h *iscsi.BHS) error {
	s.mu.Lock()
	t := s.tasks[h.ITT()]
	if t == nil || !t.Write || t.stage > collecting || t.hasAllWantedData() {
		s.mu.Unlock()
		return s.reader.Discard() // The task was aborted, ignored or refused, or needs no more data.
	}
	s.handling = t
	n := s.reader.Pending()
	err := s.checkDataOut(t, h, int64(n))
	if err != nil && t.stage == collecting {
		s.handling = nil
		s.mu.Unlock()
		s.srv.log.Info("task failed", "initiator", s.login.Initiator, "itt", t.Tag, "err", err)
		s.failTask(t)
		return s.reader.Discard()
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err := s.readDataSegment(t, n); err != nil {
		return err
	}
	s.mu.Lock()
	t.dataSN++
	switch {
	case t.expectsUnsolicited:
		t.expectsUnsolicited = !h.Final()
	default:
		if t.seqLeft -= int64(n); t.seqLeft == 0 {
			t.completedR2Ts++
			start := t.from + int64(t.completedR2Ts)*int64(s.params.MaxBurst)
			t.seqLeft, t.dataSN = min(t.Accepted.Out-start, int64(s.params.MaxBurst)), 0
		}
	}
	s.mu.Unlock()
	s.advanceTask(t)
	return nil
}

// failTask answers a task whose data came in the wrong order or amount, without executing it. Data that still comes
// for it is thrown away.
func (s *session) failTask(t *Task) {
	s.exec.Lock()
	defer s.exec.Unlock()
	s.mu.Lock()
	wrong := t.stopped || t.stage != collecting
	s.mu.Unlock()
	if !wrong {
		// RFC 7143 11.4.7.2 prescribes this for a wrong amount of data: ABORTED COMMAND, NOT ENOUGH UNSOLICITED DATA.
		s.refuseTask(t, statusCheckCondition, []byte{0x70, 0, 0x0b, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0x0c, 0x0d, 0, 0, 0, 0})
	}
}

// refuseTask answers a task that is in the stage `collecting`, without executing it. Called with the mutex exec held.
func (s *session) refuseTask(t *Task, status byte, sense []byte) {
	s.nexus.Cancel(t)
	t.Status, t.Sense = status, append(t.SenseBuf[:0], sense...)
	s.mu.Lock()
	t.stage = ended
	s.wakeSuccessors(t)
	s.removeWaiting(func(u *Task) bool { return u == t })
	s.enqueue(sendItem{kind: itemTask, task: t})
	s.mu.Unlock()
}

// checkDataOut checks that a Data-Out PDU is the one that must come next for the task. There is always exactly one
// such PDU, because DataPDUInOrder and DataSequenceInOrder are Yes. Called with mu.
func (s *session) checkDataOut(t *Task, h *iscsi.BHS, n int64) error {
	bad := func(what string) error {
		return fmt.Errorf("%w: Data-Out with %s", ErrProtocol, what)
	}
	end := t.received + n
	if int64(h.Offset()) != t.received {
		return bad("an offset out of order")
	}
	if h.DataSN() != t.dataSN {
		return bad("a DataSN out of order")
	}
	if t.expectsUnsolicited {
		if h.TTT() != iscsi.NoTag {
			return bad("a transfer tag, where unsolicited data must come")
		}
		if end > min(t.ExpOut, int64(s.params.FirstBurst)) {
			return bad("more unsolicited data than FirstBurstLength or the command allow")
		}
		return nil
	}
	if t.r2ts == t.completedR2Ts {
		return bad("data that nobody asked for")
	}
	if h.TTT() != t.completedR2Ts {
		return bad("another transfer tag than the R2T's")
	}
	if n > t.seqLeft || h.Final() != (n == t.seqLeft) {
		return bad("more or less data than the R2T asked for")
	}
	return nil
}
