package load

import "github.com/pmsapp/pmsapp/replication/undo"

// scatterStep is a prime, so stepping by it visits each chunk of a disk once.
const scatterStep = 1_000_003

// FreshPlaces gives each write a chunk of the undo log that no earlier one has had, so that all are first overwrites.
// In the zero value all chunks are fresh, as after a snapshot.
type FreshPlaces struct{ used int64 } // in bytes

// Next returns the offset for a write of a case, or false if the disk has no fresh place left.
func (p *FreshPlaces) Next(c Case, size int64) (off int64, ok bool) {
	length := int64(max(c.Bytes, undo.Chunk))
	if p.used+length > size {
		return 0, false
	}

	off = p.used
	if c.Random {
		off = p.used / length * scatterStep % (size / length) * length
	}

	p.used += length

	return off, true
}

// IsHalfUsed tells whether the disk should get a new snapshot before the next run.
func (p *FreshPlaces) IsHalfUsed(size int64) bool { return 2*p.used > size }
