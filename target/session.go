package target

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
)

const (
	maxImmediate = 16      // immediate commands of a session that may be in flight
	maxControl   = 64      // queued responses to PDUs other than SCSI commands
	controlData  = 1 << 10 // bytes of data for which such a response takes one more queue slot
	maxFree      = 32      // unused tasks that a session keeps for reuse, beyond the size of its window
)

// session is a logged-in connection; with MaxConnections=1 a session has exactly one. Two goroutines serve it: the
// reader, which also ends it, and the writer. While commands are small, an I/O loop (package ioloop) does the work of
// both.
//
// Lock order: the mutex exec, then mu. A goroutine that hands a task to the nexus locks exec, checks that the task is
// not stopped, and unlocks only after the nexus has returned. Stopping a task also locks exec. So a stopped task has
// either reached the nexus already, or never will (invariant 4, dead writes stay dead). Task.Done takes only mu, so the
// nexus may call it within Execute.
//
// The fields are grouped in this order: constants from the login; the reader's own fields; fields that exec guards;
// fields that mu guards (tasks, queued responses, the end of the session); channels between the goroutines; and the
// watchdog's fields.
type session struct {
	srv     *Server
	conn    net.Conn
	login   Login
	port    sessionKey
	cid     uint16
	tsih    uint16
	since   time.Time
	params  iscsi.Params
	nexus   Nexus // nil in a discovery session
	trusted bool  // OpenResult.Trusted
	// isPlainSocket says that conn sends bytes as they are: it is no iscsi.BatchConn.
	isPlainSocket bool

	reader *iscsi.Reader
	done   func(*Task) // the method finishTask, which is Task.Done
	text   textState   // the text negotiation in progress
	// earlyData is the number of bytes in requests that arrived out of CmdSN order and are not SCSI commands.
	earlyData int

	exec       sync.Mutex // serialises the calls of nexus
	nexusEnded bool       // Nexus.End was called, or is about to be; guarded by exec

	mu              sync.Mutex
	window          commandWindow
	tasks           map[uint32]*Task // by initiator task tag: tasks that can still be answered or aborted
	recentlyAborted abortedTags      // the tags of tasks that were stopped
	handling        *Task            // the task that the reader is working on; only the reader may free it
	// awaitingMemory has the accepted tasks that wait for memory, oldest first. Their unsolicited data has arrived.
	awaitingMemory []*Task
	blocked        []*Task    // tasks with all their data that wait for something else (mustWait); oldest first
	postponed      []*Task    // tasks that wait for their unit (task_postpone.go)
	pings          pingState  // the pings for which tasks wait
	order          uint64     // taskState.order of the newest task
	ordered        int        // ORDERED tasks that have not ended
	largeBytes     int64      // bytes taken from the budget for large commands
	immediate      int        // immediate commands in flight
	queue          []sendItem // answers to be sent
	free           []*Task    // unused tasks, kept for the next commands
	sentMax        uint32     // the last MaxCmdSN that was sent
	statSN         uint32     // the StatSN that follows the responses taken from queue so far
	loneCommands   int        // consecutive commands that arrived at queue depth 1
	sendScheduled  bool       // some goroutine will look at queue (sender.sendNow), so the writer need not be woken
	closed         bool       // no answers are queued any more
	cause          error      // why the session ends; set only once
	running        bool       // the writer was started
	sendsAsyncDrop bool       // the initiator is sent an async drop message before the connection is closed
	// sendOrder has the responses that were taken from queue, and wait for their turn.
	sendOrder sendbuffer.Queue[sendItem]
	gauge     *sendbuffer.Gauge // for Login.IsLinkFull

	wake        chan struct{} // capacity 1: wakes the writer
	control     chan struct{} // capacity maxControl: one entry for each slot that queued responses take (queueResponse)
	dead        chan struct{} // closed when the session has to end
	gone        chan struct{} // closed when it has ended: invariant 4 (dead writes stay dead) holds for all its tasks
	writerEnded chan struct{} // closed when the writer has ended

	isMemoryWaiter bool // the session is in budget.waiting; guarded by budget.mu
	isLargeUser    bool // the session is counted in budget.largeUsers; changed with mu and budget.mu
	unacked        unackedResponses
	deadline       writeDeadline
	out            *sender
	runner         *ioloop.Reader // runs the method receiveLoop
	sendStep       func()         // out.sendNow, stored to avoid an allocation

	receivedPDUs    atomic.Uint64 // number of PDUs received
	watch           watchdogState // used by the watchdog only
	logoutRequested atomic.Bool   // the initiator was asked to log out
	opened          atomic.Bool   // the login was accepted
	ended           atomic.Bool   // all tasks and the nexus have ended; at most the last response is still to be sent
	// hasRunnable means that runWaitingTasks has to be called: memory was returned, or a task has ended for which
	// others wait.
	hasRunnable atomic.Bool
}

// scheduleWaitingTasks makes the writer call runWaitingTasks.
func (s *session) scheduleWaitingTasks() {
	s.hasRunnable.Store(true)
	s.wakeWriter()
}

func (s *session) wakeWriter() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// stopTasks aborts the tasks that match. Those that are not executing yet will never be executed, and none gets a
// response. It returns their number. When it returns, every write that these tasks have submitted keeps its range
// locked, and they submit no others.
func (s *session) stopTasks(match func(*Task) bool) (n int) { return s.stopMatching(match, false) }

// stopMatching aborts the tasks that match, with the guarantees of stopTasks, and returns their number. If sendAborted
// is set, it answers each task with TASK ABORTED; otherwise the tasks get no response.
func (s *session) stopMatching(match func(*Task) bool, sendAborted bool) (n int) {
	s.exec.Lock()
	defer s.exec.Unlock()
	var cancel []*Task
	var answers []*iscsi.BHS
	// The Task.Stop functions of the stopped tasks. They are copied, because the tasks may be reused once mu is
	// released.
	var stops []func()
	s.mu.Lock()
	for itt, t := range s.tasks {
		if t.stage == ended || !match(t) {
			continue
		}
		n++
		delete(s.tasks, itt)
		s.recentlyAborted.add(itt)
		t.stopped = true
		if sendAborted {
			answers = append(answers, taskAbortedResponse(t))
		}
		s.wakeSuccessors(t)
		if t.immediate {
			s.immediate--
		}
		// Look the task up in window.early rather than test its stage. For a moment after its CmdSN has become the
		// expected one, a task is still in the stage `early`, but has already left window.early.
		if r := s.window.early[t.cmdSN]; r != nil && r.task == t {
			s.window.early[t.cmdSN] = nil // nil: the command is skipped when its turn comes.
		}
		if t.stage == executing && t.Stop != nil {
			stops = append(stops, t.Stop)
		}
		if t.stage == executing || t == s.handling {
			continue // Done frees it, or the reader does.
		}
		cancel = append(cancel, t)
	}
	s.removeWaiting(func(t *Task) bool { return t.stopped })
	s.mu.Unlock()
	for _, stop := range stops {
		stop()
	}
	for _, t := range cancel {
		s.discardTask(t)
	}
	if len(answers) > 0 {
		s.mu.Lock()
		for _, h := range answers {
			s.enqueue(sendItem{kind: itemResponse, head: h})
		}
		s.mu.Unlock()
	}
	return n
}

// removeWaiting removes the tasks that match from the lists of waiting tasks. Called with mu.
func (s *session) removeWaiting(match func(*Task) bool) {
	s.awaitingMemory, s.blocked = slices.DeleteFunc(s.awaitingMemory, match), slices.DeleteFunc(s.blocked, match)
	s.postponed = slices.DeleteFunc(s.postponed, match)
}

// wakeSuccessors is called when a task has ended. It wakes the tasks that may have waited for it. Called with mu.
func (s *session) wakeSuccessors(t *Task) {
	if t.Attr == Ordered {
		s.ordered--
	}
	if len(s.blocked) > 0 {
		s.scheduleWaitingTasks()
	}
}

// discardTask frees a task that was stopped before it was executed. Called with the mutex exec held.
func (s *session) discardTask(t *Task) {
	if t.stage == collecting && !s.nexusEnded {
		s.nexus.Cancel(t)
	}
	s.mu.Lock()
	if t.stage == early {
		t.free() // Its place in the window is released when its turn comes.
		s.refundMemory(t)
	} else {
		s.releaseTask(t)
	}
	s.mu.Unlock()
}

// releaseTask frees an accepted task that gets no response, and its place in the window. Called with mu.
func (s *session) releaseTask(t *Task) {
	if !t.immediate {
		s.window.release(s.windowAllowance())
	}
	s.reopenWindow()
	s.recycleTask(t)
}

// reopenWindow opens the command window as far as windowAllowance permits. If the window was closed, it sends a NOP-In,
// because the initiator cannot send a command until it learns the new MaxCmdSN. Called with mu.
func (s *session) reopenWindow() {
	s.window.open(s.windowAllowance())
	if s.sentMax+1 == s.window.exp && s.window.max != s.sentMax && !s.closed {
		s.sentMax = s.window.max
		s.enqueue(sendItem{kind: itemWindow})
	}
}

// recycleTask frees the memory of an accepted task, and keeps the task for a later command. Called with mu.
func (s *session) recycleTask(t *Task) {
	t.free()
	s.refundMemory(t)
	if !s.closed && len(s.free) < maxFree+s.window.size {
		s.free = append(s.free, t)
	}
}

// refundMemory returns to the budget what the task has taken. Called with mu.
func (s *session) refundMemory(t *Task) {
	s.refundBacklog(t)
	if t.small > 0 || t.large > 0 {
		s.largeBytes -= t.large
		s.srv.budget.release(t.small, t.large)
		t.small, t.large = 0, 0
	}
	if s.isLargeUser && s.largeBytes == 0 && len(s.awaitingMemory) == 0 {
		s.srv.budget.removeLargeUser(s)
	}
}

// newTask returns an unused task. Called with mu.
func (s *session) newTask() *Task {
	if n := len(s.free); n > 0 {
		t := s.free[n-1]
		s.free[n-1] = nil
		s.free = s.free[:n-1]
		return t
	}
	return &Task{Done: s.done}
}

// finishTask is Task.Done: it queues the task's response. If the task has Task.Retry set, it postpones the task
// instead. If the task was stopped or the session is ending, it frees the task without a response.
func (s *session) finishTask(t *Task) {
	if t.Drop != nil {
		s.drop(t.Drop)
	}
	s.mu.Lock()
	if t.stopped || s.closed || t.Drop != nil {
		if !t.stopped {
			s.wakeSuccessors(t)
			delete(s.tasks, t.Tag)
			if t.immediate {
				s.immediate--
			}
		}
		s.releaseTask(t)
		s.mu.Unlock()
		return
	}
	if t.Retry {
		fits := s.postpone(t)
		s.mu.Unlock()
		if !fits {
			s.drop(ErrBacklogFull)
		}
		return
	}
	t.stage = ended
	s.wakeSuccessors(t)
	// At queue depth 1 this goroutine sends the response itself, because waking the writer would take longer.
	alone := !s.sendScheduled && s.loneCommands >= minLoneCommands && len(s.tasks) == 1 && len(s.queue) == 0
	s.sendScheduled = s.sendScheduled || alone || len(t.DataIn) <= s.maxFastDataIn() && s.runner.Later(s.sendStep)
	s.enqueue(sendItem{kind: itemTask, task: t})
	s.mu.Unlock()
	if alone {
		s.out.sendNow()
	}
}

// endNexus stops all tasks and ends the nexus. When it returns, invariant 4 (dead writes stay dead) holds for all tasks
// of the session, and no other task is accepted or executed. It is idempotent, because after a logout the reader calls
// it twice.
func (s *session) endNexus(cause error) {
	s.stopTasks(func(*Task) bool { return true })
	s.exec.Lock()
	first := !s.nexusEnded
	s.nexusEnded = true
	s.exec.Unlock()
	if first && s.nexus != nil {
		s.srv.dropped.recordEnd(s.login, cause, time.Now())
		s.nexus.End(cause)
	}
	s.ended.Store(true)
}

// close stops all tasks, ends the nexus (endNexus), and frees what the session holds. No response is sent afterwards.
func (s *session) close(cause error) {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.endNexus(cause)
	s.srv.budget.removeWaiter(s)
	s.mu.Lock()
	s.srv.budget.removeLargeUser(s)
	s.awaitingMemory, s.blocked, s.postponed, s.free, s.queue = nil, nil, nil, nil, s.dropQueue()
	s.mu.Unlock()
}

// dropQueue frees the responses that were not sent. Called with mu.
func (s *session) dropQueue() []sendItem {
	for t := range s.queuedTasks {
		s.recycleTask(t)
	}
	s.sendOrder.Clear()
	return nil
}

// queuedTasks iterates over the tasks whose responses wait to be sent. Called with mu.
func (s *session) queuedTasks(yield func(*Task) bool) {
	for i := range s.queue {
		if t := s.queue[i].task; t != nil && !yield(t) {
			return
		}
	}
	for it := range s.sendOrder.All() {
		if it.task != nil && !yield(it.task) {
			return
		}
	}
}
