package repository

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kopia/kopia/repo"
	"github.com/kopia/kopia/repo/content"
	"github.com/kopia/kopia/repo/object"
)

// compressor is used for everything that is stored.
const compressor = "zstd-fastest"

// session is one write session of kopia. Its writes are invisible to others until it is flushed. If it is never
// flushed, a garbage collection removes them. It is safe for concurrent use.
type session struct {
	r        *Repository
	kopia    repo.DirectRepositoryWriter
	uploaded atomic.Int64

	mu           sync.Mutex          // guards what follows, and is held while a missing value is written
	zeroChunks   map[int64]object.ID // by their length
	zeroSegments map[int64]object.ID
}

// inSession runs fn in a session, and flushes it if fn succeeds.
func (r *Repository) inSession(ctx context.Context, fn func(context.Context, *session) error) error {
	if r.store.readOnly {
		return ErrReadOnly
	}
	r.store.sessions.Add(1)
	defer r.store.sessions.Add(-1)
	s := &session{r: r, zeroChunks: map[int64]object.ID{}, zeroSegments: map[int64]object.ID{}}
	opts := repo.WriteSessionOptions{OnUpload: func(n int64) { s.uploaded.Add(n) }}
	return runOperation(ctx, func(ctx context.Context) error {
		return repo.DirectWriteSession(ctx, r.kopia, opts,
			func(ctx context.Context, w repo.DirectRepositoryWriter) error {
				s.kopia = w
				return fn(ctx, s)
			})
	})
}

// sent returns how many bytes the session has uploaded.
func (s *session) sent() int64 { return s.uploaded.Load() }

// put stores an object. An object of up to maxChunk bytes is a single kopia content, and is not uploaded if the
// repository has it.
func (s *session) put(ctx context.Context, prefix content.IDPrefix, b []byte) (object.ID, error) {
	id, _, err := s.putFrom(ctx, prefix, bytes.NewReader(b))
	return id, err
}

// putFrom stores all bytes of a reader as one object, and also returns their number.
func (s *session) putFrom(ctx context.Context, prefix content.IDPrefix, from io.Reader) (object.ID, int64, error) {
	w := s.kopia.NewObjectWriter(ctx, object.WriterOptions{Prefix: prefix, Compressor: compressor,
		MetadataCompressor: compressor, Splitter: "FIXED-4M"})
	defer w.Close()

	size, err := io.Copy(w, from)
	if err != nil {
		return object.EmptyID, 0, err
	}

	id, err := w.Result()

	return id, size, err
}

// putList stores a list, and returns the id of the object that consists of its parts.
func (s *session) putList(ctx context.Context, l partList) (object.ID, error) {
	b, err := json.Marshal(indirectObject{"kopia:indirect", l})
	if err != nil {
		return object.EmptyID, err
	}
	id, err := s.put(ctx, "x", b)
	if err != nil {
		return object.EmptyID, err
	}
	return object.ParseID("I" + id.String())
}

// zeroChunk returns the chunk that has n zeros.
func (s *session) zeroChunk(ctx context.Context, n int64) (object.ID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.zeroChunkLocked(ctx, n)
}

func (s *session) zeroChunkLocked(ctx context.Context, n int64) (object.ID, error) {
	if id, ok := s.zeroChunks[n]; ok {
		return id, nil
	}
	if known, ok := s.r.zeroIDs.Load(n); ok { // this saves hashing them for each backup
		if info, err := s.kopia.ContentInfo(ctx, known.(content.ID)); err == nil && !info.Deleted {
			s.zeroChunks[n] = object.DirectObjectID(info.ContentID)
			return s.zeroChunks[n], nil
		}
	}
	id, err := s.put(ctx, "", make([]byte, n))
	if c, _, ok := id.ContentID(); ok && err == nil {
		s.zeroChunks[n] = id
		s.r.zeroIDs.Store(n, c)
	}
	return id, err
}

// zeroSegment returns the segment that has n zeros.
func (s *session) zeroSegment(ctx context.Context, n int64) (id object.ID, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id, ok := s.zeroSegments[n]; ok {
		return id, nil
	}
	l := newList(n, maxChunk)
	for i := range l {
		if l[i].Object, err = s.zeroChunkLocked(ctx, l[i].Length); err != nil {
			return id, err
		}
	}
	if id, err = s.putList(ctx, l); err == nil {
		s.zeroSegments[n] = id
	}
	return id, err
}

// zeros returns the ids of all-zero chunks. A manifest lists them, so that a reader need not download these chunks. The
// list covers the regular chunk sizes, and a few of the shorter chunks at the ends of images.
func (s *session) zeros(ctx context.Context) (ids []object.ID, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lengths := append([]int64{minChunk, 1 << 20, maxChunk}, slices.Sorted(maps.Keys(s.zeroChunks))...)
	for _, n := range lengths[:min(len(lengths), 10)] {
		id, err := s.zeroChunkLocked(ctx, n)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}
