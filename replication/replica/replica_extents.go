package replica

import (
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// dataExtents returns the parts of a range that have data in the replica itself. It also returns each block in a hole
// whose checksum is not that of zeros. The data of such a block was lost, and the caller detects that when it reads the
// block.
func (r *replica) dataExtents(off, end, grain, most int64) ([]peer.Extent, error) {
	out := newExtentList(end, grain, most)
	var has []peer.Extent
	var err error
	if f, ok := vfs.Unwrap(r.data).(vfs.Seeker); ok {
		has, err = vfs.SeekExtents(seekerFor(f, off, end), off, end, max(grain, sumBlock), out.maxLen)
	} else {
		has, err = r.data.Extents(off, end)
	}
	if err != nil {
		return nil, err
	}
	at := off
	for _, x := range has {
		if err = r.sums.EachLostBlock(at, x.Off, out.add); err != nil {
			return nil, err
		}
		if !out.add(x) {
			return out.list, nil
		}
		at = x.Off + x.Len
	}
	return out.list, r.sums.EachLostBlock(at, end, out.add)
}

// dataByChecksums returns the whole blocks of a range whose checksums show that they are not zeros. It is finer than
// the units of a block device, but misses data whose checksum is unknown.
func (r *replica) dataByChecksums(x peer.Extent) ([]peer.Extent, error) {
	out := newExtentList(x.End(), 0, 0)
	err := r.sums.EachLostBlock(x.Off, x.End(), out.add)

	return out.list, err
}

// maxProbedRange is the longest range, in bytes, whose holes are found block by block.
const maxProbedRange = 1 << 20

// seekerFor returns the quickest way to find the holes in a range. SEEK_HOLE walks to the next hole of the file,
// which may be gigabytes beyond the range. A share asks about thousands of short ranges after small files were deleted.
func seekerFor(f vfs.Seeker, off, end int64) vfs.Seeker {
	if end-off > maxProbedRange {
		return f
	}

	return probingSeeker{f, end}
}

// probingSeeker finds holes by asking for the data at each block, and takes the offset end for one.
type probingSeeker struct {
	vfs.Seeker
	end int64
}

func (p probingSeeker) NextHole(at int64) (int64, error) {
	for at = at/sumBlock*sumBlock + sumBlock; at < p.end; at += sumBlock {
		next, found, err := p.NextData(at)
		if err != nil || !found || next > at {
			return at, err
		}
	}

	return p.end, nil
}

// extentList is a list of extents with limited precision: it merges extents across short holes, and has a maximum
// length.
type extentList struct {
	list    []peer.Extent
	end     int64 // the end of the range that was asked about
	minHole int64 // holes of fewer bytes count as data
	maxLen  int   // how many extents the list may have
	full    bool  // the last extent reaches to the end, and no other is added
}

// newExtentList returns an empty list for a range that ends at end. Holes shorter than grain/2 bytes will count as
// data. The parameter most limits the number of extents; 0 means vfs.MaxExtents.
func newExtentList(end, grain, most int64) extentList {
	if most <= 0 || most > vfs.MaxExtents {
		most = vfs.MaxExtents
	}
	return extentList{end: end, minHole: max(grain/2, 1), maxLen: int(most)}
}

// add adds an extent to the end of the list. It returns false if the list is full.
func (j *extentList) add(x peer.Extent) bool {
	if j.full {
		return false
	}
	if n := len(j.list); n > 0 {
		if last := &j.list[n-1]; x.Off-last.Off-last.Len < j.minHole {
			last.Len = x.Off + x.Len - last.Off
			return true
		}
	}
	j.full = len(j.list)+1 >= j.maxLen
	if j.full {
		x.Len = j.end - x.Off
	}
	j.list = append(j.list, x)
	return !j.full
}
