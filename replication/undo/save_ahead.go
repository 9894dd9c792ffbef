package undo

import (
	"errors"
	"slices"
	"sync/atomic"
)

const (
	streamMinChunks = 8  // a host that has written so many chunks in a row will probably go on
	saveAheadChunks = 15 // how many chunks after such a write get their copy-on-write in advance
	// For writes of saveAheadMaxWrite bytes or more, copying the old bytes costs more than the flush, so nothing is
	// saved ahead.
	saveAheadMaxWrite = 4 * Chunk
)

// errAheadUnread ends a claim that saves ahead, if one of its blocks cannot be read.
var errAheadUnread = errors.New("undo: a block cannot be read while saving ahead")

// streamDetector detects sequential streams of writes. Its result is only a hint, so races between writes do no harm.
type streamDetector struct {
	failed atomic.Bool // saving ahead has failed
	// ends has chunks that were written lately, indexed by the lowest bits of their numbers. The upper half of an
	// element is the chunk, and the lower half says how many chunks were written in a row up to it.
	ends [256]atomic.Uint64
}

// length returns the length, in chunks, of the sequential stream that ends at a chunk.
func (s *streamDetector) length(chunk uint32) uint32 {
	if e := s.ends[uint8(chunk)].Load(); uint32(e>>32) == chunk {
		return uint32(e)
	}
	return 0
}

// note records a write, and returns the length of the stream that it continues or begins.
func (s *streamDetector) note(first, last uint32) uint32 {
	n := max(s.length(first), s.length(first-1)+1) + last - first
	s.ends[uint8(last)].Store(uint64(last)<<32 | uint64(n))
	return n
}

func (s *streamDetector) reset() {
	s.failed.Store(false)
	for i := range s.ends {
		s.ends[i].Store(0)
	}
}

// AheadRange has to be called for each write of a host. It predicts the range that will be written next, so that
// SaveAhead can do its copy-on-write early. The result is empty unless r needs copy-on-write and continues a sequential
// stream of short writes, such as a database's write-ahead log. AheadRange takes no lock.
func (l *Logs) AheadRange(r Range) Range {
	s, last := l.saved.Load(), (r.Off+r.Len-1)/Chunk
	if s == nil {
		return Range{}
	}
	length := l.streams.note(uint32(r.Off/Chunk), uint32(last))
	if length <= streamMinChunks || r.Len >= saveAheadMaxWrite || s.has(uint32(last)) || l.streams.failed.Load() {
		return Range{}
	}
	off := (last + 1) * Chunk
	return Range{Off: off, Len: max(0, min(saveAheadChunks*Chunk, l.opt.Live.Size()-off))}
}

// SaveAhead does the copy-on-write for the ranges in list, as Save does. With the same flush it tries to save the range
// in the parameter ahead, which AheadRange has predicted. A failure for the predicted range does not affect the ranges
// in list (DESIGN.md, "Saving ahead").
func (l *Logs) SaveAhead(ahead Range, list ...Range) error {
	if ahead.Len > 0 && !l.isRollingBack.Load() {
		if err := l.trySaveAhead(append(slices.Clip(list), ahead)); err != nil {
			l.streams.failed.Store(true)
		}
	}
	return l.Save(list...) // It has nothing to do, unless the attempt has failed or others are saving some chunks.
}

// trySaveAhead saves those chunks of the ranges that nobody else is saving, if they fit into one run.
func (l *Logs) trySaveAhead(list []Range) error {
	chunks := int64(0)
	for _, r := range list {
		chunks += (r.Off+r.Len-1)/Chunk - r.Off/Chunk + 1
	}
	if chunks > maxClaimChunks {
		return nil
	}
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
