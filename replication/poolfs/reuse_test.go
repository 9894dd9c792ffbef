package poolfs

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/disksignature"
	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// These tests are about disks that have had more than one use, so that the remains of one lie beside the other.

// put changes some bytes within a block, and leaves all others as they are.
func (d *disk) put(off int64, text string) {
	b := d.f.Read(off/blockSize*blockSize, blockSize)
	copy(b[off%blockSize:], text)
	d.f.Write(off/blockSize*blockSize, b)
	d.f.Flush().Done()
}

// addPartition adds a second partition of 1 MiB to our table.
func (d *disk) addPartition(from int64) {
	sector, entry := int64(d.grain), make([]byte, 48)
	copy(entry, "another type")
	binary.LittleEndian.PutUint64(entry[32:], uint64(from/sector))
	binary.LittleEndian.PutUint64(entry[40:], uint64((from+mib)/sector-1))
	d.put(2*sector+128, string(entry))
}

func agree(*FS, Overwritten) error { return nil }

// TestReusedDisk: most tools write only the sectors that they need. The disk is refused in spite of our remains.
func TestReusedDisk(t *testing.T) {
	try := func(name string, seed uint64, hasTable bool, reuse func(*disk)) {
		d := newDisk(t, seed, nearFrom, WholeDiskLayout)
		if hasTable {
			ok(t, d.fs.Partition())
		}
		reuse(d)
		steps := d.steps
		if _, err := Open(d, Options{Inline: true}); !errors.Is(err, ErrOverwritten) || d.steps != steps {
			t.Errorf("%s, with sectors of %d bytes, table %v: %v", name, d.grain, hasTable, err)
		}
		ok(t, EraseForeignData(d, agree))
		d.reopen()
	}
	for seed := range uint64(2) {
		for _, s := range disksignature.Systems {
			try(s.Name, seed, false, func(d *disk) { d.put(int64(s.At), s.Text) })
			try(s.Name, seed, true, func(d *disk) { d.put(int64(s.At), s.Text) })
		}
		for name, reuse := range map[string]func(*disk){
			"a partition in the MBR":  func(d *disk) { d.put(450, "\x83") },
			"a partition within ours": func(d *disk) { d.addPartition(64 * mib) },
			"RAID at the end":         func(d *disk) { d.put(d.Size()-8192, "\xfc\x4e\x2b\xa9") },
			"the pool of a guest":     func(d *disk) { d.f.Write(firstAreaOffset, d.f.Read(0, gpt.Span)) },
		} {
			try(name, seed, true, reuse)
		}
	}
}

// TestPartitionBehindOurs: an admin may give the new space of a disk to somebody else. The pool stays out of it.
func TestPartitionBehindOurs(t *testing.T) {
	for seed := range uint64(2) {
		d := newDisk(t, seed, nearFrom, WholeDiskLayout)
		ok(t, d.fs.Partition())
		d.enlarge(16 * mib)
		d.addPartition(gpt.End(nearFrom))
		d.reopen()
		steps := d.steps
		if err := d.grow(); !errors.Is(err, ErrOverwritten) || d.steps != steps {
			t.Error(err)
		}
	}
}

// TestPartitionInGap: tools offer the gap behind our partition, and write its entry into both copies of the table.
func TestPartitionInGap(t *testing.T) {
	for seed := range uint64(2) {
		d := newDisk(t, seed, nearFrom, WholeDiskLayout)
		ok(t, d.fs.Partition())
		d.addPartition(gpt.End(nearFrom))
		sector := int64(d.grain)
		d.put(d.Size()-sector-128*128, string(d.f.Read(2*sector, sector)))
		d.reopen()
	}
}

// TestLogOfFormerPool: Format leaves a log that has moved where it is. It must not pass for that of the new files.
func TestLogOfFormerPool(t *testing.T) {
	for name, c := range map[string]struct {
		size   int64
		layout func(int64) (Layout, error)
		move   func(*disk) error
	}{
		"grown":       {largeDevice, StandardLayout, (*disk).grow},
		"partitioned": {nearFrom, WholeDiskLayout, func(d *disk) error { return d.fs.Partition() }},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDisk(t, 0, c.size, c.layout)
			ok(t, errors.Join(c.move(d), d.fs.Checkpoint()))
			want, err := c.layout(d.Size())
			ok(t, errors.Join(err, Format(d, want, Options{})))
			d.fs, d.changes = nil, 0
			d.reopen()
			d.eraseEnds()
			if got, err := Probe(d); err != nil || got != want {
				t.Errorf("%+v was found as %+v: %v", want, got, err)
			}
		})
	}
}

// halfPartitioned returns a disk whose log has moved, and which has got no table because of data in its first MiB.
func halfPartitioned(t *testing.T, seed uint64) *disk {
	d := newDisk(t, seed, nearFrom, WholeDiskLayout)
	d.put(firstAreaOffset-1, "x")
	if err := d.fs.Partition(); !errors.Is(err, ErrOverwritten) {
		t.Fatal(err)
	}
	ok(t, d.change())
	return d
}

// TestHalfPartitioned: such a disk still has its former log, which must not count when the superblock is lost.
func TestHalfPartitioned(t *testing.T) {
	d := halfPartitioned(t, 0)
	d.eraseEnds()
	d.reopen()
}

// TestEndsLostDuringPartition: the power fails at each step of Partition, and the disk loses its ends before it is
// opened again. It may be refused as corrupt then, but is neither blank nor out of date.
func TestEndsLostDuringPartition(t *testing.T) {
	for _, size := range []int64{nearFrom, farFrom} {
		for step, done := 1, false; !done; step++ {
			d := newDisk(t, uint64(step), size, WholeDiskLayout)
			d.stop = d.steps + step
			done = d.fs.Partition() == nil
			d.f.Crash(d.rnd, nil)
			d.crash(false)
			d.eraseEnds()
			if _, err := Open(d, Options{Inline: true}); done || !errors.Is(err, ErrCorrupt) {
				d.reopen()
			}
		}
	}
}

// TestEraseForeignCrashPoints: the pool's layout can still be found after a power failure at any step of
// EraseForeignData.
func TestEraseForeignCrashPoints(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, uint64) *disk{
		"half partitioned": halfPartitioned,
		"only the first sector has the layout": func(t *testing.T, seed uint64) *disk {
			d := newDisk(t, seed, 16*mib, StandardLayout)
			ok(t, errors.Join(d.grow(), d.change()))
			d.enlarge(mib)
			d.put(450, "\x83")
			d.put(510, "\x55\xaa")
			return d
		},
	} {
		t.Run(name, func(t *testing.T) {
			for step, done := 1, false; !done; step++ {
				for seed := range uint64(4) {
					d := prepare(t, seed)
					d.stop = d.steps + step
					done = EraseForeignData(d, agree) == nil
					d.f.Crash(d.rnd, nil)
					d.crash(false)
					ok(t, EraseForeignData(d, agree))
					d.reopen()
				}
			}
		})
	}
}

// TestEraseForeignBesideGrowth: the node may move its log while EraseForeignData waits for the admin's answer.
func TestEraseForeignBesideGrowth(t *testing.T) {
	d := newDisk(t, 0, 16*mib, StandardLayout)
	d.put(firstAreaOffset-1, "x")
	err := EraseForeignData(d, func(*FS, Overwritten) error {
		ok(t, errors.Join(d.grow(), d.change()))
		return nil
	})
	if d.reopen(); err == nil {
		t.Error("the change was not noticed")
	}
}
