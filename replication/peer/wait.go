package peer

import (
	"context"
	"fmt"
)

// Do submits a command, and waits for its response. It takes no context, because the session uses the command's buffer
// until the call has ended.
func Do(s Session, c Command) Response {
	call, ended := submit(s, c)
	<-ended

	return call.Response
}

// DoUntil is like Do, for a command without a buffer. If the context ends first, the error is an ErrLost, because the
// command may still be executed.
func DoUntil(ctx context.Context, s Session, c Command) Response {
	call, ended := submit(s, c)

	select {
	case <-ended:
		return call.Response
	case <-ctx.Done():
		return Response{Err: fmt.Errorf("%w: %w", ErrLost, context.Cause(ctx))}
	}
}

func submit(s Session, c Command) (*Call, <-chan struct{}) {
	ended := make(chan struct{})
	call := &Call{Command: c, Done: func(*Call) { close(ended) }}
	s.Submit(call)

	return call, ended
}
