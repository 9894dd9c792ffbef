package replica

import (
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file gives each pool that shares its space its automatic size, and stores it (docs/adr/layers.md).

const (
	fileAutomaticSize  = "automatic-size"
	magicAutomaticSize = "PMSSIZE\n"

	// maxSamplePause is the most running time that one sample stands for.
	maxSamplePause = time.Minute
)

// sizeRecord is the content of fileAutomaticSize.
type sizeRecord struct {
	Count       uint64 // as record.TwoSlotRecord.Count
	Size        int64  // the automatic size; 0: there was no sample yet
	CountsLayer bool   // the last sample came from the report of a layer
	History     poolspace.SizeHistory
}

// automaticSize is the state of the rule in one pool.
type automaticSize struct {
	file   record.TwoSlotRecord // only the pool's freer uses it, once the pool is open
	stored sizeRecord           // likewise; what the file has

	mu        sync.Mutex // guards the fields below; never held during I/O
	latest    sizeRecord
	sampled   time.Time // when latest got its last sample; zero: not in this process
	announced int64     // latest.History.Whole when the freer was last asked to store it

	lows      [2]int64  // the least that a directory has had in this minute, and in the one before
	lowsSince time.Time // when this minute began
}

// sizeTogether gives a sample to the pools that share one file system or thin pool. It does nothing if the space of one
// of them is not known.
func sizeTogether(pools []*pool) {
	all := poolspace.Sample{Free: math.MaxInt64}
	own, unreported := map[*pool]int64{}, int64(0)

	for _, p := range pools {
		s, written, isKnown := p.sample()
		if !isKnown {
			return
		}

		own[p] = s.Own
		all.Own += s.Own
		all.MaybeFreed += s.MaybeFreed
		all.Free, all.Size = min(all.Free, s.Free), s.Size
		unreported += written
	}

	all.Free -= unreported
	for _, p := range pools {
		p.observe(all, own[p], int64(len(pools)))
	}
}

// sample returns what the pool has, what is free below it, and how much it has written that may still count as free
// there.
func (p *pool) sample() (s poolspace.Sample, written int64, isKnown bool) {
	below, last := p.below(), p.automatic.record()
	size, free, err := p.fixedUsage()
	s = poolspace.Sample{Own: size - free, Free: below.Free}

	d, isDirectory := p.disk.(vfs.OSDisk)
	if isDirectory && err == nil {
		s, err = d.Sample(p.sizeBound())
	}

	// A directory may be in a container that never gets reports.
	if err != nil || (below.IsUnwatched && (!isDirectory || last.CountsLayer)) {
		return s, 0, false
	}

	if isDirectory {
		written = p.automatic.recentGrowth(s.Own)
	}
	if below.Size == 0 {
		return s, written, isDirectory
	}

	if isDirectory { // Its reserve is one of the file system, and not of the layer.
		s.Free = min(s.Free, below.Free+p.keptFree())
	}

	return s, max(written, size-free-below.Used), true
}

// recentGrowth returns by how much a directory has grown in the last one or two minutes. Btrfs counts new data as free
// until its next transaction.
func (a *automaticSize) recentGrowth(own int64) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.lowsSince.IsZero() {
		a.lows[0] = own
	}
	if time.Since(a.lowsSince) >= time.Minute {
		a.lows, a.lowsSince = [2]int64{own, a.lows[0]}, time.Now()
	}

	a.lows[0] = min(a.lows[0], own)

	return own - min(a.lows[0], a.lows[1])
}

// observe adds a sample of the layer, in which the pool has own bytes, and is one of so many.
func (p *pool) observe(s poolspace.Sample, own, pools int64) {
	a, now := &p.automatic, time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()

	elapsed := now.Sub(a.sampled)
	if elapsed > maxSamplePause {
		elapsed = 0
	}

	history := &a.latest.History
	history.Observe(s, p.keptFree(), elapsed)
	a.latest.Size = history.SizeOf(own, p.keptFree(), pools)
	a.latest.CountsLayer = p.below().Size > 0
	a.sampled = now

	// A rise that a crash lost could make the next flood of other files cost snapshots.
	if history.Whole > a.announced+a.announced/100 && p.formats.maySizeItself() {
		a.announced = history.Whole
		p.freer.wakeUp()
	}

	a.announced = min(a.announced, history.Whole)
}

// shift changes the size until the next sample, for a new reserve.
func (a *automaticSize) shift(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.latest.Size > 0 {
		a.latest.Size = max(a.latest.Size+bytes, 1)
	}
}

func (a *automaticSize) record() sizeRecord {
	a.mu.Lock()
	defer a.mu.Unlock()

	return a.latest
}

// sizesItself tells whether the pool takes samples. It does so before the upgrade is finished, too, and then has a
// history.
func (p *pool) sizesItself() bool {
	if p.isDirectory() {
		return p.bounds().Reserve > 0
	}

	below := p.layers.Load()
	hasLeftThinPool := below != nil && below.ThinPool == ""

	return p.ownBounds.Load() != nil && !hasLeftThinPool
}

// automaticSizeInForce returns 0 for a pool that has none.
func (p *pool) automaticSizeInForce() int64 {
	last := p.automatic.record()

	// A node that starts may not know the catalog's version yet, but a stored record proves it.
	if !p.sizesItself() || (last.Count == 0 && !p.formats.maySizeItself()) {
		return 0
	}

	return last.Size
}

// loadAutomaticSize reads the record, before the pool is used. One that cannot be read is replaced later.
func (p *pool) loadAutomaticSize() {
	a := &p.automatic

	err := a.file.Open(p.disk, filepath.Join(p.path, fileAutomaticSize))
	if err == nil {
		err = a.file.Load(func(block []byte) (uint64, error) {
			err := decodeFixed(magicAutomaticSize, block, &a.stored)
			return a.stored.Count, err
		})
	}

	if err != nil {
		a.file.Close()
		a.file, a.stored = record.TwoSlotRecord{}, sizeRecord{}
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		p.log.Warn("a pool's automatic size cannot be read; it begins again", "pool", p.path, "err", err)
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	a.latest = a.stored
}

// storeAutomaticSize writes the record if it has changed.
func (p *pool) storeAutomaticSize() error {
	a := &p.automatic

	next := a.record()
	next.Count = a.stored.Count
	if next == a.stored || !p.formats.maySizeItself() {
		return nil
	}

	if a.file.F == nil {
		path := filepath.Join(p.path, fileAutomaticSize)
		if err := vfs.WriteNewInFullPool(p.disk, path, make([]byte, 2*blockSize)); err != nil {
			return err
		}
		if err := a.file.Open(p.disk, path); err != nil {
			return err
		}
	}

	next.Count = a.file.Count + 1
	if err := a.file.Write(encodeFixed(magicAutomaticSize, next)); err != nil {
		return err
	}

	a.stored = next

	return nil
}

// encodeFixed makes a block of a struct whose fields all have fixed sizes.
func encodeFixed[T poolspace.Bounds | sizeRecord](magic string, value T) []byte {
	content, _ := binary.Append(nil, binary.BigEndian, value)

	return record.EncodeBlock(magic, content)
}

func decodeFixed[T poolspace.Bounds | sizeRecord](magic string, block []byte, value *T) error {
	content, err := record.DecodeBlock(magic, block)
	if err == nil {
		_, err = binary.Decode(content, binary.BigEndian, value)
	}

	return err
}
