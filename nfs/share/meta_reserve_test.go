package share

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs"
)

// openBesideOthers opens a share with that many files, in a catalog whose trees together take total bytes.
func openBesideOthers(t *testing.T, files int, total *atomic.Int64) *Share {
	t.Helper()
	w := newWorld(t, 4<<20, 1)
	var b filetree.Batch
	for i := range files {
		b.Ops = append(b.Ops, filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Name: fmt.Sprint(i),
			Type: filetree.Regular})
	}
	w.tree, _ = w.tree.Apply(b, filetree.MaxMeta)
	w.dead = false
	h := handle{w, w.epoch}
	s, err := Open(t.Context(), Config{ID: ids.Volume{5}, Device: h, Catalog: h, Now: w.clock, TotalMeta: total.Load,
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(nil) })
	return s
}

// TestMetaReserve: when the files of all shares fill their part of the catalog, guests can still write into holes.
func TestMetaReserve(t *testing.T) {
	names := []string{"create", "mkdir", "link"}
	growth := []string{"write into a hole", "append", "lock", "rename to a longer name"}
	for _, x := range []struct {
		files   int
		total   int64
		refused []string
	}{
		{10, filetree.MetaForNames - 1, nil},
		{10, filetree.MetaForNames, names},
		{10, filetree.MaxMeta - 1, names},
		{manyFiles + 10, metaForManyFiles - 1, names},
		{manyFiles + 10, metaForManyFiles, slices.Concat(growth, names)},
	} {
		synctest.Test(t, func(t *testing.T) {
			var total atomic.Int64
			s, c, ctx := openBesideOthers(t, x.files, &total), newClient(1), t.Context()
			at := func(name string) nfs.Name { return nfs.Name{Dir: s.Root(), Name: name} }
			first := c.next()
			image, err := s.Create(ctx, first, at("image"), nfs.Create{Mode: nfs3.Guarded})
			if err != nil {
				t.Fatal(err)
			}
			f, data := image.Node.Ref, nonZero(filetree.Block)
			data[0] = 1
			setSize(t, s, c, f, 2<<20)
			write(t, s, f, 0, data)
			total.Store(x.total)
			lock := rangelock.Lock{Owner: rangelock.Owner{Addr: c.addr, Host: "host"}, Len: 1}
			for what, err := range map[string]error{
				"create":                  errOf(s.Create(ctx, c.next(), at("new"), nfs.Create{})),
				"open by create":          errOf(s.Create(ctx, c.next(), at("0"), nfs.Create{Mode: nfs3.Unchecked})),
				"a retransmission":        errOf(s.Create(ctx, first, at("image"), nfs.Create{Mode: nfs3.Guarded})),
				"mkdir":                   errOf(s.Mkdir(ctx, c.next(), at("dir"), mode())),
				"link":                    errOf(s.Link(ctx, c.next(), f, at("again"))),
				"rename to a longer name": errOf(s.Rename(ctx, c.next(), at("1"), at("longer"))),
				"rename":                  errOf(s.Rename(ctx, c.next(), at("2"), at("x"))),
				"rename over a file":      errOf(s.Rename(ctx, c.next(), at("3"), at("4"))),
				"remove":                  errOf(s.Remove(ctx, c.next(), at("5"))),
				"overwrite":               errOf(s.Write(ctx, f, 0, data, nfs3.FileSync)),
				"write into a hole":       errOf(s.Write(ctx, f, 1<<20, data, nfs3.FileSync)),
				"append":                  errOf(s.Write(ctx, f, 2<<20, data, nfs3.FileSync)),
				"lock":                    errOf(s.Lock(ctx, c.next(), f, lock)),
			} {
				if refused := slices.Contains(x.refused, what); refused && !errors.Is(err, nfs3.ErrNoSpace) ||
					!refused && err != nil {
					t.Errorf("%d files, %d bytes: %s: %v", x.files, x.total, what, err)
				}
			}
			if err := s.cfg.Catalog.Tree().Check(); err != nil {
				t.Error(err)
			}
			total.Store(filetree.MetaForNames - 3*fileCost)
			if st, err := s.Statfs(ctx); err != nil || st.FilesFree != 3 {
				t.Errorf("space for %d more files: %v", st.FilesFree, err)
			}
		})
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestOnlyShareWithManyFilesLosesHalfOfReserve(t *testing.T) {
	for files, want := range map[int]bool{manyFiles: true, manyFiles + 1: false} {
		synctest.Test(t, func(t *testing.T) {
			var total atomic.Int64

			s := openBesideOthers(t, files-1, &total) // The root counts, too.
			total.Store(metaForManyFiles)

			if got := s.hasMetaSpace([]filetree.Op{{Kind: filetree.Lock}}); got != want {
				t.Errorf("expected the space for a lock among %d files to be %v, got %v", files, want, got)
			}
		})
	}
}
