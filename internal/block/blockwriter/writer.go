// Package blockwriter has the writing half of each long copy into a volume: restores, imports, the standby's copies
// and rollbacks. Such a copy records checkpoints, from which it resumes, so all writes before a checkpoint must be
// durable. A flush alone does not prove that, because a write may have failed, and because a volume with the durability
// `memory` may have lost writes that it had acknowledged.
package blockwriter

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/block"
)

// maxStarted is how many requests of Start are in flight at most. They share the flushes of their undo logs.
const maxStarted = 32

// ErrLostWrites is returned by a checkpoint if the volume may have lost writes since New.
var ErrLostWrites = errors.New("the volume's nodes have lost writes that were in memory")

// Filling is the Owner of the requests that fill a new volume from a backup or an image. It distinguishes them from the
// I/O of guests.
type Filling struct{}

// AsFilling returns a context under which the writes to the files of a share get the Owner Filling.
func AsFilling(ctx context.Context) context.Context {
	return context.WithValue(ctx, Filling{}, Filling{})
}

// OwnerOf returns the Owner for the writes under a context: Filling, or nil.
func OwnerOf(ctx context.Context) any { return ctx.Value(Filling{}) }

// Writer sends the requests of one copy to a device. After a request has failed, or writes were lost, each checkpoint
// fails, so the copy has to resume from its last one with a new Writer.
//
// Do is safe for concurrent use. Only one goroutine may call the other methods.
type Writer struct {
	device block.Device
	owner  any
	losses uint64 // of the device, when the Writer was made

	slots   chan struct{}  // has an element for each request of Start that is in flight
	started sync.WaitGroup // counts the same requests
	failure atomic.Pointer[error]
}

// New returns a Writer whose requests have the given block.Request.Owner, which may be nil.
func New(device block.Device, owner any) *Writer {
	return &Writer{
		device: device,
		owner:  owner,
		losses: device.Geometry().Losses,
		slots:  make(chan struct{}, maxStarted),
	}
}

// Do runs requests in parallel and waits for them, as block.Do does.
func (w *Writer) Do(requests ...*block.Request) error {
	for _, r := range requests {
		r.Owner = w.owner
	}

	err := block.Do(w.device, requests...)
	w.noteFailure(err)

	return err
}

// Start submits a request, and waits only while too many are in flight. It takes over the request's Data, which is a
// buffer of block.Get. The result is the error of any request that has failed so far.
func (w *Writer) Start(r *block.Request) error {
	w.slots <- struct{}{}
	w.started.Add(1)

	r.Owner = w.owner
	r.Done = func(r *block.Request) {
		block.Put(r.Data)
		w.noteFailure(r.Err)
		<-w.slots
		w.started.Done()
	}
	w.device.Submit(r)

	return w.firstFailure()
}

// Wait returns when no request of Start is in flight.
func (w *Writer) Wait() { w.started.Wait() }

// Checkpoint returns nil only if all requests of Start, and of the calls of Do that have returned, are durable. The
// caller may then record its progress. No request of Start is in flight afterwards.
func (w *Writer) Checkpoint() error {
	w.Wait()
	if err := w.firstFailure(); err != nil {
		return err
	}

	err := w.Do(&block.Request{Op: block.Flush})
	if err == nil && w.device.Geometry().Losses != w.losses {
		w.noteFailure(ErrLostWrites)
	}

	return w.firstFailure()
}

func (w *Writer) noteFailure(err error) {
	if err != nil {
		w.failure.CompareAndSwap(nil, new(err))
	}
}

func (w *Writer) firstFailure() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}

	return nil
}
