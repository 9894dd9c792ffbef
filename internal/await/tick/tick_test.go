package tick

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// ticksOf returns the times of the first three ticks of a Ticker that begins at some time, and works after each tick.
func ticksOf(t *testing.T, begin, period, work time.Duration) (ticks []time.Duration) {
	synctest.Test(t, func(*testing.T) {
		zero := time.Now()
		time.Sleep(begin)

		ticker := New(period)
		for range 3 {
			<-ticker.Next()
			ticks = append(ticks, time.Since(zero))
			time.Sleep(work)
		}
	})

	return ticks
}

func TestTicksKeepTheirPeriodOnACommonPhase(t *testing.T) {
	const ms = time.Millisecond

	for name, c := range map[string]struct {
		begin, period, work time.Duration
		want                []time.Duration
	}{
		"a part of a second":     {30 * ms, 100 * ms, 0, []time.Duration{100 * ms, 200 * ms, 300 * ms}},
		"whole seconds":          {1700 * ms, 5000 * ms, 0, []time.Duration{6000 * ms, 11000 * ms, 16000 * ms}},
		"work within the period": {0, 200 * ms, 150 * ms, []time.Duration{200 * ms, 400 * ms, 600 * ms}},
		"work beyond the period": {0, 200 * ms, 250 * ms, []time.Duration{200 * ms, 450 * ms, 700 * ms}},
	} {
		if got := ticksOf(t, c.begin, c.period, c.work); !slices.Equal(got, c.want) {
			t.Errorf("%s: expected ticks at %v, got %v", name, c.want, got)
		}
	}
}

func TestOneOfTheMissedTicksIsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zero, ticker := time.Now(), New(time.Second)

		ticker.Next() // Another case of the caller's select was chosen.
		time.Sleep(5500 * time.Millisecond)

		for _, want := range []time.Duration{5500 * time.Millisecond, 6 * time.Second} {
			<-ticker.Next()

			if got := time.Since(zero); got != want {
				t.Errorf("expected a tick at %v, got one at %v", want, got)
			}
		}
	})
}
