package share

import (
	"context"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// ErrNoSpace is returned if a share has no space for its own file tree, which each snapshot contains.
var ErrNoSpace = fault.New(fault.Conflict, "the share has too little free space for a snapshot",
	"delete files, or make the share larger with pmsapp share resize")

// errTooManyChanges means that more has changed in the tree than the reserved space can hold. The next attempt may
// succeed.
var errTooManyChanges = errors.New("share: too many files were changed at the moment of the snapshot")

// maxParts is the largest number of separate ranges of the volume over which the image of a file tree may be spread
// without an index (catalog.MaxImageParts).
const maxParts = 256

// treeSpaceStep is the smallest amount of space, in bytes, that is reserved at a time for the image of a file tree. If
// a 16th of the share's free space is less, that is the smallest amount instead.
const treeSpaceStep = 4 << 20

// SnapshotIO is the block.Request.Owner of the requests that save the file tree for a snapshot. They do not count as
// I/O of hosts.
type SnapshotIO struct{}

// treeSpace is the space of the volume in which a PendingSnapshot saves the file tree. It implements io.WriterAt.
type treeSpace struct {
	s      *Share
	ctx    context.Context     // when it ends, nothing more is reserved or written
	parts  filetree.ImageParts // reserved for this leader
	closed bool                // no more space can be reserved
}

func (r *treeSpace) size() int64 { return r.parts.Size() }

// partsToList returns what the catalog has to list for a finished image. If the image has too many parts for that, it
// writes their index behind the image.
func (r *treeSpace) partsToList(imageSize int64) (filetree.ImageParts, error) {
	parts := r.parts.Slice(0, imageSize)
	if len(parts) <= maxParts {
		return parts, nil
	}

	index, err := parts.EncodeIndex()
	if err != nil {
		return nil, err
	}
	if _, err := r.WriteAt(index, imageSize); err != nil {
		return nil, err
	}

	return r.parts.Slice(imageSize, int64(len(index))), nil
}

// WriteAt writes a part of the image, and returns when it is durable on every in-sync member.
func (r *treeSpace) WriteAt(p []byte, off int64) (int, error) {
	if err := r.reserve(off + int64(len(p))); err != nil {
		return 0, err
	}
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	pin := r.s.pins.enter() // Close waits for these writes.
	defer r.s.pins.leave(pin)
	var reqs []*block.Request
	for _, x := range r.parts.Slice(off, int64(len(p))) {
		reqs = append(reqs, &block.Request{Op: block.Write, Off: x.Vol, Len: x.Len, Data: p[x.File:][:x.Len],
			FUA: true, Owner: SnapshotIO{}})
	}
	if err := r.s.submitAndWait(reqs); err != nil {
		return 0, err
	}
	return len(p), nil
}

// reserve grows the space to at least size bytes.
func (r *treeSpace) reserve(size int64) error {
	size = roundUp(size)
	if size <= r.size() {
		return nil
	}
	if r.closed {
		return errTooManyChanges
	}

	wait := r.s.newSpaceWaiter()
	for {
		made, before := r.s.spaceFreed.wait(), r.size()
		if err := r.reserveMore(size - before); err != nil || size <= r.size() {
			return err
		}

		if r.size() > before { // Small pieces take many steps.
			wait.extend()
			continue
		}

		t, err := r.s.tree()
		if err != nil {
			return err
		}
		if _, _, freed := t.Space(); freed == 0 && len(t.Orphans(1)) == 0 {
			return r.noSpaceError(t)
		}

		err = wait.await(r.ctx, made)
		if errors.Is(err, nfs3.ErrNoSpace) {
			return r.noSpaceError(t)
		}
		if err != nil {
			return err
		}
	}
}

// noSpaceError returns ErrNoSpace with the needed and the free space in its message.
func (r *treeSpace) noSpaceError(t *filetree.Tree) error {
	free, ahead, freed := t.Space()
	return fault.Because(ErrNoSpace, "the share has too little free space for a snapshot, which also contains the "+
		"list of all files: up to %d KiB are needed, and %d KiB are free", t.ImageSize()>>10, (free+ahead+freed)>>10)
}

// reserveMore reserves up to n bytes. It prefers free space. If there is none, it takes zeroed space that was
// reserved or preallocated for writes to files.
func (r *treeSpace) reserveMore(n int64) error {
	s := r.s
	if err := s.refill.lock(r.ctx, s.ctx); err != nil {
		return err
	}
	defer s.refill.unlock()
	t, err := s.tree()
	if err != nil {
		return err
	}
	free, _, _ := t.Space()
	spans := longestFreeSpans(t, max(n, min(treeSpaceStep, roundUp(free/16))), maxCommitSpans)
	if len(spans) > 0 {
		if _, err := s.commitOps(r.ctx, filetree.Op{Kind: filetree.Ahead, Spans: spans}); err != nil {
			return err
		}

		r.add(spans)
		return nil
	}

	for n > 0 {
		x, ok := s.largeArea.take(n, 0)
		if !ok {
			x, ok = s.zeroed.take(n, 0)
		}
		if !ok {
			kept := s.preallocated.reclaim(n)
			if len(kept) == 0 {
				return nil
			}
			s.giveBack(kept...)
			continue
		}
		n -= r.add([]filetree.Span{x})
	}
	return nil
}

// add adds spans to the space, and returns their size in bytes.
func (r *treeSpace) add(spans []filetree.Span) (n int64) {
	for _, x := range spans {
		r.parts = append(r.parts, filetree.Span{File: r.size(), Vol: x.Vol, Len: x.Len})
		n += x.Len
	}
	r.s.treeSpaceBytes.Add(n)
	return n
}

// release gives the space of the image back to the share, which zeroes it before it is reused.
func (r *treeSpace) release() {
	r.s.releaseSpans(r.parts)
	r.s.treeSpaceBytes.Add(-r.size()) // From now on, writes that find no space do not wait for it any more.
	r.s.spaceFreed.broadcast()        // Those that wait look again.
	r.parts, r.closed = nil, true
}

// longestFreeSpans returns free spans with a total of n bytes, or less if there are no more. It takes as few spans as
// possible, and not more than `most`.
func longestFreeSpans(t *filetree.Tree, n int64, most int) []filetree.Span {
	var all []filetree.Span
	var shortest int64 // a span must be longer than this to displace another
	byLen := func(a, b filetree.Span) int { return int(min(max(b.Len-a.Len, -1), 1)) }
	for from := int64(0); ; {
		some := t.Free(from, maxChoice)
		for _, x := range some {
			if x.Len >= n {
				return []filetree.Span{{Vol: x.Vol, Len: n}}
			}
		}

		for _, x := range some {
			if x.Len > shortest {
				all = append(all, x)
			}
		}

		slices.SortFunc(all, byLen)
		if len(all) > most {
			all, shortest = all[:most], all[most].Len
		}

		if len(some) < maxChoice {
			return firstBytes(all, n)
		}
		from = some[maxChoice-1].Vol + some[maxChoice-1].Len
	}
}
