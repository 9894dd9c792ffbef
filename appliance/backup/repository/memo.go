package repository

import (
	"slices"
	"sync"

	"github.com/kopia/kopia/repo/object"
)

// memo keeps the objects that were read last, so that reads of neighbouring bytes download each one once. The zero
// value is ready, and is safe for concurrent use.
type memo[T any] struct {
	mu    sync.Mutex // guards what follows
	kept  map[object.ID]*memoized[T]
	order []*memoized[T] // the one that was used last is at the end
	size  int64
}

type memoized[T any] struct {
	id   object.ID
	size int64

	mu     sync.Mutex // guards what follows, and is held while the value is loaded
	value  T
	loaded bool
}

// memoSize is about how many bytes a memo keeps.
const memoSize = 32 << 20

// get returns the value for id, which takes about size bytes. Errors of load are not kept.
func (m *memo[T]) get(id object.ID, size int64, load func() (T, error)) (_ T, err error) {
	e := m.slot(id, size)
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.loaded {
		e.value, err = load()
		e.loaded = err == nil
	}
	return e.value, err
}

func (m *memo[T]) slot(id object.ID, size int64) *memoized[T] {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e, ok := m.kept[id]; ok {
		if m.order[len(m.order)-1] != e {
			i := slices.Index(m.order, e)
			m.order = append(slices.Delete(m.order, i, i+1), e)
		}
		return e
	}
	if m.kept == nil {
		m.kept = map[object.ID]*memoized[T]{}
	}
	for m.size += size; m.size > memoSize && len(m.order) > 0; {
		oldest := m.order[0]
		delete(m.kept, oldest.id)
		m.order[0] = nil
		m.order, m.size = m.order[1:], m.size-oldest.size
	}
	e := &memoized[T]{id: id, size: size}
	m.kept[id], m.order = e, append(m.order, e)
	return e
}
