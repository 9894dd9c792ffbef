package api

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
)

// This file runs one attempt of a call at a time, and waits for obstacles that pass by themselves. The argument is in
// appliance/change/requests/DESIGN.md.

const (
	// busyWait is how long a call is tried again while its handler is busy. Then the client gets ErrBusy.
	busyWait = 10 * time.Second
	// The pause between these tries doubles from minBusyPause up to maxBusyPause.
	minBusyPause = 20 * time.Millisecond
	maxBusyPause = 500 * time.Millisecond
)

// attempt is one execution of a call that changes something.
type attempt struct {
	asked       string          // the caller's name, and the canonical form of the call
	client      context.Context // ends when the client gives up
	ended       chan struct{}
	isSucceeded bool // this field and answer are set before ended is closed
	answer      any
}

// runningAttempts has the attempts that this node is executing.
type runningAttempts struct{ byKey sync.Map }

// begin waits until no other attempt has the key. It returns mine, which then runs, or an attempt of the same call that
// has succeeded meanwhile.
func (all *runningAttempts) begin(ctx context.Context, key string, mine *attempt) (*attempt, error) {
	for {
		running, _ := all.byKey.LoadOrStore(key, mine)
		first := running.(*attempt)
		if first == mine {
			return mine, nil
		}

		select {
		case <-first.ended:
		case <-ctx.Done():
			return nil, Errorf(ErrBusy, "repeat the call with the same key", "an earlier attempt is still running")
		}

		if first.isSucceeded && first.asked == mine.asked {
			return first, nil
		}
	}
}

func (all *runningAttempts) end(key string, a *attempt) {
	all.byKey.Delete(key)
	close(a.ended)
}

// oneAttemptAtATime wraps the handler of a call, so that a repetition waits for the attempt that is running, and shares
// its success. After a failure the repetition runs itself, since it may accept a harm that the first one did not.
func (s *Server) oneAttemptAtATime(c call) handler {
	if !c.isChange() {
		return c.do
	}

	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		mine := &attempt{asked: Who(ctx) + "\n" + string(c.requestDigest(r, body)), client: ctx,
			ended: make(chan struct{})}
		first, err := s.attempts.begin(ctx, request, mine)
		if err != nil {
			return nil, err
		}
		if first != mine {
			return first.answer, nil
		}
		defer s.attempts.end(request, mine)

		if c.may != anonymous { // Strangers must not leave work behind.
			var cancel func()
			ctx, cancel = s.outliveClient(ctx)
			defer cancel()
		}

		ctx = AmendCall(ctx, func(call *ServerCall) { call.attempt = mine })
		mine.answer, err = c.do(ctx, r, request, body)
		mine.isSucceeded = err == nil

		return mine.answer, err
	}
}

// isChange reports whether a call changes something, and is no step of an upload.
func (c call) isChange() bool { return c.method() != http.MethodGet && !c.isTransferStep }

// outliveClient returns a context that goes on after the client has given up, as long as this node leads. Otherwise a
// handler would return while its command is still under way, and a repetition would not find it.
func (s *Server) outliveClient(client context.Context) (context.Context, func()) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(client), maxWait)
	stop := context.AfterFunc(client, func() {
		await.True(ctx, func() bool { return !s.node.Leading() })
		cancel()
	})

	return ctx, func() {
		stop()
		cancel()
	}
}

// waitingWhileBusy wraps the handler of a call, and calls it again while it fails with ReasonBusy. It begins no further
// try after the client has given up.
func (s *Server) waitingWhileBusy(c call) handler {
	if !c.isChange() {
		return c.do
	}

	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		waiting, cancel := context.WithTimeout(ServerCallOf(ctx).attempt.client, busyWait)
		defer cancel()

		for pause := minBusyPause; ; pause = min(2*pause, maxBusyPause) {
			answer, err := c.do(ctx, r, request, body)
			if err == nil {
				return answer, nil
			}

			isTriedAgain := asError(err).Reason == ReasonBusy && await.Sleep(waiting, pause)
			if c.at == leader && !s.node.Leading() { // What a former leader misses proves nothing.
				return nil, Errorf(ErrNoLeader, "repeat the call in a few seconds", "the leader has changed")
			}
			if !isTriedAgain {
				return answer, err
			}
		}
	}
}
