package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// limitedDisk is a file system that allows no file of more than limit bytes.
type limitedDisk struct {
	vfs.Disk
	limit int64
}

func (d limitedDisk) Create(path string, size int64, reserve bool) error {
	if size > d.limit {
		return &os.PathError{Op: "truncate", Path: path, Err: syscall.EFBIG}
	}
	return d.Disk.Create(path, size, reserve)
}

func (d limitedDisk) Extend(path string, size int64) error {
	if size > d.limit {
		return &os.PathError{Op: "truncate", Path: path, Err: syscall.EFBIG}
	}
	return d.Disk.Extend(path, size)
}

// TestFileTooLarge: every command that makes a replica, or makes one larger, names the limit of the file system.
func TestFileTooLarge(t *testing.T) {
	k, err := newMovers(0)
	noErr(t, err)
	defer k.crash()
	to := k.node.pools[1]
	to.disk = limitedDisk{to.disk, k.parent.Size / 2}
	large := peer.Spec{Volume: ids.Volume{7}, Lineage: ids.Lineage{1}, Pool: k.pools[1], Size: k.parent.Size,
		Region: crashRegion}
	small := large
	small.Size = crashRegion
	errs := map[string]error{"create": k.do(peer.Command{Kind: peer.Create, Spec: large})}
	noErr(t, k.do(peer.Command{Kind: peer.Create, Spec: small}))
	errs["grow"] = k.do(peer.Command{Kind: peer.Grow, Volume: large.Volume, Spec: large})
	errs["reset"] = k.do(peer.Command{Kind: peer.Reset, Volume: large.Volume, Spec: large})
	errs["move"] = errors.Join(k.about(peer.BeginMove, 0), k.about(peer.ReadMove, 0))
	for what, err := range errs {
		if !errors.Is(err, peer.ErrFileTooLarge) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// readCountingDisk counts the bytes that are read from its files.
type readCountingDisk struct {
	vfs.Disk
	read *atomic.Int64
}

type readCountingFile struct {
	vfs.File
	read *atomic.Int64
}

func (d readCountingDisk) Open(path string, grain int) (vfs.File, error) {
	f, err := d.Disk.Open(path, grain)
	if err != nil {
		return nil, err
	}
	return readCountingFile{f, d.read}, nil
}

func (f readCountingFile) ReadAt(b []byte, off int64) error {
	f.read.Add(int64(len(b)))
	return f.File.ReadAt(b, off)
}

// TestOpenThinReplica: opening and enlarging a large replica with few writes read little, and its checksums take next
// to no memory. That holds for a clone, too, which has an allocation bitmap.
func TestOpenThinReplica(t *testing.T) {
	const size, logSize = 1 << 40, 4 << 20 // A replica with an active region reads its checksum log.
	h := newHost(t, 1)
	s, spec := h.open(1), h.spec(0)
	spec.Size, spec.Region = size, 4<<20
	clone := spec
	clone.Volume, clone.Source = ids.NewVolume(), peer.CloneSource{Volume: spec.Volume, Point: ids.New(), Size: size}
	must(t, s, peer.Command{Kind: peer.Create, Spec: spec})
	must(t, s, write(spec.Volume, size/2, make([]byte, blockSize), 1))
	h.node.Close()
	dir := filepath.Join(h.pools[0], dirReplicas)
	noErr(t, createReplica(vfs.OSDisk{}, filepath.Join(dir, clone.Volume.String()), clone))
	for active, spec := range []peer.Spec{clone, spec} {
		var read atomic.Int64
		r, err := openReplica(readCountingDisk{vfs.OSDisk{}, &read}, filepath.Join(dir, spec.Volume.String()),
			spec.Volume,
			spec.Pool)
		noErr(t, errors.Join(err, r.foreign))
		defer r.close()
		if has, err := r.bitmapFile.Extents(0, 1<<20); err != nil || len(has) > 0 {
			t.Skip("this file system reports preallocated space as data", err)
		}
		larger := spec
		larger.Size += 1 << 30
		noErr(t, r.extendFiles(spec, larger))
		if read.Load() > 64<<10+int64(active)*logSize || r.intents.Active != active {
			t.Errorf("%d bytes were read, and %d regions are active", read.Load(), r.intents.Active)
		}
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	sums := checksum.New(nil, spec)
	sums.AddHints(size/2, size/2+spec.Region)
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 512<<10 {
		t.Errorf("the checksums take %d bytes", after.TotalAlloc-before.TotalAlloc)
	}
}

// TestAgePool: an aged pool is as full as was asked, has the same content, and reports its progress when it is read.
func TestAgePool(t *testing.T) {
	state, path := t.TempDir(), filepath.Join(t.TempDir(), "disk")
	noErr(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<30)))
	n, id, err := openOn(t, state, path, true)
	noErr(t, err)
	s, err := n.Open(t.Context(), 1)
	noErr(t, err)
	spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.NewLineage(), Pool: id, Size: 1 << 30, Region: 1 << 20}
	want := append(bytes.Repeat([]byte{1}, blockSize), make([]byte, blockSize)...)
	must(t, s, peer.Command{Kind: peer.Create, Spec: spec})
	must(t, s, write(spec.Volume, 1<<20-blockSize, want[:blockSize], 1))
	n.Close()
	noErr(t, AgePool(path, 80))

	var inspected, opened atomic.Int32
	_, err = InspectWithProgress(path, func() { inspected.Add(1) })
	noErr(t, err)
	n, _, _ = openOn(t, state, t.TempDir(), true)
	defer n.Close()
	noErr(t, n.OpenPool(path, id, func() { opened.Add(1) }))
	if p := n.Pools()[1]; p.Free < p.Size*19/100 || p.Free > p.Size*21/100 || inspected.Load() < 1 ||
		opened.Load() < 3 {
		t.Errorf("%d of %d bytes are free; %d and %d steps were reported", p.Free, p.Size, inspected.Load(),
			opened.Load())
	}
	s, err = n.Open(t.Context(), 2)
	noErr(t, err)
	got := make([]byte, len(want))
	must(t, s, peer.Command{Kind: peer.Read, Volume: spec.Volume, Off: 1<<20 - blockSize, Len: 2 * blockSize,
		Data: got})
	if !bytes.Equal(got, want) {
		t.Error("the content has changed")
	}
}
