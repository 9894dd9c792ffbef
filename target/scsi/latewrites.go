package scsi

import (
	"errors"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
)

// errStopped ends a command whose task was aborted.
var errStopped = errors.New("scsi: the command was aborted")

// lateWrites submits the writes of a command after Execute has returned, for EXTENDED COPY and COMPARE AND WRITE.
// It submits none after stop or interrupt has returned (invariant 4, dead writes stay dead).
type lateWrites struct {
	mu      sync.Mutex // guards refusal, and is held while a write is submitted
	refusal error      // nil: writes are submitted
}

// stop is for Task.Stop.
func (w *lateWrites) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refusal = errStopped
}

// interrupt is for Task.Interrupt. The command then ends as if its unit had lost its device.
func (w *lateWrites) interrupt() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refusal == nil {
		w.refusal = block.ErrNotBegun
	}
}

// submit submits a write, or returns the error with which its command has to end. isLate tells whether the command's
// unit has lost its device. The request may end within submit, so its Done must not call any of these methods.
func (w *lateWrites) submit(dev block.Device, r *block.Request, isLate func() bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.refusal != nil:
		return w.refusal
	case isLate():
		return block.ErrNotBegun
	}
	dev.Submit(r)
	return nil
}
