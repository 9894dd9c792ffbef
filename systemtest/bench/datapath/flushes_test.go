package datapath

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// streamShape describes the writes of a stream, of which one is in flight at a time, and what each of them may cost.
type streamShape struct {
	size, writes int64
	shift        int64 // of its beginning, from the boundary of a block

	// durable and volatile are the most flushes in a plain volume. They include write-intent bits and new units.
	durable, volatile float64
	// windows is the most that each prerequisite adds. It is higher for a young stream, whose windows are short.
	windows float64
}

var streamShapes = []streamShape{
	{size: 512, writes: 1024, durable: 1.01, volatile: 0.01, windows: 0.05},
	{size: 4 << 10, writes: 512, durable: 1.03, volatile: 0.02, windows: 0.09},
	{size: 7680, writes: 384, shift: 512, durable: 1.03, volatile: 0.02, windows: 0.12},
	{size: 64 << 10, writes: 384, durable: 1.05, volatile: 0.04, windows: 0.15},
	{size: 64 << 10, writes: 384, shift: 512, durable: 1.12, volatile: 0.05, windows: 0.17},
	{size: 1 << 20, writes: 24, durable: 1.65, volatile: 0.65, windows: 1.3},
	// The mirror divides each of these writes into two.
	{size: 1 << 20, writes: 24, shift: 512, durable: 2.7, volatile: 0.7, windows: 2.1},
}

// volumeKind describes what a stream is written to.
type volumeKind struct {
	name                          string
	isClone, isShare, hasSnapshot bool
}

var volumeKinds = []volumeKind{
	{name: "plain"},
	{name: "snapshot", hasSnapshot: true},
	{name: "clone", isClone: true},
	{name: "clone-with-snapshot", isClone: true, hasSnapshot: true},
	{name: "share", isShare: true},
	{name: "share-with-snapshot", isShare: true, hasSnapshot: true},
}

// streamCase is a kind of write.
type streamCase struct {
	streamShape
	volumeKind
	pool     string
	isMemory bool // the durability of the volume
	intoData bool // the range has data, or the clone's source has some there

	isScattered bool // each write covers only the first half of its place
}

func (c streamCase) String() string {
	return fmt.Sprintf("%s/%s/memory=%v/data=%v/%d+%d", c.pool[1:], c.name, c.isMemory, c.intoData, c.size, c.shift)
}

func streamCases() (all []streamCase) {
	for _, pool := range []string{devicePool, directoryPool} {
		for _, kind := range volumeKinds {
			for flags := range 4 {
				for _, shape := range streamShapes {
					all = append(all, streamCase{streamShape: shape, volumeKind: kind, pool: pool,
						isMemory: flags&2 != 0, intoData: flags&1 != 0})
				}
			}
		}
	}

	return all
}

// mostFlushes returns how many flushes each write may cost.
func (c streamCase) mostFlushes() float64 {
	most := c.volatile

	// A share makes appended data durable before the file's new size.
	if !c.isMemory || (c.isShare && !c.intoData) {
		most = c.durable
		if c.pool == directoryPool && !c.intoData {
			most += c.windows // for the journal
		}
	}

	if c.isClone && c.intoData {
		return most + c.flushesOverSource()
	}
	if c.isClone {
		most += c.windows
	}
	if c.hasSnapshot {
		most += c.windows
	}

	return most
}

// flushesOverSource returns what a write adds that replaces data of a clone's source. Nothing is prepared for that, so
// each write pays that enters a new chunk.
func (c streamCase) flushesOverSource() float64 {
	perChunk := 2.05 // for the data, and for its allocation bit
	if c.pool == directoryPool {
		perChunk *= 2
	}

	flushes := perChunk * min(1, float64(c.size)/peer.CloneChunk)
	if c.hasSnapshot {
		flushes += 1.5 * min(1, float64(c.size)/undo.Chunk)
	}
	if c.size+c.shift > 1<<20 {
		flushes *= 2
	}

	return flushes
}

// prepare makes the volume of a case, and returns its writer.
func (c streamCase) prepare(s *countedSite, content []byte) writer {
	v := s.create(catalog.Volume{Name: "v", Share: c.isShare, Memory: c.isMemory})
	write := s.writerOf(v)

	for off := int64(0); c.intoData && off < c.shift+c.size*c.writes; off += int64(len(content)) {
		s.must(write(off, content))
	}

	if c.isClone {
		gold := s.snap(s.t, v, "gold")
		v = s.create(catalog.Volume{Name: "clone", Memory: c.isMemory,
			Source: &catalog.CloneSource{Volume: v, Snapshot: gold.ID, Size: gold.Size}})
		write = s.writerOf(v)
	}
	if c.hasSnapshot {
		s.snap(s.t, v, "hourly")
	}

	time.Sleep(time.Minute) // The regions become clean.

	return write
}

// expectFlushes writes the stream of a case through the share or the mirror to a real replica. All its writes count,
// and so does the background work.
func (c streamCase) expectFlushes(t *testing.T, most float64) {
	content := bytes.Repeat([]byte{0x5a}, 1<<20)

	t.Run(c.String(), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newCountedSite(t, c.pool)
			write, flushes := c.prepare(s, content), int64(0)

			for i := range c.writes {
				flushes += s.flushesOf(func() { s.must(write(c.shift+i*c.size, content[:c.size])) })
			}

			got := float64(flushes) / float64(c.writes)
			t.Logf("%.2f flushes for each write", got)
			if got > most {
				t.Errorf("got %.3f flushes for each write, want at most %.2f", got, most)
			}
		})
	})
}

func TestFlushesOfEachKindOfWriteAreBounded(t *testing.T) {
	for _, c := range streamCases() {
		c.expectFlushes(t, c.mostFlushes())
	}
}

func TestLongStreamOfNewDataCostsHardlyMoreThanItsOwnFlushes(t *testing.T) {
	shape := streamShape{size: 64 << 10, writes: 1536}

	for _, row := range []struct {
		streamCase
		most float64
	}{
		{streamCase{name: "snapshot", hasSnapshot: true, pool: devicePool}, 1.1},
		{streamCase{name: "clone", isClone: true, pool: devicePool}, 1.1},
		{streamCase{name: "share", isShare: true, hasSnapshot: true, pool: devicePool}, 1.1},
		{streamCase{name: "both", isClone: true, hasSnapshot: true, pool: directoryPool}, 1.3},
		{streamCase{name: "snapshot", hasSnapshot: true, isMemory: true, pool: devicePool}, 0.1},
		{streamCase{name: "snapshot", hasSnapshot: true, isMemory: true, pool: directoryPool}, 0.1},
	} {
		row.streamShape = shape
		row.expectFlushes(t, row.most)
	}
}

func TestUnalignedWritesInFlightShareTheirFlushes(t *testing.T) {
	const depth, most = 32, 0.3
	content := bytes.Repeat([]byte{0x5a}, 1<<20)

	for _, c := range []streamCase{
		{name: "scattered", intoData: true, pool: devicePool, isScattered: true},
		{name: "plain", intoData: true, pool: devicePool},
		{name: "plain", intoData: true, pool: directoryPool},
		{name: "snapshot", hasSnapshot: true, pool: devicePool},
		{name: "clone", isClone: true, intoData: true, pool: devicePool},
		{name: "share", isShare: true, intoData: true, pool: devicePool},
		{name: "share", isShare: true, pool: devicePool},
	} {
		c.streamShape = streamShape{size: 32 << 10, writes: 640, shift: 63 * 512}

		t.Run(c.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newCountedSite(t, c.pool)
				write, free := c.prepare(s, content), make(chan struct{}, depth)

				length := c.size
				if c.isScattered {
					length /= 2
				}

				s.disk.flushTime.Store(int64(5 * time.Millisecond))
				flushes := s.flushesOf(func() {
					var all sync.WaitGroup
					for i := range c.writes {
						free <- struct{}{}
						all.Go(func() {
							if err := write(c.shift+i*c.size, content[:length]); err != nil {
								t.Error(err)
							}
							<-free
						})
						time.Sleep(time.Microsecond)
					}
					all.Wait()
				})
				s.disk.flushTime.Store(0)
				time.Sleep(time.Second)

				got := float64(flushes) / float64(c.writes)
				t.Logf("%.2f flushes for each write", got)
				if got > most {
					t.Errorf("got %.3f flushes for each write, want at most %.2f", got, most)
				}
			})
		})
	}
}
