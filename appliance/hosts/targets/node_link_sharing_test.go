package targets_test

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func resyncWrite(volume byte) peer.Command {
	c := command(peer.Write, volume, 256<<10)
	c.Background = true
	return c
}

// slowest returns the longest time of some commands, which are sent one after the other.
func (l *slowLink) slowest(t *testing.T, c peer.Command) (most time.Duration) {
	for i := range 10 {
		time.Sleep(time.Duration(i) * 3 * ms)
		r, took := l.do(c)
		if r.Err != nil {
			t.Errorf("a command has failed: %v", r.Err)
		}
		most = max(most, took)
	}
	return most
}

// TestSmallRequestsOvertakeQueues: at 100 Mbit/s, the socket's limit and one piece take 31 ms. Each of these queues
// takes more than half a second.
func TestSmallRequestsOvertakeQueues(t *testing.T) {
	for name, fill := range map[string]func(*slowLink){
		"a copy of another volume":  func(l *slowLink) { l.load(command(peer.Write, 2, mib), 32) },
		"a copy of the same volume": func(l *slowLink) { l.load(command(peer.Write, quiet, mib), 32) },
		"short writes":              func(l *slowLink) { l.load(command(peer.Write, 2, 64<<10), 256) },
		"a resync":                  func(l *slowLink) { l.load(resyncWrite(2), 32) },
		"many volumes": func(l *slowLink) {
			for v := range byte(30) {
				l.load(command(peer.Write, 2+v, mib), 2)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSlowLink(t, func(l *slowLink) {
				fill(l)
				time.Sleep(100 * ms)
				l.slowest(t, command(peer.Write, quiet, 4096)) // the session learns that the link is shared

				for what, c := range map[string]peer.Command{
					"write":        command(peer.Write, quiet, 4096),
					"read":         command(peer.Read, quiet, 4096),
					"confirmation": {Kind: peer.ConfirmEpoch, Volume: ids.Volume{quiet}},
				} {
					took := l.slowest(t, c)
					if took > 45*ms {
						t.Errorf("a %s took %v, expected at most 45 ms", what, took)
					}
				}
			})
		})
	}
}

// TestShortResponsesOvertakeLongReads: at 100 Mbit/s, the socket's limit and one read take 105 ms, and the queue 2.7 s.
func TestShortResponsesOvertakeLongReads(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		read := l.load(command(peer.Read, 2, mib), 32)
		l.slowest(t, command(peer.Write, quiet, 4096)) // the target learns that the link is shared

		began, before := time.Now(), read.Load()
		for _, kind := range []peer.Kind{peer.Write, peer.Read} {
			took := l.slowest(t, command(kind, quiet, 4096))
			if took > 120*ms {
				t.Errorf("a command of the kind %d took %v, expected at most 120 ms", kind, took)
			}
		}
		if used := float64(read.Load()-before) / time.Since(began).Seconds() / fastEthernet; used < 0.9 {
			t.Errorf("the long reads got %.2f of the link, expected at least 0.9", used)
		}
	})
}

func TestWriteInPiecesArrivesWhole(t *testing.T) {
	withEachRelease(t, func(t *testing.T, l *slowLink) {
		l.load(command(peer.Write, 2, 64<<10), 16)
		l.load(command(peer.Write, 3, 4096), 4)
		time.Sleep(time.Second)

		for _, size := range []int{128<<10 + 512, 256 << 10, mib - 4096, mib, 2 * mib} {
			c := command(peer.Write, quiet, size)
			r, _ := l.do(c)

			l.node.mu.Lock()
			if r.Err != nil || !bytes.Equal(l.node.written, c.Data) {
				t.Errorf("a write of %d bytes ended with %v, expected the node to have the same bytes", size, r.Err)
			}
			l.node.mu.Unlock()
		}
	})
}

func TestVolumesShareTheLink(t *testing.T) {
	for name, c := range map[string]struct {
		neighbour peer.Command
		depth     int
		percent   int64 // the neighbour's share beside 1 MiB at depth 32
	}{
		"a lower depth":  {command(peer.Write, 3, mib), 4, 50},
		"shorter writes": {command(peer.Write, 3, 128<<10), 16, 50},
		"short writes":   {command(peer.Write, 3, 32<<10), 64, 50},
		"a resync":       {resyncWrite(3), 32, 25},
	} {
		t.Run(name, func(t *testing.T) {
			onSlowLink(t, func(l *slowLink) {
				const seconds = 5
				done := []*atomic.Int64{l.load(command(peer.Write, 2, mib), 32), l.load(c.neighbour, c.depth)}
				time.Sleep(time.Second)
				copied, other := -done[0].Load(), -done[1].Load()
				time.Sleep(seconds * time.Second)
				copied, other = copied+done[0].Load(), other+done[1].Load()

				if share := 100 * other / (copied + other); share < c.percent-4 || share > c.percent+4 {
					t.Errorf("the neighbour got %d %% of the bytes, expected %d %%", share, c.percent)
				}
				if used := 100 * (copied + other) / (seconds * fastEthernet); used < 95 {
					t.Errorf("%d %% of the link were used, expected at least 95 %%", used)
				}
			})
		})
	}
}

// TestResyncGetsPlacesInAFullWindow: if the disk is the limit, short writes must not keep a resync out of the command
// window only because they have fewer bytes.
func TestResyncGetsPlacesInAFullWindow(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		l.node.setLatency(2, time.Second)
		l.node.setLatency(3, time.Second)
		l.load(command(peer.Write, 2, 4096), 500)
		copied := l.load(resyncWrite(3), 16)
		time.Sleep(10 * time.Second)

		if chunks := copied.Load() / (256 << 10); chunks < 40 {
			t.Errorf("the resync has copied %d chunks beside about 1,200 short writes, expected at least 40", chunks)
		}
	})
}
