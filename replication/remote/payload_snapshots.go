package remote

import (
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// pointLen is the length of a snapshot point in LabelSnapshot and in the response to ListSnapshots, in bytes.
const pointLen = 52

// maxPoints is the largest number of snapshot points in one response.
const maxPoints = 64 << 10

// hasPointID reports whether the CDB of a command has the id of a snapshot point instead of Seq and Durable.
func (a action) hasPointID() bool {
	switch a {
	case actBeginSnapshot, actPersistSnapshot, actDropSnapshot, actReadSnapshot, actFillSnapshotCopy,
		actEndSnapshotCopy, actSnapshotSpace, actFreeSnapshot,
		actSnapshotChecksums, actRepairSnapshot, actPoisonSnapshotCopy, actSnapshotDigests, actPatchSnapshotCopy,
		actPrune, actEstimateRollback, actContinueSnapshotCopy:
		return true
	}
	return a.hasLongCDB()
}

// returnsPoints reports whether the response to a command is a list of snapshot points.
func (a action) returnsPoints() bool {
	return a == actListSnapshots || a == actSnapshotSpace || a == actFreeSnapshot
}

func appendPoints(b []byte, points []peer.SnapshotPoint) []byte {
	for i := range points {
		c := &points[i]
		b = append(b, c.ID[:]...)
		b = append(b, c.Lineage[:]...)
		b = binary.BigEndian.AppendUint64(b, c.Index)
		b = binary.BigEndian.AppendUint64(b, uint64(c.Size))
		b = binary.BigEndian.AppendUint32(b, pointFlags(c))
	}
	return b
}

// pointFlags returns the flags of a snapshot point: bit 0 for Complete, bit 1 for Corrupt, and from bit 2 on UndoBytes
// in MiB.
func pointFlags(c *peer.SnapshotPoint) uint32 {
	flags := uint32(min((max(c.UndoBytes, 0)+1<<20-1)>>20, 1<<30-1)) << 2
	if c.Complete {
		flags |= 1
	}
	if c.Corrupt {
		flags |= 2
	}
	return flags
}

func decodePoints(b []byte) ([]peer.SnapshotPoint, error) {
	if len(b)%pointLen != 0 || len(b) > maxPoints*pointLen {
		return nil, fmt.Errorf("a list of snapshot points cannot have %d bytes: %w", len(b), errPayload)
	}
	r := cursor{b: b}
	out := make([]peer.SnapshotPoint, len(b)/pointLen)
	for i := range out {
		c := &out[i]
		r.id((*[16]byte)(&c.ID))
		r.id((*[16]byte)(&c.Lineage))
		c.Index, c.Size = r.u64(), r.size()
		flags := r.u32()
		c.Complete, c.Corrupt, c.UndoBytes = flags&1 != 0, flags&2 != 0, int64(flags>>2)<<20
	}
	if r.bad {
		return nil, fmt.Errorf("a list of snapshot points has an invalid entry: %w", errPayload)
	}
	return out, nil
}

// decodePoint reads the payload of LabelSnapshot.
func decodePoint(b []byte) (c peer.SnapshotPoint, err error) {
	list, err := decodePoints(b)
	if err == nil && len(list) != 1 {
		err = fmt.Errorf("one snapshot point was expected, and %d came: %w", len(list), errPayload)
	}
	if err != nil {
		return c, err
	}
	return list[0], nil
}
