package nfs

import (
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

var (
	loadedShare = ids.Volume{1}
	loadStart   = time.Unix(1e9, 0)
	oneWrite    = Load{Writes: 1, WrittenBytes: 4096}
)

func clientNumber(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

func TestBusiestStandOutAmongMoreThanTheTablesHold(t *testing.T) {
	const quiet, busy = 100 * maxCounted, 1
	var c loadCounters

	for i := range quiet {
		c.add(loadStart, loadedShare, clientNumber(i+2), uint64(i+2), oneWrite)
		if i%20 == 0 && i >= quiet/2 {
			c.add(loadStart, loadedShare, clientNumber(busy), busy, oneWrite)
		}
	}

	if counts := c.present[loadedShare]; len(counts.files) > maxCounted || len(counts.clients) > maxCounted {
		t.Errorf("expected at most %d rows, but got %d and %d", maxCounted, len(counts.files), len(counts.clients))
	}

	got := c.report(loadStart, loadedShare, 3)
	if len(got.Files) != 3 || got.Files[0].Of != busy || got.Clients[0].Of != clientNumber(busy) ||
		got.Files[0].Writes < quiet/40*99/100 {
		t.Errorf("expected the busy client and file first, with about %d writes, but got %+v", quiet/40, got)
	}
}

func TestLoadIsARateOfTheLastTwoPeriods(t *testing.T) {
	var c loadCounters
	now := loadStart

	for range 230 {
		c.add(now, loadedShare, clientNumber(1), 7, oneWrite)
		now = now.Add(100 * time.Millisecond)
	}

	got := c.report(now, loadedShare, 1)
	if rate := float64(got.Files[0].Writes) / got.Over.Seconds(); rate != 10 {
		t.Errorf("expected 10 writes a second, but got %v: %+v", rate, got)
	}

	if got := c.report(now.Add(2*loadPeriod), loadedShare, 1); len(got.Clients)+len(got.Files) > 0 {
		t.Errorf("expected nothing after two idle periods, but got %+v", got)
	}
}

func TestLongTransfersOutweighAFewMoreShortOnes(t *testing.T) {
	var c loadCounters
	c.add(loadStart, loadedShare, clientNumber(1), 1, Load{Reads: 20, ReadBytes: 20 << 12})
	c.add(loadStart, loadedShare, clientNumber(1), 2, Load{Reads: 10, ReadBytes: 10 << 20})

	if got := c.report(loadStart, loadedShare, 2).Files; got[0].Of != 2 {
		t.Errorf("expected the file with 10 MiB first, but got %+v", got)
	}
}

// BenchmarkLoadCounters measures what each call pays, for a few files and for a new file in each call.
func BenchmarkLoadCounters(b *testing.B) {
	for name, files := range map[string]int{"images": 16, "scan": 1 << 30} {
		b.Run(name, func(b *testing.B) {
			var c loadCounters
			for i := 0; b.Loop(); i++ {
				c.add(time.Now(), loadedShare, clientNumber(i%4), uint64(i%files+1), oneWrite)
			}
		})
	}
}
