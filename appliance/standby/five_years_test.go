package standby

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/internal/seed"
)

const oneDay = 24 * time.Hour

// simClock is the time on which the nodes of a site agree. It is trusted until it is first restarted.
type simClock struct {
	offset  time.Duration // by how much it is wrong
	started time.Time
	dates   clustertime.Dates
}

func (c *simClock) date() time.Time { return time.Now().Add(c.offset) }

func (c *simClock) observe() { c.dates.Observe(c.date(), time.Since(c.started)) }

func (c *simClock) trust() schedule.Trust {
	if c.started.IsZero() {
		return schedule.Trusted
	}
	c.observe()

	return c.dates.Trust()
}

// setClock changes the time of a site, while it runs or between two processes.
func (s *simSite) setClock(offset time.Duration, isRestarted bool) {
	if isRestarted {
		s.clock = simClock{started: time.Now()}
		s.elect()
	}

	s.clock.offset = offset
	s.clock.observe()
}

// The rig compares each recovery point with its cut, and the promoted volumes with what the guests have written.
func TestFiveYearsWithWrongClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t.Context(), seed.Of(t))
		w.every = int64(oneDay.Seconds())
		w.office.setClock(0, true)
		w.home.setClock(0, true)
		w.pair(w.office, w.home)
		w.runFor(70*oneDay, oneDay)

		for end := time.Now().AddDate(5, 0, 0); time.Now().Before(end) && len(w.failures) == 0; {
			w.disturbClocks()
			w.runFor(time.Duration(16+w.rand.IntN(10))*oneDay, oneDay)
			w.checkHistory()
		}

		w.demote(w.office, false)
		w.promote(w.home, api.PromoteSite{})
		for _, text := range w.failures {
			t.Errorf("expected five years without a failed check, got: %s", text)
		}
	})
}

func (w *world) runFor(total, step time.Duration) {
	for range total / step {
		<-time.After(step)
		w.write(w.office)
		w.tick()
	}
}

// disturbClocks sets the time of one site, or of both, wrong for less than an hour.
func (w *world) disturbClocks() {
	sizes := []time.Duration{5 * time.Minute, 50 * time.Minute, 3 * oneDay, 200 * oneDay, 3650 * oneDay}
	offset := sizes[w.rand.IntN(len(sizes))] * time.Duration(1-2*w.rand.IntN(2))
	sites := [][]*simSite{{w.office}, {w.home}, {w.office, w.home}}[w.rand.IntN(3)]
	before := w.home.st.Pairing.Points

	<-time.After(time.Duration(2+w.rand.IntN(18)) * time.Hour) // No run is due by the true time.
	for _, s := range sites {
		s.setClock(offset, w.rand.IntN(2) == 0)
	}
	w.runFor(time.Duration(5+w.rand.IntN(50))*time.Minute, 5*time.Minute)

	for _, point := range before {
		if _, err := w.home.st.Pairing.PointNamed(point.Name); err != nil {
			w.fail("%v: expected a clock that is wrong by %v to delete nothing, got %v", time.Now(), offset, err)
		}
	}

	for _, s := range sites {
		s.setClock(0, w.rand.IntN(2) == 0)
	}
	w.runFor(2*time.Hour, 20*time.Minute)
}

// checkHistory expects a point of today and of each week that the rules keep, and none from the future.
func (w *world) checkHistory() {
	now, points := time.Now(), w.home.st.Pairing.Points

	for _, s := range []*simSite{w.office, w.home} {
		if newest := s.show().WholePoint; now.Sub(newest).Abs() > oneDay || s.warns(warning.StandbyBehind.Kind) {
			w.fail("%v: expected %s to know of a point of today, got one of %v", now, s.name, newest)
		}
	}

	keep := catalog.DefaultStandbyKeep()
	if most := keep.Last + keep.Hourly + keep.Daily + keep.Weekly; len(points) > most {
		w.fail("%v: expected at most %d points, got %q", now, most, pointNames(points))
	}

	for back := range keep.Weekly {
		year, week := now.UTC().AddDate(0, 0, -7*back-1).ISOWeek()
		isOfWeek := func(x catalog.RecoveryPoint) bool {
			itsYear, itsWeek := x.Made.UTC().ISOWeek()
			return itsYear == year && itsWeek == week
		}
		if !slices.ContainsFunc(points, isOfWeek) {
			w.fail("%v: expected a point of week %d, got %q", now, week, pointNames(points))
		}
	}

	for _, x := range points {
		if x.Made.After(now) || x.Time.After(now) {
			w.fail("%v: expected nothing from the future, got %s, made at %v", now, x.Name, x.Made)
		}
	}
}

func TestPointFromTheFutureDoesNotHideADeadLine(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.setClock(3650*oneDay, true)
		w.home.setClock(3650*oneDay, true)
		w.runFor(interval, interval)

		<-time.After(oneDay)
		for _, s := range []*simSite{w.office, w.home} {
			s.setClock(0, false)
			if !s.warns(warning.StandbyBehind.Kind) {
				t.Errorf("expected a warning at %s after a day without a run, got none", s.name)
			}
		}
	})
}
