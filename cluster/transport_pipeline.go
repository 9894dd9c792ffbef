package cluster

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/gcstall"
)

// watchedPipeline is an AppendPipeline that inspects each response before it passes it on to Raft.
type watchedPipeline struct {
	raft.AppendPipeline
	t    *watchedTransport
	id   raft.ServerID
	out  chan raft.AppendFuture
	once sync.Once
	over chan struct{}

	// These describe the last request that was sent. Only Raft's sending goroutine uses them.
	commitIndex uint64
	sent        time.Time
}

// idleAppendInterval is how often a follower is told again of a commit index that has not moved.
const idleAppendInterval = 2 * time.Second

func newPipeline(t *watchedTransport, id raft.ServerID, p raft.AppendPipeline) *watchedPipeline {
	w := &watchedPipeline{AppendPipeline: p, t: t, id: id, out: make(chan raft.AppendFuture), over: make(chan struct{})}
	go w.run() // until Close
	return w
}

func (w *watchedPipeline) run() {
	in := w.AppendPipeline.Consumer()
	for {
		select {
		case <-w.over:
			return
		case f := <-in:
			w.t.updatePacer(w.id, f.Request().Entries, f.Start(), f.Error())
			if f.Error() != nil {
				f.Response().Success = false // Raft looks only at this, even if the response was decoded in part.
			} else if w.t.acceptResponse(w.id, f.Request(), f.Response()) != nil {
				w.Close()
				return
			}
			select {
			case w.out <- f:
			case <-w.over:
				return
			}
			if endsPipeline(f) {
				w.Close()
				return
			}
		}
	}
}

// endsPipeline tells whether Raft reads no more responses after this one. Raft stops reading after an error, a refusal
// or a response of a newer term. The caller must then close the pipeline, to avoid a deadlock. Raft itself closes it
// only after its sending goroutine has ended, but that goroutine may be blocked in a send, because nobody reads the
// responses any more.
func endsPipeline(f raft.AppendFuture) bool {
	return f.Error() != nil || !f.Response().Success || f.Response().Term > f.Request().Term
}

// AppendEntries sends as many of the entries as the link's batch limit allows (linkPacer).
func (w *watchedPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (
	raft.AppendFuture, error) {
	if w.t.steppedDown.Load() {
		return nil, errSteppedDown
	}

	if err := w.t.checkStillInTerm(args.Term); err != nil {
		return nil, err
	}

	if w.isRepetition(args) {
		return nil, nil // Raft ignores the future, and counts only a response as a contact.
	}

	gcstall.Wait() // A follower takes each request for a heartbeat.

	w.t.paces.to(w.id).limitBatch(args)
	began := time.Now()
	w.commitIndex, w.sent = args.LeaderCommitIndex, began

	f, err := w.AppendPipeline.AppendEntries(args, resp)
	if err != nil {
		w.t.updatePacer(w.id, args.Entries, began, err)
	}
	return f, err
}

// isRepetition tells whether a request would tell the follower nothing. Raft makes one after each CommitTimeout. It is
// still sent to a follower that has been silent for a while: its response may have to keep the lease, and a dead
// connection is replaced before it is needed.
func (w *watchedPipeline) isRepetition(args *raft.AppendEntriesRequest) bool {
	return len(args.Entries) == 0 && args.LeaderCommitIndex == w.commitIndex &&
		time.Since(w.sent) < idleAppendInterval && w.t.silentFor(w.id) < w.t.harmlessSilence
}

func (w *watchedPipeline) Consumer() <-chan raft.AppendFuture { return w.out }

// Close closes the pipeline and ends a send that is in progress.
func (w *watchedPipeline) Close() (err error) {
	w.once.Do(func() {
		close(w.over)
		err = w.AppendPipeline.Close()
	})
	return err
}
