package sendbuffer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFewBytesCostNoClockReadAndNoSystemCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &countingBuffer{}
		q := NewQueue(b, func(m *message) Response { return m.Response }, nil)

		for flow := range uint64(100) {
			time.Sleep(sampleEvery)
			q.Next([]message{{Flow: flow, Bytes: 512}})
		}

		if b.calls > 0 || q.limit.now > 0 {
			t.Errorf("there were %d calls, and the clock was read at %v; expected neither", b.calls, q.limit.now)
		}
	})
}

func TestOneBurstOfReadsTurnsTheLimitOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &countingBuffer{unsent: 4 << 20, rate: 125_000_000}
		q := NewQueue(b, func(m *message) Response { return m.Response }, nil)
		burst := slices.Repeat([]message{{Bytes: 1 << 20}}, 2*slowSamples)

		for q.Next(burst); q.Len() > 0; q.Next(nil) {
			time.Sleep(sampleEvery)
		}

		if b.limit != MaxUnsent {
			t.Errorf("the limit is %d, expected %d", b.limit, MaxUnsent)
		}
	})
}
