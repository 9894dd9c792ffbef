package target

import (
	"errors"
	"os"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// This file is the fast path for sending. Waking the writer goroutine takes longer than sending a small response. So at
// queue depth 1, the goroutine that completes a SCSI command sends the response itself. At higher queue depths, the
// session's I/O loop sends all responses of one loop iteration together. "Small commands" in DESIGN.md explains why
// that is safe.

const (
	// minLoneCommands is how many commands in a row must have arrived at queue depth 1 (countLoneCommand) before the
	// completing goroutine sends responses itself.
	minLoneCommands = 16
	// maxFastBatch bounds the Data-In of one batch on the fast path, as a multiple of session.maxFastDataIn. So a loop
	// that has short commands, or has to encrypt, spends its time on at most 512 KiB. The writer sends larger batches.
	maxFastBatch = 8
	// maxFastRead is the longest read of a host that stays on the I/O loop, which has read and verified it already.
	maxFastRead = 256 << 10
)

// countLoneCommand counts how many SCSI commands in a row have arrived at queue depth 1. A command arrives at queue
// depth 1 if all earlier commands were answered and the initiator has received the last response. Called with mu.
func (s *session) countLoneCommand(h *iscsi.BHS) {
	if len(s.tasks) == 0 && len(s.queue) == 0 && h.ExpStatSN() == s.statSN {
		s.loneCommands = min(s.loneCommands+1, minLoneCommands)
	} else {
		s.loneCommands = 0
	}
}

// sendNow sends the queued responses without blocking, if all of them are small responses to SCSI commands. For other
// items, and for what the socket does not take at once, it wakes the writer. session.sendScheduled must have been set
// before.
func (o *sender) sendNow() {
	s := o.s
	isFree := o.mu.TryLock()
	s.mu.Lock()
	s.sendScheduled = false
	sends := isFree && o.raw != nil && !o.ended && len(o.remainder) == 0 && s.fitsFastPath()
	if sends {
		o.batch = o.takeQueue(o.batch)
	}
	if len(s.queue) > 0 || s.sendOrder.Len() > 0 {
		s.wakeWriter()
	}
	s.mu.Unlock()
	var err error
	if sends && len(o.batch) > 0 {
		err = o.trySendBatch()
	}
	if isFree {
		o.mu.Unlock()
	}
	if err != nil {
		o.dropAfterWriteError(err)
	}
}

// staysOnLoop reports whether the reader may handle a PDU on an I/O loop.
func (s *session) staysOnLoop(h *iscsi.BHS) bool {
	switch {
	case h.Opcode() != iscsi.OpSCSICommand:
		return false
	case h.EDTL() <= ioloop.MaxSmall:
		if now := s.srv.clock.Load(); s.srv.lastShort.Load() != now { // all processors share this cache line
			s.srv.lastShort.Store(now)
		}
		return true
	case h.Has(iscsi.FlagWrite) || h.EDTL() > maxFastRead:
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return h.EDTL() <= uint32(s.maxFastDataIn())
}

// maxFastDataIn returns the longest Data-In of a response on the fast path. Long reads take it only if they cost the
// loop a single copy, which rules out TLS and the streams between nodes, and if the socket is likely to take them.
// They also keep off the loop while short commands arrive, which would have to wait for that copy. Called with mu.
func (s *session) maxFastDataIn() int {
	isQuiet := s.srv.clock.Load()-s.srv.lastShort.Load() > int64(watchdogTick)*3/2 // a whole tick has passed
	if isQuiet && s.isPlainSocket && !s.sendOrder.IsLimited() {
		return maxFastRead
	}
	return ioloop.MaxSmall
}

// fitsFastPath reports whether the queue has items, and sendNow may send all of them. Called with mu.
func (s *session) fitsFastPath() bool {
	if s.sendOrder.Len() > 0 {
		return false
	}

	queue, longest, bytes := s.queue, s.maxFastDataIn(), 0
	for i := range queue {
		if queue[i].kind != itemTask || len(queue[i].task.DataIn) > longest {
			return false
		}
		bytes += len(queue[i].task.DataIn)
	}
	return len(queue) > 0 && bytes <= maxFastBatch*longest
}

// trySendBatch sends as much of o.batch as the connection accepts without blocking. If it cannot send everything, it
// moves the batch to o.remainder and wakes the writer goroutine. Called with o.mu.
func (o *sender) trySendBatch() error {
	o.w.Gather()
	for i := range o.batch {
		if err := o.encodeItem(&o.batch[i]); err != nil {
			o.freeSent(o.batch)
			return err
		}
	}
	done, err := o.w.TryFlush(o.raw)
	if err == nil && !done {
		o.remainder, o.batch = o.batch, nil
		o.s.wakeWriter()
		return nil
	}
	o.freeSent(o.batch)
	return err
}

// sendRemainder is called by the writer, and sends the items that trySendBatch could not send completely. Called with
// o.mu.
func (o *sender) sendRemainder() error {
	o.setBatchDeadline(o.remainder)
	err := o.w.Flush()
	o.freeSent(o.remainder)
	o.remainder = nil
	return err
}

// freeRemainder frees the partly sent items in o.remainder after the writer goroutine has ended, because nobody will
// send them. No response is sent from then on.
func (o *sender) freeRemainder() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended = true
	o.freeSent(o.remainder)
	o.remainder = nil
}

// dropAfterWriteError ends the session after a write to the connection has failed.
func (o *sender) dropAfterWriteError(err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) && !o.s.deadline.isFinal() {
		err = ErrStalled
	}
	o.s.drop(err)
	// Close the connection here, because session.drop does not close it if the session was already being dropped. The
	// failed write may have sent only a part of a PDU, so no further byte may follow.
	o.s.conn.Close()
}

// countStatSNs returns how many of the items advance the StatSN when they are sent.
func countStatSNs(batch []sendItem) (n uint32) {
	for i := range batch {
		if k := batch[i].kind; k == itemTask || k == itemResponse && !batch[i].quiet {
			n++
		}
	}
	return n
}
