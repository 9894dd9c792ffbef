package diskqueue

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

const ms = time.Millisecond

// TestStalled: one request never ends, while the disk does something else every 100 ms, for 10 or 20 s.
func TestStalled(t *testing.T) {
	does := func(a Access, takes time.Duration) func(*Queue, *atomic.Uint64) {
		return func(q *Queue, _ *atomic.Uint64) {
			defer q.Begin(a, 1).End()
			time.Sleep(takes)
		}
	}
	for _, c := range []struct {
		name  string
		stuck Access
		other func(q *Queue, kernel *atomic.Uint64)
		works bool
	}{
		{"nothing", Write, func(*Queue, *atomic.Uint64) {}, false},
		{"writes before a write", Write, does(Write, 5*ms), true},
		{"writes before a read", Read, does(Write, 5*ms), true},
		{"reads, and cannot write", Write, does(Read, 5*ms), false},
		{"writes to memory", Write, does(CachedWrite, 0), false},
		{"reads from memory", Read, does(CachedRead, 0), false},
		{"reads through the page cache", CachedRead, does(CachedRead, 5*ms), true},
		{"writes that only the kernel sees", Write, func(_ *Queue, k *atomic.Uint64) { k.Add(1) }, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var kernel atomic.Uint64
				q, began := New(kernel.Load), time.Now()
				if _, waits := q.Stalled(); waits {
					t.Error("something waits for a disk that is not used")
				}
				q.CommandArrived(&peer.Command{Kind: peer.Write})
				q.Begin(c.stuck, 1)
				after := func(d time.Duration) (stalled time.Duration) {
					for time.Since(began) < d {
						time.Sleep(100 * ms)
						c.other(q, &kernel)
						stalled, _ = q.Stalled()
					}
					return stalled
				}
				if d := after(10 * time.Second); c.works && d > 200*ms || !c.works && d < 10*time.Second-ms {
					t.Errorf("after 10 s it has stalled for %v", d)
				}
				if d := after(20 * time.Second); d < 19*time.Second-starvationLimit {
					t.Errorf("a request is stuck for 20 s, and the disk has stalled for %v", d)
				}
			})
		})
	}
}

// TestLongQueue: a disk that needs a minute for what it has got at once never stalls.
func TestLongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := New(nil), time.Now()
		q.CommandArrived(&peer.Command{Kind: peer.Write})
		all := q.Begin(Write, 120)
		if q.IsProgressing(began) {
			t.Error("it works before it has completed anything")
		}
		for i := range 120 {
			time.Sleep(500 * ms)
			if d, _ := q.Stalled(); d > 500*ms {
				t.Fatalf("before request %d it has stalled for %v", i, d)
			}
			if all.End(); !q.IsProgressing(began) {
				t.Fatalf("it does not work after request %d", i)
			}
		}
	})
}

// TestIsReading: a disk is busy with reads only if many wait, and it is not slow with them.
func TestIsReading(t *testing.T) {
	for _, c := range []struct {
		waiting int
		each    time.Duration
		want    bool
	}{{32, 8 * ms, true}, {1, 8 * ms, false}, {32, 500 * ms, false}} {
		synctest.Test(t, func(t *testing.T) {
			q := New(nil)
			for range c.waiting {
				q.CommandArrived(&peer.Command{Kind: peer.Read})
			}
			for range 50 {
				r := q.Begin(Read, 1)
				time.Sleep(c.each)
				r.End()
			}
			if q.IsBusyReading() != c.want {
				t.Errorf("%+v", c)
			}
		})
	}
}

// TestPacing: 300 jobs of three requests each come at once. A host that writes to a hard disk waits for only a few of
// them. A disk that does many requests at a time is not held back, and neither is one that no host uses.
func TestPacing(t *testing.T) {
	for _, c := range []struct {
		name         string
		parallel     int           // how many requests the disk does at a time
		each         time.Duration // how long one takes
		host         bool
		hostWaits    time.Duration // at most
		jobsFinished time.Duration // at the latest
	}{
		{"hard disk", 1, 7 * ms, true, 50 * ms, 10 * time.Second},
		{"SSD", 32, ms, true, 3 * ms, 50 * ms},
		{"distant disk without hosts", 32, 50 * ms, false, 0, 1600 * ms},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, heads, began := New(nil), make(chan struct{}, c.parallel), time.Now()
				request := func() {
					heads <- struct{}{}
					time.Sleep(c.each)
					<-heads
				}
				var host, jobs sync.WaitGroup
				var over atomic.Bool
				host.Go(func() {
					for w := (&peer.Command{Kind: peer.Write}); c.host && !over.Load(); {
						sent := time.Now()
						q.CommandArrived(w)
						request()
						q.CommandEnded(w)
						if took := time.Since(sent); took > c.hostWaits {
							t.Errorf("the host has waited for %v", took)
							return
						}
					}
				})
				synctest.Wait()
				for range 300 {
					jobs.Go(func() {
						done, _ := q.AwaitTurn(t.Context(), peer.ClassMetadata)
						defer done()
						request()
						request()
						request()
					})
				}
				jobs.Wait()
				if took := time.Since(began); took > c.jobsFinished {
					t.Errorf("the jobs took %v", took)
				}
				over.Store(true)
				host.Wait()
			})
		})
	}
}

// TestLanes: jobs wait only for those of their own class, get a share of a disk that hosts keep busy, and leave the
// lane when their context ends.
func TestLanes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(nil)
		ctx, cancel := context.WithCancel(t.Context())
		var begun, refused atomic.Int64
		ask := func(c peer.Class, n int) {
			for range n {
				go func() {
					if _, err := q.AwaitTurn(ctx, c); err != nil {
						refused.Add(1)
					} else {
						begun.Add(1)
					}
				}()
			}
			synctest.Wait()
		}
		q.CommandArrived(&peer.Command{Kind: peer.Read})
		ask(peer.ClassMetadata, 20)
		if ask(peer.ClassOpen, 1); begun.Load() != minConcurrency+1 {
			t.Errorf("%d jobs have begun", begun.Load())
		}
		for range 10 * hostsPerJob {
			q.CommandArrived(&peer.Command{Kind: peer.Write})
		}
		if ask(peer.ClassMetadata, 1); begun.Load() != 10+1 {
			t.Errorf("beside many commands of hosts, %d jobs have begun", begun.Load())
		}
		cancel()
		if synctest.Wait(); refused.Load() != 11 || q.lanes[peer.ClassMetadata].waiting.Len() != 0 {
			t.Errorf("%d jobs have left", refused.Load())
		}
	})
}
