package poolfs

import (
	"bytes"
	"crypto/rand"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// This file writes the superblock and the partition table again. DESIGN.md, "Repairs", says why that is safe.

// patch is one step of a repair. It is durable before the next one begins.
type patch struct {
	off  int64
	data []byte
}

func apply(dev Device, patches []patch, flush func() error) error {
	for _, p := range patches {
		err := write(dev, p.data, p.off)
		if err == nil {
			err = flush()
		}
		if err != nil {
			return fmt.Errorf("writing at byte %d of the device: %w", p.off, err)
		}
	}
	return nil
}

// Repair checks whether the superblock and the partition table are as they should be, and writes them if not. It also
// fits the table to a disk that has grown. If somebody else has data there, it writes nothing and returns an
// Overwritten.
func (fs *FS) Repair() error {
	fs.growing.Lock()
	defer fs.growing.Unlock()
	l, err := fs.settledLayout()
	if err != nil {
		return err
	}
	return fs.repair(l, fs.Sync)
}

// Repairs returns how many times Open and Repair have repaired what another program had overwritten.
func (fs *FS) Repairs() uint64 { return fs.repairs.Load() }

func (fs *FS) repair(l Layout, flush func() error) error {
	plan := planUnpartitioned
	if l.Super != 0 {
		plan = planPartitioned
	}
	head, err := read(fs.dev, 0, gpt.Span)
	if err != nil {
		return err
	}
	patches, isDamage, err := plan(fs.dev, l, head)
	if err != nil || len(patches) == 0 {
		return err
	}
	if err := checkVacant(fs.dev, l); err != nil {
		return err
	}
	failures := fs.Failures()
	err = apply(fs.dev, patches, func() error {
		if err := flush(); err != nil || fs.Failures() == failures {
			return err
		}
		return ErrLost
	})
	if err == nil && isDamage {
		fs.repairs.Add(1)
	}
	return err
}

func (l Layout) isIn(super []byte) bool {
	there, err := decodeLayout(super[:blockSize])
	return err == nil && there == l
}

// superblockPatches returns the writes that replace the bytes at the superblock's location (the parameter old) with the
// superblock, followed by zeros. The first sector changes last, because findLayout may need what is left in it.
func (l Layout) superblockPatches(old []byte) []patch {
	rest := make([]byte, len(old))
	copy(rest, l.encode())
	copy(rest, old[:sectorSize])
	return []patch{{l.Super, rest}, {l.Super, l.encode()}}
}

// planUnpartitioned plans the repair of a device without a partition.
func planUnpartitioned(_ Device, l Layout, head []byte) (all []patch, isDamage bool, err error) {
	if l.isIn(head) {
		return nil, false, nil
	}
	if _, err := decodeLayout(head[:blockSize]); err == nil {
		return nil, false, Overwritten{anotherPool}
	}
	return l.superblockPatches(head), true, nil
}

// planPartitioned plans the repair of a disk with a partition. The result isDamage is false if the disk is getting its
// partition table for the first time. It is also false if the table is valid but not the expected one, because the disk
// has grown or was copied, or a tool has rewritten the table.
func planPartitioned(dev Device, l Layout, head []byte) (all []patch, isDamage bool, err error) {
	size, isNew := deviceEnd(dev), l.isIn(head)
	if l.size() > gpt.End(size) {
		return nil, false, fmt.Errorf("%w: it has no space for the partition table", ErrTooSmall)
	}
	s := scanner{dev: dev}
	if isNew || !l.isIn(s.block(l.Super)) {
		all = append(all, patch{off: l.Super, data: l.encode()})
	}
	signed := make([]byte, gpt.Span)
	if copy(signed, partitionMarker); isNew || !bytes.Equal(s.block(firstAreaOffset), signed[:blockSize]) {
		all = append(all, patch{off: firstAreaOffset, data: signed})
	}
	if s.err != nil {
		return nil, false, s.err
	}
	tail, err := read(dev, size-gpt.Span, gpt.Span)
	if err != nil {
		return nil, false, err
	}
	t, ok := gpt.Decode(head, int64(dev.Grain()))
	if !ok {
		t.Disk, t.Partition = newGUID(), newGUID()
	}
	hasGrown := ok && t.Size != size
	isDamage, t.Size = len(all) > 0, size
	if wantHead, wantTail := t.Encode(); !ok || hasGrown || !bytes.Equal(tail, wantTail) {
		all = append(all, patch{off: size - gpt.Span, data: wantTail}, patch{data: wantHead})
		isDamage = isDamage || !gpt.IsIntact(head, l.size()) || ok && !hasGrown && !gpt.IsIntactCopy(tail, t.Sector)
	}
	return all, isDamage && !isNew, nil
}

// newGUID returns a random GUID of version 4, in the byte order of a partition table.
func newGUID() (g [16]byte) {
	rand.Read(g[:])
	g[7], g[8] = g[7]&0x0f|0x40, g[8]&0x3f|0x80
	return g
}

// Abandon makes all further reads, writes and flushes fail with an error. It is for a device on which another program
// has overwritten the files themselves.
func (fs *FS) Abandon(why error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.abandoned = why
}
