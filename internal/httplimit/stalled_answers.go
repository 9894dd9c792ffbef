package httplimit

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// An answer is stalled if its client has not taken answerPiece bytes within stallGrace. That is shorter than
	// maxReserveWait, so a call that waits behind stalled answers gets their memory.
	answerPiece = 32 << 10
	stallGrace  = 10 * time.Second
	// stallCheckPause is how often a waiting call looks for stalled answers.
	stallCheckPause = time.Second
)

// answerWriter notes since when a write has been waiting for the client.
type answerWriter struct {
	http.ResponseWriter
	writingSince atomic.Pointer[time.Time] // nil: no write is under way
}

// answerKey is the context key of a request's *answerWriter.
type answerKey struct{}

func watchingAnswers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := &answerWriter{ResponseWriter: w}
		next.ServeHTTP(answer, r.WithContext(context.WithValue(r.Context(), answerKey{}, answer)))
	})
}

// Unwrap is for http.ResponseController.
func (w *answerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *answerWriter) Write(b []byte) (written int, err error) {
	defer w.writingSince.Store(nil)

	for {
		w.writingSince.Store(new(time.Now()))

		n, err := w.ResponseWriter.Write(b[written:min(written+answerPiece, len(b))])
		written += n
		if err != nil || written == len(b) {
			return written, err
		}
	}
}

// FlushError is for http.ResponseController.
func (w *answerWriter) FlushError() error {
	w.writingSince.Store(new(time.Now()))
	defer w.writingSince.Store(nil)

	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w *answerWriter) isStalled() bool {
	since := w.writingSince.Load()

	return since != nil && time.Since(*since) >= stallGrace
}

// stalledRivals returns the connections that have to be closed for a waiting reservation to fit. It spares small
// stalled answers before large ones, and all of them if their memory would not be enough.
func (b *budget) stalledRivals(waiting *reservation) (rivals []*conn) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if _, isGranted := b.granted[waiting]; isGranted {
		return nil
	}

	stalled := slices.DeleteFunc(slices.Collect(maps.Keys(b.granted)), func(r *reservation) bool {
		return !r.answer.isStalled()
	})
	slices.SortFunc(stalled, func(x, y *reservation) int { return cmp.Compare(x.size, y.size) })

	// Suppose that all of them were gone. Then spare each one beside which the call still fits.
	total, own := b.total, b.bySource[waiting.source]
	ownPart := func(r *reservation) int64 {
		if r.source != waiting.source {
			return 0
		}

		return r.size
	}

	for _, r := range stalled {
		total, own = total-r.size, own-ownPart(r)
	}
	if !waiting.fits(total, own) {
		return nil
	}

	for _, r := range stalled {
		if waiting.fits(total+r.size, own+ownPart(r)) {
			total, own = total+r.size, own+ownPart(r)
		} else {
			rivals = append(rivals, r.conn)
		}
	}

	return rivals
}
