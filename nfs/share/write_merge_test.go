package share

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

const mergeDelay = 5 * time.Millisecond

// timeStream writes content to a file in order, with 32 writes in flight, and returns how long that took.
func timeStream(t *testing.T, s *Share, r nfs.Ref, off int, content []byte, size int) time.Duration {
	began, free := time.Now(), make(chan struct{}, 32)

	var all sync.WaitGroup
	for at := 0; at < len(content); at += size {
		free <- struct{}{}
		all.Go(func() {
			defer func() { <-free }()

			if _, err := s.Write(t.Context(), r, uint64(off+at), content[at:at+size], nfs3.FileSync); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(time.Microsecond)
	}
	all.Wait()

	return time.Since(began)
}

func TestUnalignedStreamHasTheRateOfAnAlignedOne(t *testing.T) {
	// A write that begins within a sector has to read first, which takes as long as writing does here.
	for shift, want := range map[int]float64{512: 0.8, 100: 0.4} {
		t.Run(fmt.Sprint(shift), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const size, length = 8 << 10, 8 << 20
				w, s, r, _ := fixture(t, 32<<20)
				for off := int64(0); off <= length; off += 1 << 20 {
					write(t, s, r, off, nonZero(1<<20))
				}

				content := make([]byte, length)
				for i := range content {
					content[i] = byte(1 + i%251)
				}

				w.delay.Store(int64(mergeDelay))
				aligned := timeStream(t, s, r, 0, content, size)
				shifted := timeStream(t, s, r, shift, content, size)
				w.delay.Store(0)

				if rate := float64(aligned) / float64(shifted); rate < want {
					t.Errorf("got %.2f of the rate of aligned writes, want at least %.1f", rate, want)
				}

				file := slices.Concat(content[:shift], content, nonZero(1 << 20)[shift:])
				for off := 0; off < len(file); off += 1 << 20 {
					if !bytes.Equal(read(t, s, r, int64(off), 1<<20), file[off:][:1<<20]) {
						t.Fatalf("the MiB at %d differs from what was written", off)
					}
				}
			})
		})
	}
}

func TestMergedWriteReplacesEveryExtentOfAFragmentedFile(t *testing.T) {
	const size, length, shift = 64 << 10, 6 << 20, 512

	for name, content := range map[string][]byte{"zeros": make([]byte, length), "data": nonZero(length)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, s, r, _ := fixture(t, 64<<20)
				fragment(t, s, r, length+(1<<20))

				w.delay.Store(int64(mergeDelay))
				timeStream(t, s, r, shift, content, size)
				w.delay.Store(0)

				for off := 0; off < length; off += 1 << 20 {
					if !bytes.Equal(read(t, s, r, int64(shift+off), 1<<20), content[off:][:1<<20]) {
						t.Fatalf("the MiB at %d differs from what was written", off)
					}
				}
			})
		})
	}
}

// fragment fills a file with data, of which each block is an extent of its own.
func fragment(t *testing.T, s *Share, r nfs.Ref, length int64) {
	data := bytes.Repeat([]byte{0xee}, 1<<20)
	for off := int64(0); off < length; off += int64(len(data)) {
		write(t, s, r, off, data)
	}

	for off := int64(0); off < length; off += 2 * filetree.Block {
		span := within(s.cfg.Catalog.Tree().Extents(r.Ino, off, off+1, 1)[0], off, off+filetree.Block)
		punch := filetree.Op{Kind: filetree.PunchHoles, Ino: r.Ino, Spans: []filetree.Span{span}}
		if _, err := s.commitOps(t.Context(), punch); err != nil {
			t.Fatal(err)
		}

		write(t, s, r, off, data[:filetree.Block])
	}

	if got := len(s.cfg.Catalog.Tree().Extents(r.Ino, 0, length, 1<<20)); int64(got) < length/filetree.Block*3/4 {
		t.Fatalf("the file has %d extents, want about one for each block", got)
	}
}

// lockBench has the writes of 4 KiB to a file, from offset 1 on, which all end with errBench.
type lockBench struct {
	lock    fileRangeLock
	pending sync.WaitGroup
	written []string // the writes that were carried out
}

var errBench = errors.New("the write has failed")

func (b *lockBench) begin(ctx context.Context, t *testing.T, i int64, how nfs3.Stable) {
	const size = filetree.Block
	w := &queuedWrite{ctx: ctx, bytes: fileRange{1 + i*size, 1 + (i+1)*size}, maxLen: 4 * size,
		data: &payload{bytes: nonZero(size), how: how}}

	b.pending.Go(func() {
		_, err := b.lock.writeLocked(w, func(off int64, data *payload) (nfs.WriteResult, error) {
			b.written = append(b.written, fmt.Sprintf("%d+%d/%d", off/size, len(data.bytes)/size, data.how))
			time.Sleep(mergeDelay)

			return nfs.WriteResult{}, errBench
		})
		if !errors.Is(err, errBench) {
			t.Errorf("write %d ended with %v, want the error of the merged write", i, err)
		}
	})
	synctest.Wait()
}

func TestWhichWritesAreMerged(t *testing.T) {
	for name, c := range map[string]struct {
		fourth func(*testing.T, *lockBench)
		want   []string
	}{
		"up to the longest request, as stable as any of them": {
			func(t *testing.T, b *lockBench) { b.begin(t.Context(), t, 3, nfs3.FileSync) },
			[]string{"0+1/0", "1+4/2", "5+1/0"},
		},
		"not those of another connection": {
			func(t *testing.T, b *lockBench) { b.begin(context.Background(), t, 3, nfs3.Unstable) },
			[]string{"0+1/0", "1+2/0", "3+1/0", "4+2/0"},
		},
		"not past a truncation": {
			func(t *testing.T, b *lockBench) {
				b.pending.Go(func() {
					defer b.lock.leave(b.lock.enter(0, filetree.MaxFile))

					b.written = append(b.written, "truncation")
				})
				synctest.Wait()
				b.begin(t.Context(), t, 3, nfs3.Unstable)
			},
			[]string{"0+1/0", "1+2/0", "truncation", "3+3/0"},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var b lockBench
			for i := range int64(6) {
				if i == 3 {
					c.fourth(t, &b)
				} else {
					b.begin(t.Context(), t, i, nfs3.Unstable)
				}
			}
			b.pending.Wait()

			if !slices.Equal(b.written, c.want) {
				t.Errorf("%s: got %v, want %v", name, b.written, c.want)
			}
		})
	}
}
