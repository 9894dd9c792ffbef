package repository

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kopia/kopia/repo/blob"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// memoryBackend is a backend in memory, with a clock of its own.
type memoryBackend struct {
	mu      sync.Mutex // guards what follows
	objects map[blob.ID]memoryObject
	clock   time.Time
	// around is called instead of each call, if it is set. effect carries the call out.
	around func(op string, id blob.ID, effect func() error) error
}

type memoryObject struct {
	b  []byte
	at time.Time
}

func (p *memoryBackend) locked(fn func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fn()
}

func (p *memoryBackend) now() (t time.Time) {
	p.locked(func() { p.clock = p.clock.Add(time.Millisecond); t = p.clock })
	return t
}

func (p *memoryBackend) intercept(around func(op string, id blob.ID, effect func() error) error) {
	p.locked(func() { p.around = around })
}

func (p *memoryBackend) call(ctx context.Context, op string, id blob.ID, fn func() error) error {
	effect := func() (err error) {
		p.locked(func() {
			if err = ctx.Err(); err == nil { // so that no call which was left behind disturbs the next case
				err = fn()
			}
		})
		return err
	}
	p.mu.Lock()
	around := p.around
	p.mu.Unlock()
	if around == nil {
		return effect()
	}
	return around(op, id, effect)
}

func (p *memoryBackend) get(ctx context.Context, id blob.ID, off, n int64, w io.Writer) error {
	return p.call(ctx, "get", id, func() error {
		o, ok := p.objects[id]
		if !ok {
			return blob.ErrBlobNotFound
		}
		if size := int64(len(o.b)); n >= 0 {
			o.b = o.b[min(off, size):min(off+n, size)]
		}
		_, err := w.Write(o.b)
		return err
	})
}

func (p *memoryBackend) stat(ctx context.Context, id blob.ID) (m blob.Metadata, _ error) {
	err := p.call(ctx, "stat", id, func() error {
		o, ok := p.objects[id]
		if m = (blob.Metadata{BlobID: id, Length: int64(len(o.b)), Timestamp: o.at}); !ok {
			return blob.ErrBlobNotFound
		}
		return nil
	})
	return m, err
}

func (p *memoryBackend) put(ctx context.Context, id blob.ID, data blob.Bytes) error {
	return p.call(ctx, "put", id, func() error {
		var b bytes.Buffer
		_, err := data.WriteTo(&b)
		p.objects[id] = memoryObject{b.Bytes(), p.clock}
		return err
	})
}

func (p *memoryBackend) remove(ctx context.Context, id blob.ID) error {
	return p.call(ctx, "remove", id, func() error { delete(p.objects, id); return nil })
}

func (p *memoryBackend) list(ctx context.Context, prefix blob.ID, fn func(blob.Metadata) error) error {
	return p.call(ctx, "list", prefix, func() (err error) {
		for id, o := range p.objects {
			if err == nil && strings.HasPrefix(string(id), string(prefix)) {
				err = fn(blob.Metadata{BlobID: id, Length: int64(len(o.b)), Timestamp: o.at})
			}
		}
		return err
	})
}

func (p *memoryBackend) prepare(context.Context) error                    { return nil }
func (p *memoryBackend) removeTempFiles(context.Context, time.Time) error { return nil }
func (p *memoryBackend) close()                                           {}

const testPassphrase = "ABCDE-FGHJK"

// newRepository has the objects of a new repository. It is made once, since deriving a key takes long.
var newRepository = sync.OnceValues(func() (map[blob.ID]memoryObject, error) {
	p := &memoryBackend{objects: map[blob.ID]memoryObject{}}
	return p.objects, newStore(p, Config{}, Hooks{}).create(context.Background(), testPassphrase)
})

// inMemory opens a new repository in memory.
func inMemory(t *testing.T) (*Repository, *memoryBackend) {
	t.Helper()
	objects, err := newRepository()
	noError(t, err)
	p := &memoryBackend{objects: maps.Clone(objects), clock: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	return p.open(t), p
}

func (p *memoryBackend) open(t *testing.T) *Repository {
	t.Helper()
	c := Config{Passphrase: testPassphrase, Cache: t.TempDir()}
	s := newStore(p, c, Hooks{})
	s.now = p.now
	r, err := openIn(t.Context(), s, c, false)
	noError(t, err)
	t.Cleanup(func() { noError(t, r.Close()) })
	return r
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want: %v", err, want)
	}
}

const grain = 16 << 10 // the unit in which snapshots tell data and differences

// model is a sparse volume, or a snapshot of it. Each grain is filled with one number.
type model struct {
	size   int64
	grains map[int64]uint64
	cuts   map[ids.ID]*model // the snapshots of the volume; Diff names everything for one that is missing
	bad    block.Extent      // what no replica can read
}

func newModel(size int64) *model {
	return &model{size: size, grains: map[int64]uint64{}, cuts: map[ids.ID]*model{}}
}

// fill writes different numbers from value on, or unmaps the range if value is 0.
func (m *model) fill(off, n int64, value uint64) {
	for i := off / grain; i*grain < min(off+n, m.size); i++ {
		if m.grains[i] = value + uint64(i); value == 0 {
			delete(m.grains, i)
		}
	}
}

// snapshot makes a snapshot, and returns it with the job that backs it up.
func (m *model) snapshot(base string) (*model, ImageJob) {
	s, id := *m, ids.New()
	s.grains = maps.Clone(m.grains)
	m.cuts[id] = &s
	return &s, ImageJob{Base: base, Backup: Backup{Cluster: "office", Volume: ids.Volume{1}, VolumeName: "vm1",
		Lineage: ids.Lineage{2}, Snapshot: id, Name: "nightly", Time: time.Unix(1767225600, 0).UTC(), Size: m.size,
		BlockSize: 512, Order: uint64(len(m.cuts))}}
}

func (m *model) ReadAt(_ context.Context, b []byte, off int64) error {
	if end := off + int64(len(b)); end > m.size || (off|end)%512 != 0 {
		return block.ErrRange
	} else if off < m.bad.Off+m.bad.Len && m.bad.Off < end {
		return block.ErrMedium
	}
	for len(b) > 0 {
		part := b[:min(int64(len(b)), grain-off%grain)]
		binary.BigEndian.PutUint64(part, m.grains[off/grain])
		for n := 8; n < len(part); n *= 2 {
			copy(part[n:], part[:n])
		}
		b, off = b[len(part):], off+int64(len(part))
	}
	return nil
}

func reportGrains(grains []int64, off, end int64, fn func(block.Extent) error) (err error) {
	slices.Sort(grains)
	for _, i := range slices.Compact(grains) {
		if from, to := max(i*grain, off), min((i+1)*grain, end); from < to && err == nil {
			err = fn(block.Extent{Off: from, Len: to - from})
		}
	}
	return err
}

func (m *model) Data(_ context.Context, off, end int64, fn func(block.Extent) error) error {
	return reportGrains(slices.Collect(maps.Keys(m.grains)), off, end, fn)
}

func (m *model) Diff(_ context.Context, than ids.ID, off, end int64, fn func(block.Extent) error) error {
	old := m.cuts[than]
	if old == nil {
		return fn(block.Extent{Off: off, Len: end - off})
	}
	both := slices.AppendSeq(slices.Collect(maps.Keys(m.grains)), maps.Keys(old.grains))
	return reportGrains(slices.DeleteFunc(both, func(i int64) bool { return m.grains[i] == old.grains[i] }), off, end,
		fn)
}

// backUp backs up the model's present state.
func backUp(t *testing.T, r *Repository, m *model, base string) (*model, Backup) {
	t.Helper()
	s, j := m.snapshot(base)
	b, err := r.WriteImage(t.Context(), j, s, nil)
	noError(t, err)
	return s, b
}

// restores checks that a backup equals a snapshot, and that it has data just where the snapshot has.
func restores(t *testing.T, r *Repository, id string, want *model) {
	t.Helper()
	m, err := r.OpenImage(t.Context(), id)
	noError(t, err)
	if m.Size() != want.size {
		t.Fatalf("the image has %d bytes, want %d", m.Size(), want.size)
	}
	missing := maps.Clone(want.grains)
	noError(t, m.Data(t.Context(), 0, m.Size(), func(x block.Extent) error {
		got, bytesOf := make([]byte, x.Len), make([]byte, x.Len)
		noError(t, m.ReadAt(t.Context(), got, x.Off))
		noError(t, want.ReadAt(t.Context(), bytesOf, x.Off))
		if !bytes.Equal(got, bytesOf) || block.IsZero(got[:min(x.Len, chunkSize(x.Off))]) {
			t.Fatalf("%+v differs from the snapshot, or begins with a piece of zeros", x)
		}
		maps.DeleteFunc(missing, func(i int64, _ uint64) bool { return i*grain >= x.Off && i*grain < x.Off+x.Len })
		return nil
	}))
	if len(missing) > 0 {
		t.Fatalf("the image has zeros for %d grains with data", len(missing))
	}
}

// isSound checks backups with all their data.
func isSound(t *testing.T, r *Repository, backups ...string) {
	t.Helper()
	got, err := r.check(t.Context(), CheckJob{Backups: backups, To: 100}, nil)
	if err != nil || len(got.Damage) > 0 {
		t.Fatalf("the check has found %+v, %v", got.Damage, err)
	}
}
