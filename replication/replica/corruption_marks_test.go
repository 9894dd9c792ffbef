package replica

import (
	"bytes"
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const markedOffset = 17 * sumBlock

// withMarkedBlock returns a replica whose region is active, and in which a repair has found one block corrupt.
func withMarkedBlock(t *testing.T) (p *proved, data []byte) {
	p = newProved(t)
	data = random(256 << 10)
	p.write(0, data)
	p.damage(fileData, markedOffset+100, 1, 1)

	if err := p.readForRepair(markedOffset); !errors.Is(err, peer.ErrMedium) {
		t.Fatalf("the read of the repair returned %v, want a medium error", err)
	}

	return p, data
}

func (p *proved) readForRepair(off int64) error {
	return do(p.t, p.s, peer.Command{Kind: peer.Read, Volume: p.spec.Volume, Off: off, Len: sumBlock,
		Data: make([]byte, sumBlock), Repair: true}).Err
}

func TestMarkedBlockStaysCorruptAfterACrash(t *testing.T) {
	afterRestart := map[string]func(p *proved){
		"nothing":                func(*proved) {},
		"a neighbour is read":    func(p *proved) { _, _ = p.read(markedOffset-sumBlock, sumBlock) },
		"a neighbour is written": func(p *proved) { p.write(markedOffset+sumBlock, random(sumBlock)) },
		"a part is written":      func(p *proved) { p.write(markedOffset+1024, random(512)) },
		"the region is cleared":  (*proved).clear,
	}

	for name, step := range afterRestart {
		t.Run(name, func(t *testing.T) {
			p, _ := withMarkedBlock(t)

			for range 2 {
				p.again()
				step(p)
				p.bad(markedOffset, sumBlock)
			}
		})
	}
}

func TestMarkedBlockThatWasOnlyMisreadIsReadable(t *testing.T) {
	p, data := withMarkedBlock(t)
	p.damage(fileData, markedOffset+100, 1, 1)
	p.good(0, data)

	if err := p.readForRepair(markedOffset); err != nil {
		t.Fatal(err)
	}

	// This stands for a write whose checksum a power failure has lost.
	p.again()
	p.damage(fileData, markedOffset+100, 1, 1)
	if _, err := p.read(markedOffset, sumBlock); err != nil {
		t.Errorf("got %v, want that the mark is gone, so that an unfinished write is not refused", err)
	}
}

// watchedFile is a checksum file that knows whether it has writes that a power failure could lose.
type watchedFile struct {
	vfs.File
	isDirty atomic.Bool
}

func (f *watchedFile) WriteAt(b []byte, off int64) error {
	f.isDirty.Store(true)

	return f.File.WriteAt(b, off)
}

func (f *watchedFile) Flush() error {
	f.isDirty.Store(false)

	return f.File.Flush()
}

func TestRewriteRemovesTheMarkDurablyBeforeItsResponse(t *testing.T) {
	rewrites := map[string]peer.Command{
		"write":          {Kind: peer.Write, Data: random(sumBlock)},
		"volatile write": {Kind: peer.Write, Data: random(sumBlock), Volatile: true},
		"repair":         {Kind: peer.Write, Data: random(sumBlock), Repair: true},
		"zeros":          {Kind: peer.Zero},
	}

	for name, c := range rewrites {
		t.Run(name, func(t *testing.T) {
			p, _ := withMarkedBlock(t)
			sums := p.node.pools[0].find(p.spec.Volume).sums
			file := &watchedFile{File: sums.File}
			sums.File = file

			p.seq++
			c.Volume, c.Off, c.Len, c.Seq = p.spec.Volume, markedOffset, sumBlock, p.seq
			must(t, p.s, c)
			if file.isDirty.Load() {
				t.Error("the checksums are not flushed, want that before the response")
			}

			want := make([]byte, sumBlock)
			copy(want, c.Data)
			p.again()
			p.good(markedOffset, want)
		})
	}
}

func TestRewriteFlushesItsBytesBeforeItRemovesTheMark(t *testing.T) {
	p, _ := withMarkedBlock(t)
	sums := p.node.pools[0].find(p.spec.Volume).sums
	marked, _ := os.ReadFile(p.path(checksum.FileName))

	var atFlush []byte
	flush := sums.FlushData
	sums.FlushData = func() error {
		atFlush, _ = os.ReadFile(p.path(checksum.FileName))
		return flush()
	}

	p.write(markedOffset, random(sumBlock))

	if len(marked) == 0 || !bytes.Equal(atFlush, marked) {
		t.Error("want a flush of the data while the checksum file still has the mark")
	}
}

// fullFile is a file of data in a pool without space.
type fullFile struct{ vfs.File }

func (fullFile) WriteAt([]byte, int64) error { return syscall.ENOSPC }
func (fullFile) Zero(int64, int64) error     { return syscall.ENOSPC }

func TestFailedWriteLeavesABlockThatIsKnownToBeCorruptUnreadable(t *testing.T) {
	for name, c := range map[string]peer.Command{
		"write":               {Kind: peer.Write, Len: sumBlock, Data: random(sumBlock)},
		"write with an edge":  {Kind: peer.Write, Len: sumBlock + 512, Data: random(sumBlock + 512)},
		"write of a part":     {Kind: peer.Write, Len: 512, Data: random(512)},
		"zeros":               {Kind: peer.Zero, Len: sumBlock},
		"repair":              {Kind: peer.Write, Len: sumBlock, Data: random(sumBlock), Repair: true},
		"repair to all zeros": {Kind: peer.Zero, Len: sumBlock, Repair: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProved(t)
			p.write(0, random(256<<10))
			p.damage(fileData, markedOffset+100, 1, 1)

			if !c.Repair { // A member that another one can repair gets no mark.
				_ = p.readForRepair(markedOffset)
			}

			r := p.node.pools[0].find(p.spec.Volume)
			working := r.data
			r.data = fullFile{working}

			p.seq++
			c.Volume, c.Off, c.Seq = p.spec.Volume, markedOffset, p.seq
			if do(t, p.s, c).Err == nil {
				t.Fatal("want the write to fail")
			}

			r.data = working
			p.bad(markedOffset, sumBlock)
		})
	}
}
