package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// SnapshotReader reads a snapshot, as api.Client does.
type SnapshotReader interface {
	ReadSnapshot(ctx context.Context, volume, snapshot string, offset, length int64,
		fn func(off int64, b []byte) error) (int64, error)
}

// ErrDiffers is returned when an image that was downloaded does not read back as it was written.
var ErrDiffers = errors.New("the image does not read back as it was written: check the disk that it is on")

// Download writes a snapshot into a new image.
type Download struct {
	Cluster  SnapshotReader
	Partial  *Partial // with a State
	Progress Progress

	blockWriter
	saved time.Time // when the state was last saved
}

// blockWriter writes received bytes in ascending order, and advances the offset and the checksum of a state.
type blockWriter struct {
	writer diskimage.Writer
	state  *PartialState
	// block has the received bytes of the block at state.Offset, if that is incomplete. A node sends whole
	// sectors, but the checksum needs whole blocks.
	block []byte
}

// Run copies what the image lacks, reads it back, and gives it its final name.
func (d *Download) Run(ctx context.Context) error {
	state, path := &d.Partial.State, d.Partial.imagePath()

	if state.Offset == 0 {
		if err := diskimage.Create(ctx, path, state.Format, state.Snapshot.Size); err != nil {
			return err
		}
	}

	writer, err := diskimage.OpenWriter(ctx, path, state.Format)
	if err != nil {
		return err
	}

	d.blockWriter = blockWriter{writer: newGatherer(writer, state.Format), state: state}
	err = d.receive(ctx)
	saveErr := d.save()
	if err := cmp.Or(err, saveErr, d.writer.Close()); err != nil {
		return err
	}

	if err := d.verify(ctx); err != nil {
		return err
	}

	return d.Partial.publish()
}

// receive writes the snapshot's data from the saved offset on.
func (d *Download) receive(ctx context.Context) error {
	state := &d.Partial.State
	snapshot := state.Snapshot
	d.saved = time.Now()

	take := func(off int64, b []byte) error {
		d.Progress(Copying, off+int64(len(b)), snapshot.Size)
		if err := d.add(off, b); err != nil || time.Since(d.saved) < checkpointTime {
			return err
		}

		return d.save()
	}

	if _, err := d.Cluster.ReadSnapshot(ctx, state.VolumeID, snapshot.ID, state.Offset, -1, take); err != nil {
		return err
	}

	if err := d.writeIncompleteBlock(); err != nil {
		return err
	}

	state.Offset = snapshot.Size

	return nil
}

// add writes the whole blocks of some received bytes, and keeps the rest in w.block.
func (w *blockWriter) add(off int64, b []byte) error {
	state := w.state

	for len(b) > 0 {
		start := off / sparse.Block * sparse.Block
		if start != state.Offset {
			if err := w.writeIncompleteBlock(); err != nil {
				return err
			}

			state.Offset = start
		}

		length := len(b) / sparse.Block * sparse.Block
		if off == start && length > 0 {
			if err := w.write(b[:length]); err != nil {
				return err
			}
		} else {
			if w.block == nil {
				w.block = make([]byte, min(sparse.Block, state.Snapshot.Size-start))
			}

			length = copy(w.block[off-start:], b)
			if length == 0 {
				return api.Errorf(api.ErrInternal, "", "the node has sent data beyond the end of the snapshot")
			}
		}

		off, b = off+int64(length), b[length:]
	}

	return nil
}

func (w *blockWriter) writeIncompleteBlock() error {
	block := w.block
	w.block = nil

	return w.write(block)
}

// write writes bytes at the state's offset, and advances that.
func (w *blockWriter) write(b []byte) error {
	state := w.state

	for off, run := range sparse.Runs(state.Offset, b) {
		if _, err := w.writer.WriteAt(run, off); err != nil {
			return fmt.Errorf("writing the image: %w", err)
		}
	}

	state.Checksum = state.Checksum.With(state.Offset, b)
	state.Offset += int64(len(b))

	return nil
}

// save makes the image durable, and then records how far it is.
func (d *Download) save() error {
	if err := d.writer.Sync(); err != nil {
		return fmt.Errorf("writing the image: %w", err)
	}

	d.saved = time.Now()

	return d.Partial.Save()
}

// verify compares the image with what was received.
func (d *Download) verify(ctx context.Context) error {
	var sum sparse.Checksum

	err := d.readBack(ctx, Verifying, func(off int64, piece []byte) { sum = sum.With(off, piece) })
	if err == nil && sum != d.Partial.State.Checksum {
		return ErrDiffers
	}

	return err
}

// readBack reads the image as an import would.
func (d *Download) readBack(ctx context.Context, phase Phase, fn func(off int64, piece []byte)) error {
	state := d.Partial.State

	// The volume may have any content, so nothing in it is an objection.
	options := diskimage.Options{Format: state.Format, Force: true, DropsCache: true}

	image, err := diskimage.Open(ctx, d.Partial.imagePath(), options)
	if err != nil {
		return explainReadBack(err)
	}
	defer image.Close()

	if image.Size != state.Snapshot.Size {
		return ErrDiffers
	}

	return explainReadBack(image.Read(ctx, 0, image.Size, func(off int64, piece []byte) error {
		fn(off, piece)
		d.Progress(phase, off+int64(len(piece)), image.Size)

		return nil
	}))
}

func explainReadBack(err error) error {
	if errors.Is(err, diskimage.ErrBadImage) {
		return fmt.Errorf("%w (%v)", ErrDiffers, err)
	}

	return err
}
