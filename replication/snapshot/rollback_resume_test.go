package snapshot

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// grownVolume is a volume of 1 GiB that has data everywhere behind the snapshot's end, and a volatile cache. It keeps
// only how many bytes there were zeroed.
type grownVolume struct {
	mu              sync.Mutex
	zeroed, flushed int64
	failsAt         int64 // requests to zero this offset fail
}

func (g *grownVolume) Geometry() block.Geometry { return block.Geometry{Size: 1 << 30} }

func (g *grownVolume) Submit(r *block.Request) {
	if r.Op == block.Zero {
		time.Sleep(time.Duration(1<<30-r.Off) / 1000) // later requests end first
	}
	g.mu.Lock()
	switch {
	case r.Op == block.Map:
		r.Extents = []block.Extent{{Off: r.Off, Len: r.Len}}
	case r.Op == block.Flush:
		g.flushed = g.zeroed
	case r.Op == block.Zero && r.Off <= g.failsAt && g.failsAt < r.Off+r.Len:
		r.Err = block.ErrNoSpace
	case r.Op == block.Zero && r.Off >= size:
		g.zeroed += r.Len
	}
	g.mu.Unlock()
	r.Done(r)
}

// TestRollbackResumes: a rollback reports an offset only when all writes below it have ended and were flushed. The next
// attempt does only the rest.
func TestRollbackResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, d, _ := open(t)
		live, cursor, skipped := &grownVolume{failsAt: 760 << 20}, int64(0), int64(0)
		durable := func(offset int64) {
			if cursor = offset; live.flushed != offset-size {
				t.Errorf("%d bytes are flushed at the offset %d", live.flushed, offset)
			}
		}
		if err := d.Rollback(t.Context(), live, RollbackOptions{Durable: durable}); !errors.Is(err, block.ErrNoSpace) ||
			cursor < 512<<20 || cursor > live.failsAt {
			t.Fatalf("the cursor is at %d: %v", cursor, err)
		}
		live = &grownVolume{failsAt: -1}
		err := d.Rollback(t.Context(), live, RollbackOptions{From: cursor, Skipped: func(n int64) { skipped += n }})
		if err != nil || live.flushed != 1<<30-cursor || skipped != cursor-size/2 {
			t.Errorf("from %d on, %d bytes were flushed and %d skipped: %v", cursor, live.flushed, skipped, err)
		}
	})
}
