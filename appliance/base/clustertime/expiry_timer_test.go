package clustertime

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestTrashTimer: a deleted volume is kept until leaders have counted the whole time, whatever the clocks do, and not
// for longer.
func TestTrashTimer(t *testing.T) {
	const keep = 24 * 3600
	v := ids.NewVolume()
	for name, test := range map[string]struct {
		at   func(now time.Duration) (time.Duration, bool) // the monotonic time of the process, and whether it leads
		lo   time.Duration                                 // the earliest time at which the volume may be purged
		hi   time.Duration                                 // the latest time
		over time.Duration                                 // when the test ends
	}{
		"usual": {func(now time.Duration) (time.Duration, bool) { return now, true }, 24 * time.Hour, 24*time.Hour + 5*
			time.Minute, 25 * time.Hour},
		"a clock that jumps by a day": {func(now time.Duration) (time.Duration, bool) {
			if now > time.Hour {
				now += 24 * time.Hour
			}
			return now, true
		}, 24*time.Hour - 2*time.Minute, 25 * time.Hour, 26 * time.Hour},
		"one that jumps by an hour, every hour": {func(now time.Duration) (time.Duration, bool) {
			return now + now.Truncate(time.Hour), true
		}, 23 * time.Hour, 25 * time.Hour, 26 * time.Hour},
		"led half of the time": {func(now time.Duration) (time.Duration, bool) {
			return now, now%(2*time.Hour) < time.Hour
		}, 46 * time.Hour, 49 * time.Hour, 50 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			var k ExpiryTimer
			st := &catalog.State{Trash: map[ids.Volume]catalog.TrashedVolume{
				v: {Volume: catalog.Volume{ID: v}, Since: 7, Until: keep}}}
			for now := time.Duration(0); now < test.over; now += time.Second {
				clock, leads := test.at(now)
				if !leads {
					k = ExpiryTimer{} // each run of the loop begins again
					continue
				}
				for _, b := range k.Step(clock, Dates{}, st) {
					switch b := b.(type) {
					case catalog.AdvanceExpiryClock:
						if b.From != st.ExpiryClock || b.To <= b.From || b.To-b.From > catalog.MaxExpiryClockStep {
							t.Fatalf("%+v, and it is %d", b, st.ExpiryClock)
						}
						next := *st
						next.ExpiryClock = b.To
						st = &next
					case catalog.PurgeVolume:
						if b.Volume != v || b.Since != 7 || !b.Expired || now < test.lo || now > test.hi {
							t.Fatalf("after %v: %+v", now, b)
						}
						return
					}
				}
			}
			t.Fatal("it is kept for ever")
		})
	}
}

// TestSnapshotsExpire: a snapshot that was to be kept for an hour is deleted after an hour with a leader, but not
// while it is locked. A volume in the trash stays as well while one of its snapshots is locked. When nothing is left
// to expire, no time is counted.
func TestSnapshotsExpire(t *testing.T) {
	v, w, clock := ids.NewVolume(), ids.NewVolume(), time.Unix(1e9, 0)
	locked, over := ids.New(), ids.New()
	st := &catalog.State{Epoch: 1,
		Snapshots: map[ids.Volume][]catalog.Snapshot{
			v: {{ID: locked, Volume: v, Until: 60, LockedUntil: clock.Add(3 * time.Hour)},
				{ID: over, Volume: v, Until: 3600}, {ID: ids.New(), Volume: v}},
			w: {{ID: ids.New(), Volume: w, LockedUntil: clock.Add(3 * time.Hour)}}},
		Trash: map[ids.Volume]catalog.TrashedVolume{w: {Volume: catalog.Volume{ID: w}, Until: 60}}}
	var k ExpiryTimer
	gone := map[ids.ID]time.Duration{}
	commands := 0
	for now := time.Duration(0); now < 4*time.Hour; now += time.Second {
		for _, b := range k.Step(now, Dates{now: clock.Add(now), observed: trustAfter}, st) {
			next := *st
			commands++
			switch b := b.(type) {
			case catalog.AdvanceExpiryClock:
				next.ExpiryClock = b.To
			case catalog.DropSnapshot:
				gone[b.Snapshot] = now
				next.Snapshots = map[ids.Volume][]catalog.Snapshot{w: st.Snapshots[w]}
				for _, x := range st.Snapshots[v] {
					if x.ID != b.Snapshot {
						next.Snapshots[v] = append(next.Snapshots[v], x)
					}
				}
			case catalog.PurgeVolume:
				gone[ids.ID(b.Volume)] = now
				next.Trash = nil
			}
			st = &next
		}
	}
	for what, c := range map[string]struct {
		id ids.ID
		at time.Duration
	}{"expired": {over, time.Hour}, "locked": {locked, 3 * time.Hour}, "in the trash": {ids.ID(w), 3 * time.Hour}} {
		if at, ok := gone[c.id]; !ok || at < c.at || at > c.at+3*time.Minute {
			t.Errorf("%s: gone after %v (%v), not %v", what, at, ok, c.at)
		}
	}
	if len(gone) != 3 || commands > 5*60 {
		t.Errorf("%d are gone, by %d commands", len(gone), commands)
	}
}

// Logins make the timer tick at once, and a short retention makes it wait. Neither may falsify the running time.
func TestTicksOutOfTurnLoseNoTimeAndShortenNoRetention(t *testing.T) {
	const keep = 30
	volume := ids.NewVolume()
	st := &catalog.State{APITokens: []catalog.APIToken{{Countdown: catalog.Countdown{End: 1 << 30}}}}

	var timer ExpiryTimer
	runUntil := func(from, to time.Duration) (hasDropped bool) {
		for at := from; at < to; at += time.Second {
			if at%(50*time.Second) == 0 {
				st.APITokens[0].Countdown.Pending = 1
			}

			for _, b := range timer.Step(at, Dates{}, st) {
				advance, isAdvance := b.(catalog.AdvanceExpiryClock)
				if !isAdvance {
					return true
				}
				st.ExpiryClock = advance.To
				st.APITokens[0].Countdown.Pending = 0
			}
		}

		return false
	}

	const created = time.Hour + 45*time.Second
	runUntil(0, created)
	if st.ExpiryClock != 3600 {
		t.Errorf("expected 3600 s of running time, got %d", st.ExpiryClock)
	}

	st.Snapshots = map[ids.Volume][]catalog.Snapshot{volume: {{Volume: volume, Until: st.ExpiryClock + keep}}}
	if runUntil(created, created+keep*time.Second) {
		t.Errorf("expected the snapshot to be kept for %d s, but it was deleted earlier", keep)
	}
	if !runUntil(created+keep*time.Second, created+(keep+3)*time.Second) {
		t.Errorf("expected the snapshot to be deleted after %d s, but it stays", keep)
	}
}
