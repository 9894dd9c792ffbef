package replica

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// These tests are about what else has to know of the checksum log behind a replica's bytes.

func (p *proved) hasLog() bool { return p.node.pools[0].find(p.spec.Volume).sums.HasLog() }

func TestChecksumLogWaitsForTheUpgrade(t *testing.T) {
	p := newProved(t)
	p.isTooOld.Store(true)
	p.write(0, random(sumBlock))

	if info, err := os.Stat(p.path(fileData)); err != nil || info.Size() != p.spec.Size || p.hasLog() {
		t.Fatalf("the data file should stay as release 0.6.0 has it (%v)", err)
	}

	p.isTooOld.Store(false)
	p.write(0, random(sumBlock))

	if !p.hasLog() {
		t.Error("the first write after the upgrade should make the log")
	}
}

func TestChecksumLogStartsSmallAndGrowsWithTheWrites(t *testing.T) {
	const written, longest = 16 << 20, 64 << 10

	for name, p := range map[string]*proved{"in a directory": newProved(t), "on a device": newProvedOnDevice(t)} {
		p.spec.Volume, p.spec.Size = ids.NewVolume(), 32<<30
		must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
		r := p.node.pools[0].find(p.spec.Volume)

		logBytes := func() int64 {
			has, err := r.data.Extents(p.spec.Size, p.spec.Size+4<<20)
			noErr(t, err)

			return block.TotalLen(has)
		}

		p.write(0, random(sumBlock))
		if got := logBytes(); got != r.sums.LogBytes() || got > poolUnit {
			t.Errorf("%s, the log should be small and count as %d bytes, but has %d", name, got, r.sums.LogBytes())
		}

		data := random(longest)
		for range written / longest {
			p.write(0, data)
		}

		if got := logBytes(); got <= 64<<10 || got != r.sums.LogBytes() {
			t.Errorf("%s, the log should grow and count as %d bytes, but has %d", name, r.sums.LogBytes(), got)
		}
	}
}

func TestMemoryVolumeHasNoChecksumLog(t *testing.T) {
	p := newProved(t)
	p.write(0, random(sumBlock))

	for _, isVolatile := range []bool{true, false, false} {
		c := write(p.spec.Volume, 0, random(sumBlock), p.seq)
		c.OfMemoryVolume, c.Volatile = true, isVolatile
		must(t, p.s, c)

		if p.hasLog() {
			t.Fatalf("there should be no log after a write with Volatile %v", isVolatile)
		}
	}

	p.write(0, random(sumBlock))
	if !p.hasLog() {
		t.Error("the first write with the durability disk should make the log again")
	}
}

func TestGrowthShowsZerosWhereTheChecksumLogWas(t *testing.T) {
	for name, p := range map[string]*proved{"in a directory": newProved(t), "on a device": newProvedOnDevice(t)} {
		p.spec.Volume, p.spec.Size = ids.NewVolume(), 8<<20
		must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
		p.write(0, random(sumBlock))

		end := p.spec.Size
		p.spec.Size += 4 << 20
		must(t, p.s, peer.Command{Kind: peer.Grow, Volume: p.spec.Volume, Spec: p.spec})

		p.good(end, make([]byte, 4<<20))
		p.write(end, random(sumBlock))

		if !p.hasLog() {
			t.Errorf("%s, the next write should make a log behind the new end", name)
		}
	}
}

// openOffline stops the node, lets change alter the files, and opens the replica as `pool extract` does.
func (p *proved) openOffline(change func()) *OfflineReplica {
	p.node.Close()
	change()

	pool, err := OpenOfflineDir(p.pools[0])
	noErr(p.t, err)
	p.t.Cleanup(func() { pool.Close() })

	r, err := pool.OpenReplica(p.spec.Volume)
	noErr(p.t, err)
	p.t.Cleanup(r.Close)

	return r
}

func TestOfflineReaderVerifiesTheLastWritesByTheLog(t *testing.T) {
	p := newProved(t)
	p.write(0, random(sumBlock))

	before, err := os.ReadFile(p.path(checksum.FileName))
	noErr(t, err)

	want := blockOfByte(1)
	p.write(0, want)

	r := p.openOffline(func() { noErr(t, os.WriteFile(p.path(checksum.FileName), before, 0o600)) })
	content, err := r.Content(ids.ID{}, &OfflineChecks{Unverified: func(x peer.Extent) {
		t.Errorf("the log should vouch for %v", x)
	}})
	noErr(t, err)

	got := make([]byte, sumBlock)
	if err := content.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the reader should get the last write, but gets %q (%v)", got[:9], err)
	}
}

func TestOfflineReaderWithoutSuperblockLeavesTheLogOut(t *testing.T) {
	p := newProved(t)
	p.write(0, random(sumBlock))

	r := p.openOffline(func() { noErr(t, os.Remove(p.path(fileSuper))) })

	if want := (p.spec.Size + sumBlock - 1) / sumBlock * sumBlock; r.Size != want {
		t.Errorf("the replica should have %d bytes, but has %d", want, r.Size)
	}
}

func TestCorrectionIsRefusedUnlessItMatchesTheStoredChecksum(t *testing.T) {
	p := newProved(t)
	p.write(0, blockOfByte(1))

	for version, want := range []error{peer.ErrBusy, nil} {
		c := write(p.spec.Volume, 0, blockOfByte(byte(version)), p.seq)
		c.Repair, c.Strict = true, true

		if err := do(t, p.s, c).Err; !errors.Is(err, want) {
			t.Errorf("the correction with version %d should end with %v, but ends with %v", version, want, err)
		}
	}
}
