package delegation

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestOrder: messages are lost, delayed, and carried out again up to 5 s later. Whatever happens, the leader gets the
// notices of a mirror once and in order, proposals are made once and in order, each gets its own outcome, and nothing
// comes after the end of the mirror. In some runs the nodes lose each other for good.
func TestOrder(t *testing.T) {
	whole := 0
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 2*seed+1)
			rng := rand.New(rand.NewPCG(seed, 2))
			var volumes sync.WaitGroup
			for i := range byte(3) {
				volumes.Go(func() {
					if w.checkOrder(t, seed, i+1) {
						w.mu.Lock()
						whole++
						w.mu.Unlock()
					}
				})
			}
			if rng.IntN(4) == 0 {
				time.Sleep(time.Duration(rng.Int64N(int64(4 * time.Second))))
				w.news.setCut(true)
				w.orders.setCut(rng.IntN(2) == 0)
			}
			volumes.Wait()
			w.news.setCut(false)
			w.finish()
		})
	}
	if whole < 20 {
		t.Errorf("only %d of 60 mirrors lived long enough to prove anything", whole)
	}
}

// checkOrder serves one volume for a while. It returns whether everything has arrived.
func (w *world) checkOrder(t *testing.T, seed uint64, number byte) bool {
	const most = 30
	c := w.config(number)
	id := c.Params.Volume.ID
	notices, isOver := 0, false
	c.Notify = func(n mirror.Notice) {
		if n.Code != mirror.Repaired {
			return // the mirror itself has sent it
		}
		if notices++; n.Count != notices || isOver {
			t.Errorf("seed %d: notice %d has come as number %d, over: %v", seed, n.Count, notices, isOver)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	m, err := w.opener.Open(ctx, c)
	if err != nil {
		return false
	}
	w.mu.Lock()
	at := w.configs[id]
	w.mu.Unlock()
	certain := 0
	for i := 1; i <= most; i++ {
		at.Notify(mirror.Notice{Code: mirror.Repaired, Count: i})
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		out, err := at.Catalog.Propose(ctx, catalog.SetVolatile{Volume: id, Epoch: uint64(i)})
		cancel()
		switch {
		case err == nil:
			certain++
			w.mu.Lock()
			if b := w.applied[out.Index-1].(catalog.SetVolatile); b.Volume != id || b.Epoch != uint64(i) {
				t.Errorf("seed %d: proposal %d has got the outcome of %+v", seed, i, b)
			}
			w.mu.Unlock()
		case !errors.Is(err, catalog.ErrUnknown):
			t.Errorf("seed %d: %v", seed, err)
		}
	}
	time.Sleep(2 * silenceTimeout)
	m.Close(nil)
	isOver = true
	if !errors.Is(m.Err(), mirror.ErrClosed) && !errors.Is(m.Err(), peer.ErrLost) {
		t.Errorf("seed %d: %v", seed, m.Err())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	last, made := uint64(0), 0
	for _, b := range w.applied {
		if b, ok := b.(catalog.SetVolatile); ok && b.Volume == id {
			if b.Epoch <= last {
				t.Errorf("seed %d: proposal %d was made after %d", seed, b.Epoch, last)
			}
			last = b.Epoch
			made++
		}
	}
	if made < certain {
		t.Errorf("seed %d: %d of %d proposals were made that have succeeded", seed, made, certain)
	}
	lived := errors.Is(m.Err(), mirror.ErrClosed)
	if lived && notices != most {
		t.Errorf("seed %d: %d of %d notices have come", seed, notices, most)
	}
	return lived
}
