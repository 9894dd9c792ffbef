package poolfs

import (
	"slices"
	"strings"
)

// snapshot is the metadata as it was at one moment, to be read as the ops of a checkpoint. It shares the pages of the
// files with the metadata, and needs no lock.
type snapshot struct {
	nodes    []nodeSnapshot // what is still to be encoded
	isSorted bool           // directories come before what is in them
	page     int            // how many pages of nodes[0] are encoded; -1: its opCreate is not either
	buffer   []byte         // encoded ops
	taken    int            // how many bytes of buffer read has returned
}

type nodeSnapshot struct {
	create op
	pages  []*page
}

// checkpointSize returns how many bytes the ops of a snapshot would have now.
func (s *metadata) checkpointSize() int { return int(s.names) + s.runs*mapOpSize }

// snapshot returns a snapshot. Its work grows with the number of files and of pages, but not with that of units.
func (s *metadata) snapshot() *snapshot {
	all := make([]nodeSnapshot, 0, len(s.nodes))
	for _, n := range s.nodes {
		if n.id == rootID {
			continue
		}
		for _, p := range n.pages {
			if p != nil {
				p.shared.Store(true)
			}
		}
		create := op{kind: opCreate, id: n.id, parent: n.parent, name: n.name, dir: n.dir(), size: n.size}
		all = append(all, nodeSnapshot{create, slices.Clone(n.pages)})
	}
	return &snapshot{nodes: all, page: -1}
}

// read returns the next n bytes of the ops, or fewer at their end. They are valid until the next call.
func (s *snapshot) read(n int) []byte {
	if !s.isSorted {
		s.nodes, s.isSorted = parentsFirst(s.nodes), true
	}
	s.buffer = s.buffer[:copy(s.buffer, s.buffer[s.taken:])]
	for len(s.buffer) < n && len(s.nodes) > 0 {
		s.encodeNext()
	}
	s.taken = min(n, len(s.buffer))
	return s.buffer[:s.taken]
}

// encodeNext encodes the next name or page, and lets go of it.
func (s *snapshot) encodeNext() {
	n := &s.nodes[0]
	if s.page < 0 {
		s.buffer = n.create.append(s.buffer)
	} else if p := n.pages[s.page]; p != nil {
		o := op{kind: opMap, id: n.create.id}
		p.eachRun(func(i uint32, run span) {
			o.unit, o.at, o.count = uint32(s.page)*unitsPerPage+i, run.first, run.count
			s.buffer = o.append(s.buffer)
		})
		p.shared.Store(false)
		n.pages[s.page] = nil
	}
	if s.page++; s.page == len(n.pages) {
		s.nodes, s.page = s.nodes[1:], -1
	}
}

// parentsFirst returns the nodes in an order in which each directory comes before what is in it. The order depends only
// on the names, so equal metadata gives equal checkpoints.
func parentsFirst(all []nodeSnapshot) []nodeSnapshot {
	slices.SortFunc(all, func(a, b nodeSnapshot) int { return strings.Compare(a.create.name, b.create.name) })
	children := map[uint32][]nodeSnapshot{}
	for _, n := range all {
		children[n.create.parent] = append(children[n.create.parent], n)
	}
	sorted := append(all[:0], children[rootID]...)
	for i := 0; i < len(sorted); i++ {
		sorted = append(sorted, children[sorted[i].create.id]...)
	}
	return sorted
}
