package restore

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// retryInterval is the delay before a call is retried that could not be answered for now.
const retryInterval = time.Second

// retryTimeout is how long a call is retried while no node that has the snapshot is reachable. That is longer than the
// reboot of a node takes.
const retryTimeout = 15 * time.Minute

// WithRetry wraps the files of a snapshot for a restore. A call is retried while no node that has the snapshot can be
// reached (nfs3.ErrJukebox). After 15 minutes it returns that error. The function open returns the snapshot's files. It
// is called before each attempt, because the snapshot may have to be reopened. The calls end with ctx.
func WithRetry(ctx context.Context, open func(context.Context) (Files, error)) (Files, error) {
	files, err := retryCall(ctx, open, func(s Files) (Files, error) { return s, nil })
	return retryingFiles{files, ctx, open}, err
}

type retryingFiles struct {
	Files
	ctx  context.Context
	open func(context.Context) (Files, error)
}

// retryCall makes a call until it is answered, or retryTimeout has passed.
func retryCall[T any](ctx context.Context, open func(context.Context) (Files, error),
	call func(Files) (T, error)) (out T, err error) {
	begun := time.Now()
	for {
		s, err := open(ctx)
		if err == nil {
			out, err = call(s)
		}
		if !hasStatus(err, nfs3.ErrJukebox) || time.Since(begun) >= retryTimeout {
			return out, err
		}
		if !await.Sleep(ctx, retryInterval) {
			return out, context.Cause(ctx)
		}
	}
}

func (p retryingFiles) Peek(f nfs.Ref) (nfs.File, error) {
	return retryCall(p.ctx, p.open, func(s Files) (nfs.File, error) { return s.Peek(f) })
}

func (p retryingFiles) PeekName(dir nfs.Ref, name string) (nfs.File, error) {
	return retryCall(p.ctx, p.open, func(s Files) (nfs.File, error) { return s.PeekName(dir, name) })
}

func (p retryingFiles) Readlink(ctx context.Context, f nfs.Ref) (string, *nfs3.Attr, error) {
	text, err := retryCall(ctx, p.open, func(s Files) (string, error) {
		text, _, err := s.Readlink(ctx, f)
		return text, err
	})
	return text, nil, err
}

func (p retryingFiles) Read(ctx context.Context, f nfs.Ref, off uint64, b []byte) (nfs.ReadResult, error) {
	return retryCall(ctx, p.open, func(s Files) (nfs.ReadResult, error) { return s.Read(ctx, f, off, b) })
}

func (p retryingFiles) NextData(ctx context.Context, f nfs.Ref, off uint64) (at uint64, n int, err error) {
	at, err = retryCall(ctx, p.open, func(s Files) (at uint64, err error) {
		at, n, err = s.NextData(ctx, f, off)
		return at, err
	})
	return at, n, err
}

func (p retryingFiles) Readdir(ctx context.Context, dir nfs.Ref, cookie uint64, v nfs3.Verifier,
	n int) (nfs.ReaddirResult,
	error) {
	return retryCall(ctx, p.open, func(s Files) (nfs.ReaddirResult, error) { return s.Readdir(ctx, dir, cookie, v, n) })
}
