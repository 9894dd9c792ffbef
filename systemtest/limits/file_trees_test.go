package limits

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// tree is the file tree of a share, without a cluster.
type tree struct {
	*filetree.Tree
	t      *testing.T
	random *rand.Rand
	now    int64
	used   int64 // bytes of the volume
}

func newTree(t *testing.T) *tree {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

	return &tree{Tree: filetree.New(tib, 1, now), t: t, random: seed.Rand(t), now: now}
}

// apply applies operations that must succeed, at irregular times.
func (r *tree) apply(ops ...filetree.Op) (results []filetree.Result) {
	r.t.Helper()

	for i := range ops {
		r.now += r.random.Int64N(int64(10 * time.Millisecond))
		ops[i].Now = r.now
	}

	r.Tree, results = r.Apply(filetree.Batch{Ops: ops}, filetree.MaxMeta)

	for i, result := range results {
		if result.Status != filetree.OK {
			r.t.Fatalf("expected %+v to succeed with %d files, got the status %v", ops[i], r.Files(), result.Status)
		}
	}

	return results
}

// addFolder adds a folder of files with one extent each. Their names have 16 bytes, and are random like hashes.
func (r *tree) addFolder(files int) {
	r.t.Helper()

	name := func() string { return fmt.Sprintf("%016x", r.random.Uint64()) }
	space := []filetree.Span{{Vol: r.used, Len: int64(files) * filetree.Block}}

	dir := r.apply(filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Name: name(), Type: filetree.Directory},
		filetree.Op{Kind: filetree.Ahead, Spans: space})[0].Ino

	ops := make([]filetree.Op, files)
	for i := range ops {
		ops[i] = filetree.Op{Kind: filetree.Create, Dir: dir, Name: name(), Type: filetree.Regular}
	}

	for i, made := range r.apply(ops...) {
		ops[i] = filetree.Op{Kind: filetree.Write, Ino: made.Ino, Size: 1 + r.random.Int64N(filetree.Block),
			Spans: []filetree.Span{{Vol: r.used, Len: filetree.Block}}}
		r.used += filetree.Block
	}

	r.apply(ops...)
}

func TestCatalogHoldsMostFiles(t *testing.T) {
	const stated, statedForClones = 2_900_000, 2_000_000

	r := newTree(t)
	for r.Files() < statedForClones {
		r.addFolder(1000)
	}

	if _, _, err := sharetree.Pack(r.Tree); err != nil {
		t.Errorf("expected a tree of %d files to fit a clone or a promotion, got: %v", r.Files(), err)
	}

	for r.Meta() < filetree.MetaForNames {
		r.addFolder(1000)
	}

	if r.Files() < stated {
		t.Errorf("expected at least %d files to fit, got %d", stated, r.Files())
	}

	if _, _, err := sharetree.Pack(r.Tree); !errors.Is(err, catalog.ErrLimit) {
		t.Errorf("expected a tree of %d files to be too large for a clone, got: %v", r.Files(), err)
	}

	var saved bytes.Buffer
	testsite.Must(t, r.Save(&saved))

	loaded, err := filetree.Load(saved.Bytes())
	testsite.Must(t, err)

	if loaded.Files() != r.Files() || loaded.Meta() != r.Meta() {
		t.Errorf("expected to load %d files in %d bytes, got %d in %d", r.Files(), r.Meta(), loaded.Files(),
			loaded.Meta())
	}
}

func TestFileTakesMostHardLinks(t *testing.T) {
	r := newTree(t)
	file := r.apply(filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Name: "0", Type: filetree.Regular})[0].Ino

	link := func(i int) filetree.Op {
		return filetree.Op{Kind: filetree.Link, Ino: file, Dir: filetree.Root, Name: fmt.Sprint(i)}
	}

	for i := 1; i < filetree.MaxLinks; i++ {
		r.apply(link(i))
	}

	_, results := r.Apply(filetree.Batch{Ops: []filetree.Op{link(filetree.MaxLinks)}}, filetree.MaxMeta)
	if results[0].Status != filetree.MLink {
		t.Errorf("expected one more link to be refused as too many, got the status %v", results[0].Status)
	}

	testsite.Must(t, r.Check())
}
