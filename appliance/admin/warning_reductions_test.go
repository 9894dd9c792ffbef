package admin

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

func TestLoggedReductionWarnsUntilItIsAcknowledgedOrAWeekOld(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	recent := catalog.Event{Kind: string(event.ProtectionReduced), Time: now.AddDate(0, 0, -6)}
	old, routine, seen := recent, recent, catalog.Event{Kind: string(event.ReductionsSeen)}
	old.Time, routine.Args = now.AddDate(0, 0, -8), event.Args{IsRoutine: true}.Encode()

	for name, x := range map[string]struct {
		log  []catalog.Event
		want int
	}{
		"two recent ones":            {[]catalog.Event{old, recent, recent}, 2},
		"an acknowledged one":        {[]catalog.Event{recent, seen}, 0},
		"one after that":             {[]catalog.Event{recent, seen, recent}, 1},
		"an old and a routine event": {[]catalog.Event{old, routine}, 0},
	} {
		if got := openReductions(&catalog.State{Events: x.log}, now).Count; got != x.want {
			t.Errorf("%s: expected %d open reductions, got %d", name, x.want, got)
		}
	}
}

func TestRecordedReductionOutlastsItsEventAndTheWeek(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	st := &catalog.State{Reductions: catalog.OpenReductions{Count: 1, Since: now.AddDate(-1, 0, 0), Text: "locks"}}

	if got := reductionWarnings(st, now); len(got) != 1 {
		t.Errorf("expected a warning, got %+v", got)
	}
}
