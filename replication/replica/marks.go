package replica

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// marks is the map of a replica in memory: it says which regions are active, that is, have a mark because they were
// written to (invariant 12). It is pure; replica.go writes it to the disk. Memory is only taken for blocks of the map
// in which a region is active or being written: 18 bytes for each region of the block.
type marks struct {
	regions uint32 // how many regions the replica has
	blocks  []markBlock
	changed []uint32                  // the blocks of the map that differ from what was written to the disk last
	active  int                       // how many regions are active
	maps    [peer.MaxAbsent]missedMap // the missed maps of absent replicas (missed.go)
}

type markBlock struct {
	// seqs has the number of each region's newest mark; 0 if the region is clean. It is nil if all regions are clean
	// and none is being written.
	seqs []peer.Seq
	// kept has the numbers of the marks that are certainly on the disk, whatever write of the block is under way. A
	// write that finds its mark here needs no flush of the map.
	kept    []peer.Seq
	writing []uint16 // how many writes to each region are in progress
	high    peer.Seq // the highest number that a mark of the block has ever had
	durable peer.Seq // the highest peer.Command.Durable that came with a mark or a Clear
	count   uint64   // the number of the last write of the block to the disk
	next    uint64   // the number of the next write, if it is not count+1
	active  uint16   // how many regions are active
	busy    uint32   // the sum of writing
	changed bool     // the block differs from what was written to the disk last
	// missed has the regions that absent replicas have missed; nil if there are none. Each missed map in use has all
	// active regions.
	missed *missedBits
}

func newMarks(regions uint32) *marks {
	return &marks{regions: regions, blocks: make([]markBlock, (regions+perBlock-1)/perBlock)}
}

func regionsOf(s peer.Spec) uint32 { return uint32((s.Size + s.Region - 1) / s.Region) }

// mapSize returns the size of the map's file, in bytes.
func mapSize(s peer.Spec) int64 { return mapBlocks(s) + 2*blockSize }

// begin notes that the regions from first to last are about to be written. If it returns true, the map has to be
// flushed first. When the write has ended, whether or not it has failed, the caller calls end.
func (m *marks) begin(first, last uint32, seq, durable peer.Seq) (flush bool) {
	for r := first; r <= last; r++ {
		n := r / perBlock
		b, i := &m.blocks[n], r%perBlock
		if b.seqs == nil {
			b.seqs, b.kept, b.writing = make([]peer.Seq, perBlock), make([]peer.Seq, perBlock), make([]uint16, perBlock)
		}
		b.writing[i]++
		b.busy++
		if b.kept[i] >= seq {
			continue
		}
		flush = true
		if b.seqs[i] >= seq {
			continue // another write has made this mark, which is on its way to the disk
		}
		if b.seqs[i] == 0 {
			m.active++
			b.active++
			m.miss(b, i)
		}
		b.seqs[i] = seq
		b.high, b.durable = max(b.high, seq), max(b.durable, durable)
		m.change(n)
	}
	return flush
}

// isMarked tells whether each of the regions from first to last certainly has a mark on the disk, of whatever number.
func (m *marks) isMarked(first, last uint32) bool { return m.isKept(first, last, 1) }

// isKept tells whether these marks have at least the number seq. Then begin needs no flush of the map.
func (m *marks) isKept(first, last uint32, seq peer.Seq) bool {
	for r := first; r <= last; r++ {
		if b := &m.blocks[r/perBlock]; b.kept == nil || b.kept[r%perBlock] < seq {
			return false
		}
	}
	return true
}

func (m *marks) change(n uint32) {
	if !m.blocks[n].changed {
		m.blocks[n].changed = true
		m.changed = append(m.changed, n)
	}
}

func (m *marks) end(first, last uint32) {
	for r := first; r <= last; r++ {
		b := &m.blocks[r/perBlock]
		b.writing[r%perBlock]--
		b.busy--
	}
}

// clearable tells whether clear would make a region clean.
func (m *marks) clearable(c peer.RegionSeq) bool {
	if c.Region >= m.regions {
		return false
	}
	b, i := &m.blocks[c.Region/perBlock], c.Region%perBlock
	return b.seqs != nil && b.writing[i] == 0 && b.seqs[i] != 0 && b.seqs[i] <= c.Seq
}

// clear removes the marks of regions. It leaves out a region that is being written, or whose mark has a higher number
// than the list says. A mark is also evidence that the other members had it durably. When the mark goes, the number
// durable takes its place as evidence, in the same write.
func (m *marks) clear(list []peer.RegionSeq, durable peer.Seq) (flush bool) {
	for _, c := range list {
		if !m.clearable(c) {
			continue
		}
		n := c.Region / perBlock
		b, i := &m.blocks[n], c.Region%perBlock
		// From now on any write of the block may remove the mark from the disk, so the next command must not rely on
		// it.
		b.seqs[i], b.kept[i] = 0, 0
		b.durable = max(b.durable, durable)
		b.active--
		m.active--
		m.change(n)
		flush = true
	}
	return flush
}

// list returns the active regions, with the numbers of their marks.
func (m *marks) list() (out []peer.RegionSeq) {
	for n := range m.blocks {
		if m.blocks[n].active == 0 {
			continue
		}
		for i, s := range m.blocks[n].seqs {
			if s != 0 {
				out = append(out, peer.RegionSeq{Region: uint32(n*perBlock + i), Seq: s})
			}
		}
	}
	return out
}

// highest returns the highest number of a mark that was ever recorded, and the highest value of peer.Command.Durable.
func (m *marks) highest() (seq, durable peer.Seq) {
	for i := range m.blocks {
		seq, durable = max(seq, m.blocks[i].high), max(durable, m.blocks[i].durable)
	}
	return seq, durable
}

// markWrite is a write of one block of the map to the disk.
type markWrite struct {
	block uint32     // the number of the block
	at    int64      // the offset in the map's file
	bytes []byte     // from block.Get
	seqs  []peer.Seq // the numbers of the marks that are written
}

// take returns the writes that bring the map on the disk up to date. They must be durable before take is called again.
func (m *marks) take() (out []markWrite) {
	for _, n := range m.changed {
		b := &m.blocks[n]
		b.changed = false
		prev := b.count
		b.count = max(b.next, b.count+1)
		w := markWrite{block: n, at: slotAt(n, b.count), bytes: block.Get(blockSize),
			seqs: append([]peer.Seq(nil), b.seqs...)}
		s := mapState{count: b.count, prev: prev, high: b.high, durable: b.durable, seqs: w.seqs, gens: m.gens()}
		if b.missed != nil {
			s.missed = *b.missed
		}
		encodeMap(w.bytes, n, s)
		out = append(out, w)
	}
	m.changed = m.changed[:0]
	return out
}

// wrote notes that the writes that take has returned are durable.
func (m *marks) wrote(list []markWrite) {
	for _, w := range list {
		b := &m.blocks[w.block]
		for i, s := range w.seqs {
			// The region may have been cleared meanwhile, and marked again with a lower number. Then the next write of
			// the block puts that on the disk, so only the lower number counts.
			b.kept[i] = min(s, b.seqs[i])
		}
		block.Put(w.bytes)
		if b.active == 0 && b.busy == 0 && !b.changed {
			b.seqs, b.kept, b.writing = nil, nil, nil
		}
	}
}

// load reads block number index of the map from its two slots.
func (m *marks) load(index uint32, slots [2][]byte) error {
	s, err := readMap(index, slots)
	if err != nil {
		return err
	}
	b := markBlock{count: s.count, next: s.next, high: s.high, durable: s.durable}
	for i, q := range s.seqs {
		if q == 0 {
			continue
		}
		if index*perBlock+uint32(i) >= m.regions {
			return fmt.Errorf("%w: a mark for a region beyond the end of the volume", ErrDamaged)
		}
		b.active++
	}
	if b.active > 0 {
		b.seqs, b.kept, b.writing = s.seqs, append([]peer.Seq(nil), s.seqs...), make([]uint16, perBlock)
		m.active += int(b.active)
	}
	m.blocks[index] = b
	m.loadMissed(index, &s)
	return nil
}
