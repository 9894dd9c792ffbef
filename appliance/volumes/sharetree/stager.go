// Package sharetree gives a share the file tree that one of its snapshots has. Clones and rollbacks of shares need
// that, and so does the promotion of a standby. A force may take the tree of a pool instead. A tree can be larger than
// a catalog command, so it is first staged in the catalog in parts, and one command then takes it over.
package sharetree

import (
	"bytes"
	"cmp"
	"compress/flate"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Snapshot is an open snapshot.
type Snapshot interface {
	ReadAt(ctx context.Context, b []byte, off int64) error
	Close()
}

// Config is what a Stager needs of its node.
type Config struct {
	Cluster calls.Cluster
	Open    func(context.Context, catalog.Snapshot) (Snapshot, error)
	Log     *slog.Logger
}

// Stager stages file trees on the leader. The catalog holds one staged tree at a time, so a node must have only one
// Stager. Its methods are safe for concurrent use.
type Stager struct {
	cfg     Config
	staging chan struct{} // a semaphore, held from the first part of a tree until its command is committed
}

// New makes a Stager.
func New(cfg Config) *Stager { return &Stager{cfg: cfg, staging: make(chan struct{}, 1)} }

// propose commits a command that may be repeated.
func (s *Stager) propose(ctx context.Context, b catalog.Body) error {
	_, _, err := calls.Propose(ctx, s.cfg.Cluster, catalog.Command{Body: b}, nil)
	return err
}

// countingWriter counts the bytes that it passes on.
type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	c.n += int64(len(b))
	return c.w.Write(b)
}

// MakeShare makes a share of a plain volume that equals the snapshot x, with the file tree in that snapshot. The volume
// is a new clone of x, or belongs to the promotion with the given id.
func (s *Stager) MakeShare(ctx context.Context, v catalog.Volume, x catalog.Snapshot, promotion ids.ID) error {
	return s.WithStagedTree(ctx, x, func(tree catalog.StagedTreeRef) error {
		return s.propose(ctx, catalog.MakeShare{Epoch: s.cfg.Cluster.State().Epoch, Volume: v.ID, Lineage: v.Lineage,
			Promotion: promotion, Tree: tree.ID, Size: tree.Size})
	})
}

// WithStagedTree checks the file tree in a share's snapshot, and stages it in the catalog for the command that the
// function use commits. It waits while another tree is staged.
func (s *Stager) WithStagedTree(ctx context.Context, x catalog.Snapshot,
	use func(catalog.StagedTreeRef) error) error {
	return s.stage(ctx, use, func() (Packed, error) {
		d, err := s.cfg.Open(ctx, x)
		if err != nil {
			return Packed{}, err
		}
		defer d.Close()

		t, err := s.Read(ctx, d.ReadAt, x.Files, x.VisibleSize())
		if err != nil {
			return Packed{}, err
		}

		return PackToGoOn(t.AsOf(x.Files.Clock))
	})
}

// WithPackedTree is like WithStagedTree, for a tree that the caller has checked.
func (s *Stager) WithPackedTree(ctx context.Context, p Packed, use func(catalog.StagedTreeRef) error) error {
	return s.stage(ctx, use, func() (Packed, error) { return p, nil })
}

// stage waits for its turn, stages the tree that the function load returns, and calls use.
func (s *Stager) stage(ctx context.Context, use func(catalog.StagedTreeRef) error, load func() (Packed, error)) error {
	select {
	case s.staging <- struct{}{}:
		defer func() { <-s.staging }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	p, err := load()
	if err != nil {
		return err
	}

	for i, part := range slices.Collect(slices.Chunk(p.data, catalog.MaxTreePart)) {
		if err := s.propose(ctx, catalog.StageTree{ID: p.ref.ID, Part: i, Data: part}); err != nil {
			return err
		}
	}

	return use(p.ref)
}

// Packed is a file tree that is ready to be staged.
type Packed struct {
	ref  catalog.StagedTreeRef
	data []byte
}

// PackToGoOn packs a saved tree with which a share is to go on. It drops the locks. New files get a random generation,
// because their inode numbers may have been used since the tree was saved. The errors are those of Pack.
func PackToGoOn(t *filetree.Tree) (Packed, error) {
	id := ids.New()
	data, size, err := Pack(t.WithNewGeneration(binary.BigEndian.Uint32(id[:])))

	return Packed{catalog.StagedTreeRef{ID: id, Size: size}, data}, cmp.Or(t.Err(), err)
}

// Pack returns a file tree as the catalog stages it, and its size before the compression. If the catalog would not take
// it, the error is catalog.ErrLimit.
func Pack(t *filetree.Tree) (_ []byte, size int64, _ error) {
	var packed bytes.Buffer

	size, err := compress(&packed, t)
	if err != nil {
		return nil, 0, err
	}

	if packed.Len() > catalog.MaxStagedTree {
		return nil, 0, fmt.Errorf("%w files in the share: the list of its %d files takes %s, and at most %s are "+
			"allowed, so restore its files from a snapshot or a backup", catalog.ErrLimit, t.Files(),
			humanize.Bytes(int64(packed.Len())), humanize.Bytes(catalog.MaxStagedTree))
	}

	return packed.Bytes(), size, nil
}

// PackedSize returns how many bytes Pack would make of a file tree, without keeping them in memory.
func PackedSize(t *filetree.Tree) (int64, error) {
	packed := &countingWriter{w: io.Discard}
	_, err := compress(packed, t)

	return packed.n, cmp.Or(t.Err(), err)
}

// compress writes a file tree as the catalog stages it, and returns its size before the compression.
func compress(to io.Writer, t *filetree.Tree) (int64, error) {
	w, _ := flate.NewWriter(to, flate.BestSpeed) // the level is valid
	counted := &countingWriter{w: w}
	err := cmp.Or(t.Save(counted), w.Close())

	return counted.n, err
}

// DropAbandoned removes a staged tree that nobody is going to use, such as that of a former leader.
func (s *Stager) DropAbandoned(ctx context.Context) error {
	if s.cfg.Cluster.State().Pairing.Tree == nil {
		return nil
	}

	select {
	case s.staging <- struct{}{}:
		defer func() { <-s.staging }()
		return s.propose(ctx, catalog.StageTree{})
	default:
		return nil
	}
}
