package diskimage

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/seed"
)

var errPowerCut = errors.New("the power is cut")

// cachedFile is a file that loses power at one of its flushes. Then any of the sectors that were written since the last
// flush may be lost, and so may the growth of the file.
type cachedFile struct {
	*os.File
	random  *rand.Rand
	durable []byte
	flushes int
	cutAt   int // the number of the flush that fails; 0: none
}

func (f *cachedFile) Sync() error {
	cached, err := os.ReadFile(f.Name())
	if err != nil {
		return err
	}

	f.flushes++
	if f.flushes != f.cutAt {
		f.durable = cached
		return nil
	}

	left := append(f.durable, make([]byte, f.random.IntN(len(cached)-len(f.durable)+1))...)
	for off := 0; off < len(left); off += diskprobe.SectorSize {
		if f.random.IntN(2) == 0 {
			copy(left[off:], cached[off:off+diskprobe.SectorSize])
		}
	}

	return errors.Join(os.WriteFile(f.Name(), left, 0o600), errPowerCut)
}

// writeVMDK writes a disk from an offset on, as a download does. It returns the offset of its last checkpoint.
func writeVMDK(t *testing.T, f *cachedFile, disk []byte, from int) (int, error) {
	const piece, piecesPerCheckpoint = 20 << 10, 20 // Checkpoints lie within grains.

	writer, err := newVMDKWriter(f)
	if err != nil {
		t.Fatal(err)
	}

	for segment := range slices.Chunk(disk[from:], piece*piecesPerCheckpoint) {
		for off := 0; off < len(segment) && err == nil; off += piece {
			_, err = writer.WriteAt(segment[off:min(off+piece, len(segment))], int64(from+off))
		}

		if err == nil {
			err = writer.Sync()
		}
		if err != nil {
			return from, err
		}

		from += len(segment)
	}

	return from, nil
}

func openCached(t *testing.T, path string, random *rand.Rand) *cachedFile {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}

	durable, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return &cachedFile{File: file, random: random, durable: durable}
}

func TestVMDKResumesAfterAPowerCutAtEachFlush(t *testing.T) {
	const size, flushes = 1<<20 + diskprobe.SectorSize, 6 // two for each of three checkpoints

	random, want := seed.Rand(t), make([]byte, size)
	for i := range want {
		want[i] = byte(1 + random.IntN(255))
	}

	for cutAt := 1; cutAt <= flushes+1; cutAt++ {
		dir := t.TempDir()
		path := filepath.Join(dir, "disk.vmdk")
		qemuImg(t, dir, "create -f vmdk disk.vmdk 1049088")

		f := openCached(t, path, random)
		f.cutAt = cutAt

		checkpoint, err := writeVMDK(t, f, want, 0)
		if errors.Is(err, errPowerCut) != (cutAt <= flushes) {
			t.Fatalf("with a cut at the flush %d: got %v, want exactly %d flushes", cutAt, err, flushes)
		}

		again := openCached(t, path, random)

		_, err = writeVMDK(t, again, want, checkpoint)
		if err := errors.Join(err, f.Close(), again.Close()); err != nil {
			t.Fatal(err)
		}

		got, err := readDisk(t, path)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("after a cut at the flush %d: got other data or the error %v, want the disk", cutAt, err)
		}
	}
}
