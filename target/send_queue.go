package target

import (
	"encoding/binary"
	"sync"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

type sendItemKind uint8

const (
	itemTask     sendItemKind = iota + 1 // the response to a task
	itemR2T                              // an R2T
	itemWindow                           // a NOP-In that only tells the initiator the new MaxCmdSN
	itemResponse                         // any other PDU
	itemDataIn                           // the data of a long read up to the offset count; its itemTask follows later
)

// sendItem is something to be sent. An item for an R2T has copies of the task's fields, because the task may be stopped
// and reused before the R2T is sent.
type sendItem struct {
	kind       sendItemKind
	slots      int  // how many slots in session.control it holds
	last       bool // the writer ends after it
	quiet      bool // for itemResponse: it does not advance the StatSN
	task       *Task
	reading    *Task // for itemDataIn, which does not own it
	lun        LUN
	itt, sn    uint32
	off, count uint32
	head       *iscsi.BHS
	data       []byte
}

// enqueue queues an item. Called with mu.
func (s *session) enqueue(it sendItem) {
	if s.closed {
		if it.task != nil && it.kind == itemTask {
			s.recycleTask(it.task)
		}
		return
	}
	s.queue = append(s.queue, it)
	if !s.sendScheduled {
		s.wakeWriter()
	}
}

// queueResponse queues the response to a PDU that is not a SCSI command. It waits while too many such responses, or too
// much data of them, are in the queue.
func (s *session) queueResponse(h *iscsi.BHS, data []byte) {
	// A response takes at most half of the slots of session.control. If it needed all of them, it would have to wait
	// for any slow task management function, because such a function holds a slot until it is answered.
	n := min(1+len(data)/controlData, maxControl/2)
	if !s.reserveQueueSlots(n) {
		return
	}
	s.mu.Lock()
	s.enqueue(sendItem{kind: itemResponse, slots: n, head: h, data: data})
	s.mu.Unlock()
}

// reserveQueueSlots takes n slots of the queue for a response. It waits until they are free, and returns false if the
// session ends first. Only the reader takes slots, so it cannot deadlock with another goroutine.
func (s *session) reserveQueueSlots(n int) bool {
	s.runner.LeaveLoop()
	for range n {
		select {
		case s.control <- struct{}{}:
		case <-s.dead:
			return false
		}
	}
	return true
}

// sender sends the responses of a session. The writer goroutine uses it. On the fast path (sendNow), so do an I/O loop
// and the goroutine that has ended a command.
type sender struct {
	s  *session
	mu sync.Mutex // held while sending; guards the fields below
	// remainder has the items that trySendBatch has encoded into the PDU writer w, but that the connection has not
	// taken completely. The writer sends them before anything else.
	remainder []sendItem
	batch     []sendItem      // the slice that trySendBatch uses, kept for reuse
	ended     bool            // the writer has ended, and the session frees what it holds: nothing is sent any more
	raw       syscall.RawConn // nil: only the writer sends

	w        *iscsi.Writer
	statSN   uint32 // the StatSN of the next answer
	exp, max uint32
	head     iscsi.BHS
	sense    [2 + maxSense]byte
}

// run is the writer goroutine. It sends a batch of items with one flush, and repeats that until the queue is empty.
func (o *sender) run() {
	s := o.s
	var batch []sendItem
	for {
		select {
		case <-s.wake:
		case <-s.dead:
			o.sendAsyncDrop()
			return
		}
		for {
			// This comes before each batch, because on a full link the queue is never empty.
			if s.hasRunnable.Load() && s.hasRunnable.Swap(false) {
				s.runWaitingTasks()
			}

			var last bool
			var err error
			o.mu.Lock()
			if len(o.remainder) > 0 {
				err = o.sendRemainder()
			}
			if err == nil {
				s.mu.Lock()
				batch = o.takeQueue(batch)
				s.mu.Unlock()
			}
			if err == nil && len(batch) > 0 {
				last, err = o.send(batch)
				o.freeSent(batch)
			}
			o.mu.Unlock()
			if err != nil {
				o.dropAfterWriteError(err)
				return
			}
			if last {
				return
			}
			if len(batch) == 0 {
				break
			}
		}
	}
}

// takeQueue takes all items from the queue, except those that have to wait for a later batch (send_order.go).
// Their commands count as answered from now on: they leave session.tasks and the window. The parameter old is a slice
// that is emptied and reused as the new queue. Called with session.mu.
func (o *sender) takeQueue(old []sendItem) []sendItem {
	s := o.s
	if s.sendsAsyncDrop { // The session is being dropped: no command is answered any more.
		return old[:0]
	}
	batch := s.sendOrder.Next(s.queue)
	s.queue = old[:0]
	for i := range batch {
		t := batch[i].task
		if t == nil {
			continue
		}
		delete(s.tasks, t.Tag)
		if t.immediate {
			s.immediate--
			s.window.open(s.windowAllowance()) // The task may have kept the window small while it waited for memory.
		} else {
			s.window.release(s.windowAllowance())
		}
	}
	o.exp, o.max = s.window.exp, s.window.max
	s.sentMax = o.max
	s.statSN = o.statSN + countStatSNs(batch)
	return batch
}

func (o *sender) send(batch []sendItem) (last bool, err error) {
	o.setBatchDeadline(batch)
	for i := range batch {
		if err := o.encodeItem(&batch[i]); err != nil {
			return false, err
		}
		last = last || batch[i].last
	}
	return last, o.w.Flush()
}

// encodeItem encodes an item into the connection's Writer.
func (o *sender) encodeItem(it *sendItem) error {
	switch it.kind {
	case itemTask:
		if f := it.task.Delivered; f != nil {
			o.s.awaitAck(o.statSN, f)
		}
		return o.encodeTaskResponse(it.task)
	case itemDataIn:
		return o.encodeDataIn(it.reading, int(it.count), false)
	case itemR2T:
		return o.encodeR2T(it)
	case itemWindow:
		o.head.Init(iscsi.OpNopIn, iscsi.FlagFinal)
		o.head.SetITT(iscsi.NoTag)
		o.head.SetTTT(iscsi.NoTag)
		return o.encodePDU(&o.head, nil, false)
	}
	return o.encodePDU(it.head, it.data, !it.quiet)
}

// freeSent frees the tasks and queue slots of items that were sent. The Writer does not refer to their buffers after
// the flush.
func (o *sender) freeSent(batch []sendItem) {
	s := o.s
	s.mu.Lock()
	for i := range batch {
		if t := batch[i].task; t != nil {
			if s.trusted {
				s.gauge.NoteSent(len(t.DataIn))
			}
			if t.Trace != nil {
				t.Trace.Reach(iotrace.Answered)
				t.Trace = nil
			}
			s.recycleTask(t)
		}
		for range batch[i].slots {
			<-s.control
		}
		batch[i] = sendItem{}
	}
	s.mu.Unlock()
}

// encodePDU encodes a PDU with the present sequence numbers. The parameter counts says whether the PDU advances the
// StatSN.
func (o *sender) encodePDU(h *iscsi.BHS, data []byte, counts bool) error {
	h.SetStatSN(o.statSN)
	h.SetExpCmdSN(o.exp)
	h.SetMaxCmdSN(o.max)
	if counts {
		o.statSN++
	}
	return o.w.Write(h, nil, data)
}

func (o *sender) encodeR2T(it *sendItem) error {
	h := &o.head
	h.Init(iscsi.OpR2T, iscsi.FlagFinal)
	copy(h[8:16], it.lun[:])
	h.SetITT(it.itt)
	h.SetTTT(it.sn) // Data-Out PDUs also name the task, so the R2T's number within the task is enough.
	h.SetDataSN(it.sn)
	h.SetOffset(it.off)
	h.SetDesired(it.count)
	return o.encodePDU(h, nil, false)
}

// encodeDataIn encodes the data of a task that was not sent yet, up to an offset. The last PDU ends a sequence, so that
// no other response comes within one. withStatus says that it also has the status.
func (o *sender) encodeDataIn(t *Task, to int, withStatus bool) error {
	h, p := &o.head, &o.s.params
	for t.sentIn < to {
		off := t.sentIn
		end := off + min(to-off, p.MaxSend, p.MaxBurst-off%p.MaxBurst)
		h.Init(iscsi.OpDataIn, 0)
		copy(h[8:16], t.LUN[:])
		h.SetITT(t.Tag)
		h.SetTTT(iscsi.NoTag)
		h.SetDataSN(t.dataInSN)
		h.SetOffset(uint32(off))
		h.SetExpCmdSN(o.exp)
		h.SetMaxCmdSN(o.max)
		t.dataInSN, t.sentIn = t.dataInSN+1, end

		if end == to && withStatus {
			flags, residual := residuals(t)
			h.SetFlags(iscsi.FlagFinal | iscsi.FlagStatus | flags)
			h.SetStatus(t.Status)
			h.SetResidual(residual)
			return o.encodePDU(h, t.DataIn[off:end], true)
		}
		if end == to || end%p.MaxBurst == 0 {
			h.SetFlags(iscsi.FlagFinal)
		}
		if err := o.w.Write(h, nil, t.DataIn[off:end]); err != nil {
			return err
		}
	}
	return nil
}

// encodeTaskResponse encodes the rest of the data, and the status of a task.
func (o *sender) encodeTaskResponse(t *Task) error {
	length := len(t.dataToSend())
	withStatus := length > 0 && t.Status == statusGood && !t.Write
	if err := o.encodeDataIn(t, length, withStatus); err != nil || withStatus {
		return err
	}

	flags, residual := residuals(t)
	h := &o.head
	h.Init(iscsi.OpSCSIResponse, iscsi.FlagFinal|flags)
	h.SetITT(t.Tag)
	h.SetStatus(t.Status)
	h.SetDataSN(t.dataInSN)
	h.SetResidual(residual)
	if len(t.Sense) == 0 {
		return o.encodePDU(h, nil, true)
	}
	n := copy(o.sense[2:], t.Sense)
	binary.BigEndian.PutUint16(o.sense[:], uint16(n))
	return o.encodePDU(h, o.sense[:2+n], true)
}

// The status codes of SAM-5 5.3 that this package uses itself.
const (
	statusGood           = 0x00
	statusCheckCondition = 0x02
	statusTaskAborted    = 0x40
)

// residuals returns the overflow or underflow flag and the residual count: the difference between the bytes that the
// command moved, or would have moved, and the transfer length that the initiator expected (RFC 7143 11.4.5).
func residuals(t *Task) (flags byte, count uint32) {
	have, want := int64(len(t.DataIn)), t.ExpIn
	if t.Write {
		have, want = t.Moved, t.ExpOut
	} else if t.Moved > have {
		have = t.Moved // The command takes Data-Out, but the initiator did not set the W flag.
	}
	d := have - want
	switch {
	case d > 0:
		return iscsi.FlagOverflow, uint32(min(d, 1<<32-1))
	case d < 0:
		return iscsi.FlagUnderflow, uint32(-d)
	}
	return 0, 0
}
