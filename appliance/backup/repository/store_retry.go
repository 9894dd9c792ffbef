package repository

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kopia/kopia/repo/blob"

	"github.com/pmsapp/pmsapp/internal/await"
)

// These are the keys of context values.
type (
	abortKey    struct{} // the context.CancelCauseFunc of the operation
	progressKey struct{} // the *atomic.Bool that is set when a call to the backend has made progress
	storeKey    struct{} // the *store that kopia is to open
)

// runOperation runs fn as one operation. When the backend fails, the operation's context ends, and runOperation returns
// that failure. This is needed because kopia retries some calls for ever, and turns some errors into plain strings.
func runOperation(ctx context.Context, fn func(context.Context) error) error {
	if ctx.Value(abortKey{}) == nil {
		var abort context.CancelCauseFunc
		ctx, abort = context.WithCancelCause(ctx)
		defer abort(nil)
		ctx = context.WithValue(ctx, abortKey{}, abort)
	}
	err := fn(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// abortOnBackendError ends the operation if err means that the backend has failed, and not just one object. It returns
// err.
func abortOnBackendError(ctx context.Context, err error) error {
	abort, ok := ctx.Value(abortKey{}).(context.CancelCauseFunc)
	if ok && err != nil && ctx.Err() == nil && !isAboutObject(err) {
		abort(err)
	}
	return err
}

func isAboutObject(err error) bool {
	return errors.Is(err, blob.ErrBlobNotFound) || errors.Is(err, blob.ErrInvalidRange)
}

// noteProgress records that the backend call to which ctx belongs has made progress.
func noteProgress(ctx context.Context) {
	if moved, ok := ctx.Value(progressKey{}).(*atomic.Bool); ok {
		moved.Store(true)
	}
}

// callNoResult runs a backend call that returns only an error, with the timeouts and retries of callBackend.
func (s *store) callNoResult(ctx context.Context, fn func(context.Context) error) error {
	_, err := callBackend(ctx, s, 0, func(ctx context.Context) (struct{}, error) { return struct{}{}, fn(ctx) })
	return err
}

// sleepWithProgress waits on purpose within a backend call. It reports progress meanwhile, so that the call does not
// count as hanging.
func sleepWithProgress(ctx context.Context, d time.Duration) error {
	for ; d > 0; d -= time.Second {
		noteProgress(ctx)
		if !await.Sleep(ctx, min(d, time.Second)) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// maxBackoff is the longest time between two tries of a call.
const maxBackoff = 10 * time.Second

// callBackend runs fn, which calls the backend; the parameter sends is the number of bytes that fn uploads. Once the
// repository is open, it retries if the server is unreachable: at least three attempts, and more until
// Config.ReconnectTimeout has passed. fn may still run after callBackend has returned, so it must use nothing that the
// caller changes afterwards.
func callBackend[T any](ctx context.Context, s *store, sends int, fn func(context.Context) (T, error)) (T, error) {
	bound := s.timeout
	if sends >= largeUpload { // No progress is visible while the last bytes of an upload drain from buffers.
		bound *= 2
	}
	var broke time.Time
	var answers uint64
	for try := 1; ; try++ {
		v, over, err := attemptCall(ctx, s, bound, fn)
		if f, ok := errors.AsType[*Failure](err); ok {
			err = f // without the prefix that package sharded has added
		}
		if err == nil {
			s.successes.Add(1)
		}
		if now := s.successes.Load(); try == 1 || now != answers { // Other calls have succeeded meanwhile.
			broke, answers = time.Now(), now
		}
		isBreak := over && (errors.Is(err, ErrUnreachable) || errors.Is(err, ErrHangs) && s.reconnectTimeout > 0)
		if !isBreak || !s.opened.Load() || try >= 3 && time.Since(broke) >= s.reconnectTimeout {
			return v, abortOnBackendError(ctx, err)
		}
		s.uplink.noteDisconnect()
		if err := s.waitAlive(ctx, time.After(min(time.Duration(try*try)*time.Second, maxBackoff))); err != nil {
			return v, err
		}
	}
}

// attemptCall runs fn, and times out if fn makes no progress for the duration in the parameter bound. A call to a dead
// NAS cannot be interrupted, so its goroutine is abandoned. The result over reports whether fn has returned. The caller
// may retry only after fn has returned, because an abandoned upload would continue to read a buffer that kopia has
// reused.
func attemptCall[T any](outer context.Context, s *store, bound time.Duration, fn func(context.Context) (T, error)) (
	none T, over bool, _ error) {
	if outer.Err() != nil {
		return none, false, context.Cause(outer)
	}
	defer s.alive()
	var moved atomic.Bool
	ctx, cancel := context.WithCancelCause(context.WithValue(outer, progressKey{}, &moved))
	defer cancel(nil)
	type result struct {
		v   T
		err error
	}
	done := make(chan result, 1)
	go func() {
		v, err := fn(ctx)
		done <- result{v, err}
	}()
	tick := time.NewTicker(min(time.Second, bound))
	defer tick.Stop()
	for since := time.Now(); ; {
		select {
		case r := <-done:
			return r.v, true, r.err
		case <-outer.Done():
			return none, false, context.Cause(outer)
		case <-tick.C:
			s.alive()
			if moved.Swap(false) {
				since = time.Now()
			}
			if time.Since(since) < bound {
				continue
			}
			hangs := ErrHangs.withDetail("it has done nothing for " + bound.String())
			cancel(hangs)
			select {
			case <-done:
				return none, true, hangs
			case <-time.After(min(s.reconnectTimeout, maxBackoff)):
				return none, false, hangs
			}
		}
	}
}

// waitAlive waits for a time, and calls Hooks.Alive meanwhile.
func (s *store) waitAlive(ctx context.Context, over <-chan time.Time) error {
	for {
		select {
		case <-over:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
			s.alive()
		}
	}
}

// asDamage returns the error for something that kopia could not read. A failure of the backend would have ended the
// operation. So if the operation is still running, the stored data is corrupt or missing.
func asDamage(ctx context.Context, err error) error {
	if _, typed := errors.AsType[Problem](err); typed || err == nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return ErrDamaged.withDetail(err.Error())
}
