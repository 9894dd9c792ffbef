package targets_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// The link of these tests has no TLS, so the data of guests is compressed, too.

// files returns a command with data of which three fifths can be compressed away.
func files(c peer.Command) peer.Command {
	for off := 0; off < len(c.Data); off += 20 << 10 {
		clear(c.Data[min(off+8<<10, len(c.Data)):min(off+20<<10, len(c.Data))])
	}
	return c
}

// rates keeps commands in flight, and returns how fast each kind moves its bytes, relative to the link.
func (l *slowLink) rates(depth int, commands ...peer.Command) (rates []float64) {
	const seconds = 4
	var totals []func() int64
	for _, c := range commands {
		totals = append(totals, l.load(c, depth).Load)
	}

	// The first commands were queued before the link counted as full, so they go uncompressed.
	queued := time.Duration(depth*len(commands)*mib) * time.Second / fastEthernet
	time.Sleep(queued + time.Second)

	for _, total := range totals {
		rates = append(rates, -float64(total()))
	}

	time.Sleep(seconds * time.Second)
	for i, total := range totals {
		rates[i] = (rates[i] + float64(total())) / (seconds * fastEthernet)
	}
	return rates
}

func TestFullLinkCarriesFilesFasterThanNoise(t *testing.T) {
	for name, c := range map[string]struct {
		peer.Command
		depth int
		least float64
	}{
		"random bytes":        {command(peer.Write, quiet, mib), 8, 0.97},
		"writes":              {files(command(peer.Write, quiet, mib)), 8, 2},
		"one write at a time": {files(command(peer.Write, quiet, mib)), 1, 2},
		"a resync":            {files(resyncWrite(quiet)), 16, 2},
		"reads":               {files(command(peer.Read, quiet, mib)), 8, 2},
	} {
		t.Run(name, func(t *testing.T) {
			onSlowLink(t, func(l *slowLink) {
				l.node.setContent(bytes.Clone(c.Data))
				if rate := l.rates(c.depth, c.Command)[0]; rate < c.least {
					t.Errorf("the data moved at %.2f times the link's rate, expected at least %.2f", rate, c.least)
				}

				l.node.mu.Lock()
				defer l.node.mu.Unlock()
				if c.Kind == peer.Write && !bytes.Equal(l.node.written, c.Data) {
					t.Error("expected the node to have the bytes that were written")
				}
			})
		})
	}
}

func TestFastLinkIsNotCompressed(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		const tenGigabit = 100 * fastEthernet
		l.out.SetRate(tenGigabit)

		done := l.load(files(command(peer.Write, quiet, mib)), 32)
		time.Sleep(250 * ms)
		if done.Load() > tenGigabit/4 {
			t.Errorf("%d bytes were written, expected no more than the link's %d", done.Load(), tenGigabit/4)
		}
	})
}

func TestCompressedVolumeGetsItsShareOfTheBytesOnTheLink(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		rates := l.rates(16, command(peer.Write, 2, mib), files(command(peer.Write, 3, mib)))
		if rates[0] < 0.45 || rates[0] > 0.55 || rates[1] < 1.15 {
			t.Errorf("random bytes and files moved at %.2f times the link's rate, expected 0.5 and 1.2", rates)
		}
	})
}

func TestSmallRequestsOvertakeCompressedWrites(t *testing.T) {
	onSlowLink(t, func(l *slowLink) {
		l.load(files(command(peer.Write, 2, mib)), 32)
		time.Sleep(4 * time.Second)
		l.slowest(t, command(peer.Write, quiet, 4096)) // the session learns that the link is shared

		if took := l.slowest(t, command(peer.Write, quiet, 4096)); took > 45*ms {
			t.Errorf("a write took %v, expected at most 45 ms", took)
		}
	})
}
