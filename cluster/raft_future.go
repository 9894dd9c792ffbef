package cluster

import (
	"context"
	"errors"
	"reflect"

	"github.com/hashicorp/raft"
)

// awaitFuture waits for Raft's answer, until ctx ends or the node stops. Raft never answers a future that is still in
// one of its queues at its shutdown, so a bare call of Error could keep Close waiting for ever.
func (c *Cluster) awaitFuture(ctx context.Context, f raft.Future) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.ctx, func() { cancel(ErrClosed) })()

	ended := make(chan struct{})
	defer context.AfterFunc(ctx, func() { close(ended) })()

	// This exported field of an unexported type ends the wait. A future that has failed at once lacks it.
	if field := reflect.Indirect(reflect.ValueOf(f)).FieldByName("ShutdownCh"); field.IsValid() {
		field.Set(reflect.ValueOf(ended))
	}

	err := f.Error()
	if errors.Is(err, raft.ErrRaftShutdown) && ctx.Err() != nil {
		return context.Cause(ctx)
	}

	return err
}
