package scsi

import (
	"encoding/binary"

	gotgt "github.com/gostor/gotgt/pkg/scsi"

	"github.com/pmsapp/pmsapp/internal/block"
)

// Limits of the commands that change many blocks with little data. Hosts learn them from VPD page B0h.
const (
	maxSame        = 16 << 20 // bytes of one WRITE SAME
	maxUnmap       = 1 << 20  // blocks of one UNMAP
	maxDescriptors = 256      // block descriptors of one UNMAP
	maxPattern     = 1 << 20
)

// patternLen returns the length in bytes of the buffer from which WRITE SAME writes.
func patternLen(st *luState) int64 { return min(maxPattern, int64(st.max<<st.shift)) }

// writeSame carries out WRITE SAME. If the block has only zeros, the range is zeroed, whether or not the UNMAP bit is
// set. Other data is written even if that bit is set, because unmapped blocks would read as zeros (SBC-3 5.50).
func (c *command) writeSame() (sense, bool) {
	t, bs := c.task, 1<<c.st.shift
	if c.usesProtectionInfo() || t.CDB[1]&bitAnchor != 0 || t.CDB[1]&0x06 != 0 || c.n == 0 ||
		c.n > maxSame>>c.st.shift {
		return invalidField(), true
	}
	if c.lba >= c.st.count || c.n > c.st.count-c.lba {
		return illegalRequest(gotgt.ASC_LBA_OUT_OF_RANGE), true
	}
	need := int(dataOutLength(kWriteSame, t.CDB, c.n, c.st))
	t.Moved = int64(need)
	if len(t.DataOut) < need || t.ExpOut != int64(need) {
		return invalidField(), true // The initiator assumes another block size than the unit has.
	}
	if need == 0 || block.IsZero(t.DataOut[:bs]) {
		c.submit(block.Zero, c.lba, c.n, nil, false)
		return sense{}, false
	}
	size := int(min(int64(c.n<<c.st.shift), patternLen(c.st)))
	size -= size % bs
	c.buf = block.Get(size)
	for off := copy(c.buf, t.DataOut[:bs]); off < size; {
		off += copy(c.buf[off:], c.buf[:off])
	}
	total := int(c.n << c.st.shift)
	c.allocateRequests((total + size - 1) / size)
	for i := range c.moreRequests {
		r := &c.moreRequests[i]
		n := min(size, total-i*size)
		r.Op, r.Off, r.Len = block.Write, int64(c.lba<<c.st.shift)+int64(i*size), int64(n)
		r.Data, r.FUA, r.Err = c.buf[:n], false, nil
	}
	c.submitMore()
	return sense{}, false
}

// submitMore submits the requests in c.moreRequests. It copies what it needs from c first, because c may be reused for
// another command as soon as the last request completes, even before the last Submit has returned.
func (c *command) submitMore() {
	c.req.Err = nil
	more, dev, durable := c.moreRequests, c.st.dev, c.isUnawareOfCache()
	c.pendingRequests.Store(int32(len(more)))
	for i := range more {
		more[i].FUA = more[i].FUA || durable
		dev.Submit(&more[i])
	}
}

// unmap carries out UNMAP (SBC-3 5.28). It checks all descriptors before it unmaps anything.
func (c *command) unmap() (sense, bool) {
	t := c.task
	length := int(binary.BigEndian.Uint16(t.CDB[7:]))
	t.Moved = int64(length)
	if t.CDB[1]&1 != 0 { // ANCHOR is not supported.
		return invalidField(), true
	}
	if length == 0 {
		c.completeGood()
		return sense{}, false
	}
	if length < 8 || len(t.DataOut) < length {
		return illegalRequest(gotgt.ASC_PARAMETER_LIST_LENGTH_ERR), true
	}
	list := t.DataOut[:length]
	n := min(int(binary.BigEndian.Uint16(list[2:])), length-8) / 16
	if n > maxDescriptors {
		return invalidParm(), true
	}
	list = list[8 : 8+16*n]
	var total uint64
	requests := 0
	for d := list; len(d) > 0; d = d[16:] {
		lba, count := binary.BigEndian.Uint64(d), uint64(binary.BigEndian.Uint32(d[8:]))
		if lba > c.st.count || count > c.st.count-lba {
			return illegalRequest(gotgt.ASC_LBA_OUT_OF_RANGE), true
		}
		if total += count; total > maxUnmap {
			return invalidParm(), true
		}
		if count > 0 {
			requests++
		}
	}
	if requests == 0 {
		c.completeGood()
		return sense{}, false
	}
	c.allocateRequests(requests)
	i := 0
	for d := list; len(d) > 0; d = d[16:] {
		lba, count := binary.BigEndian.Uint64(d), uint64(binary.BigEndian.Uint32(d[8:]))
		if count == 0 {
			continue
		}
		r := &c.moreRequests[i]
		r.Op, r.Off, r.Len = block.Zero, int64(lba<<c.st.shift), int64(count<<c.st.shift)
		r.Data, r.FUA, r.Err, r.Discard = nil, false, nil, block.DiscardAll
		i++
	}
	c.submitMore()
	return sense{}, false
}
