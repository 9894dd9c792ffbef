package remote

import (
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	cdbLen          = 64
	longLen         = 88 // see action.hasLongCDB
	cdbOpcode       = 0x7f
	cdbVersion      = 1
	flagStrict      = 0x01 // READ, WRITE, ZERO and DIGESTS; the flags are in byte 3
	flagVolatile    = 0x02 // WRITE and ZERO
	flagRepair      = 0x04 // READ, WRITE, ZERO and CHECK BLOCKS
	flagKeepReserve = 0x08 // WRITE and ZERO
	flagBackground  = 0x10 // READ, WRITE, ZERO and DIGESTS

	flagOfMemoryVolume = 0x20 // WRITE, ZERO and FLATTEN
	flagRecordZeroed   = 0x40 // EXTENTS and READ INTENTS

	compressionAt         = 5 // the byte that has one of the next two values, or 0
	flagCompressed        = 1 // the Data-Out is compressed
	flagAcceptsCompressed = 2 // READ and READ SNAPSHOT: the Data-In may be compressed

	// MaxTransfer is the largest number of bytes in one READ or WRITE.
	MaxTransfer = 8 << 20
)

// action is the service action of a CDB: it says which command it is.
type action uint16

const (
	actFence        action = 0xf001
	actPoll         action = 0xf002
	actFetch        action = 0xf003
	actProgress     action = 0xf004
	actStore        action = 0xf005
	actRead         action = 0xf010
	actWrite        action = 0xf011
	actZero         action = 0xf012
	actConfirmEpoch action = 0xf013
	actClearIntents action = 0xf014
	actReadIntents  action = 0xf015
	actExtents      action = 0xf016
	actCreate       action = 0xf017
	actDelete       action = 0xf018
	actReset        action = 0xf019
	actChecksums    action = 0xf01a
	actGrow         action = 0xf01b

	actSetOthers  action = 0xf01c
	actReadMissed action = 0xf01d
	actAddMissed  action = 0xf01e
	actDropMissed action = 0xf01f
	actFlush      action = 0xf020
	actReserve    action = 0xf021

	actPrepareSnapshot    action = 0xf022
	actBeginSnapshot      action = 0xf023
	actPersistSnapshot    action = 0xf024
	actLabelSnapshot      action = 0xf025
	actDropSnapshot       action = 0xf026
	actListSnapshots      action = 0xf027
	actReadSnapshot       action = 0xf028
	actSnapshotExtents    action = 0xf029
	actSnapshotDiff       action = 0xf02a
	actBeginSnapshotCopy  action = 0xf02b
	actFillSnapshotCopy   action = 0xf02c
	actEndSnapshotCopy    action = 0xf02d
	actSnapshotSpace      action = 0xf02e
	actFreeSnapshot       action = 0xf02f
	actSnapshotChecksums  action = 0xf030
	actRepairSnapshot     action = 0xf031
	actPoisonSnapshotCopy action = 0xf032

	actAllocatedExtents action = 0xf033
	actFlatten          action = 0xf034
	actDetachSource     action = 0xf035
	actSetGeneration    action = 0xf036

	actBeginMove action = 0xf037
	actReadMove  action = 0xf038
	actSealMove  action = 0xf039
	actSupersede action = 0xf03a

	actDigests           action = 0xf03b
	actReadMissedBlocks  action = 0xf03c
	actSnapshotDigests   action = 0xf03d
	actPatchSnapshotCopy action = 0xf03e

	actSetLineage action = 0xf03f

	actPrune            action = 0xf040
	actEstimateRollback action = 0xf041

	actCheckBlocks action = 0xf043

	actContinueSnapshotCopy action = 0xf044
	actPoison               action = 0xf045

	lastAction = actPoison
)

// actionOf returns the action that carries commands of a kind. It returns false if the kind is unknown.
func actionOf(k peer.Kind) (action, bool) {
	return actRead + action(k-peer.Read), k.IsKnown()
}

// kind returns the kind of command that an action carries. It is 0 for the actions of the session itself, such as
// FENCE, which are not commands of package peer.
func (a action) kind() peer.Kind {
	if a < actRead {
		return 0
	}
	return peer.Read + peer.Kind(a-actRead)
}

// hasLongCDB reports whether a command has the longer CDB, which also has the id of a second snapshot point.
func (a action) hasLongCDB() bool {
	return a == actSnapshotExtents || a == actSnapshotDiff || a == actBeginSnapshotCopy
}

// returnsData reports whether the Data-In of a command is bytes of a replica, as many as its CDB says.
func (a action) returnsData() bool { return a.kind().HasData() && a.kind().Reads() }

// maxOffset bounds offsets and lengths in a CDB.
const maxOffset = 1 << 62

// request has the fields of a CDB; see the package documentation.
type request struct {
	act         action
	generation  uint32
	volume      ids.Volume
	off         int64
	length      int64
	seq         uint64
	durable     uint64
	strict      bool
	volatile    bool
	repair      bool
	ofMemory    bool // peer.Command.OfMemoryVolume
	zeroed      bool // peer.Command.RecordZeroed
	keepReserve bool
	background  bool
	discard     block.Discard
	compression byte
	resyncs     bool   // peer.Command.Resyncs; not in the CDB
	basePoint   ids.ID // peer.Command.BasePoint; only in a long CDB
	maxExtents  int64  // peer.Command.MaxExtents; only in a long CDB
}

// cdb returns the CDB of a request.
func (q *request) cdb() []byte {
	var short [cdbLen]byte
	q.encode(&short)
	if !q.act.hasLongCDB() {
		return short[:]
	}
	b := append(make([]byte, 0, longLen), short[:]...)
	b[7] = longLen - 8
	b = append(b, q.basePoint[:]...)
	return binary.BigEndian.AppendUint64(b, uint64(q.maxExtents))
}

// encode writes the first 64 bytes of the CDB, which all commands have.
func (q *request) encode(b *[cdbLen]byte) {
	*b = [cdbLen]byte{0: cdbOpcode, 2: cdbVersion, 7: cdbLen - 8}
	if q.strict {
		b[3] |= flagStrict
	}
	if q.volatile {
		b[3] |= flagVolatile
	}
	if q.ofMemory {
		b[3] |= flagOfMemoryVolume
	}
	if q.zeroed {
		b[3] |= flagRecordZeroed
	}
	if q.repair {
		b[3] |= flagRepair
	}
	if q.keepReserve {
		b[3] |= flagKeepReserve
	}
	if q.background {
		b[3] |= flagBackground
	}
	b[4], b[compressionAt] = byte(q.discard), q.compression
	binary.BigEndian.PutUint16(b[8:], uint16(q.act))
	binary.BigEndian.PutUint32(b[12:], q.generation)
	copy(b[16:32], q.volume[:])
	binary.BigEndian.PutUint64(b[32:], uint64(q.off))
	binary.BigEndian.PutUint64(b[40:], uint64(q.length))
	binary.BigEndian.PutUint64(b[48:], q.seq)
	binary.BigEndian.PutUint64(b[56:], q.durable)
}

// decodeCDB reads a CDB. It returns errUnknown if this package does not define the CDB, or if the CDB has another
// version, and peer.ErrInvalid if its numbers cannot be right for any replica.
func decodeCDB(b []byte) (q request, err error) {
	if len(b) < cdbLen || b[0] != cdbOpcode || b[2] != cdbVersion {
		return q, errUnknown
	}
	q.act = action(binary.BigEndian.Uint16(b[8:]))
	length := cdbLen
	if q.act.hasLongCDB() {
		length = longLen
	}
	if len(b) < length || int(b[7]) != length-8 ||
		q.act < actFence || q.act > actStore && q.act < actRead || q.act > lastAction ||
		q.act >= actRead && !q.act.kind().IsKnown() {
		return q, errUnknown
	}
	q.zeroed, q.ofMemory = b[3]&flagRecordZeroed != 0, b[3]&flagOfMemoryVolume != 0
	q.strict, q.volatile, q.repair = b[3]&flagStrict != 0, b[3]&flagVolatile != 0, b[3]&flagRepair != 0
	q.keepReserve, q.background = b[3]&flagKeepReserve != 0, b[3]&flagBackground != 0
	q.discard, q.compression = min(block.Discard(b[4]), block.DiscardAll), b[compressionAt]
	q.generation = binary.BigEndian.Uint32(b[12:])
	copy(q.volume[:], b[16:32])
	off, n := binary.BigEndian.Uint64(b[32:]), binary.BigEndian.Uint64(b[40:])
	q.seq, q.durable = binary.BigEndian.Uint64(b[48:]), binary.BigEndian.Uint64(b[56:])
	if off > maxOffset || n > maxOffset {
		return q, fmt.Errorf("a command has the impossible offset %#x or length %#x: %w", off, n, peer.ErrInvalid)
	}
	q.off, q.length = int64(off), int64(n)
	if q.act.hasLongCDB() {
		copy(q.basePoint[:], b[cdbLen:])
		q.maxExtents = int64(min(binary.BigEndian.Uint64(b[cdbLen+16:]), maxOffset))
	}
	k := q.act.kind()
	if k.HasRange() && (q.off%512 != 0 || q.length%512 != 0) ||
		k.HasData() && (q.length == 0 || q.length > MaxTransfer) {
		return q, fmt.Errorf("a command cannot have %d bytes at offset %d: %w", q.length, q.off, peer.ErrInvalid)
	}
	return q, nil
}
