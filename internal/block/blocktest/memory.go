// Package blocktest has block devices for tests.
package blocktest

import (
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
)

// Memory is a volume in memory. Normally each request ends within Submit. Requests are applied in the order of their
// submission, as block.Device promises, even if the test lets them end in another order.
type Memory struct {
	geo block.Geometry

	mu     sync.Mutex
	data   []byte
	has    []bool // for each physical block, whether it contains data
	err    func(*block.Request) error
	hold   bool
	held   []*block.Request // requests that were applied and have not ended
	closed bool
	writes int
}

// NewMemory returns a volume of size bytes that reads as zeros.
func NewMemory(size int64, logical int) *Memory {
	return &Memory{geo: block.Geometry{Size: size, Logical: logical, Physical: 4096, MaxLen: 8 << 20},
		data: make([]byte, size), has: make([]bool, (size+4095)/4096)}
}

// Geometry returns the size of the volume and its block sizes.
func (m *Memory) Geometry() block.Geometry { return m.geo }

// Fail sets a function that is called with each request. If it returns an error, the request has no effect and ends
// with that error.
func (m *Memory) Fail(f func(*block.Request) error) {
	m.mu.Lock()
	m.err = f
	m.mu.Unlock()
}

// Hold delays the completion of new requests until Release is called. They still change the data immediately.
func (m *Memory) Hold() {
	m.mu.Lock()
	m.hold = true
	m.mu.Unlock()
}

// Held returns the number of requests that were submitted and have not ended.
func (m *Memory) Held() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.held)
}

// Release ends all requests that were held, the newest first. Later requests are not held.
func (m *Memory) Release() {
	m.mu.Lock()
	m.hold = false
	held := m.held
	m.held = nil
	m.mu.Unlock()
	for _, h := range slices.Backward(held) {
		h.Done(h)
	}
}

// Close ends all requests that were held, and all later ones, with block.ErrEnded.
func (m *Memory) Close() {
	m.mu.Lock()
	m.closed = true
	held := m.held
	m.held = nil
	m.mu.Unlock()
	for _, r := range held {
		r.Err = block.ErrEnded
		r.Done(r)
	}
}

// Bytes returns a copy of n bytes at off.
func (m *Memory) Bytes(off, n int64) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]byte(nil), m.data[off:off+n]...)
}

// Writes returns how many requests have changed bytes.
func (m *Memory) Writes() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.writes
}

// Submit applies r immediately. It also calls r.Done, unless Hold is in effect.
func (m *Memory) Submit(r *block.Request) {
	if m.apply(r) {
		r.Done(r)
	}
}

// apply executes r on the data in memory. It returns true if the caller has to call r.Done, and false if r is held
// until Release.
func (m *Memory) apply(r *block.Request) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	r.Err = nil
	if m.closed {
		r.Err = block.ErrEnded
		return true
	}
	if m.err != nil {
		r.Err = m.err(r)
	}
	bs := int64(m.geo.Logical)
	if r.Err == nil && (r.Off < 0 || r.Len < 0 || r.Off+r.Len > m.geo.Size || r.Off%bs != 0 || r.Len%bs != 0) {
		r.Err = block.ErrRange
	}
	if r.Err == nil {
		switch r.Op {
		case block.Read:
			copy(r.Data, m.data[r.Off:r.Off+r.Len])
		case block.Write:
			m.writes++
			m.store(r)
		case block.Update:
			copy(r.Data, m.data[r.Off:r.Off+r.Len])
			if r.Err = r.Modify(r); r.Err == nil {
				m.writes++
				m.store(r)
			}
		case block.Map:
			m.extents(r)
		case block.Zero:
			m.writes++
			clear(m.data[r.Off : r.Off+r.Len])
			for at := (r.Off + 4095) / 4096; (at+1)*4096 <= r.Off+r.Len; at++ {
				m.has[at] = false
			}
		}
	}
	if m.hold {
		m.held = append(m.held, r)
		return false
	}
	return true
}

func (m *Memory) store(r *block.Request) {
	copy(m.data[r.Off:r.Off+r.Len], r.Data)
	for at := r.Off / 4096; at*4096 < r.Off+r.Len; at++ {
		m.has[at] = true
	}
}

func (m *Memory) extents(r *block.Request) {
	for at := r.Off; at < r.Off+r.Len; {
		end := min(r.Off+r.Len, (at/4096+1)*4096)
		if m.has[at/4096] {
			if k := len(r.Extents) - 1; k >= 0 && r.Extents[k].Off+r.Extents[k].Len == at {
				r.Extents[k].Len += end - at
			} else {
				r.Extents = append(r.Extents, block.Extent{Off: at, Len: end - at})
			}
		}
		at = end
	}
}
