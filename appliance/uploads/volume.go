package uploads

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// ImportOf describes the import of a volume. It returns nil if the volume is not being imported.
func ImportOf(v catalog.Volume) *api.Import {
	g := v.Restoring
	if !g.IsImport() {
		return nil
	}

	return &api.Import{Source: g.Import.Source, Active: g.Import.Active, Hash: sparse.Hash(g.Import.Hash).String(),
		Offset: g.Offset, Checksum: g.Import.Checksum}
}

func (b *Backend) registerVolume(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.OpenImportEndpoint,
			func(ctx context.Context, in api.Input[api.None, api.OpenImport]) (api.ImportWriter, error) {
				return b.OpenImport(ctx, in.Name, in.Body)
			}),
		api.Bind(api.WriteImportEndpoint, b.WriteImport),
		api.Bind(api.CheckpointImportEndpoint,
			func(ctx context.Context, in api.Input[api.None, api.ImportCheckpoint]) error {
				return b.CheckpointImport(ctx, in.Name, in.Body)
			}),
	)
}

// OpenImport makes the caller the only writer of an import, and erases what follows the last checkpoint. The writer's
// id is random, and nobody learns it before the data of former writers is erased. So no write of the new writer can be
// erased, whichever calls are repeated or interrupted.
func (b *Backend) OpenImport(ctx context.Context, name string, o api.OpenImport) (api.ImportWriter, error) {
	v, err := b.cfg.Volumes.VolumeNamed(name)
	if err != nil {
		return api.ImportWriter{}, err
	}

	if now := ImportOf(v); now != nil && now.Offset == o.Offset && now.Checksum != o.Checksum {
		return api.ImportWriter{}, now.ErrOtherImage(v.Name)
	}

	t := b.targetOf(v.ID)
	t.lock.Lock()
	defer t.lock.Unlock()

	writer := ids.New()
	open := catalog.OpenImport{Volume: v.ID, Writer: writer, Offset: o.Offset}
	if err := b.cfg.Propose(ctx, catalog.Command{Body: open}); err != nil {
		return api.ImportWriter{}, err
	}

	v, device, err := b.deviceFor(v.ID, writer)
	if err != nil {
		return api.ImportWriter{}, err
	}

	erased, err := erase(ctx, device, v.Restoring.Offset, v.VisibleSize())
	if err != nil {
		return api.ImportWriter{}, explain(v, err)
	}

	// The pools may not report the erased space as free yet.
	if err := b.cfg.Volumes.AdmitUpload(ctx, v, min(max(o.DataBytes-erased, 0), v.Size)); err != nil {
		return api.ImportWriter{}, err
	}

	return api.ImportWriter{Writer: writer.String()}, nil
}

// deviceFor returns a volume and its mirror, if the writer may use them. The caller holds the lock of the target. The
// mirror is taken before the check, so that it is fenced if another leader has changed the import since.
func (b *Backend) deviceFor(id ids.Volume, writer ids.ID) (catalog.Volume, block.Device, error) {
	device := b.cfg.Volumes.OwnMirror(id)

	v := b.cfg.State().Volumes[id]
	if err := v.CheckImportWriter(writer); err != nil {
		return v, nil, err
	}

	if device == nil {
		return v, nil, explain(v, catalog.ErrNotServed)
	}

	return v, device, nil
}

// resolve finds the volume and the writer that a call names.
func (b *Backend) resolve(name string, w api.ImportWriter) (ids.Volume, ids.ID, error) {
	writer, err := ids.Parse(w.Writer)
	if err != nil {
		return ids.Volume{}, writer, api.Errorf(api.ErrInvalid.In("writer"), "open the import first",
			"writer: %.40q is no id", w.Writer)
	}

	v, err := b.cfg.Volumes.VolumeNamed(name)

	return v.ID, writer, err
}

// WriteImport writes parts of an image, and does not use the parts after it has returned.
func (b *Backend) WriteImport(ctx context.Context, name string, w api.ImportWriter, parts []api.ImportPart) error {
	id, writer, err := b.resolve(name, w)
	if err != nil {
		return err
	}

	t := b.targetOf(id)
	t.lock.RLock()
	defer t.lock.RUnlock()

	v, device, err := b.deviceFor(id, writer)
	if err != nil {
		return err
	}

	var bytes int64
	for _, p := range parts {
		length := int64(len(p.Data))
		isAligned := (p.Offset|length)%int64(v.Logical) == 0
		if !isAligned || p.Offset < v.Restoring.Offset || p.Offset > v.VisibleSize()-length {
			return api.Errorf(api.ErrInvalid, "write whole blocks between the last checkpoint and the end",
				"%d bytes at offset %d cannot be written to %s", length, p.Offset, v.Name)
		}

		bytes += length
	}

	if t.takeSpace(ctx, bytes) != nil {
		return b.errPoolFull(ctx, v, v.Size-v.Restoring.Offset)
	}

	return explain(v, write(device, parts))
}

// CheckpointImport flushes before it reads, so that it also notices what a volume with the durability `memory` has
// lost.
func (b *Backend) CheckpointImport(ctx context.Context, name string, c api.ImportCheckpoint) error {
	id, writer, err := b.resolve(name, c.ImportWriter)
	if err != nil {
		return err
	}

	t := b.targetOf(id)
	t.lock.RLock()
	defer t.lock.RUnlock()

	state := b.cfg.State()
	v, device, err := b.deviceFor(id, writer)
	if err != nil {
		return err
	}

	last, size := ImportOf(v), v.VisibleSize()
	if c.Offset < last.Offset || c.Offset > size || c.Offset%sparse.Block != 0 && c.Offset != size {
		return api.Errorf(api.ErrInvalid.In("offset"), "name a multiple of 4096 after the last checkpoint, or the size",
			"offset: %s can have no checkpoint at %d", v.Name, c.Offset)
	}

	found, hash := sparse.Checksum(last.Checksum), sparse.Hash(v.Restoring.Import.Hash)
	if last.Offset == 0 {
		hash = sparse.EmptyHash
	}

	flushErr := writerFor(device).Checkpoint()
	readErr := readBack(ctx, device, last.Offset, c.Offset, func(off int64, data []byte) {
		found = found.With(off, data)
		if hash != 0 {
			hash = hash.With(off, data)
		}
	})
	if err := cmp.Or(flushErr, readErr); err != nil {
		return explain(v, err)
	}

	if uint32(found) != c.Checksum {
		return api.Errorf(api.ErrConflict.For(api.ReasonChecksumMismatch), "repeat the import: it resumes earlier",
			"%s does not have the data of the image between the offsets %d and %d", v.Name, last.Offset, c.Offset)
	}

	checkpoint := catalog.CheckpointImport{Epoch: state.Epoch, Volume: id, Writer: writer, Offset: c.Offset,
		Checksum: c.Checksum, Hash: uint64(hash)}

	return explain(v, b.cfg.Propose(ctx, catalog.Command{Body: checkpoint}))
}

// CompleteImport makes an ordinary volume of one whose last checkpoint is at its end. From that checkpoint on all
// writes are refused, and the lock waits for those that had begun. So none can land after a write of a host.
func (b *Backend) CompleteImport(ctx context.Context, request, name string, w api.ImportWriter) error {
	id, writer, err := b.resolve(name, w)
	if err != nil {
		return err
	}

	t := b.targetOf(id)
	t.lock.Lock()
	defer t.lock.Unlock()

	return b.cfg.Propose(ctx, catalog.Command{Request: request, Body: catalog.FinishImport{Volume: id, Writer: writer}})
}
