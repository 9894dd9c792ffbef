package checksum

import (
	"sync"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// lostHints has the leaves that had hints when their write failed. Their blocks are read without verification from
// then on, so each of them counts in Table.accepting until a reader has made that durable.
type lostHints struct {
	mu     sync.Mutex
	leaves []peer.Extent
}

// loseLeaf records that all checksums of leaf number i are unknown, because it cannot be written. Otherwise a replay
// would bring back checksums that this process no longer keeps up to date. The caller holds the leaf's lock.
func (s *Table) loseLeaf(i int64) {
	var unknown leaf
	unknown.setUnknown(allBlocks)
	s.recordRead(leafPart{i, 0, leafSums}, &unknown.sums)

	if state := s.stateOf(i); state.hints.isEmpty() {
		return
	}

	blocks := peer.Extent{Off: i * LeafSpan, Len: min(LeafSpan, s.size-i*LeafSpan)}

	s.lostHints.mu.Lock()
	defer s.lostHints.mu.Unlock()

	s.accepting.Add(1)
	s.lostHints.leaves = append(s.lostHints.leaves, blocks)
}

// commitAcceptances makes all acceptances so far durable, and reports the leaves whose hints are lost.
func (s *Table) commitAcceptances() error {
	s.lostHints.mu.Lock()
	leaves := s.lostHints.leaves
	s.lostHints.leaves = nil
	s.lostHints.mu.Unlock()

	defer s.accepting.Add(-int32(len(leaves)))

	if len(leaves) > 0 {
		s.ReportUnverified(leaves)
	}

	return s.commit()
}
