package undo

import (
	"errors"
	"slices"
)

const (
	aheadAfter = 8         // so many saved pieces before a write show that its writer goes along the volume
	aheadBy    = 15        // so many pieces are then saved ahead
	aheadBelow = 4 * Piece // for writes of this size the bytes cost more than the flush, so nothing is saved ahead
)

// errAheadUnread ends a claim that saves ahead, if one of its blocks cannot be read.
var errAheadUnread = errors.New("undo: a block cannot be read while saving ahead")

// Ahead returns the range that will probably be written after r, because r continues a run of short writes, as in the
// log of a database. Otherwise the range is empty. Ahead takes no lock.
func (l *Logs) Ahead(r Range) Range {
	s, last := l.kept.Load(), (r.Off+r.Len-1)/Piece
	if s == nil || r.Len >= aheadBelow || s.has(uint32(last)) || l.aheadFailed.Load() {
		return Range{}
	}
	if from := r.Off/Piece - aheadAfter; from < 0 || !s.hasAll(from*Piece, aheadAfter*Piece) {
		return Range{}
	}
	off := (last + 1) * Piece
	return Range{off, max(0, min(aheadBy*Piece, l.opt.Live.Size()-off))}
}

// KeepAhead is like Keep. With the same flush it also saves the old bytes of ahead, if it can. The ranges of list do
// not depend on that (DESIGN.md, "Saving ahead").
func (l *Logs) KeepAhead(ahead Range, list ...Range) error {
	if ahead.Len > 0 {
		if err := l.tryAhead(append(slices.Clip(list), ahead)); err != nil {
			l.aheadFailed.Store(true)
		}
	}
	return l.Keep(list...) // It has nothing to do, unless the attempt has failed or others are saving some pieces.
}

// tryAhead saves those pieces of the ranges that nobody else is saving, if they fit into one run.
func (l *Logs) tryAhead(list []Range) error {
	pieces := int64(0)
	for _, r := range list {
		pieces += (r.Off+r.Len-1)/Piece - r.Off/Piece + 1
	}
	if pieces > maxKeep {
		return nil
	}
	k, _, err := l.claim(list)
	if k == nil {
		return err
	}
	k.ahead = true
	if err := l.readOld(k); err != nil {
		return err
	}
	return l.append(k)
}
