package nfs

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file counts the calls of each share by client and by file. See DESIGN.md, "The busiest clients and files".

const (
	// loadPeriod is how long one set of counters is filled. A report covers the present period and the one before.
	loadPeriod = 5 * time.Second
	// maxCounted is how many clients, and how many files, one share counts in a period.
	maxCounted = 512
	// bytesPerCall is the amount of data that weighs as much as a call when loads are ranked.
	bytesPerCall = 64 << 10
)

// Load counts NFS calls, and the bytes that they have read and written.
type Load struct {
	Reads, Writes, Others   int64
	ReadBytes, WrittenBytes int64
}

func (l *Load) add(o Load) {
	l.Reads += o.Reads
	l.Writes += o.Writes
	l.Others += o.Others
	l.ReadBytes += o.ReadBytes
	l.WrittenBytes += o.WrittenBytes
}

func (l *Load) weight() int64 {
	return (l.Reads+l.Writes+l.Others)*bytesPerCall + l.ReadBytes + l.WrittenBytes
}

// RankedLoad is the load of one client or file.
type RankedLoad[K comparable] struct {
	Of K
	Load
}

// ShareLoad has the busiest clients and files of a share, the busiest first.
type ShareLoad struct {
	Over    time.Duration // the time that the counts cover
	Clients []RankedLoad[netip.Addr]
	// Files are identified by their inode numbers. SnapshotInodes stands for all files of snapshots.
	Files []RankedLoad[uint64]
}

// loadTable has at most maxCounted loads.
type loadTable[K comparable] map[K]*Load

func (t loadTable[K]) add(key K, l Load) {
	if len(t) >= maxCounted && t[key] == nil {
		t.dropQuietHalf()
	}

	t.of(key).add(l)
}

func (t loadTable[K]) dropQuietHalf() {
	weights := make([]int64, 0, len(t))
	for _, l := range t {
		weights = append(weights, l.weight())
	}

	slices.Sort(weights)
	median := weights[len(weights)/2]

	maps.DeleteFunc(t, func(_ K, l *Load) bool { return l.weight() <= median })
}

func (t loadTable[K]) of(key K) *Load {
	l := t[key]
	if l == nil {
		l = new(Load)
		t[key] = l
	}

	return l
}

// busiest adds tables up, and returns the n highest loads in order.
func busiest[K comparable](n int, tables ...loadTable[K]) []RankedLoad[K] {
	sum := loadTable[K]{}
	for _, t := range tables {
		for key, l := range t {
			sum.of(key).add(*l)
		}
	}

	all := make([]RankedLoad[K], 0, len(sum))
	for key, l := range sum {
		all = append(all, RankedLoad[K]{key, *l})
	}

	slices.SortFunc(all, func(a, b RankedLoad[K]) int { return cmp.Compare(b.weight(), a.weight()) })

	return all[:min(n, len(all))]
}

// shareCounts has the counters of one share in one period.
type shareCounts struct {
	clients loadTable[netip.Addr]
	files   loadTable[uint64]
}

// loadCounters counts the recent calls of all shares. Its zero value is empty.
type loadCounters struct {
	mu              sync.Mutex // guards the fields below
	began           time.Time  // of the present period
	present, former map[ids.Volume]shareCounts
}

// advance begins a new period if the present one has ended. The caller holds mu.
func (c *loadCounters) advance(now time.Time) {
	switch age := now.Sub(c.began); {
	case age < loadPeriod:
		return
	case age < 2*loadPeriod:
		c.began, c.former = c.began.Add(loadPeriod), c.present
	default:
		c.began, c.former = now, nil
	}

	c.present = map[ids.Volume]shareCounts{}
}

// add counts a call. The inode number is 0 unless it has read or written a file.
func (c *loadCounters) add(now time.Time, share ids.Volume, client netip.Addr, ino uint64, l Load) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.advance(now)

	counts, exists := c.present[share]
	if !exists {
		counts = shareCounts{loadTable[netip.Addr]{}, loadTable[uint64]{}}
		c.present[share] = counts
	}

	counts.clients.add(client, l)
	if ino != 0 {
		counts.files.add(ino, l)
	}
}

func (c *loadCounters) report(now time.Time, share ids.Volume, n int) ShareLoad {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.advance(now)
	present, former := c.present[share], c.former[share]

	return ShareLoad{Over: loadPeriod + max(now.Sub(c.began), 0), Clients: busiest(n, present.clients, former.clients),
		Files: busiest(n, present.files, former.files)}
}

// Busiest returns the n busiest clients and files of a share in the last 5 to 10 seconds.
func (s *Server) Busiest(share ids.Volume, n int) ShareLoad {
	return s.load.report(time.Now(), share, n)
}

// noteTransfer records that the call has read or written a file.
func (c *call) noteTransfer(f Ref, l Load) {
	c.load, c.loadedFile = l, f.Ino
	if c.version.isSnapshot {
		c.loadedFile = SnapshotInodes
	}
}

// countLoad counts a call that has ended, if an export has admitted it.
func (c *call) countLoad() {
	if c.share != nil {
		c.srv.load.add(time.Now(), c.export.ID, c.from.stable, c.loadedFile, cmp.Or(c.load, Load{Others: 1}))
	}
}
