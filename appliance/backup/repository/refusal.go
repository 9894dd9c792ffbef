package repository

import (
	"context"
	"errors"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/format"
)

// refusals is how often a server must refuse the same bytes before they count as damaged.
const refusals = 3

// fetch reads a range of an object. A server with a bad sector or a lost block answers with a plain failure, or breaks
// off. That is damage of this range, and no failure of the place, if it happens at the same byte each time while the
// server delivers another object in between.
func (s *store) fetch(ctx context.Context, id blob.ID, off, n int64) ([]byte, error) {
	brokeAt := -1
	for try := 1; ; try++ {
		got := &received{ctx: ctx, b: make([]byte, 0, min(max(n, 0), 2*maxPiece))}
		// A range waits for the limit before it is asked for, or the buffers of many connections would fill at once.
		if n < 0 {
			got.pace = s.downlink
		} else if err := linger(ctx, s.downlink.delay(int(n))); err != nil {
			return nil, err
		}
		err := s.place.get(ctx, id, off, n, got)
		s.hooks.moved(Traffic{Received: int64(len(got.b))})
		switch {
		case !mayBeRefusal(err) || ctx.Err() != nil || id == format.KopiaRepositoryBlobID:
			return got.b, err
		case try > 1 && len(got.b) != brokeAt:
			return nil, err
		case s.place.get(ctx, format.KopiaRepositoryBlobID, 0, -1, &received{ctx: ctx}) != nil:
			return nil, err
		case try == refusals:
			return nil, blob.ErrInvalidRange
		}
		brokeAt = len(got.b)
	}
}

// mayBeRefusal tells whether an error of a download may be about the object. Errors with a known cause, such as a
// missing right, are not.
func mayBeRefusal(err error) bool {
	if f, ok := errors.AsType[*Failure](err); ok && f.busy {
		return false
	}
	problem, isKnown := errors.AsType[Problem](err)
	return err != nil && !isAboutObject(err) && (!isKnown || problem == ErrUnreachable)
}
