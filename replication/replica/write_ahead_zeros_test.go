package replica

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// inWindow is a block that only the last window of a test's stream covers.
const inWindow = streamEnd + streamWrite + 3*sumBlock

func isDataFile(path string) bool { return filepath.Base(path) == fileData }

// isZerosAhead reports whether a write has zeros for the volume's bytes. The checksum log lies behind these.
func isZerosAhead(path string, b []byte, off int64) bool {
	return isDataFile(path) && off < streamVolume && block.IsZero(b)
}

// streamUntilZeros writes a stream, whose last zeros are held up before they reach the disk.
func (x *streamSite) streamUntilZeros() (release func()) {
	x.stream(0, streamEnd-streamWrite)
	release = x.holdWrite(isZerosAhead)
	x.stream(streamEnd-streamWrite, streamEnd)

	return release
}

func TestZerosAreWrittenAheadOnlyWhereTheySaveASlowFlush(t *testing.T) {
	for name, c := range map[string]struct {
		isSlow  bool
		prepare func(x *streamSite)
		want    []peer.Extent
	}{
		"a slow disk":        {true, func(*streamSite) {}, []peer.Extent{between(streamEnd, windowEnd)}},
		"a fast disk":        {false, func(x *streamSite) { x.cut() }, nil},
		"a nearly full pool": {true, (*streamSite).fillPool, nil},
		"writes without a flush": {true, func(x *streamSite) {
			x.change = func(c *peer.Command) { c.Volatile = true }
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inStreamSite(t, c.isSlow, func(x *streamSite) {
				c.prepare(x)

				x.stream(0, streamEnd)

				x.expectZeros(c.want...)
				x.good(streamEnd, make([]byte, windowEnd-streamEnd))
			})
		})
	}
}

func TestEachKindOfWriteWaitsForZerosAhead(t *testing.T) {
	for name, change := range map[string]func(*peer.Command){
		"in a batch":       func(*peer.Command) {},
		"on the fast path": func(c *peer.Command) { c.Volatile = true },
		"a sector":         func(c *peer.Command) { c.Off, c.Len, c.Data = c.Off+512, 512, c.Data[:512] },
		"a repair":         func(c *peer.Command) { c.Repair = true },
		"a resync":         func(c *peer.Command) { c.KeepReserve = true },
		"a Zero":           func(c *peer.Command) { c.Kind, c.Data = peer.Zero, nil },
	} {
		t.Run(name, func(t *testing.T) {
			inStreamSite(t, true, func(x *streamSite) {
				release := x.streamUntilZeros()

				x.change = change
				must(x.t, x.s, x.command(windowEnd, random(sumBlock))) // A write beside the claim does not wait.

				c := x.command(inWindow, random(sumBlock))
				answer := begin(x.s, c)
				synctest.Wait()
				if len(answer) > 0 {
					x.t.Error("the write was answered while zeros were in flight, want it to wait")
				}

				release()
				noErr(x.t, <-answer)
				x.good(c.Off, append(c.Data, make([]byte, int(c.Len)-len(c.Data))...))
			})
		})
	}
}

func TestZerosAheadLeaveOutTheBlocksOfAWriteInProgress(t *testing.T) {
	inStreamSite(t, true, func(x *streamSite) {
		x.stream(0, streamEnd-streamWrite)
		sector := x.command(inWindow+512, random(512))
		sector.KeepReserve = true // It joins no batch, so that the stream's lane goes on while it is held.
		release := x.holdWrite(func(_ string, _ []byte, off int64) bool { return off == sector.Off })
		answer := begin(x.s, sector)
		synctest.Wait()

		x.stream(streamEnd-streamWrite, streamEnd)
		x.expectZeros(between(streamEnd, inWindow), between(inWindow+sumBlock, windowEnd))

		release()
		noErr(x.t, <-answer)
		x.good(sector.Off, sector.Data)
	})
}

func TestZerosAheadLeaveOutAWriteThatHasEndedBeforeTheClaim(t *testing.T) {
	inStreamSite(t, true, func(x *streamSite) {
		r, content := x.replica(), random(sumBlock)
		candidates := r.holesToFill(between(streamEnd, windowEnd))
		x.write(inWindow, content)

		noErr(x.t, r.fillHoles(candidates))

		x.expectZeros(between(streamEnd, inWindow), between(inWindow+sumBlock, windowEnd))
		x.good(inWindow, content)
	})
}

func TestZerosAheadLeaveOutDataAndHolesThatMayHaveHadSome(t *testing.T) {
	const data, lost, unverified = inWindow, inWindow + 4*sumBlock, inWindow + 8*sumBlock

	inStreamSite(t, true, func(x *streamSite) {
		r, content := x.replica(), random(sumBlock)
		x.write(data, content)
		x.write(lost, content)
		noErr(x.t, r.data.Zero(lost, sumBlock))
		r.sums.AddHints(unverified, unverified+sumBlock)

		x.stream(0, streamEnd)

		x.expectZeros(between(streamEnd, data), between(data+sumBlock, lost), between(lost+sumBlock, unverified),
			between(unverified+sumBlock, windowEnd))
		x.good(data, content)
		x.bad(lost, sumBlock)
	})
}

func TestFenceWaitsForZerosAhead(t *testing.T) {
	inStreamSite(t, true, func(x *streamSite) {
		release := x.streamUntilZeros()

		next := x.open(x.node.Accepted() + 1)
		if !next.FenceReport().Pools[0].Busy {
			x.t.Error("the pool is fenced while zeros are in flight, want it to be busy")
		}

		release()
		report, err := next.Poll(x.t.Context())
		if err != nil || report.Pools[0].Busy {
			x.t.Errorf("afterwards the report is %+v (error: %v), want a fenced pool", report, err)
		}
	})
}

func TestNewGenerationWaitsForZerosAhead(t *testing.T) {
	inStreamSite(t, true, func(x *streamSite) {
		announce := func(generation uint32) error {
			c := peer.Command{Kind: peer.SetGeneration, Volume: x.spec.Volume, Generation: generation}

			return do(x.t, x.s, c).Err
		}
		noErr(x.t, announce(1))
		x.change = func(c *peer.Command) { c.Generation = 1 }
		release := x.streamUntilZeros()

		if err := announce(2); !errors.Is(err, peer.ErrBusy) {
			x.t.Errorf("while zeros are in flight SetGeneration returns %v, want %v", err, peer.ErrBusy)
		}

		release()
		noErr(x.t, announce(2))
	})
}
