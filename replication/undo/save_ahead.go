package undo

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
)

// errAheadUnread ends a claim that saves ahead, if one of its blocks cannot be read.
var errAheadUnread = errors.New("undo: a block cannot be read while saving ahead")

// SaveAhead does the copy-on-write for ranges that no write needs yet (DESIGN.md, "Saving ahead"). Unlike Save, it
// leaves out the chunks that others are saving, and never records a block as lost. It does nothing between the prunings
// of a rollback, and after an error it does nothing until the next snapshot point.
func (l *Logs) SaveAhead(list ...Range) error {
	if l.isRollingBack.Load() || l.hasAheadFailed.Load() {
		return nil
	}

	err := inClaims(list, l.saveAhead)
	if err != nil {
		l.hasAheadFailed.Store(true)
	}

	return err
}

// saveAhead is SaveAhead for ranges with at most maxClaimChunks chunks together.
func (l *Logs) saveAhead(list []Range) error {
	k, _, err := l.claimChunks(list)
	if k == nil {
		return err
	}

	k.ahead = true
	if err := l.readOld(k); err != nil {
		return err
	}

	return l.appendClaim(k)
}

// skipHoles is given the sorted entries of a claim. It moves those of holes to the end, and completes them. It returns
// the others, which have to be read. The claim keeps writes away, so a chunk that is a hole now was one at the point.
func skipHoles(v Live, list []entry) (toRead []entry) {
	sparse, ok := v.(Sparse)
	if !ok {
		return list
	}

	var zero [1]entry
	sumChunks(zero[:], zeros()[:Chunk], nil)

	var holes []entry
	toRead = list[:0]

	for _, run := range rangesOf(list) {
		data, err := sparse.DataIn(Range{Off: run.Off, Len: max(0, min(run.End(), v.Size())-run.Off)})

		for chunk := range chunksIn(run) {
			if err != nil || block.Overlaps(data, Range{Off: int64(chunk) * Chunk, Len: Chunk}) {
				toRead = append(toRead, entry{chunk: chunk})
			} else {
				zero[0].chunk = chunk
				holes = append(holes, zero[0])
			}
		}
	}

	copy(list[len(toRead):], holes)

	return slices.Clip(toRead)
}

// rangesOf returns the runs of adjacent chunks in a list of entries.
func rangesOf(list []entry) (runs []Range) {
	for _, e := range list {
		runs = append(runs, Range{Off: int64(e.chunk) * Chunk, Len: Chunk})
	}

	return block.Union(runs)
}
