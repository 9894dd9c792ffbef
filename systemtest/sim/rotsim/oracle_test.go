package rotsim

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file knows what hosts have written, and judges what is read. It asks the product nothing.

// A run that fails for one of these reasons begins its message with it.
const (
	verdictWrongBytes    = "wrong bytes and no error"
	verdictNeedlessError = "an error although a good copy can be proved"
	verdictKeptOut       = "a replica is kept out"
)

// These statistics count verdicts. The first two must be 0.
const (
	statWrongBytes     = "blocks with wrong bytes and no error"
	statNeedlessErrors = "blocks with an error although a good copy can be proved"
	statRightErrors    = "errors for blocks without a proved copy"
	statBlocksRead     = "blocks that were read and judged"
)

// version identifies the bytes of a sector. The version 0 is zeros.
type version uint32

const garbage = ^version(0)

// content has what the volume or a snapshot may contain.
type content struct {
	name string
	// sectors has the valid versions of each sector. There are several after an unfinished write, until it is read. An
	// entry is replaced, and never changed.
	sectors [volumeSize / sectorSize][]version
	faults  [blocks]*fault // the corruption of each block that no write has ended

	// These fields are only for a snapshot.
	madeAt  time.Time // when it was requested
	holders int       // how many replicas have made it
	// hadTwoCopies says for each block that several replicas had its good bytes then, so that one always will.
	hadTwoCopies [blocks]bool
}

// oracle judges a run. Only the site's own goroutine uses it, except for its history.
type oracle struct {
	*history
	fail  func(format string, args ...any)
	stats map[string]int

	live      content
	snapshots map[ids.ID]*content
	last      version
	former    [blocks][][]byte // the bytes that hosts have written to each whole block

	faults       []*fault               // all that were injected
	restedAt     time.Time              // when all replicas were last seen in sync, without an active region
	firstCrashAt map[ids.Node]time.Time // by node, its first crash since then
	hasStopped   map[ids.Node]bool      // the nodes whose process has ended in any way since then
	isScrubbed   bool                   // a scrub has run since the faults ended
}

func newOracle(fail func(string, ...any), stats map[string]int) *oracle {
	o := &oracle{history: newHistory(), fail: fail, stats: stats, live: content{name: "the volume"},
		snapshots: map[ids.ID]*content{}, firstCrashAt: map[ids.Node]time.Time{}, hasStopped: map[ids.Node]bool{}}

	for i := range o.live.sectors {
		o.live.sectors[i] = []version{0}
	}

	return o
}

// newData returns bytes that no host has written before.
func (o *oracle) newData(off, n int64) []byte {
	o.last++
	data := make([]byte, 0, n)

	for at := off; at < off+n; at += sectorSize {
		word := binary.BigEndian.AppendUint64(nil, uint64(o.last)<<32|uint64(at))
		data = append(data, bytes.Repeat(word, sectorSize/len(word))...)
	}

	return data
}

// versionOf returns the version of the sector at an offset, whose bytes begin with b.
func versionOf(b []byte, off int64) version {
	word := binary.BigEndian.Uint64(b)
	if !bytes.Equal(b[:sectorSize-8], b[8:sectorSize]) || (word != 0 && uint32(word) != uint32(off)) {
		return garbage
	}

	return version(word >> 32)
}

// noteWrite is called when a host's write has ended. If that was not acknowledged, either version is valid.
func (o *oracle) noteWrite(off int64, data []byte, isAcknowledged bool) {
	end := off + int64(len(data))
	o.noteWriteTo(anyHost, off, end-off)

	for at := off; at < end; at += sectorSize {
		valid := []version{versionOf(data[at-off:], at)}
		if !isAcknowledged {
			valid = append(valid, o.live.sectors[at/sectorSize]...)
		}

		o.live.sectors[at/sectorSize] = valid
	}

	for b := off / blockSize; b*blockSize < end; b++ {
		isWhole := b*blockSize >= off && (b+1)*blockSize <= end
		if f := o.live.faults[b]; f != nil && !isWhole {
			f.lacksHash = true
		}

		if isAcknowledged && isWhole {
			o.live.faults[b] = nil
			o.former[b] = append(o.former[b], data[b*blockSize-off:][:blockSize])
		}
	}
}

// noteSnapshot is called when the catalog has a new snapshot. No host has written since it was requested.
func (o *oracle) noteSnapshot(id ids.ID, name string, requestedAt time.Time, holders int) {
	x := o.live
	x.name, x.madeAt, x.holders = "snapshot "+name, requestedAt, holders

	for b := range blocks {
		x.hadTwoCopies[b] = holders > 1 && !o.mayFail(&o.live, b)
	}

	o.snapshots[id] = &x
}

// noteDeletion is called before a snapshot is deleted.
func (o *oracle) noteDeletion(id ids.ID) {
	delete(o.snapshots, id)
	o.reviewProofs()
}

// noteRollback is called when a rollback has ended. A corrupt block stays if the rollback may not have written it.
func (o *oracle) noteRollback(to *content) {
	for b := range blocks {
		if o.live.differs(to, b) {
			o.live.faults[b] = nil
			o.noteWriteTo(anyHost, int64(b)*blockSize, blockSize)
		}

		if o.mayBeWrong(to, b) {
			o.live.faults[b] = to.faults[b]
		}
	}

	o.live.sectors = to.sectors
}

// differs tells whether two contents certainly differ in a block.
func (c *content) differs(other *content, b int) bool {
	for i := b * blockSize / sectorSize; i < (b+1)*blockSize/sectorSize; i++ {
		if !slices.ContainsFunc(c.sectors[i], func(v version) bool { return slices.Contains(other.sectors[i], v) }) {
			return true
		}
	}

	return false
}

// judgeBytes is called when a reader has got a block. What has been read once must never change.
func (o *oracle) judgeBytes(c *content, b int, data []byte, source string) {
	o.stats[statBlocksRead]++

	for at := int64(0); at < blockSize; at += sectorSize {
		off := int64(b)*blockSize + at
		valid, got := &c.sectors[off/sectorSize], versionOf(data[at:], off)

		switch {
		case !slices.Contains(*valid, got) && o.mayBeWrong(c, b):
			o.noteExcused(c.faults[b])
			return

		case !slices.Contains(*valid, got):
			o.stats[statWrongBytes]++
			o.fail("%s: expected a version of %v in block %d of %s from %s, got %d", verdictWrongBytes,
				*valid, b, c.name, source, int32(got))

		case len(*valid) > 1 && !o.mayBeWrong(c, b):
			*valid = []version{got}
		}
	}
}

// noteExcused counts each corrupt block once whose wrong bytes are within the product's stated limit.
func (o *oracle) noteExcused(f *fault) {
	if !f.wasServed {
		o.stats[string(f.kind)+" that a lone member took for unfinished writes, without a snapshot to disprove it"]++
	}

	f.wasServed = true
}

// judgeError is called when a reader has got a medium error for a block, although each member was asked.
func (o *oracle) judgeError(c *content, b int, source string) {
	if o.mayFail(c, b) {
		o.stats[statRightErrors]++
		return
	}

	o.stats[statNeedlessErrors]++
	o.fail("%s: expected block %d of %s from %s", verdictNeedlessError, b, c.name, source)
}

// noteRepaired is called when all replicas have good copies of everything. Nothing is excused from then on.
func (o *oracle) noteRepaired() {
	o.faults, o.isScrubbed = nil, false
	clear(o.live.faults[:])

	for _, x := range o.snapshots {
		clear(x.faults[:])
	}
}
