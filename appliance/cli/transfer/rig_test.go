package transfer

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/appliance/uploads"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// diskSize is no multiple of sparse.Block, so that the last block is short.
const diskSize = 8<<20 + 512

// leader is the real backend and the real catalog of one import, with the volume in memory. It implements Importer.
type leader struct {
	*uploads.Backend
	t      *testing.T
	id     ids.Volume
	device *blocktest.Memory
	free   int64 // how many bytes the pools can take
	// beforeCheckpoint is called before each checkpoint, which fails if it returns an error. It may be nil.
	beforeCheckpoint func(api.ImportCheckpoint) error

	mu    sync.Mutex // guards state
	state *catalog.State
}

func newLeader(t *testing.T) *leader {
	l := &leader{t: t, id: ids.Volume{1}, device: blocktest.NewMemory(diskSize, 512), free: diskSize}

	l.state = catalog.Empty()
	l.state.Epoch, l.state.Upgraded = 1, catalog.Version
	l.state.Volumes = map[ids.Volume]catalog.Volume{l.id: {ID: l.id, Name: "vm1", Size: diskSize, Logical: 512,
		LastServed: 1, Restoring: &catalog.RestoreState{Import: &catalog.ImportState{Source: "vm1.raw"}}}}

	l.Backend = uploads.New(uploads.Config{State: l.catalog, Propose: l.propose, Volumes: l})

	return l
}

func (l *leader) VolumeNamed(string) (catalog.Volume, error) { return l.catalog().Volumes[l.id], nil }

func (l *leader) OwnMirror(ids.Volume) block.Device { return l.device }

func (*leader) SpaceHint(context.Context, ids.Volume, int64) string { return "" }

func (*leader) GuardReserve(ids.Volume) func(context.Context, int64) error {
	return func(context.Context, int64) error { return nil }
}

func (l *leader) catalog() *catalog.State {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.state
}

func (l *leader) propose(_ context.Context, c catalog.Command) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	c.Time = time.Unix(1e9, 0)

	entry, err := l.state.Encode(c)
	if err == nil {
		l.state, _, err = catalog.Apply(l.state, l.state.Index+1, entry)
	}

	return err
}

func (l *leader) AdmitUpload(_ context.Context, _ catalog.Volume, bytes int64) error {
	if bytes > l.free {
		return api.Errorf(api.ErrConflict.For(api.ReasonNoSpace), "", "%d bytes do not fit", bytes)
	}

	return nil
}

// WriteImport decodes the parts, as the server of the API does.
func (l *leader) WriteImport(ctx context.Context, volume string, w api.ImportWriter, data []byte) error {
	var parts []api.ImportPart
	for len(data) > 0 {
		offset, length := binary.BigEndian.Uint64(data), binary.BigEndian.Uint64(data[8:])
		parts = append(parts, api.ImportPart{Offset: int64(offset), Data: data[partOverhead:][:length]})
		data = data[partOverhead+length:]
	}

	return l.Backend.WriteImport(ctx, volume, w, parts)
}

func (l *leader) CheckpointImport(ctx context.Context, volume string, c api.ImportCheckpoint) error {
	if l.beforeCheckpoint != nil {
		if err := l.beforeCheckpoint(c); err != nil {
			return err
		}
	}

	return l.Backend.CheckpointImport(ctx, volume, c)
}

// command returns what a new command would do with an image. It makes a checkpoint after each MiB of data.
func (l *leader) command(source image) *Import {
	volume := api.Volume{ID: l.id.String(), Size: diskSize, Importing: uploads.ImportOf(l.catalog().Volumes[l.id])}

	return &Import{Cluster: l, Volume: volume, Source: source, Estimate: diskimage.Estimate{Data: diskSize},
		Progress: func(Phase, int64, int64) {}, segmentData: 1 << 20}
}

// complete runs a command, finishes the import, and checks that the volume has the image.
func (l *leader) complete(job *Import) {
	l.t.Helper()

	writer, err := job.Run(l.t.Context())
	if err == nil {
		err = l.CompleteImport(l.t.Context(), "", "vm1", writer)
	}
	if err != nil {
		l.t.Fatal(err)
	}

	l.wantContent(job.Source.(image))
}

func (l *leader) wantContent(source image) {
	l.t.Helper()

	want := append(slices.Clone(source), make([]byte, diskSize-len(source))...)
	if !bytes.Equal(l.device.Bytes(0, diskSize), want) {
		l.t.Error("the volume differs from the image, want them equal")
	}
}

// image is a Source in memory, which does not know where its holes are.
type image []byte

// newImage returns an image of which about every other block is zeros. It ends within the volume's last sector.
func newImage(t *testing.T) image {
	random := seed.Rand(t)

	m := make(image, diskSize-100)
	for block := range slices.Chunk(m, sparse.Block) {
		if random.IntN(2) == 0 || len(block) < sparse.Block {
			block[random.IntN(len(block))] = 1 + byte(random.IntN(255))
		}
	}

	return m
}

func (m image) CheckUnchanged() error { return nil }

func (m image) Read(_ context.Context, from, to int64, fn func(int64, []byte) error) error {
	for piece := range slices.Chunk(m[from:min(to, int64(len(m)))], 1<<20) {
		if err := fn(from, slices.Clone(piece)); err != nil {
			return err
		}

		from += int64(len(piece))
	}

	return nil
}

// dataBytes returns how many bytes of the volume are data after the import.
func (m image) dataBytes() (sum int64) {
	for _, run := range sparse.Runs(0, append(slices.Clone(m), make([]byte, diskSize-len(m))...)) {
		sum += int64(len(run))
	}

	return sum
}
