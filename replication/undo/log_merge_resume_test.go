package undo

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// merger has a deleted snapshot, of whose 20 saved chunks 16 have to be copied to the log before it.
type merger struct {
	bench
	first, second ids.ID
	read          int64 // how many old bytes of the two logs were read during maintenance
}

const testStride = 3 * Chunk

func newMerger(b bench) *merger {
	m := &merger{bench: b}
	m.stride = testStride
	for p := range int64(liveSize / Chunk) {
		m.put(uint64(100+p), p)
	}
	m.again()
	m.first = m.snap()
	m.put(1, 0, 5, 10, 15, 20, 23)
	m.must(m.l.Save(Range{Off: Chunk, Len: Chunk})) // the write does not follow, so a later log saves the same bytes
	m.second = m.snap()
	for p := range int64(20) {
		m.put(2, p+2)
	}
	m.snap()
	m.maintain()
	m.forget(m.second)
	return m
}

// count calls fn, and counts the old bytes that it reads from the two logs.
func (m *merger) count(fn func() error) error {
	names := map[string]bool{}
	for _, id := range []ids.ID{m.first, m.second} {
		if x := m.l.logs[id]; x != nil {
			names[nameOf(x.number)] = true
		}
	}
	m.d.fails = func(name string, r Range) bool {
		if names[name] && r.Len == Chunk && !m.d.dead() {
			m.read += Chunk
		}
		return false
	}
	defer func() { m.d.fails = nil }()
	return fn()
}

func (m *merger) merge() error { return m.count(func() error { return m.l.Maintain(m.Context()) }) }

// pass merges the log after a snapshot point into that point's log, up to the next checkpoint.
func (m *merger) pass(id ids.ID) {
	m.l.maintenanceMu.Lock()
	defer m.l.maintenanceMu.Unlock()
	x := m.l.logs[id]
	m.must(m.l.mergeLogs(m.Context(), x, m.l.logs[x.to]))
}

// verify reads all of the older snapshot.
func (m *merger) verify() {
	m.Helper()
	got, err := m.reads(m.first, 0, liveSize)
	m.must(err)
	for p := range liveSize / Chunk {
		if got[p*Chunk+7] != byte(100+p) {
			m.Fatalf("chunk %d has %d", p, got[p*Chunk+7])
		}
	}
}

// TestMergeResumes: wherever a crash ends a merge, at most one stride is read and copied twice.
func TestMergeResumes(t *testing.T) {
	const all = 16 * Chunk
	for steps, isLast := 1, false; !isLast; steps++ {
		for _, kind := range []int{steps % 2, 2} {
			m := newMerger(newWatchedBench(t, nil))
			m.d.stop = m.d.steps + steps
			err := m.merge()
			if isLast = err == nil; !isLast && !errors.Is(err, errCrashed) {
				t.Fatal(err)
			}
			m.l.Close()
			switch m.d.stop = 0; kind {
			case 1:
				m.d.crash()
			case 2:
				m.d = m.d.crashed(uint64(steps), true)
				m.live = m.d.replica()
			}
			m.must(m.open())
			m.verify()
			m.must(m.merge())
			m.verify()
			if m.read < all || m.read > all+testStride || m.l.logs[m.second] != nil {
				t.Fatalf("step %d, kind %d: %d bytes were read for %d", steps, kind, m.read, all)
			}
		}
	}
}

// TestMergeWithoutCheckpoint: a merge has a single pass while the upgrade is not finished, or if the rest may not fit.
func TestMergeWithoutCheckpoint(t *testing.T) {
	for name, change := range map[string]func(*Options){
		"upgrade": func(o *Options) { o.MayCheckpoint = func() bool { return false } },
		"space":   func(o *Options) { o.HasSpaceFor = func(bytes int64) bool { return bytes <= 0 } },
	} {
		m := newMerger(newBench(t))
		change(&m.l.opt)
		if m.pass(m.first); m.l.logs[m.second] != nil || m.l.logs[m.first].header.checkpoint != (checkpoint{}) {
			t.Error("there was a checkpoint in spite of the", name)
		}
		m.verify()
	}
}

// TestFreeAfterCheckpoint: a full pool gets back the space of the chunks that a merge has copied so far, without
// waiting until they are read.
func TestFreeAfterCheckpoint(t *testing.T) {
	m := newMerger(newBench(t))
	m.free(m.second, 4*Chunk)
	m.pass(m.first)
	before := m.usedSpace()
	m.must(m.count(func() error { m.free(ids.ID{}, testStride); return nil }))
	if freed := before - m.usedSpace(); freed != testStride || m.read != 0 {
		t.Errorf("%d bytes were freed, and %d read", freed, m.read)
	}
	m.d.crash()
	m.again()
	m.verify()
	m.maintain()
	m.verify()
}

// TestCheckpointOfFormerTable: between two passes the second log gets the only good copy of a chunk that lies below the
// checkpoint. The merge still repairs the first log with it.
func TestCheckpointOfFormerTable(t *testing.T) {
	m := newMerger(newBench(t))
	third := m.l.newest.point.from
	m.put(3, 1)
	m.snap()
	x := m.l.logs[m.first]
	m.must(m.l.withCursor(x, func(c *cursor) error {
		e, _, err := c.r.find(1)
		put(m.d.names[nameOf(x.number)], int64(e.slot)*Chunk, make([]byte, Chunk))
		return err
	}))
	m.l.maintenanceMu.Lock()
	m.must(m.l.finalize(m.l.logs[third]))
	m.l.maintenanceMu.Unlock()
	m.pass(m.first)
	m.forget(third)
	m.pass(m.second)
	if m.maintain(); m.l.logs[m.second] != nil {
		t.Error("the merge is not complete")
	}
	m.verify()
}
