package remote

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/zeebo/xxh3"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ioloop"
)

// This file has the format of compressed data. DESIGN.md, "Compression", has the argument.

const (
	// minCompressed is the length of the shortest data that is compressed. Less would seldom save a whole paddingUnit.
	minCompressed = 16 << 10
	// paddingUnit divides every compressed length, so that a length tells little about the content.
	paddingUnit = 4096
	// compressedHeadLen is the length of what precedes the S2 block: its length, and the hash of the plain data.
	compressedHeadLen = 12
)

// errCorrupt ends the session, as a wrong iSCSI digest does.
var errCorrupt = fmt.Errorf("compressed data is corrupt: %w", errPayload)

// compress returns data in compressed form, in a buffer of block.Get. It returns nil if that saves less than an eighth.
func compress(plain []byte) []byte {
	scratch := block.Get(s2.MaxEncodedLen(len(plain)))
	defer block.Put(scratch)

	//lint:ignore SA1019 S2 is what nodes agree on at their login. Its successor would be a further module.
	encoded := s2.Encode(scratch, plain)
	padded := (compressedHeadLen + len(encoded) + paddingUnit - 1) / paddingUnit * paddingUnit
	if padded > len(plain)-len(plain)/8 {
		return nil
	}

	b := block.Get(padded)
	binary.BigEndian.PutUint32(b, uint32(len(encoded)))
	binary.BigEndian.PutUint64(b[4:], xxh3.Hash(plain))
	end := compressedHeadLen + copy(b[compressedHeadLen:], encoded)
	clear(b[end:]) // a recycled buffer has the data of other volumes

	return b
}

// decompress returns the plain form of data, in a buffer of block.GetForTransfer. It returns errCorrupt if that would
// be longer than limit, which it checks before it allocates anything, or if it differs from what was compressed.
func decompress(b []byte, limit int) ([]byte, error) {
	r := cursor{b: b}
	length, hash := r.u32(), r.u64()
	if r.bad || uint64(length) > uint64(len(r.b)) {
		return nil, errCorrupt
	}

	encoded := r.b[:length]
	n, err := s2.DecodedLen(encoded)
	if err != nil || n > limit {
		return nil, errCorrupt
	}

	plain := block.GetForTransfer(n)
	if _, err := s2.Decode(plain, encoded); err != nil || xxh3.Hash(plain) != hash {
		block.Put(plain)
		return nil, errCorrupt
	}

	return plain, nil
}

// compressor shares the processors among the flows of a session. Each flow has at most one command that waits for a
// processor, so they take turns, whatever their queue depths are.
type compressor struct {
	flows      [61]sync.Mutex // by the flow's number modulo this prime
	processors chan struct{}  // a token for each that is in use
}

// newCompressor returns a compressor that leaves half of the processors to the I/O.
func newCompressor() *compressor {
	return &compressor{processors: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))}
}

// compress is like the function compress, but long data first waits for its turn.
func (c *compressor) compress(flow uint64, plain []byte) []byte {
	if len(plain) <= ioloop.MaxSmall {
		return compress(plain)
	}

	turn := &c.flows[flow%uint64(len(c.flows))]
	turn.Lock()
	defer turn.Unlock()

	c.processors <- struct{}{}
	defer func() { <-c.processors }()

	return compress(plain)
}
