package share

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// Limits for proposals.
const (
	proposers    = 1    // batches in progress at once; calls that come during a commit go into the next batch together
	maxQueued    = 1024 // waiting proposals
	maxBatch     = 512  // operations in a batch
	maxBytes     = 256 << 10
	batchWait    = time.Millisecond // how long a batch waits for further operations
	maxBatchWait = 4 * batchWait    // the longest wait, while further writes into holes keep arriving
)

// proposal is a list of operations that are applied in their order within one batch.
type proposal struct {
	ops     []filetree.Op
	joins   bool // it is a single Write, which may be joined with others for the same file
	results []filetree.Result
	err     error
	done    chan struct{}
}

// commitOps commits operations on the file tree to the catalog, and returns the result of the last one. If the tree
// refused that operation, the error is an nfs3.Status. After any other error the client must get no reply. If ctx ends
// before the operations are queued, they are dropped.
func (s *Share) commitOps(ctx context.Context, ops ...filetree.Op) (filetree.Result, error) {
	p, err := s.queueProposal(ctx, &proposal{ops: ops})
	if err != nil {
		return filetree.Result{}, err
	}
	return s.awaitProposal(p)
}

// queueProposal queues a proposal for the next batch. awaitProposal waits for its result.
func (s *Share) queueProposal(ctx context.Context, p *proposal) (*proposal, error) {
	p.done = make(chan struct{})
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	if !s.hasMetaSpace(p.ops) {
		return nil, s.afterConfirm(ctx, nfs3.ErrNoSpace)
	}
	select {
	case s.proposals <- p:
		return p, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-s.ctx.Done():
		return nil, context.Cause(s.ctx)
	}
}

func (s *Share) awaitProposal(p *proposal) (filetree.Result, error) {
	select {
	case <-p.done:
	case <-s.ctx.Done():
		return filetree.Result{}, context.Cause(s.ctx)
	}
	if p.err != nil {
		return filetree.Result{}, p.err
	}
	var r filetree.Result
	for _, r = range p.results {
		if r.Freed {
			s.wakeZeroer()
		}
	}
	if r.Status != filetree.OK {
		return r, nfs3.Status(r.Status)
	}
	return r, nil
}

// proposeLoop runs in a goroutine of its own. It commits all waiting proposals as one batch, so that many NFS calls
// share one Raft commit (group commit).
func (s *Share) proposeLoop() {
	var next *proposal // a proposal that did not fit into the last batch
	var before [2]int  // numbers of operations in the last two batches
	var holes int      // writes into holes that were in progress when the last batch was committed
	for {
		var b batch
		if next == nil {
			select {
			case next = <-s.proposals:
			case <-s.ctx.Done():
				return
			}
		}
		b.add(next)
		next = s.fillBatch(&b, max(before[0], before[1], holes))
		before = [2]int{before[1], b.n}
		if s.commits.lock(s.ctx, s.ctx) != nil {
			return
		}
		holes = s.commitBatch(b.all, b.n)
		s.commits.unlock()
		if s.ctx.Err() != nil {
			return // commitOps notices it, too.
		}
	}
}

// batch is a list of proposals that are committed together.
type batch struct {
	all  []*proposal
	n    int // ops
	size int // an upper bound of its size in bytes
}

// add adds a proposal. It returns false if the batch is full.
func (b *batch) add(p *proposal) bool {
	size := bytesOf(p)
	if len(b.all) > 0 && (b.n+len(p.ops) > maxBatch || b.size+size > maxBytes) {
		return false
	}
	b.all, b.n, b.size = append(b.all, p), b.n+len(p.ops), b.size+size
	return true
}

// fillBatch adds queued proposals to a batch, and those that arrive within batchWait, until the batch has as many
// operations as the parameter want says. Waiting pays off, because the clients that the last batches have answered will
// soon send their next calls, and a Raft commit costs much more than an additional operation in it. If calls come one
// at a time, fillBatch does not wait. Writes into holes often take longer than batchWait to arrive, so each arrival of
// such a write extends the wait, up to maxBatchWait. fillBatch returns a proposal that did not fit, or nil.
func (s *Share) fillBatch(b *batch, want int) *proposal {
	var late *time.Timer
	var end time.Time
	for {
		select {
		case p := <-s.proposals:
			if !b.add(p) {
				return p
			}
			continue
		default:
		}
		if b.n >= want {
			return nil
		}
		if late == nil {
			late = time.NewTimer(batchWait)
			defer late.Stop()
			end = time.Now().Add(maxBatchWait)
		}
		select {
		case p := <-s.proposals:
			if !b.add(p) {
				return p
			}
			if p.joins {
				late.Reset(min(batchWait, time.Until(end)))
			}
		case <-late.C:
			return nil
		case <-s.ctx.Done():
			return nil
		}
	}
}

// bytesOf returns an upper bound for the encoded size of a proposal.
func bytesOf(p *proposal) (n int) {
	for i := range p.ops {
		n += 256 + len(p.ops[i].Name) + len(p.ops[i].Name2) + 30*len(p.ops[i].Spans)
	}
	return n
}

// commitBatch commits n operations as one batch and reports the results to their proposals. It returns the number of
// writes into holes that are in progress. These are the writes that are answered now, those that wait for the next
// batch, and those whose data is being written.
func (s *Share) commitBatch(all []*proposal, n int) (holes int) {
	b := filetree.Batch{Ceil: s.times.ceiling()}
	var at []int // the index of each proposal's first operation in the batch
	b.Ops, at = mergeWrites(all, n)
	// Operations get their time stamps here, and not when they are queued. An operation that has waited while the share
	// was frozen for a snapshot is not in that snapshot, so its time must be later than the snapshot's
	// (PendingSnapshot.Thaw).
	for i := range b.Ops {
		b.Ops[i].Now = s.times.next()
	}
	// The batch with the operation filetree.Open must not raise the clock's ceiling. That operation advances the tree's
	// time beyond the ceiling that the former leader has committed. If the same batch raised the ceiling, the time
	// would jump beyond the new ceiling, too.
	if n > 0 && b.Ops[0].Kind == filetree.Open {
		b.Ceil = 0
	}
	results, err := s.cfg.Catalog.Propose(s.ctx, b)
	if err == nil && len(results) != len(b.Ops) {
		err = fmt.Errorf("share: the catalog returned %d results for %d operations", len(results), len(b.Ops))
	}
	if err != nil {
		s.end(err)
		err = context.Cause(s.ctx)
	} else {
		s.times.setCeiling(b.Ceil)
		if t := s.cfg.Catalog.Tree(); t != nil {
			// The tree's time can be ahead of this clock, if commands were applied in another order or a command of a
			// former leader came late.
			s.times.observe(t.Latest())
		}
	}
	holes = int(s.filling.Load())
	for i, p := range all {
		if p.err = err; err == nil {
			p.results = results[at[i] : at[i]+len(p.ops)]
		}
		close(p.done)
	}
	return holes
}
