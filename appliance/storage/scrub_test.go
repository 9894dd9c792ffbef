package storage

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

const week = 7 * 24 * time.Hour

// scrubSite returns facts in which each volume is idle. The first was scrubbed a week and an hour ago, the second two
// weeks ago, the third never, and the fourth by a clock that was years ahead.
func scrubSite() (f scrubFacts, a, b, c, d ids.Volume) {
	f = scrubFacts{now: time.Unix(1e9, 0), every: week, open: map[ids.Volume]mirror.Status{}, st: catalog.Empty()}
	f.st.Upgraded = catalog.Version
	for i, ago := range []time.Duration{week + time.Hour, 2 * week, 0, -400 * week} {
		v := catalog.Volume{ID: ids.Volume{byte(i + 1)}}
		if ago != 0 {
			v.Scrub = &catalog.ScrubReport{Ended: f.now.Add(-ago)}
		}
		f.st.Volumes[v.ID], f.open[v.ID] = v, mirror.Status{Opened: true}
	}
	return f, ids.Volume{1}, ids.Volume{2}, ids.Volume{3}, ids.Volume{4}
}

func (f *scrubFacts) change(id ids.Volume, edit func(*catalog.Volume)) {
	v := f.st.Volumes[id]
	edit(&v)
	f.st.Volumes[id] = v
}

func (f *scrubFacts) interrupt(id ids.Volume, ago time.Duration, request string) {
	f.change(id, func(v *catalog.Volume) {
		v.Cursors.Scrub = &catalog.ScrubCursor{Active: f.now.Add(-ago),
			Report: catalog.ScrubReport{Began: f.now.Add(-week), Request: request}}
	})
}

func TestScrubsDue(t *testing.T) {
	_, a, b, c, d := scrubSite()
	running := mirror.Status{Opened: true, Scrub: &mirror.ScrubStatus{}}
	var none ids.Volume
	for _, x := range []struct {
		name   string
		led    time.Duration
		change func(*scrubFacts)
		want   ids.Volume
	}{
		{"the longest ago", time.Minute, func(*scrubFacts) {}, b},
		{"of those that serve", time.Minute, func(f *scrubFacts) { delete(f.open, b) }, a},
		{"of those that can begin", time.Minute, func(f *scrubFacts) {
			f.open[b] = mirror.Status{Opened: true, Draining: true}
		}, a},
		{"none is due, and it has just begun to lead", time.Minute, func(f *scrubFacts) { f.every = 3 * week }, none},
		{"never, and it leads for long enough", 2 * time.Hour, func(f *scrubFacts) { f.every = 3 * week }, c},
		{"never, and former leaders have led for long enough", time.Minute, func(f *scrubFacts) {
			f.every = 3 * week
			f.change(c, func(v *catalog.Volume) { v.ScrubDeadline = f.now.Add(f.every - 2*time.Hour) })
		}, c},
		{"by a clock that was years ahead", 2 * time.Hour, func(f *scrubFacts) {
			f.every = 3 * week
			delete(f.open, c)
		}, d},
		{"one is under way", time.Minute, func(f *scrubFacts) { f.open[b] = running }, none},
		{"only by command", time.Minute, func(f *scrubFacts) { f.every = 0 }, none},
		{"an interrupted one lets those pass that were due before", time.Minute, func(f *scrubFacts) {
			f.interrupt(b, time.Minute, "")
		}, a},
		{"an interrupted one goes before those that were due later", time.Minute, func(f *scrubFacts) {
			f.interrupt(b, 2*time.Hour, "")
		}, b},
		{"a requested one resumes beside another, also without a schedule", time.Minute, func(f *scrubFacts) {
			f.every, f.open[b] = 0, running
			f.interrupt(d, time.Minute, "a request")
		}, d},
		{"a requested one has just ended", time.Minute, func(f *scrubFacts) {
			f.every, f.open[d] = 0, mirror.Status{Opened: true, Scrubbed: &mirror.ScrubReport{Began: f.now.Add(-week)}}
			f.interrupt(d, time.Minute, "a request")
		}, none},
	} {
		f, _, _, _, _ := scrubSite()
		x.change(&f)
		got := newScrubSchedule(f.now.Add(-x.led)).plan(f).start
		if want := slices.DeleteFunc([]ids.Volume{x.want}, ids.Volume.IsZero); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", x.name, got, want)
		}
	}
}

// TestStalledScrub: a scrub that makes no progress gives its turn away after an hour, unless scrubs are paused.
func TestRequestedScrubStopsTheScheduledOneOfItsVolume(t *testing.T) {
	f, _, b, _, _ := scrubSite()
	f.open[b] = mirror.Status{Opened: true, Scrub: &mirror.ScrubStatus{}}
	f.interrupt(b, time.Minute, "a request")

	plan := newScrubSchedule(f.now).plan(f)
	if !slices.Equal(plan.suspend, []ids.Volume{b}) || len(plan.start) > 0 {
		t.Errorf("expected only that the scrub of %v is suspended, got %+v", b, plan)
	}
}

func TestStalledScrub(t *testing.T) {
	f, a, b, _, _ := scrubSite()
	s, progress := newScrubSchedule(f.now), &mirror.ScrubStatus{}
	f.open[b] = mirror.Status{Opened: true, Scrub: progress}
	for i, step := range []func(){func() {}, func() { progress.Done++ }, func() { f.st.Resync.Paused = true }} {
		step()
		if p := s.plan(f); len(p.start)+len(p.suspend) > 0 {
			t.Fatalf("step %d: %+v", i, p)
		}
		f.now = f.now.Add(scrubStallLimit)
	}
	f.st.Resync.Paused = false
	if p := s.plan(f); !slices.Equal(p.start, []ids.Volume{a}) || !slices.Equal(p.suspend, []ids.Volume{b}) {
		t.Errorf("%+v", p)
	}
}

// TestScrubDeadlines: a deadline counts from when the leader sees that a scrub is due, however old the last one is. It
// goes when scrubs are switched off, and so does the cursor of a scheduled scrub.
func TestScrubDeadlines(t *testing.T) {
	f, a, b, c, d := scrubSite()
	f.change(b, func(v *catalog.Volume) { v.Scrub.Ended = f.now.Add(-50 * week) })
	s := newScrubSchedule(f.now)
	overdueAfter := func(later time.Duration) []ids.Volume {
		f.now = f.now.Add(later)
		for _, command := range s.deadlines(f) {
			for _, id := range command.Volumes {
				f.change(id, func(v *catalog.Volume) { v.ScrubDeadline = command.Deadline })
			}
		}
		return slices.DeleteFunc([]ids.Volume{a, b, c, d}, func(id ids.Volume) bool {
			return !f.st.Volumes[id].IsScrubOverdue(f.now)
		})
	}
	f.now = f.now.Add(3 * week)
	f.change(a, func(v *catalog.Volume) { v.Scrub.Ended = f.now })
	if got := slices.Concat(overdueAfter(time.Minute), overdueAfter(minScrubGrace)); len(got) > 0 {
		t.Fatal("in the first two weeks:", got)
	}
	if got := overdueAfter(time.Minute); !slices.Equal(got, []ids.Volume{b, c, d}) {
		t.Fatal("after two weeks:", got)
	}
	f.every = 0
	f.interrupt(b, time.Minute, "")
	if got, p := overdueAfter(time.Second), s.plan(f); len(got) > 0 || !slices.Equal(p.forget, []ids.Volume{b}) {
		t.Fatal("without scheduled scrubs:", got, p)
	}
}
