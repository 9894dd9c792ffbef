package targets_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// sharedConnections lists the connections on which the responses of several volumes or files leave a node, each with a
// link of 100 Mbit/s. TestSmallRequestsOvertakeQueues has the direction in which a node sends commands.
var sharedConnections = map[string]struct {
	run func(*testing.T, func(readFunc))
	// slack is what the buffers on the way may hold, and a response that cannot be interrupted, in bytes.
	slack int
}{
	"a node's session":           {inNodeSession, 640 << 10},
	"a host's session":           {inHostSession, 640 << 10},
	"a relay behind a slow link": {inRelay(false), 640 << 10},
	"a relay in front of one":    {inRelay(true), 1280 << 10},
	"a bypass in front of one":   {inBypass, 1280 << 10},
	"an NFS connection":          {inMount, 1536 << 10},
}

// readFunc reads so many bytes of a volume or file, and returns when they have arrived.
type readFunc func(volume byte, size int)

// TestReadsDoNotWaitForANeighboursQueue: each of these queues takes more than half a second.
func TestReadsDoNotWaitForANeighboursQueue(t *testing.T) {
	for connection, c := range sharedConnections {
		for queue, neighbour := range map[string]struct{ size, depth int }{
			"long reads":                      {mib, 16},
			"short reads":                     {64 << 10, 100},
			"more than a connection's memory": {mib, 48},
		} {
			t.Run(connection+"/"+queue, func(t *testing.T) {
				c.run(t, func(read readFunc) {
					copied, stop := keepReading(read, neighbour.size, neighbour.depth)
					defer stop()
					slowestRead(read, 4096) // the node learns that the link is shared

					began, moved := time.Now(), -copied.Load()
					for _, size := range []int{4096, 128 << 10} {
						most := timeOnLink(c.slack + size)
						if size > 64<<10 {
							most += timeOnLink(neighbour.size) // the long read that has begun
						}
						if took := slowestRead(read, size); took > most {
							t.Errorf("a read of %d bytes took %v, expected at most %v", size, took, most)
						}
						moved += int64(probes * size)
					}

					if used := timeOnLink(int(moved + copied.Load() + mib)); used < time.Since(began)*95/100 {
						t.Errorf("the link was used for %v of %v, expected at least 95 %%", used, time.Since(began))
					}
				})
			})
		}
	}
}

func timeOnLink(bytes int) time.Duration { return time.Duration(bytes) * time.Second / fastEthernet }

// keepReading reads a volume with a queue depth until stop is called, and counts the bytes.
func keepReading(read readFunc, size, depth int) (done *atomic.Int64, stop func()) {
	var readers sync.WaitGroup
	var isStopped atomic.Bool
	done = new(atomic.Int64)
	for range depth {
		readers.Go(func() {
			for !isStopped.Load() {
				read(quiet+1, size)
				done.Add(int64(size))
			}
		})
	}

	time.Sleep(100 * ms)
	return done, func() { isStopped.Store(true); readers.Wait() }
}

const probes = 8

// slowestRead returns the longest time of some reads of the quiet volume, one after the other.
func slowestRead(read readFunc, size int) (most time.Duration) {
	for i := range probes {
		time.Sleep(time.Duration(i) * 7 * ms)
		began := time.Now()
		read(quiet, size)
		most = max(most, time.Since(began))
	}
	return most
}
