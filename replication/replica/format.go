package replica

import (
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
)

// The superblocks and the records of epochs are blocks in the format of package record. docs/dev/FORMATS.md draws them.
const (
	// cloneVersion is the format version of the superblock of a clone's replica. It makes older programs, which do not
	// know clones, refuse the replica. They would otherwise read zeros where the bytes are in the clone's source.
	cloneVersion = 2

	magicPool       = "PMSPOOL\n"
	magicEpoch      = "PMSEPOC\n"
	magicSuper      = "PMSREPL\n"
	magicNode       = "PMSNODE\n"
	magicAllocation = "PMSOWNP\n"
)

// poolSuper is the superblock of a pool.
type poolSuper struct {
	cluster ids.Cluster
	pool    ids.Pool
}

func (p poolSuper) encode() []byte {
	return record.EncodeBlock(magicPool, append(append([]byte{}, p.cluster[:]...), p.pool[:]...))
}

func decodePool(b []byte) (p poolSuper, err error) {
	c, err := record.DecodeBlock(magicPool, b)
	if err != nil {
		return p, err
	}
	copy(p.cluster[:], c)
	copy(p.pool[:], c[16:])
	if p.cluster.IsZero() || p.pool.IsZero() {
		return p, fmt.Errorf("%w: a superblock without identity", ErrCorrupt)
	}
	return p, nil
}

// catalogWritesAt is the byte offset of catalog.WriteCount in the content of a block. Older programs have left zeros
// there.
const catalogWritesAt = 3072 - record.HeadSize

// withCatalogWrites pads the content of a block, and appends the catalog's write count w at offset catalogWritesAt.
func withCatalogWrites(content []byte, w catalog.WriteCount) []byte {
	c := make([]byte, catalogWritesAt+24)
	copy(c, content)
	if len(content) > catalogWritesAt {
		panic("replica: a structure is longer than its place")
	}
	copy(c[catalogWritesAt:], w.Node[:])
	binary.BigEndian.PutUint64(c[catalogWritesAt+16:], w.Count)
	return c
}

func catalogWritesOf(content []byte) (w catalog.WriteCount) {
	copy(w.Node[:], content[catalogWritesAt:])
	w.Count = binary.BigEndian.Uint64(content[catalogWritesAt+16:])
	return w
}

// encodeEpochs returns the block that records which epochs a pool has accepted. The block contains a counter that grows
// with each write (8 bytes), the number of ranges (4), the ranges (16 each), and the catalog's write count at that
// time.
func encodeEpochs(count uint64, rs []peer.EpochRange, w catalog.WriteCount) []byte {
	c := binary.BigEndian.AppendUint64(nil, count)
	c = binary.BigEndian.AppendUint32(c, uint32(len(rs)))
	for _, r := range rs {
		c = binary.BigEndian.AppendUint64(c, uint64(r.Lo))
		c = binary.BigEndian.AppendUint64(c, uint64(r.Hi))
	}
	return record.EncodeBlock(magicEpoch, withCatalogWrites(c, w))
}

func decodeEpochs(b []byte) (count uint64, rs []peer.EpochRange, w catalog.WriteCount, err error) {
	c, err := record.DecodeBlock(magicEpoch, b)
	if err != nil {
		return 0, nil, w, err
	}
	n := binary.BigEndian.Uint32(c[8:])
	if n > peer.MaxAccepted {
		return 0, nil, w, fmt.Errorf("%w: %d ranges of epochs", ErrCorrupt, n)
	}
	last := peer.Epoch(0)
	for i := range n {
		r := peer.EpochRange{Lo: peer.Epoch(binary.BigEndian.Uint64(c[12+16*i:])),
			Hi: peer.Epoch(binary.BigEndian.Uint64(c[20+16*i:]))}
		if r.Lo > r.Hi || r.Lo == 0 || i > 0 && r.Lo <= last {
			return 0, nil, w, fmt.Errorf("%w: the ranges of epochs", ErrCorrupt)
		}
		last = r.Hi
		rs = append(rs, r)
	}
	return binary.BigEndian.Uint64(c), rs, catalogWritesOf(c), nil
}

// encodeSpec and decodeSpec write and read the superblock of a replica. Only the replica of a clone has the newer
// version, which says that the source is set. Older programs ignore the logical block size, and leave zeros there.
func encodeSpec(s peer.Spec) []byte {
	c := append([]byte{}, s.Volume[:]...)
	c = append(c, s.Lineage[:]...)
	c = append(c, s.Pool[:]...)
	c = binary.BigEndian.AppendUint64(c, uint64(s.Size))
	c = binary.BigEndian.AppendUint64(c, uint64(s.Region))
	c = append(c, s.Source.Volume[:]...)
	c = append(c, s.Source.Point[:]...)
	c = binary.BigEndian.AppendUint64(c, uint64(s.Source.Size))
	c = binary.BigEndian.AppendUint16(c, uint16(s.Logical))
	if s.Source.IsZero() {
		return record.EncodeBlock(magicSuper, c)
	}
	return record.EncodeBlockVersion(magicSuper, cloneVersion, c)
}

func decodeSpec(b []byte) (s peer.Spec, err error) {
	c, v, err := record.DecodeBlockUpTo(magicSuper, cloneVersion, b)
	if err != nil {
		return s, err
	}
	copy(s.Volume[:], c)
	copy(s.Lineage[:], c[16:])
	copy(s.Pool[:], c[32:])
	s.Size, s.Region = int64(binary.BigEndian.Uint64(c[48:])), int64(binary.BigEndian.Uint64(c[56:]))
	s.Logical = int(binary.BigEndian.Uint16(c[104:]))
	if v == cloneVersion {
		copy(s.Source.Volume[:], c[64:])
		copy(s.Source.Point[:], c[80:])
		s.Source.Size = int64(binary.BigEndian.Uint64(c[96:]))
		if s.Source.IsZero() {
			return s, fmt.Errorf("%w: the superblock of a clone's replica without a source", ErrCorrupt)
		}
	}
	if err := checkSpec(s); err != nil {
		return s, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return s, nil
}

// maxSize is the largest size of a replica: 64 TiB.
const maxSize = 64 << 40

func checkSpec(s peer.Spec) error {
	if s.Volume.IsZero() || s.Lineage.IsZero() || s.Pool.IsZero() || s.Size <= 0 || s.Size > maxSize ||
		s.Size%512 != 0 ||
		s.Region < 64<<10 || s.Region > 4<<20 || s.Region&(s.Region-1) != 0 {
		return fmt.Errorf("%w: a replica of %d bytes with regions of %d", peer.ErrInvalid, s.Size, s.Region)
	}
	// A clone is never smaller than its source. Otherwise old bytes would appear at its end when it grows.
	if x := s.Source; !x.IsZero() && (x.Volume.IsZero() || x.Volume == s.Volume || x.Point.IsZero() || x.Size <= 0 ||
		x.Size%512 != 0 || x.Size > s.Size) {
		return fmt.Errorf("%w: a replica of %d bytes that begins as snapshot point %s of volume %s, which has %d bytes",
			peer.ErrInvalid, s.Size, x.Point, x.Volume, x.Size)
	}
	return nil
}

// nodeRecord is a record that the node keeps on the catalog's disk, beside the catalog. By comparing it with the pools'
// records and with the catalog, the node notices if a pool or the catalog was reverted to an earlier state
// (peer.FencedPool.Reverted).
type nodeRecord struct {
	count   uint64             // how many times the record was written
	epoch   peer.Epoch         // the highest epoch that the node has accepted
	pools   []ids.Pool         // the pools that have recorded this epoch, too
	written catalog.WriteCount // the catalog's write count when the record was written
}

const maxNodePools = 128

func (r nodeRecord) encode() []byte {
	c := binary.BigEndian.AppendUint64(nil, r.count)
	c = binary.BigEndian.AppendUint64(c, uint64(r.epoch))
	c = binary.BigEndian.AppendUint32(c, uint32(len(r.pools)))
	for _, p := range r.pools {
		c = append(c, p[:]...)
	}
	return record.EncodeBlock(magicNode, withCatalogWrites(c, r.written))
}

func decodeNode(b []byte) (r nodeRecord, err error) {
	c, err := record.DecodeBlock(magicNode, b)
	if err != nil {
		return r, err
	}
	n := binary.BigEndian.Uint32(c[16:])
	if n > maxNodePools {
		return r, fmt.Errorf("%w: %d pools", ErrCorrupt, n)
	}
	r.count = binary.BigEndian.Uint64(c)
	r.epoch = peer.Epoch(binary.BigEndian.Uint64(c[8:]))
	for i := range n {
		r.pools = append(r.pools, ids.Pool(c[20+16*i:36+16*i]))
	}
	r.written = catalogWritesOf(c)
	return r, nil
}
