package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// This file retains a deleted replica while clones read one of its snapshot points, unless another replica in the pool
// has a complete copy of that point (DESIGN.md, "What clones read").

// extRetained is the suffix of the directory of a retained replica.
const extRetained = ".kept"

// mustRetain reports whether a deleted replica has to stay in the pool for clones. The caller holds provisionMu.
func (p *pool) mustRetain(r *replica) bool {
	facts := erasure.Facts{IsDeleted: true}
	if p.hasClones() {
		needed, known := p.neededSources(r)
		facts.IsUnreported = !known && p.hasUnknownSources() && r.snapshots.logs.Load() != nil
		facts.IsInUse = !facts.IsUnreported && p.hasOnlyCopyOfSource(r, needed)
	}

	return erasure.Check(erasure.Unused, facts) != erasure.None
}

// hasOnlyCopyOfSource reports whether a replica has one of the needed sources, and no other replica in the pool has
// that snapshot point completely.
func (p *pool) hasOnlyCopyOfSource(r *replica, needed map[ids.ID]peer.CloneSource) bool {
	v := r.volume()
	for _, s := range needed {
		if s.Volume != v {
			continue
		}
		// A point that this replica lacks is no reason to retain it. A point that counts as corrupt is, because the
		// disk may have failed only for a moment.
		if err := r.checkHasSource(s); errors.Is(err, peer.ErrNoSource) && !errors.Is(err, undo.ErrCorrupt) {
			continue
		}
		if !slices.ContainsFunc(p.replicasAndRetained(s.Volume), func(o *replica) bool {
			return o != r &&
				o.checkHasSource(s) == nil
		}) {
			return true
		}
	}
	return false
}

// beginRename blocks all lookups of a volume's snapshot points until the returned function is called. So no read of a
// clone fails while the directory with its source is renamed.
func (p *pool) beginRename(v ids.Volume) (done func()) {
	c := make(chan struct{})
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clones.renames == nil {
		p.clones.renames = map[ids.Volume]chan struct{}{}
	}
	p.clones.renames[v] = c
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.clones.renames, v)
		p.clones.renameCount++
		close(c)
	}
}

// awaitRename waits until no replica of the volume is being renamed. It returns the number of renames so far.
func (p *pool) awaitRename(v ids.Volume) (moved uint64) {
	for {
		p.mu.Lock()
		c, moved := p.clones.renames[v], p.clones.renameCount
		p.mu.Unlock()
		if c == nil {
			return moved
		}
		<-c
	}
}

// retain renames a replica, so that leaders see it as deleted while clones can still read it. The caller holds
// provisionMu.
func (p *pool) retain(r *replica) error {
	v := r.volume()
	defer p.beginRename(v)()
	r.close()
	dir := p.freer.newDeletedName(r.dir, extRetained)
	renamed := p.disk.Rename(r.dir, dir)
	if renamed != nil && !errors.Is(renamed, os.ErrNotExist) {
		p.put(v, p.openForClones(r.dir, v)) // clones go on with it until the Delete is repeated
		return diskError("removing a replica that clones read", renamed)
	}
	err := p.disk.SyncDir(filepath.Dir(dir))
	if renamed == nil {
		p.addRetained(p.openForClones(dir, v))
	}
	if err != nil { // when the Delete is repeated, there is nothing left to rename
		return diskError("removing a replica that clones read", err)
	}
	p.put(v, nil)
	return nil
}

// openForClones reopens a replica, as far as possible, so that its clones can go on reading it.
func (p *pool) openForClones(dir string, v ids.Volume) *replica {
	return p.openCopy(dir, v, knownChecksums{})
}

// openCopy is openForClones with what this process knows about the checksums of the original.
func (p *pool) openCopy(dir string, v ids.Volume, known knownChecksums) *replica {
	r, err := openInheriting(p.disk, dir, v, p.id, known)
	if err != nil {
		return p.unusableReplica(dir, v, err)
	}
	r.salvage()
	return r
}

func (p *pool) addRetained(k *replica) {
	p.attach(k)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clones.retained = append(slices.Clone(p.clones.retained), k)
}

// deleteRetained deletes a replica that was kept for clones. If the disk refuses that, it returns false, and the
// replica stays until updateSourceHolds tries it again. The caller holds provisionMu.
func (p *pool) deleteRetained(k *replica) bool {
	defer p.beginRename(k.volume())()
	k.close()
	gone := strings.TrimSuffix(k.dir, extRetained) + extGone
	renamed := p.disk.Rename(k.dir, gone)
	var kept []*replica
	if renamed != nil {
		kept = append(kept, p.openForClones(k.dir, k.volume()))
		p.attach(kept[0])
	} else if p.disk.SyncDir(filepath.Dir(gone)) == nil { // otherwise the next process finds the directory
		p.freer.add(gone)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range p.clones.retained {
		if x != k {
			kept = append(kept, x)
		}
	}
	p.clones.retained = kept
	return renamed == nil
}

// openRetained opens a replica that an earlier process has kept for clones.
func (p *pool) openRetained(dir, volume string) error {
	v, err := ids.Parse(volume)
	if err != nil {
		return err
	}
	k, err := openReplica(p.disk, dir, ids.Volume(v), p.id)
	if err != nil {
		return err
	}
	p.addRetained(k)
	return nil
}

// dropUnneededPoints drops those snapshot points of a retained replica that no clone needs. No leader will send a
// command to drop them, because leaders do not see this replica.
func (r *replica) dropUnneededPoints(needed map[ids.ID]peer.CloneSource) {
	r.use.RLock()
	defer r.use.RUnlock()
	l := r.snapshots.logs.Load()
	if l == nil {
		return
	}
	for _, c := range l.Points() {
		if _, ok := needed[c.ID]; !ok {
			l.Drop(c.ID)
		}
	}
}

// salvage opens a replica whose write-intent bitmap is corrupt, so that clones can still read it. Its data and its undo
// logs are intact, but its checksums cannot be trusted without the bitmap.
func (r *replica) salvage() {
	if r.foreign == nil {
		return
	}
	r.use.Lock()
	defer r.use.Unlock()
	if r.gone || r.data != nil && r.brokenErr() == nil {
		return
	}
	r.closeFiles()
	failures := r.disk.FailedFlushes()
	spec, err := r.openWithoutChecksums()
	if err != nil {
		r.closeFiles()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spec, r.broken, r.failures = spec, nil, failures
}

func (r *replica) openWithoutChecksums() (spec peer.Spec, err error) {
	if err := r.takeMoveRecord(); err != nil {
		return spec, err
	}
	b, err := vfs.ReadBlockAt(r.disk, filepath.Join(r.dir, fileSuper))
	if err == nil {
		spec, err = decodeSpec(b)
	}
	switch {
	case err != nil:
		return spec, err
	case spec.Volume != r.spec.Volume || spec.Pool != r.spec.Pool:
		return spec, ErrCorrupt
	}
	if r.data, err = r.disk.Open(filepath.Join(r.dir, fileData), 512); err != nil {
		return spec, err
	}
	if n, err := r.data.Size(); err != nil || n < spec.Size {
		return spec, fmt.Errorf("%w: it has %d bytes (%w)", ErrCorrupt, n, errors.Join(err))
	}
	if err := r.data.Flush(); err != nil { // a former process may have died before its flush
		return spec, err
	}
	r.sums = checksum.New(nil, spec)
	if err := r.openAllocation(spec); err != nil {
		return spec, err
	}
	return spec, r.openSnapshots(spec)
}

// addRetainedUsage adds the space of retained replicas to the usage of their volumes.
func (p *pool) addRetainedUsage(all []SpaceUsage) []SpaceUsage {
	p.mu.Lock()
	kept := p.clones.retained
	p.mu.Unlock()
	for _, k := range kept {
		v := k.volume()
		names, err := p.disk.List(k.dir)
		if err != nil {
			continue
		}
		sum := int64(0)
		for _, name := range names {
			// An error means that the file has just been removed.
			if n, err := p.disk.AllocatedBytes(filepath.Join(k.dir, name)); err == nil {
				sum += n
			}
		}
		i := slices.IndexFunc(all, func(t SpaceUsage) bool { return t.Volume == v && t.Pool == p.id })
		if i < 0 {
			all = append(all, SpaceUsage{Volume: v, Pool: p.id, Points: map[ids.ID]int64{}})
			i = len(all) - 1
		}
		all[i].Undo += sum
	}
	return all
}
