package transfer

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// writes are the ranges that a guest has changed. DiffSnapshots returns one on each page.
type writes []api.Range

func (w writes) DiffSnapshots(_ context.Context, _, _, _ string, from int64) (api.Difference, error) {
	i := slices.IndexFunc(w, func(r api.Range) bool { return r.Offset >= from })

	page := api.Difference{Ranges: w[i : i+1]}
	if i+1 < len(w) {
		page.Next = w[i+1].Offset
	}

	return page, nil
}

// overwrite gives each range of sectors new data or zeros, by turns.
func (s *snapshot) overwrite() (changed writes) {
	for off := int64(0); off < diskSize; off += 512 * (1 + s.random.Int64N(2000)) {
		length := min(512*(1+s.random.Int64N(300)), diskSize-off)
		copy(s.content[off:], bytes.Repeat([]byte{byte(len(changed) % 2)}, int(length)))
		changed, off = append(changed, api.Range{Offset: off, Length: length}), off+length
	}

	return changed
}

// withPartial runs a function with the job of an interrupted download.
func (s *snapshot) withPartial(t *testing.T, file string, fn func(job *Download) error) error {
	partial, err := OpenPartial(file)
	if err != nil {
		t.Fatal(err)
	}
	defer partial.Close()

	return fn(&Download{Cluster: s, Partial: partial, Progress: func(Phase, int64, int64) {}})
}

func (s *snapshot) catchUp(t *testing.T, file string, changed writes) error {
	return s.withPartial(t, file, func(job *Download) error {
		return job.CatchUp(t.Context(), changed, PartialSnapshot{ID: "newer", Size: diskSize})
	})
}

// killedAfterCheckpoint leaves a partial image that has more than its state says.
func (s *snapshot) killedAfterCheckpoint(t *testing.T, file string) {
	var checkpoint PartialState

	for _, cutAt := range []int64{diskSize / 2, diskSize * 3 / 4} {
		s.cutAt = cutAt

		err := s.download(t, file)
		if !errors.Is(err, errCut) {
			t.Fatalf("got %v, want %v", err, errCut)
		}

		err = s.withPartial(t, file, func(job *Download) error {
			if checkpoint.Offset == 0 {
				checkpoint = job.Partial.State
			}

			job.Partial.State = checkpoint

			return job.Partial.Save()
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	s.cutAt = 0
}

func TestResumedDownloadHasTheWritesSinceItBegan(t *testing.T) {
	for _, format := range []diskprobe.Format{diskprobe.Raw, diskprobe.QCOW2, diskprobe.VMDK, diskprobe.VHD,
		diskprobe.VHDX} {
		t.Run(string(format), func(t *testing.T) {
			_, err := exec.LookPath("qemu-img")
			if format != diskprobe.Raw && (testing.Short() || err != nil) {
				t.Skip("needs qemu-img")
			}

			s, file := newSnapshot(t), filepath.Join(t.TempDir(), "vm1."+string(format))
			s.format = format
			s.killedAfterCheckpoint(t, file)

			err = errors.Join(s.catchUp(t, file, s.overwrite()), s.download(t, file))
			if err != nil || s.began < diskSize/4 {
				t.Fatalf("got %v after a resume at %d, want a resume near the middle", err, s.began)
			}

			image, err := diskimage.Open(t.Context(), file, diskimage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer image.Close()

			got := make([]byte, diskSize)
			err = image.Read(t.Context(), 0, diskSize, func(off int64, piece []byte) error {
				copy(got[off:], piece)
				return nil
			})
			if err != nil || !bytes.Equal(got, s.content) {
				t.Errorf("got other data or the error %v, want the newer snapshot", err)
			}
		})
	}
}

func TestDamagedPartIsNotBroughtUpToDate(t *testing.T) {
	s, file := interrupted(t)

	part, err := os.OpenFile(filepath.Join(file+".partial", "vm1.raw"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}

	_, err = part.WriteAt([]byte("damage"), 1<<20)
	if err := errors.Join(err, part.Close()); err != nil {
		t.Fatal(err)
	}

	err = s.catchUp(t, file, writes{{Offset: 0, Length: 512}})
	if !errors.Is(err, ErrCannotCatchUp) {
		t.Errorf("got %v, want %v", err, ErrCannotCatchUp)
	}
}
