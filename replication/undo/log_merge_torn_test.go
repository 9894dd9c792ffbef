package undo

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// saveWithoutSecondBlock saves chunk 0 while its second block cannot be read, if isBad is set.
func (b bench) saveWithoutSecondBlock(isBad bool) {
	b.Helper()

	live := b.l.opt.Live
	if isBad {
		b.l.opt.Live = badLive{live, blockSize}
	}

	b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
	b.l.opt.Live = live
}

// A power cut tears the run that saves a chunk, and the next process saves it again. One block of the chunk is bad
// during either or both. The snapshot must keep the others.
func TestTornEntryKeepsTheNeighboursOfAnUnreadableBlock(t *testing.T) {
	for name, work := range map[string]func(b bench, id ids.ID){
		"merge": func(b bench, _ ids.ID) {
			b.snap()
			b.put(5, 1)
			b.maintain()
		},
		"pruning": func(b bench, id ids.ID) { b.must(b.prune(id, b.pruneRequest(false))) },
	} {
		for _, isBad := range [][2]bool{{true, true}, {true, false}, {false, true}} {
			t.Run(fmt.Sprintf("%s, bad before and after the cut: %v", name, isBad), func(t *testing.T) {
				b, id := newSuperblockBench(t, true)
				b.hurt = true
				b.saveWithoutSecondBlock(isBad[0])
				b.replaceSaved(id, zeros())

				b.again()
				b.saveWithoutSecondBlock(isBad[1])
				b.put(1, 0)

				work(b, id)

				got, err := b.reads(id, 0, blockSize)
				if err != nil || !bytes.Equal(got, superblock(1)[:blockSize]) {
					t.Errorf("expected the first block of the snapshot, got other bytes or the error %v", err)
				}
			})
		}
	}
}
