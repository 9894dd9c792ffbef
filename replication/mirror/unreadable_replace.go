package mirror

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/block"
)

// This file lets an admin replace a block that no member can read by an older version. It is an Update whose read has
// to fail. The range stays locked from the read to the write, so it overwrites no write of a host.

// ErrReadable is returned by ReplaceUnreadable if a member can read the block, which is left as it is.
var ErrReadable = errors.New("mirror: the block is readable")

// ReplaceUnreadable writes data to a block at off if no member can read that block.
func (m *Mirror) ReplaceUnreadable(ctx context.Context, off int64, data []byte) error {
	done := make(chan error, 1)

	r := &block.Request{Op: block.Update, Off: off, Len: int64(len(data)), Data: make([]byte, len(data)), FUA: true}
	r.Done = func(r *block.Request) { done <- r.Err }
	r.Modify = func(r *block.Request) error {
		copy(r.Data, data)
		return nil
	}

	m.withCore(func(c *Core) { c.SubmitIfUnreadable(r) })

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// SubmitIfUnreadable is Submit for an Update of one block that is only written if its read fails on every member.
// Otherwise it ends with ErrReadable.
func (c *Core) SubmitIfUnreadable(r *block.Request) {
	if c.ended {
		c.Submit(r)
		return
	}

	c.newRequest(r)
	if q := c.reqs.tail; q != nil && q.r == r { // An invalid request has ended already.
		q.needsUnreadable = true
	}

	c.runPending()
}

// invertReadOutcome is called when such an Update has read its block.
func (q *request) invertReadOutcome() {
	q.needsUnreadable = false

	switch {
	case q.err == nil:
		q.err = ErrReadable
	case errors.Is(q.err, block.ErrMedium):
		q.err = nil
	}
}
