package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// SnapshotComparer compares two snapshots, as api.Client does.
type SnapshotComparer interface {
	DiffSnapshots(ctx context.Context, volume, snapshot, with string, from int64) (api.Difference, error)
}

// ErrCannotCatchUp is returned when a partial image is of no use for a newer snapshot.
var ErrCannotCatchUp = errors.New("the part that was downloaded cannot be brought up to date")

// CatchUp turns the partial image into one of a newer snapshot, by getting again what differs. Then Run goes on.
//
// The checksum of a state cannot be patched, so it is computed again from the image. That is sound because each block
// is checked on the way: the unchanged ones against the former checksum, and the others against what was received. If
// the command ends before the state is saved, the former checksum no longer matches, and the download begins again.
func (d *Download) CatchUp(ctx context.Context, cluster SnapshotComparer, newer PartialSnapshot) error {
	state := &d.Partial.State
	if newer.Size != state.Snapshot.Size {
		return fmt.Errorf("%w: the volume has another size", ErrCannotCatchUp)
	}

	if state.Offset == 0 {
		state.Snapshot = newer
		return d.Partial.Save()
	}

	changed, err := changedBlocks(ctx, cluster, *state, newer)
	if err != nil {
		return err
	}

	sum, err := d.replace(ctx, changed, newer)
	if errors.Is(err, ErrDiffers) {
		return fmt.Errorf("%w: it is not as it was left", ErrCannotCatchUp)
	}
	if err != nil {
		return err
	}

	state.Snapshot, state.Checksum = newer, sum

	return d.Partial.Save()
}

// ranges are in ascending order, and do not touch each other.
type ranges []api.Range

// with adds a range that begins no earlier than the last one.
func (r ranges) with(start, end int64) ranges {
	if len(r) == 0 || start > r[len(r)-1].Offset+r[len(r)-1].Length {
		return append(r, api.Range{Offset: start, Length: end - start})
	}

	last := &r[len(r)-1]
	last.Length = max(last.Length, end-last.Offset)

	return r
}

func (r ranges) contain(off int64) bool {
	i, isStart := slices.BinarySearchFunc(r, off, func(x api.Range, off int64) int {
		return cmp.Compare(x.Offset, off)
	})

	return isStart || i > 0 && off < r[i-1].Offset+r[i-1].Length
}

// changedBlocks returns the whole blocks in which a newer snapshot may differ from that of a download.
func changedBlocks(ctx context.Context, cluster SnapshotComparer, state PartialState, newer PartialSnapshot) (
	changed ranges, err error) {
	for from := int64(0); ; {
		page, err := cluster.DiffSnapshots(ctx, state.VolumeID, state.Snapshot.ID, newer.ID, from)
		if err != nil {
			return nil, err
		}

		for _, r := range page.Ranges {
			end := (r.Offset + r.Length + sparse.Block - 1) / sparse.Block * sparse.Block
			changed = changed.with(r.Offset/sparse.Block*sparse.Block, min(end, newer.Size))
		}

		if page.Next == 0 {
			return changed, nil
		}

		from = page.Next
	}
}

// replace gives the changed blocks the content of the newer snapshot, and returns the new checksum of the state.
func (d *Download) replace(ctx context.Context, changed ranges, newer PartialSnapshot) (sparse.Checksum, error) {
	// After a power cut, some formats can be read only when they were opened for writing.
	err := d.withWriter(ctx, func(diskimage.Writer) error { return nil })
	if err != nil {
		return 0, err
	}

	before, err := d.survey(ctx, changed)
	if err != nil {
		return 0, err
	}

	if before.all != d.Partial.State.Checksum {
		return 0, ErrDiffers
	}

	received := PartialState{Snapshot: newer}

	err = d.withWriter(ctx, func(writer diskimage.Writer) error {
		err := erase(ctx, writer, before.changedData)
		if err != nil {
			return err
		}

		return d.receiveAgain(ctx, changed, &blockWriter{writer: writer, state: &received})
	})
	if err != nil {
		return 0, err
	}

	after, err := d.survey(ctx, changed)
	if err == nil && (after.unchanged != before.unchanged || after.changed != received.Checksum) {
		return 0, ErrDiffers
	}

	return after.all, err
}

// withWriter opens the image for a function, and makes it durable afterwards.
func (d *Download) withWriter(ctx context.Context, fn func(diskimage.Writer) error) error {
	writer, err := diskimage.OpenWriter(ctx, d.Partial.imagePath(), d.Partial.State.Format)
	if err != nil {
		return err
	}

	return cmp.Or(fn(writer), writer.Sync(), writer.Close())
}

// survey says what a partial image has. Its checksums cover the blocks before the offset of the state.
type survey struct {
	all, unchanged, changed sparse.Checksum
	// changedData has the changed blocks that are not zeros. Some lie after the offset, if the command was killed.
	changedData ranges
}

func (d *Download) survey(ctx context.Context, changed ranges) (s survey, err error) {
	err = d.readBack(ctx, Comparing, func(off int64, piece []byte) {
		for content := range slices.Chunk(piece, sparse.Block) {
			isChanged := changed.contain(off)
			if isChanged && !block.IsZero(content) {
				s.changedData = s.changedData.with(off, off+int64(len(content)))
			}

			switch {
			case off >= d.Partial.State.Offset:
			case isChanged:
				s.all, s.changed = s.all.With(off, content), s.changed.With(off, content)
			default:
				s.all, s.unchanged = s.all.With(off, content), s.unchanged.With(off, content)
			}

			off += int64(len(content))
		}
	})

	return s, err
}

// erase writes zeros, because a node does not send those.
func erase(ctx context.Context, writer diskimage.Writer, stale ranges) error {
	zeros := make([]byte, 1<<20)
	for _, r := range stale {
		for off, end := r.Offset, r.Offset+r.Length; off < end && ctx.Err() == nil; off += int64(len(zeros)) {
			_, err := writer.WriteAt(zeros[:min(int64(len(zeros)), end-off)], off)
			if err != nil {
				return fmt.Errorf("writing the image: %w", err)
			}
		}
	}

	return ctx.Err()
}

// receiveAgain writes the changed blocks before the offset of the state, from the snapshot of the writer.
func (d *Download) receiveAgain(ctx context.Context, changed ranges, w *blockWriter) error {
	state := d.Partial.State
	for _, r := range changed {
		if r.Offset >= state.Offset {
			break
		}

		length := min(r.Length, state.Offset-r.Offset)

		_, err := d.Cluster.ReadSnapshot(ctx, state.VolumeID, w.state.Snapshot.ID, r.Offset, length, w.add)
		if err != nil {
			return err
		}

		d.Progress(Copying, r.Offset+length, state.Snapshot.Size)
	}

	return w.writeIncompleteBlock()
}
