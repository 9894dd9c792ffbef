package sendbuffer

import (
	"testing"
	"testing/synctest"
	"time"
)

// noteFor tells a gauge of some bytes in each millisecond of a second. It needs virtual time.
func noteFor(g *Gauge, bytes int) {
	for range 1000 {
		g.NoteSent(bytes)
		time.Sleep(time.Millisecond)
	}
}

func TestOnlyASlowLinkWithABacklogIsFull(t *testing.T) {
	const gigabit = 125_000_000
	for name, c := range map[string]struct {
		buffer           countingBuffer
		bytes, mostCalls int
		isFull           bool
	}{
		"no data":      {countingBuffer{rate: gigabit}, 0, 0, false},
		"an idle link": {countingBuffer{rate: gigabit}, PieceLen, 50, false},
		"a fast link":  {countingBuffer{unsent: 4 << 20, rate: 10 * gigabit}, PieceLen, 50, false},
		"a full link":  {countingBuffer{unsent: 4 << 20, rate: gigabit}, PieceLen, 50, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGauge(&c.buffer)
			noteFor(g, c.bytes)

			if g.IsFull() != c.isFull || c.buffer.calls > c.mostCalls {
				t.Errorf("%s: IsFull is %v after %d calls, expected %v after at most %d", name, g.IsFull(),
					c.buffer.calls, c.isFull, c.mostCalls)
			}
		})
	}
}

func TestLinkStaysFullForSomeSecondsWithoutABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &countingBuffer{unsent: MaxUnsent, rate: 1}
		g := NewGauge(b)
		noteFor(g, PieceLen)

		b.unsent = 0
		noteFor(g, PieceLen)
		if !g.IsFull() {
			t.Error("expected the link to count as full a second after its backlog")
		}

		time.Sleep(fullFor)
		if g.IsFull() {
			t.Errorf("expected the link to count as idle %v after its backlog", fullFor)
		}
	})
}

func TestOccasionalBacklogDoesNotMakeALinkFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &countingBuffer{rate: 1}
		g := NewGauge(b)

		for sample := range 100 {
			b.unsent = sample % 3 / 2 * MaxUnsent
			g.NoteSent(PieceLen)
			time.Sleep(sampleEvery)
		}

		if g.IsFull() {
			t.Error("expected the link not to count as full with a backlog in every third sample")
		}
	})
}
