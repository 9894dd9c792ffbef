package model

import "github.com/pmsapp/pmsapp/replication/peer"

// blockSet has a bit for each block of a region. So the model's regions have at most 256 KiB.
type blockSet uint64

const (
	blockSize          = 4096
	allBlocks blockSet = 1<<64 - 1
)

// NoteWrite notes that n bytes at off are written, in regions that are active. The parameter region is the size of a
// region, in bytes.
func (r *MissedRecords) NoteWrite(off, n, region int64) {
	for at := off / blockSize * blockSize; at < off+n; at += blockSize {
		r.written[uint32(at/region)] |= 1 << (at % region / blockSize)
	}
}

// NoteClean notes that a region's write-intent bit is cleared.
func (r *MissedRecords) NoteClean(g uint32) {
	if r.inherited[g] {
		r.written[g] = allBlocks
	}
	for _, m := range r.missed {
		if blocks, is := m[g]; is {
			m[g] = blocks | r.written[g]
		}
	}
	delete(r.written, g)
	delete(r.inherited, g)
}

// NoteStop notes that the replica has stopped in order. It keeps the written blocks of its active regions, but no
// longer vouches for them in the out-of-sync bitmap of another replica.
func (r *MissedRecords) NoteStop(active map[uint32]peer.Seq) {
	for g := range active {
		r.inherited[g] = true
	}
}

// NoteCrash notes that the replica has lost its memory, so that all blocks of the active regions count as written.
func (r *MissedRecords) NoteCrash(active map[uint32]peer.Seq) {
	clear(r.written)
	for g := range active {
		r.written[g] = allBlocks
	}
}

// KnowsWritten reports whether the replica knows of some blocks of an active region that they were not written.
func (r *MissedRecords) KnowsWritten(g uint32) bool { return r.written[g] != allBlocks }

// ReadMissedBlocks answers peer.ReadMissedBlocks, with one extent for each block. Its parameters are those of
// ReadMissed.
func (r *MissedRecords) ReadMissedBlocks(c *peer.Command, region, size int64, active map[uint32]peer.Seq) (
	out []peer.Extent, err error) {
	regions, err := r.ReadMissed(c, region, size, active)
	for _, x := range regions {
		g, of := uint32(x.Off/region), c.Others[0].ID.Birth
		blocks := r.written[g]
		if r.inherited[g] && !of.IsZero() {
			blocks = allBlocks
		}
		for birth, m := range r.missed {
			if birth == of || of.IsZero() {
				blocks |= m[g]
			}
		}
		end := min(x.Off+x.Len, c.Off+c.Len)
		for at := x.Off; at < end; at += blockSize {
			if blocks&(1<<((at-x.Off)/blockSize)) != 0 {
				out = append(out, peer.Extent{Off: at, Len: min(blockSize, end-at)})
			}
		}
	}
	return out, err
}
