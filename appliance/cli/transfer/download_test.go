package transfer

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// snapshot sends its content in parts of random numbers of sectors, and leaves out those that are zeros.
type snapshot struct {
	content []byte
	random  *rand.Rand
	cutAt   int64 // the connection is lost at this offset; 0: never
	began   int64 // the offset of the last call
	format  diskprobe.Format
}

func newSnapshot(t *testing.T) *snapshot {
	return &snapshot{content: append(newImage(t), make([]byte, 100)...), random: seed.Rand(t),
		format: diskprobe.Raw}
}

func (s *snapshot) ReadSnapshot(_ context.Context, _, _ string, off, length int64, fn func(int64, []byte) error) (int64,
	error) {
	end := int64(diskSize)
	if length >= 0 {
		end = off + length
	}

	for s.began = off; off < end; {
		if s.cutAt > 0 && off >= s.cutAt {
			return off, errCut
		}

		part := s.content[off:min(off+512*(1+s.random.Int64N(20)), end)]
		if !block.IsZero(part) {
			if err := fn(off, part); err != nil {
				return off, err
			}
		}

		off += int64(len(part))
	}

	return off, nil
}

// download does what a command does.
func (s *snapshot) download(t *testing.T, file string) error {
	partial, err := OpenPartial(file)
	if err != nil {
		return err
	}
	defer partial.Close()

	if partial.State.VolumeID == "" {
		partial.State = PartialState{VolumeID: "vm1", Format: s.format, Snapshot: PartialSnapshot{Size: diskSize}}
	}

	job := Download{Cluster: s, Partial: partial, Progress: func(Phase, int64, int64) {}}

	return job.Run(t.Context())
}

// interrupted returns a snapshot and the file into which half of it was downloaded.
func interrupted(t *testing.T) (*snapshot, string) {
	s, file := newSnapshot(t), filepath.Join(t.TempDir(), "vm1.raw")
	s.cutAt = diskSize / 2

	err := s.download(t, file)
	if _, statErr := os.Stat(file); !errors.Is(err, errCut) || statErr == nil {
		t.Fatalf("got %v, and %v for the file; want %v, and no file", err, statErr, errCut)
	}

	s.cutAt = 0

	return s, file
}

func TestInterruptedDownloadResumes(t *testing.T) {
	s, file := interrupted(t)
	if err := s.download(t, file); err != nil {
		t.Fatal(err)
	}

	got, err := os.ReadFile(file)
	if err != nil || !bytes.Equal(got, s.content) || s.began < diskSize/4 {
		t.Errorf("got %d bytes and %v after a resume at %d, want the snapshot after one near its middle", len(got), err,
			s.began)
	}
}

func TestDamagedDownloadGetsNoName(t *testing.T) {
	s, file := interrupted(t)

	part, err := os.OpenFile(filepath.Join(file+".partial", "vm1.raw"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}

	_, err = part.WriteString("damage")
	if err := errors.Join(err, part.Close()); err != nil {
		t.Fatal(err)
	}

	err = s.download(t, file)
	if _, statErr := os.Stat(file); !errors.Is(err, ErrDiffers) || statErr == nil {
		t.Errorf("got %v, and %v for the file; want %v, and no file", err, statErr, ErrDiffers)
	}
}

func TestDownloadOverwritesNoFile(t *testing.T) {
	s, file := interrupted(t)

	partial, err := OpenPartial(file)
	if err != nil {
		t.Fatal(err)
	}
	defer partial.Close()

	if s.download(t, file) == nil {
		t.Error("a second command has downloaded into the same file, want it refused")
	}

	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}

	job := Download{Cluster: s, Partial: partial, Progress: func(Phase, int64, int64) {}}
	err = job.Run(t.Context())

	got, _ := os.ReadFile(file)
	if err == nil || string(got) != "mine" {
		t.Errorf("got %v and a file of %d bytes, want an error and the file unchanged", err, len(got))
	}
}
