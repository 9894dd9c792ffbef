package checksum

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// ErrMismatch is returned for data that does not match its checksums.
var ErrMismatch = errors.New("blocks differ from their checksums")

// Purpose says why blocks are read, and so what becomes of a suspect block: one that differs from its hint, and may
// have been written at the crash.
type Purpose uint8

// These are the purposes of a read.
const (
	Accept  Purpose = iota // Somebody may rely on the bytes. They durably get their checksum, and are reported.
	Inspect                // Nobody relies on the bytes, so nothing changes.
	Strict                 // A suspect block counts as a mismatch.
	Copy                   // The bytes are reported, but the block keeps its hint, and can still be repaired.
)

// Verify checks the blocks in data, which begin at block index first, against their stored checksums. An unknown
// checksum is computed from its block, and a hint that matches its block is trusted from now on.
func (s *Table) Verify(first int64, data []byte, why Purpose) error {
	if s.Offline != nil {
		return s.verifyReadOnly(first, data)
	}

	return s.verify(first, data, verification{why: why})
}

// VerifyHints is Verify for those blocks whose checksums are still hints. It needs no lock against writes: a write ends
// the hint of its block, so an earlier read of that block has no effect.
func (s *Table) VerifyHints(first int64, data []byte, why Purpose) error {
	return s.verify(first, data, verification{why: why, onlyHints: true})
}

// verification is the state of one call of verify.
type verification struct {
	why       Purpose
	onlyHints bool

	mismatches    int
	firstMismatch int64         // the index of a block
	unverified    []peer.Extent // the suspect blocks that are accepted or copied
	isAccepting   bool          // it is counted in Table.accepting
}

func (s *Table) verify(first int64, data []byte, v verification) error {
	var has summedBlocks
	hasMarked := false

	for len(data) > 0 {
		first, data = s.sumNextLeaf(&has, first, data)
		hasMarked = s.markUnwrittenSuspects(&has) || hasMarked
		s.checkLeaf(&has, &v)
	}

	// A mark has to outlast its proof. Copy-on-write ends that at once, also if another reader has just set the mark.
	if hasMarked || (v.mismatches > 0 && s.areHintsDurable) {
		_ = s.Sync() // A failure disables the file.
	}

	if v.isAccepting {
		defer s.accepting.Add(-1)
	}
	if len(v.unverified) > 0 {
		s.ReportUnverified(v.unverified)
	}

	// A block may match only because another reader has accepted it a moment ago.
	if v.why == Accept && s.accepting.Load() > 0 {
		if err := s.commitAcceptances(); err != nil {
			return err
		}
	}

	if v.mismatches > 0 {
		return fmt.Errorf("%w: %d of them, the first at %d", ErrMismatch, v.mismatches, v.firstMismatch*BlockSize)
	}

	return nil
}

// checkLeaf compares some blocks with their leaf.
func (s *Table) checkLeaf(has *summedBlocks, v *verification) {
	m := s.LeafLock(has.leaf)
	m.Lock()
	defer m.Unlock()

	var l leaf
	state, blank := s.loadWithState(has.leaf, &l)
	hasChanged := false

	var accepted blockSet
	for k := has.from; k < has.to; k++ {
		isHint, index := state.hints.has(k), has.leaf*leafSums+int64(k)

		switch {
		case !isHint && (v.onlyHints || l.sums[k] == has.sums[k]):
			continue
		case l.sums[k] == Unknown:
			l.sums[k] = has.sums[k]
		case has.matches(k, l.sums[k]):
			if !has.isHash && !isHint {
				continue
			}
			if has.isHash { // This converts a CRC.
				l.sums[k] = has.sums[k]
			}
		case !isHint, v.why == Strict:
			v.mismatches++
			if v.mismatches == 1 {
				v.firstMismatch = index
			}
			continue
		case v.why == Inspect:
			continue
		default:
			v.unverified = append(v.unverified, peer.Extent{Off: index * BlockSize, Len: s.BytesOf(index)})
			if v.why == Copy {
				continue
			}

			l.sums[k] = has.sums[k]
			accepted.add(k)
		}

		// A hint that matches is written again, too: after a failed flush it may be only in the page cache.
		state.dropHints(k, k+1)
		hasChanged = true
	}

	if hasChanged {
		s.storeChecked(has.leaf, &l, state, blank)
	}

	if !accepted.isEmpty() && !v.isAccepting {
		v.isAccepting = true
		s.accepting.Add(1)
	}
	for k := has.from; k < has.to && !accepted.isEmpty(); k++ {
		if accepted.has(k) {
			s.recordRead(leafPart{has.leaf, k, k + 1}, &l.sums)
		}
	}
}

// storeChecked stores a leaf that a read has changed. The caller holds the leaf's lock.
func (s *Table) storeChecked(i int64, l *leaf, state leafState, wasBlank bool) {
	if wasBlank && l.isEmpty() {
		s.setState(i, state.ofBlankLeaf())
		return
	}

	s.recent.Load().drop(s, i)
	s.store(i, l, state)
}

// OfflineChecks says how reads deal with checksums. It may be changed between reads.
type OfflineChecks struct {
	Unverified    func(peer.Extent) // is told of the blocks that have no current checksum
	AcceptCorrupt bool              // live blocks that differ from their checksums are returned as they are
}

// verifyReadOnly is like verify, but stores no checksum. One that may be out of date still vouches for a block that
// matches it, as most do after a power cut.
func (s *Table) verifyReadOnly(first int64, data []byte) error {
	var has summedBlocks
	var stored leaf

	for len(data) > 0 {
		first, data = s.sumNextLeaf(&has, first, data)

		_, lost := s.load(has.leaf, &stored)
		isLeafIntact := lost == nil && !s.disabled.Load()

		untrusted := s.stateOf(has.leaf).untrusted()
		stored.apply(s.offlineRecords[has.leaf], untrusted.without(stored.corrupt))

		trusted := stored
		trusted.setUnknown(untrusted)

		for k := has.from; k < has.to; k++ {
			index := has.leaf*leafSums + int64(k)

			switch {
			case has.matches(k, stored.sums[k]) || s.Offline.AcceptCorrupt:
			case trusted.sums[k] != Unknown:
				return fmt.Errorf("%w: the first at %d", ErrMismatch, index*BlockSize)
			case stored.sums[k] == Unknown && has.sums[k] == 0 && isLeafIntact: // the block was never written
			default:
				s.Offline.Unverified(peer.Extent{Off: index * BlockSize, Len: s.BytesOf(index)})
			}
		}
	}

	return nil
}
