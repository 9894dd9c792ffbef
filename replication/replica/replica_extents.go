package replica

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// seeker is a file that finds the next data, or the next hole, from an offset on. Seeking can skip small holes, so the
// cost of finding extents depends on the requested precision, and not on the fragmentation of the file. The result
// found is false if there is no data from the offset on.
type seeker interface {
	nextData(at int64) (next int64, found bool, err error)
	nextHole(at int64) (next int64, err error)
}

func (o *osFile) nextData(at int64) (int64, bool, error) {
	next, err := unix.Seek(int(o.f.Fd()), at, unix.SEEK_DATA)
	if errors.Is(err, syscall.ENXIO) {
		return 0, false, nil
	}
	return next, true, err
}

func (o *osFile) nextHole(at int64) (int64, error) {
	return unix.Seek(int(o.f.Fd()), at, unix.SEEK_HOLE)
}

// dataExtents returns the parts of a range that have data in the replica itself. It also returns each block in a hole
// whose checksum is not that of zeros. The data of such a block was lost, and the caller detects that when it reads the
// block.
func (r *replica) dataExtents(off, end, grain, most int64) ([]peer.Extent, error) {
	out := newExtentList(end, grain, most)
	var has []peer.Extent
	var err error
	if f, ok := untracked(r.data).(seeker); ok {
		has, err = seekExtents(f, off, end, max(grain, sumBlock), out.maxLen)
	} else {
		has, err = r.data.extents(off, end)
	}
	if err != nil {
		return nil, err
	}
	at := off
	for _, x := range has {
		if err = r.sums.eachLostBlock(at, x.Off, out.add); err != nil {
			return nil, err
		}
		if !out.add(x) {
			return out.list, nil
		}
		at = x.Off + x.Len
	}
	return out.list, r.sums.eachLostBlock(at, end, out.add)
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
// data. The parameter most limits the number of extents; 0 means maxExtents.
func newExtentList(end, grain, most int64) extentList {
	if most <= 0 || most > maxExtents {
		most = maxExtents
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

// seekExtents returns the parts between off and end that have data. It may miss holes that are shorter than the
// parameter grain. It divides the range into cells of grain/2 bytes. Each hole of at least grain bytes contains a whole
// cell, so it is enough to look where cells begin. That takes two system calls for each cell, or for each extent if
// there are fewer of them.
func seekExtents(f seeker, off, end, grain int64, most int) (out []peer.Extent, err error) {
	cell := grain / 2
	at, found, err := f.nextData(off)
	for err == nil && found && at < end {
		from := max(off, at/512*512)
		if len(out) == most-1 {
			return append(out, peer.Extent{Off: from, Len: end - from}), nil
		}
		var to int64
		if to, at, found, err = seekEnd(f, at, end, cell); err == nil {
			out = append(out, peer.Extent{Off: from, Len: min(end, (to+511)/512*512) - from})
		}
	}
	return out, err
}

// seekEnd returns the end of the extent that begins at the given offset, and the beginning of the next extent, if one
// is found. Holes that are short compared with the parameter cell (in bytes) may count as part of the extent.
func seekEnd(f seeker, at, end, cell int64) (to, next int64, found bool, err error) {
	for next = at; ; {
		if to, err = f.nextHole(next); err != nil {
			return 0, 0, false, err
		}
		border := (to + cell - 1) / cell * cell
		if next, found, err = f.nextData(border); err != nil {
			return 0, 0, false, err
		}
		if found && next < end && next-border < cell {
			continue
		}
		if border > to && to < end { // is there more data before the cell's border?
			first, any, err := f.nextData(to)
			if err != nil {
				return 0, 0, false, err
			}
			if any && first < border {
				to = border
			}
		}
		return to, next, found, nil
	}
}

// eachLostBlock is given a hole of the data file, from off to end. It calls notify for each block there whose checksum
// is known and is not that of zeros: such a block had data, which was lost. It stops when notify returns false.
func (s *checksums) eachLostBlock(off, end int64, notify func(peer.Extent) bool) error {
	first, last := (off+sumBlock-1)/sumBlock, end/sumBlock
	if end == s.size {
		last = (end + sumBlock - 1) / sumBlock
	}
	if s.disabled.Load() || first >= last {
		return nil
	}
	from, to := first/leafSums, (last-1)/leafSums+1
	written := []peer.Extent{{Off: leafAt(from), Len: leafAt(to) - leafAt(from)}}
	if to-from > pageLeaves { // one page is read as quickly as the file is asked what was written
		var err error
		if written, err = s.f.extents(leafAt(from), leafAt(to)); err != nil {
			return err
		}
	}
	var leaves [pageLeaves]leaf
	for _, x := range written {
		for i := (x.Off - sumsHead) / leafSize; leafAt(i) < x.Off+x.Len; {
			n := min((i/pageLeaves+1)*pageLeaves, (x.Off+x.Len-sumsHead+leafSize-1)/leafSize) - i
			s.loadPage(i, leaves[:n])
			for k := range leaves[:n] {
				if !s.eachLostBlockInLeaf(i+int64(k), &leaves[k], first, last, notify) {
					return nil
				}
			}
			i += n
		}
	}
	return nil
}

// eachLostBlockInLeaf calls notify for each block of leaf i, within the indexes [first, last), whose checksum shows
// that it had data. It returns false as soon as notify does.
func (s *checksums) eachLostBlockInLeaf(i int64, l *leaf, first, last int64, notify func(peer.Extent) bool) bool {
	for b := max(first, i*leafSums); b < min(last, (i+1)*leafSums); b++ {
		if v := l[b-i*leafSums]; v == 0 || v == unknownSum {
			continue
		}
		if at := b * sumBlock; !notify(peer.Extent{Off: at, Len: min(sumBlock, s.size-at)}) {
			return false
		}
	}
	return true
}

// loadPage reads the leaves from number i on that share a page of the file. If the page cannot be read, the checksums
// are unknown.
func (s *checksums) loadPage(i int64, leaves []leaf) {
	b := block.Get(len(leaves) * leafSize)
	defer block.Put(b)
	m := s.lock(i)
	m.Lock()
	defer m.Unlock()
	if s.disabled.Load() {
		clear(b)
	} else if err := s.f.readAt(b, leafAt(i)); err != nil {
		s.disableIfLost(err)
		clear(b)
	}
	for k := range leaves {
		decodeLeaf(b[k*leafSize:(k+1)*leafSize], s.volume, i+int64(k), &leaves[k])
		leaves[k].setUnknown(s.unknown.of(i + int64(k)))
	}
}
