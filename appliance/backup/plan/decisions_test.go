package plan

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// afterNights returns a calm cluster that has made its backups for some nights.
func afterNights(n int, keep schedule.Keep) *site {
	s := newWorld(1, keep).sites[0]
	s.isCalm = true
	for range n {
		s.night()
		s.settle()
	}
	return s
}

// TestBase takes away each of the things that a base needs.
func TestBase(t *testing.T) {
	type facts struct {
		st     catalog.State
		last   catalog.LastBackup
		wanted catalog.WantedBackup
		listed Backup
	}
	for name, spoil := range map[string]func(*facts){
		"":                  func(*facts) {},
		"another volume":    func(f *facts) { f.listed.Volume[9]++ },
		"another lineage":   func(f *facts) { f.listed.Lineage[9]++ },
		"another snapshot":  func(f *facts) { f.listed.Snapshot[9]++ },
		"no check":          func(f *facts) { f.last = catalog.LastBackup{} },
		"a failed check":    func(f *facts) { f.last.Bad = true },
		"a repetition":      func(f *facts) { f.wanted.Redo = catalog.RedoCompare },
		"no snapshot":       func(f *facts) { f.st.Snapshots = nil },
		"no replica has it": func(f *facts) { f.st.Snapshots[f.last.Volume][0].CompleteIn = nil },
		"people deleted it": func(f *facts) { f.st.Snapshots[f.last.Volume][0].Hidden = true },
	} {
		s := afterNights(1, schedule.Keep{Last: 1})
		s.night()
		r := s.repository()
		f := facts{st: *s.st, wanted: r.Wanted[0], last: r.Last[r.Wanted[0].Volume]}
		f.listed = s.find(f.last.BackupID).Backup
		spoil(&f)
		r.Last = map[ids.Volume]catalog.LastBackup{f.wanted.Volume: f.last}
		if _, ok := BaseOf(&f.st, r, f.wanted, Listing{Backups: []Backup{f.listed}}); ok != (name == "") {
			t.Errorf("%q: it is a base: %v", name, ok)
		}
	}
}

// TestOutdated: the rules would delete two of three backups of each volume. Each of these things keeps them.
func TestOutdated(t *testing.T) {
	type facts struct {
		st catalog.State
		r  catalog.Repository
		x  catalog.Schedule
		l  Listing
	}
	each := func(change func(*Backup)) func(*facts) {
		return func(f *facts) {
			for i := range f.l.Backups {
				change(&f.l.Backups[i])
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*facts)
		want   int
	}{
		"nothing":              {func(*facts) {}, 6},
		"an empty listing":     {func(f *facts) { f.l = Listing{} }, 0},
		"no run":               {func(f *facts) { f.l.Runs = nil }, 0},
		"the last are gone":    {func(f *facts) { f.l.Backups = f.l.Backups[:6] }, 0},
		"an older run is last": {func(f *facts) { f.l.Runs = f.l.Runs[:2] }, 3},
		"a pause":              {func(f *facts) { f.x.Paused = true }, 0},
		"another repository":   {func(f *facts) { f.x.BackupTo[9]++ }, 0},
		"another schedule":     {each(func(b *Backup) { b.Schedule[9]++ }), 0},
		"a person made them":   {each(func(b *Backup) { b.Schedule = ids.ID{} }), 0},
		"deleted volumes":      {func(f *facts) { f.st.Volumes = nil }, 0},
		"a damaged one":        {func(f *facts) { f.l.Backups[8].Damaged = true }, 5},
		"all are damaged":      {each(func(b *Backup) { b.Damaged = true }), 6},
		"a failed check": {func(f *facts) {
			for v, last := range f.r.Last {
				last.Bad = true
				f.r.Last[v] = last
			}
		}, 0},
	} {
		s := afterNights(3, schedule.Keep{Last: 9})
		f := facts{*s.st, s.repository(), s.st.Schedules[ids.ID{nightlyID}], s.listing()}
		f.x.Keep.Last, f.r.Last = 1, maps.Clone(f.r.Last)
		c.change(&f)
		f.st.Schedules = map[ids.ID]catalog.Schedule{f.x.ID: f.x}
		if got := Outdated(&f.st, f.r, f.l, schedule.Trusted); len(got) != c.want {
			t.Errorf("%s: %d backups are deleted, and not %d", name, len(got), c.want)
		}
	}
}

func TestClaim(t *testing.T) {
	st := &catalog.State{Lineage: ids.Lineage{1}}
	token := func(n uint64, id byte) catalog.WriterToken { return catalog.WriterToken{Number: n, ID: ids.ID{id}} }
	ours := func(all ...catalog.WriterToken) (out []catalog.OtherWriter) {
		for _, t := range all {
			out = append(out, catalog.OtherWriter{Token: t, Lineage: st.Lineage})
		}
		return out
	}
	saved, next, none := token(5, 1), token(6, 2), catalog.WriterToken{}
	for name, c := range map[string]struct {
		writer catalog.WriterState
		found  []catalog.OtherWriter
		want   catalog.WriterToken
	}{
		"a new repository":    {catalog.WriterState{}, nil, token(1, 9)},
		"the usual":           {catalog.WriterState{Saved: saved}, ours(token(4, 7), saved), token(6, 9)},
		"not saved yet":       {catalog.WriterState{Saved: saved, Next: next}, ours(saved), next},
		"not recorded yet":    {catalog.WriterState{Saved: saved, Next: next}, ours(next), next},
		"a copy has written":  {catalog.WriterState{Saved: saved, Next: next}, ours(token(6, 3)), none},
		"a race":              {catalog.WriterState{Saved: saved}, ours(saved, token(5, 3)), none},
		"a restored catalog":  {catalog.WriterState{Saved: saved}, []catalog.OtherWriter{{Token: saved}}, none},
		"the place went back": {catalog.WriterState{Saved: saved}, ours(token(4, 7)), none},
		"no token is left":    {catalog.WriterState{Saved: saved}, nil, none},
		"a take-over": {catalog.WriterState{Saved: saved, Next: next, TakingOver: true},
			ours(token(8, 3)), token(9, 9)},
	} {
		got := ClaimOf(st, catalog.Repository{Writer: c.writer}, c.found, ids.ID{9})
		if got.Token != c.want || (got.Other != nil) != (c.want == none) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// TestMaintenance counts the work of two months. The checks of a month download all data.
func TestMaintenance(t *testing.T) {
	s := afterNights(0, schedule.Keep{Last: 1})
	var quick, full, repeated int
	var downloaded float64
	for range 60 {
		s.night()
		for {
			if b, ok := DueFullBackup(s.st, s.repository(), Clock{s.now, s.even}); ok {
				s.must(b)
				repeated++
			}
			j, ok := Next(s.repository(), Clock{s.now, s.even})
			if !ok {
				break
			}
			if downloaded += j.Check.To - j.Check.From; j.Full {
				full++
			} else if j.Kind == catalog.JobClean {
				quick++
			}
			if s.claim() {
				s.must(s.do(j))
			}
		}
	}
	if quick != 52 || full != 8 || repeated != 3 || downloaded < 199 || downloaded > 201 || s.breach != "" {
		t.Errorf("%d quick and %d full cleanings, %d repetitions, %.0f %% downloaded; %s", quick, full, repeated,
			downloaded, s.breach)
	}
}

// TestAfterJump: no garbage collection runs and no lock is extended just after the clock has jumped, and no time in the
// future blocks work.
func TestAfterJump(t *testing.T) {
	s := afterNights(2, schedule.Keep{Last: 1})
	r := s.repository()
	r.LockDays, r.Upkeep.Locked = 30, s.now
	r.Failures = []catalog.JobFailure{{Job: catalog.JobClean, Cause: catalog.CauseUnreachable, Count: 9, Last: s.now}}
	for _, years := range []int{1, -1} {
		for _, even := range []time.Duration{time.Minute, minClockStability} {
			c := Clock{s.now.AddDate(years, 0, 0), even}
			if j, _ := Next(r, c); (j.Kind == catalog.JobClean) != (even == minClockStability) ||
				LocksDue(r, c) != (even == minClockStability) {
				t.Errorf("%d years, even for %v: %s, locks %v", years, even, j.Kind, LocksDue(r, c))
			}
		}
	}
}

// TestPauses: a backend that is offline pauses all jobs. One that is full lets deletions go on, and a garbage
// collection that fails holds up no backup. A backup that keeps failing is given up, and its run ends without it.
func TestPauses(t *testing.T) {
	for _, c := range []struct {
		job   catalog.JobKind
		cause catalog.FailureCause
		want  []catalog.JobKind
	}{
		{catalog.JobClean, catalog.CauseUnreachable, nil},
		{catalog.JobBackup, catalog.CauseFull, []catalog.JobKind{catalog.JobDelete, catalog.JobClean}},
		{catalog.JobClean, catalog.CauseDamaged, []catalog.JobKind{catalog.JobBackup, catalog.JobDelete}},
		{catalog.JobDelete, catalog.CauseDenied, []catalog.JobKind{catalog.JobBackup, catalog.JobClean}},
	} {
		now := time.Unix(1e9, 0)
		r := catalog.Repository{Failures: []catalog.JobFailure{{Job: c.job, Cause: c.cause, Count: 99, Last: now}}}
		for _, job := range []catalog.JobKind{catalog.JobBackup, catalog.JobDelete, catalog.JobClean} {
			isLong := job == c.job && c.cause == catalog.CauseDamaged // it would walk all backups again, in vain
			if isPaused(r, job, now) == slices.Contains(c.want, job) || isPaused(r, job, now.Add(day)) ||
				isPaused(r, job, now.Add(maxBackoff)) != isLong {
				t.Errorf("after %s, %s: %s", c.job, c.cause, job)
			}
		}
	}
	s := afterNights(0, schedule.Keep{Last: 1})
	s.night()
	w := s.repository().Wanted[0]
	for range catalog.MaxAttempts {
		s.must(catalog.JobFailed{RepositoryJob: s.job(), Kind: catalog.JobBackup, Snapshot: w.Snapshot,
			Cause: catalog.CauseVolume})
	}
	s.settle()
	if r := s.repository(); r.LastRun.Good != 2 || r.LastRun.Lost != 1 || r.Last[w.Volume].Failure.Count == 0 ||
		s.st.HasSnapshot(w.BackupID) {
		t.Errorf("%+v", r)
	}
}

// TestGarbageCollectionAlwaysFails: backups go on, whatever the cause is, although a late garbage collection goes
// before them.
func TestGarbageCollectionAlwaysFails(t *testing.T) {
	for _, cause := range []catalog.FailureCause{catalog.CauseClock, catalog.CauseUnreachable, catalog.CauseCrashed} {
		s := afterNights(0, schedule.Keep{Last: 9})
		for range 6 {
			s.night()
			for range 100 {
				s.now = s.now.Add(10 * time.Second)
				if j, _ := Next(s.repository(), Clock{s.now, s.even}); j.Kind == catalog.JobClean {
					s.must(catalog.JobFailed{RepositoryJob: s.job(), Kind: j.Kind, Cause: cause})
				} else {
					s.work()
				}
			}
		}
		if len(s.runs) != 6 {
			t.Errorf("%s: %d runs in 6 nights", cause, len(s.runs))
		}
	}
}

// TestOlderBackups: an older backup that becomes corrupt is marked and reported once. It displaces no good backup, and
// its mark ends when it is repaired or deleted.
func TestOlderBackups(t *testing.T) {
	s := afterNights(3, schedule.Keep{Last: 3})
	id := s.backups[3].BackupID
	isMarked := func() bool { return new(s.repository()).CorruptionTest()(id) }
	verify := func(allData bool) {
		s.must(catalog.RequestCheck{Repository: s.job().Repository, AllData: allData})
		s.settle()
	}
	s.find(id).isRotten = true
	before := len(s.st.Events)
	verify(false)
	if verify(false); !isMarked() || s.repository().Upkeep.AnsweredBad != 1 || len(s.st.Events) != before+1 {
		t.Fatalf("%+v\n%+v", s.repository(), s.st.Events[before:])
	}
	oldest := s.backups[0].BackupID
	s.night()
	if s.settle(); s.find(oldest) == nil || len(s.backups) != 10 {
		t.Errorf("the damaged backup counts as one of three: %d are left", len(s.backups))
	}
	s.find(id).isRotten = false
	if verify(false); isMarked() {
		t.Error("a mended backup is marked")
	}

	// A cluster that only reads cannot drop chunks from the index, so a check that does not download them proves
	// nothing.
	s.must(catalog.WriterFound{RepositoryJob: s.job()})
	s.find(id).isRotten = true
	verify(true)
	s.find(id).isRotten = false
	if verify(false); !isMarked() {
		t.Error("a check without data has ended the mark")
	}
	if verify(true); isMarked() || s.breach != "" {
		t.Error("a check of all data has not ended the mark", s.breach)
	}
}

// TestRunNamesItsOwn: a person backs up one volume while the night's run waits for another one. The night's run names
// its own backups, and the run before it stays whole until then.
func TestRunNamesItsOwn(t *testing.T) {
	s := afterNights(1, schedule.Keep{Last: 1})
	before := s.runs[0]
	s.night()
	night, slow := s.repository().Runs[0].ID, s.repository().Wanted[2]
	s.must(catalog.JobFailed{RepositoryJob: s.job(), Kind: catalog.JobBackup, Snapshot: slow.Snapshot,
		Cause: catalog.CauseOther})
	s.take(s.st.VolumesByName()[:1], nil)
	for s.work() {
	}
	isGone := func(id catalog.BackupID) bool { return s.find(id) == nil }
	if len(s.runs) != 2 || slices.ContainsFunc(before.Backups, isGone) {
		t.Fatalf("the last complete run of the schedule is not whole: %+v", s.backups)
	}
	s.now = s.now.Add(time.Minute)
	s.settle()
	newest, _ := s.listing().NewestRun()
	if newest.Run != night || len(newest.Backups) != 3 || len(s.backups) != 4 || s.breach != "" {
		t.Fatalf("%+v, %d backups; %s", newest, len(s.backups), s.breach)
	}
	for _, id := range newest.Backups {
		if b := s.find(id); b.Run != night {
			t.Errorf("the run names a backup of another one: %+v", b)
		}
	}
}
