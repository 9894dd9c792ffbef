package replica

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
)

// raw lets the function change alter the bytes of one block in the file of a replica's data, without any checks. It
// returns false if the block is a hole.
func (m *machine) raw(v *volume, index int, change func(b []byte)) bool {
	path := filepath.Join("/pool/replicas", v.spec.Volume.String(), fileData)
	off := int64(index) * sumBlock
	if m.device {
		at, ok := m.d.device.FS.DeviceOffset(strings.TrimPrefix(path, "/pool"), off)
		if !ok {
			return false
		}
		path, off = "/pool", at
	}
	m.d.mu.Lock()
	defer m.d.mu.Unlock()
	n, err := m.d.lookUp(path) // Damage has to be undone after a death, too, because the cache may outlive it.
	if err != nil {
		return false
	}
	b := n.data.Read(off, sumBlock)
	change(b)
	n.data.CorruptCached(off, b)
	return true
}

// proved damages one block in each clean region, before anything was read in this life. Whatever the crash has left, a
// read must notice the corruption.
func (m *machine) proved(v *volume) error {
	a := m.call(peer.Command{Kind: peer.ReadIntents, Volume: v.spec.Volume})
	if a.Err != nil {
		return a.Err
	}
	active := map[uint32]bool{}
	for _, x := range a.Active {
		active[x.Region] = true
	}
	for reg := range intent.RegionsOf(v.spec) {
		first, end := int(reg)*crashRegion/sumBlock, int(v.spec.Size/sumBlock)
		if !active[reg] && first < end {
			if err := m.damage(v, first+m.rnd.Intn(min(crashRegion/sumBlock, end-first))); err != nil {
				return fmt.Errorf("region %d is clean: %w", reg, err)
			}
		}
	}
	return nil
}

// checkDurableHints is called before anything was read in this life. If the replica claims that its hints are durable,
// a block may be suspect only if a write to it has neither been acknowledged nor been read.
func (m *machine) checkDurableHints(v *volume) error {
	size := min(v.spec.Size, maxChecksumsRange)

	a := m.call(peer.Command{Kind: peer.CheckBlocks, Volume: v.spec.Volume, Len: size})
	if a.Err != nil || !a.Checks.AreHintsDurable {
		return m.ended(a.Err)
	}

	for b, check := range a.Checks.Blocks {
		sectors := v.maybe[b*8 : min(b*8+8, len(v.maybe))]
		isUnfinished := slices.ContainsFunc(sectors, func(versions []uint64) bool { return versions != nil })

		if check.IsSuspect() && !isUnfinished {
			return fmt.Errorf("block %d should match its durable checksum, but is suspect", b)
		}
	}

	return nil
}

// damageUnlessSuspect is damage for any block that has no hint, and so is protected by its checksum.
func (m *machine) damageUnlessSuspect(v *volume, index int) error {
	off := int64(index) * sumBlock
	if m.node.pools[0].find(v.spec.Volume).sums.HasHints(off, off+sumBlock) {
		return nil
	}

	return m.damage(v, index)
}

// damage flips a bit of a block, or removes the block, unless it is zeros. It checks that a read notices the
// corruption, and restores the block.
func (m *machine) damage(v *volume, index int) error {
	if m.d.dead() {
		return errCrashed
	}

	var was []byte
	if !m.raw(v, index, func(b []byte) { was = bytes.Clone(b) }) {
		return nil // the block is a hole
	}
	r := m.node.pools[0].find(v.spec.Volume)
	if block.IsZero(was) || r.brokenErr() != nil || r.sums.IsDisabled() ||
		r.allocation != nil && !r.allocation.holdsRange(int64(index)*sumBlock, sumBlock) { // nobody reads it
		return nil
	}
	if m.failing && !r.hasChecksum(int64(index)) {
		// The checksum of the block is unknown. A flush of the checksums has failed, or there was no space for them,
		// and nobody has read the block since.
		return nil
	}
	read := func() error {
		got := make([]byte, 512)
		return m.call(peer.Command{Kind: peer.Read, Volume: v.spec.Volume, Off: int64(index)*sumBlock + 512*
			int64(m.rnd.Intn(8)), Len: 512, Data: got}).Err
	}
	change := func(with []byte) { m.raw(v, index, func(b []byte) { copy(b, with) }) }
	defer change(was)
	bad := bytes.Clone(was)
	if m.rnd.Chance(0.7) {
		bad[m.rnd.Intn(len(bad))] ^= 1 << m.rnd.Intn(8)
	} else {
		clear(bad)
	}
	change(bad)
	if err := read(); !errors.Is(err, peer.ErrMedium) {
		if m.d.dead() {
			return errCrashed
		}
		if m.device && r.sums.IsDisabled() {
			return nil // a flush of another file has failed, so all checksums are unknown from here on
		}
		return fmt.Errorf("block %d was damaged, and reading it says %v", index, err)
	}
	found := false
	for _, x := range m.call(peer.Command{Kind: peer.Extents, Volume: v.spec.Volume, Len: v.spec.Size}).Extents {
		found = found || x.Off <= int64(index)*sumBlock && x.Off+x.Len >= int64(index+1)*sumBlock ||
			!block.IsZero(bad)
	}
	if !found && !m.d.dead() {
		return fmt.Errorf("block %d was lost, and passes for a hole", index)
	}
	change(was)
	return m.ended(read())
}

// hasChecksum reports whether the checksum of a block is known, and is not that of zeros.
func (r *replica) hasChecksum(index int64) (has bool) {
	err := r.sums.EachLostBlock(index*sumBlock, (index+1)*sumBlock, func(peer.Extent) bool {
		has = true
		return false
	})

	return has && err == nil
}
