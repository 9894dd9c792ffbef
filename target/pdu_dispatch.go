package target

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// earlyRequest is a PDU that arrived before its turn: PDUs with a lower CmdSN are missing.
type earlyRequest struct {
	task *Task // the task, if the PDU is a SCSI command; otherwise head and data are set
	head iscsi.BHS
	data []byte
}

// maxEarlyData bounds the data of one PDU that arrives out of CmdSN order and is not a SCSI command; maxAllEarly bounds
// the data of all such PDUs of a session. Both are in bytes.
const (
	maxEarlyData = 16 << 10
	maxAllEarly  = 4 * maxEarlyData
)

// receiveLoop is the reader's loop. It returns why the session is over.
func (s *session) receiveLoop() error {
	for {
		h, err := s.reader.Next()
		if err != nil {
			return err
		}
		s.receivedPDUs.Add(1)
		s.runner.Note(s.staysOnLoop(h))
		s.acknowledge(h.ExpStatSN())
		if err := s.dispatch(h); err != nil {
			return err
		}
	}
}

func (s *session) dispatch(h *iscsi.BHS) error {
	var err error
	switch h.Opcode() {
	case iscsi.OpDataOut:
		return s.receiveDataOut(h)
	case iscsi.OpSCSICommand:
		err = s.receiveCommand(h)
	case iscsi.OpNopOut, iscsi.OpTaskReq, iscsi.OpTextReq, iscsi.OpLogoutReq:
		err = s.receiveRequest(h)
	case iscsi.OpLoginReq:
		return fmt.Errorf("%w: a login request came after the login was complete", ErrProtocol)
	default:
		return s.reject(h, iscsi.RejectUnsupported)
	}
	if err != nil {
		return err
	}
	// Even an immediate PDU may close a gap in the CmdSNs, by aborting a command that has not arrived.
	return s.handleEarlyRequests()
}

// handleEarlyRequests handles the PDUs that arrived out of CmdSN order and are now next in sequence.
func (s *session) handleEarlyRequests() error {
	for {
		s.mu.Lock()
		if len(s.window.early) == 0 {
			s.mu.Unlock()
			return nil
		}
		r, ok := s.window.nextEarly()
		if ok && r != nil && r.task != nil {
			s.order++
			s.handling, r.task.order = r.task, s.order
		} else if ok && r == nil {
			s.reopenWindow() // A skipped command gets no response that would carry the new MaxCmdSN.
		}
		s.mu.Unlock()
		switch {
		case !ok:
			return nil
		case r == nil:
		case r.task != nil:
			if err := s.acceptTask(r.task, false); err != nil {
				return err
			}
			s.advanceTask(r.task)
		default:
			s.earlyData -= len(r.data)
			s.runner.LeaveLoop()
			if err := s.handleRequest(&r.head, r.data); err != nil {
				return err
			}
		}
	}
}

// receiveRequest receives a PDU that has a CmdSN but is not a SCSI command.
func (s *session) receiveRequest(h *iscsi.BHS) error {
	n := s.reader.Pending()
	v := vNow
	s.mu.Lock()
	if !h.Immediate() {
		v = s.window.classify(h.CmdSN())
	}
	s.mu.Unlock()
	if v == vIgnore {
		return s.reader.Discard()
	}
	if v == vEarly && (n > maxEarlyData || s.earlyData+n > maxAllEarly) {
		return fmt.Errorf("%w: too much data came out of order: a %s with %d bytes", ErrProtocol, h.Opcode(), n)
	}
	var data []byte
	if n > 0 {
		data = make([]byte, n)
		if err := s.reader.ReadData(data); err != nil {
			return err
		}
	}
	if v == vEarly {
		s.earlyData += n
		s.mu.Lock()
		s.window.early[h.CmdSN()] = &earlyRequest{head: *h, data: data}
		s.mu.Unlock()
		return nil
	}
	return s.handleRequest(h, data)
}

// handleRequest handles a NOP-Out, task management, text or logout request that is immediate or next in CmdSN order.
// Its place in the command window is released before the response is sent.
func (s *session) handleRequest(h *iscsi.BHS, data []byte) error {
	if !h.Immediate() {
		s.mu.Lock()
		s.window.release(s.windowAllowance())
		s.mu.Unlock()
	}
	switch h.Opcode() {
	case iscsi.OpNopOut:
		s.nopOut(h, data)
		if h.TTT() != iscsi.NoTag {
			return s.resubmitPostponed()
		}
		return nil
	case iscsi.OpTaskReq:
		return s.handleTaskManagement(h)
	case iscsi.OpTextReq:
		return s.textRequest(h, data)
	default:
		return s.logout(h)
	}
}

// nopOut handles a NOP-Out. If the PDU has a target transfer tag, it is the reply to one of our NOP-Ins. If it has an
// initiator task tag, it is (also) a ping of the initiator, and gets a response.
func (s *session) nopOut(h *iscsi.BHS, data []byte) {
	if h.TTT() != iscsi.NoTag {
		s.receivePingResponse(h.TTT())
	}
	if h.ITT() == iscsi.NoTag {
		return
	}
	a := new(iscsi.BHS)
	a.Init(iscsi.OpNopIn, iscsi.FlagFinal)
	a.SetLUN(h.LUN())
	a.SetITT(h.ITT())
	a.SetTTT(iscsi.NoTag)
	s.queueResponse(a, data[:min(len(data), s.params.MaxSend)])
}

// reject sends a Reject for a PDU and throws its data away.
func (s *session) reject(h *iscsi.BHS, reason byte) error {
	head := append([]byte(nil), h[:]...)
	if err := s.reader.Discard(); err != nil {
		return err
	}
	s.rejectHeader(head, reason)
	return nil
}

func (s *session) rejectHeader(head []byte, reason byte) {
	a := new(iscsi.BHS)
	a.Init(iscsi.OpReject, iscsi.FlagFinal)
	a.SetResponse(reason)
	a.SetITT(iscsi.NoTag)
	s.queueResponse(a, head)
}

// logout ends the session's tasks before it answers, so that invariant 4 (dead writes stay dead) holds when the
// initiator gets the response. The error that it returns is the cause of the session's end.
func (s *session) logout(h *iscsi.BHS) error {
	a := new(iscsi.BHS)
	a.Init(iscsi.OpLogoutResp, iscsi.FlagFinal)
	a.SetITT(h.ITT())
	switch reason := h.LogoutReason(); {
	case reason == iscsi.LogoutConnection && h.CID() != s.cid:
		a.SetResponse(iscsi.LogoutNoCID)
	case reason == iscsi.LogoutRecovery:
		a.SetResponse(iscsi.LogoutNoRecovery)
	case reason > iscsi.LogoutRecovery:
		return s.rejectNow(h, iscsi.RejectInvalidField)
	default:
		s.endNexus(ErrLogout)
		s.mu.Lock()
		s.enqueue(sendItem{kind: itemResponse, head: a, last: true})
		s.mu.Unlock()
		return ErrLogout
	}
	s.queueResponse(a, nil)
	return nil
}

// rejectNow sends a Reject for a PDU whose data has already been read.
func (s *session) rejectNow(h *iscsi.BHS, reason byte) error {
	s.rejectHeader(append([]byte(nil), h[:]...), reason)
	return nil
}

// handleTaskManagement carries out a task management function (RFC 7143 11.5). It answers only after the tasks
// concerned are stopped, so that invariant 4 (dead writes stay dead) holds for them.
func (s *session) handleTaskManagement(h *iscsi.BHS) error {
	f := Function(h.TaskFunc())
	a := new(iscsi.BHS)
	a.Init(iscsi.OpTaskResp, iscsi.FlagFinal)
	a.SetITT(h.ITT())
	if s.nexus == nil || f < AbortTask || f > TaskReassign {
		a.SetResponse(byte(FunctionRejected))
		s.queueResponse(a, nil)
		return nil
	}
	r := ReassignNotSupported
	var then func(func(Response))
	if f != TaskReassign {
		r, then = s.executeTaskManagement(Management{Function: f, LUN: LUN(h[8:16]), Tag: h.RefTag()}, h)
	}
	switch {
	case f == TargetColdReset:
		return s.coldReset(a, r, then)
	case then == nil:
		a.SetResponse(byte(r))
		s.queueResponse(a, nil)
		return nil
	}
	if !s.reserveQueueSlots(1) {
		return nil
	}
	then(func(r Response) {
		a.SetResponse(byte(r))
		s.mu.Lock()
		s.enqueue(sendItem{kind: itemResponse, slots: 1, head: a})
		s.mu.Unlock()
	})
	return nil
}

// coldReset answers a TARGET COLD RESET. If the reset succeeded, all sessions with the target end. The reader reads
// nothing more until the reset is complete.
func (s *session) coldReset(a *iscsi.BHS, r Response, then func(func(Response))) error {
	if then != nil {
		over := make(chan Response, 1)
		then(func(r Response) { over <- r })
		select {
		case r = <-over:
		case <-s.dead:
			return ErrReset
		}
	}
	a.SetResponse(byte(r))
	if r != FunctionComplete {
		s.queueResponse(a, nil)
		return nil
	}
	s.srv.dropTarget(s, ErrReset)
	s.mu.Lock()
	s.enqueue(sendItem{kind: itemResponse, head: a, last: true})
	s.mu.Unlock()
	return ErrReset
}

// executeTaskManagement passes a task management function to the nexus, stops the affected tasks if the nexus agrees,
// and returns the response. If the result `then` is not nil, the response is not final yet: the caller must call that
// function, which delivers the final response later.
func (s *session) executeTaskManagement(m Management, h *iscsi.BHS) (r Response, then func(func(Response))) {
	s.exec.Lock()
	r, units, then := s.nexus.Manage(m)
	s.exec.Unlock()
	if r != FunctionComplete {
		return r, nil
	}
	switch m.Function {
	case AbortTask:
		return s.abortTask(m, h), then
	case AbortTaskSet, ClearTaskSet:
		s.stopTasks(func(t *Task) bool { return t.LUN == m.LUN })
		s.srv.abortUnitTasks(s, units)
	case LogicalUnitReset, TargetWarmReset, TargetColdReset:
		s.srv.abortUnitTasks(s, units)
	}
	return r, then
}

// abortTask stops the task that an ABORT TASK request names, and returns the response. There are three special cases. A
// command that has not arrived yet is ignored when it arrives. For a task that was stopped a short while ago the abort
// succeeds, because the task is no longer in the task set (SAM-5 7.2); some initiators would reset the unit after "task
// does not exist". For a task that was already answered, the response is "task does not exist" (RFC 7143 11.6.1), and
// it is sent after the task's own response.
func (s *session) abortTask(m Management, h *iscsi.BHS) Response {
	tag := h.RefTag()
	if s.stopTasks(func(t *Task) bool { return t.Tag == tag && t.LUN == m.LUN }) > 0 {
		return FunctionComplete
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.tasks[tag] != nil: // The task has ended, or belongs to another unit.
		return TaskDoesNotExist
	case iscsi.SNLess(h.RefCmdSN(), h.CmdSN()) && s.window.skip(h.RefCmdSN()):
	case !s.recentlyAborted.has(tag):
		return TaskDoesNotExist
	}
	return FunctionComplete
}
