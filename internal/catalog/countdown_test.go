package catalog

import (
	"crypto/sha256"
	"reflect"
	"slices"
	"testing"
	"time"
)

func TestLockOfScheduleCountsOnlyRunningTime(t *testing.T) {
	for _, wrongBy := range []int{0, 10, -10} {
		s := newLockingSite(t)
		right := s.at
		s.at = right.AddDate(wrongBy, 0, 0)
		x := s.run("first")
		drop := DropSnapshot{Epoch: 1, Volume: x.Volume, Snapshot: x.ID}

		s.at = right
		s.do(EndLocks{To: right.AddDate(50, 0, 0)})
		s.runFor(time.Minute) // This tick has counted time from before the snapshot.
		if end := s.named("first"); end.LockEnd().Sub(s.at.Add(week)).Abs() > dateTolerance {
			t.Errorf("%d years off: expected the lock to be shown until %v, got %v", wrongBy, s.at.Add(week),
				end.LockEnd())
		}

		s.runFor(week)
		s.fails(ErrLocked, drop)

		s.runFor(maxCountdownMargin * time.Second)
		s.do(drop)
	}
}

func TestLockOfScheduleHasADateUntilTheUpgradeIsFinished(t *testing.T) {
	m, _, v := snapshots(t)
	schedule := m.hourly("hourly")
	schedule.LockDays = 7
	m.do(FinishUpgrade{To: CountdownsSince - 1})
	m.do(PutSchedule{Schedule: schedule})
	s := lockingSite{m, v, schedule.ID}

	x := s.run("first")
	if x.TimedLock != (Countdown{}) || !x.LockedUntil.Equal(s.at.Add(week)) {
		t.Errorf("expected only a lock until %v, got %v and %+v", s.at.Add(week), x.LockedUntil, x.TimedLock)
	}
	s.fails(ErrUnfinished, SetSnapshot{Epoch: 1, Volume: x.Volume, Snapshot: x.ID, LockSeconds: 60})

	s.do(FinishUpgrade{To: Version})
	s.do(EndLocks{To: x.LockedUntil})
	s.do(DropSnapshot{Epoch: 1, Volume: x.Volume, Snapshot: x.ID})
}

func TestTimedLockIsNeverShortened(t *testing.T) {
	s := newLockingSite(t)
	x := s.run("first")
	s.runFor(time.Minute)

	tomorrow := s.at.AddDate(0, 0, 1)
	s.fails(ErrLocked, SetSnapshot{Epoch: 1, Volume: x.Volume, Snapshot: x.ID, LockedUntil: &tomorrow})
	s.do(SetSnapshot{Epoch: 1, Volume: x.Volume, Snapshot: x.ID, LockSeconds: 60})
	s.runFor(week)

	s.fails(ErrLocked, DropSnapshot{Epoch: 1, Volume: x.Volume, Snapshot: x.ID})
}

func TestWhatAClockDatedTooLateEndsAfterItsDuration(t *testing.T) {
	m := newMachine(t)
	nodes, _ := m.three()
	right := m.at
	m.at = right.AddDate(10, 0, 0)
	digest := make([]byte, sha256.Size)
	token := func(name string) APIToken {
		return APIToken{Name: name, Role: "admin", Digest: digest, Made: m.at, Expires: m.at.Add(time.Hour)}
	}

	m.do(FinishUpgrade{To: CountdownsSince - 1})
	m.do(IssueAPIToken{Access: token("older")})
	m.do(FinishUpgrade{To: Version})
	m.do(IssueAPIToken{Access: token("newer")})
	m.do(AddToken{Token: JoinToken{Digest: digest, Expires: m.at.Add(time.Hour)}})
	m.do(SetMaintenance{Node: nodes[1].ID, On: true, For: time.Hour})
	m.at = right

	expectEnded := func(want bool) {
		t.Helper()
		_, joinErr := m.s.usableToken(Command{Time: m.at}, digest, false)
		for what, got := range map[string]bool{
			"a token of an earlier version": m.s.APITokens[0].IsExpired(m.at),
			"a token":                       m.s.APITokens[1].IsExpired(m.at),
			"a join token":                  joinErr != nil,
			"a maintenance":                 m.s.Window.Overdue,
		} {
			if got != want {
				t.Errorf("after %v, %s has ended: got %v, want %v", m.at.Sub(right), what, got, want)
			}
		}
	}

	m.runFor(time.Second)
	m.runFor(time.Hour)
	expectEnded(false)

	m.runFor(time.Minute)
	expectEnded(true)
}

func TestRenewedTokenOutlastsItsFirstDuration(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: Version})
	m.do(IssueAPIToken{Access: APIToken{Name: "plugin", Role: "admin", Digest: make([]byte, sha256.Size), Made: m.at,
		Expires: m.at.Add(time.Hour)}})

	// The second renewal comes after the token has ended, and the third lifts its limit.
	for _, validity := range []time.Duration{24 * time.Hour, 48 * time.Hour, 0} {
		renewal := RenewAPIToken{Name: "plugin"}
		if validity > 0 {
			renewal.From = m.at
			renewal.Expires = m.at.Add(validity)
		}

		m.do(renewal)
		m.runFor(time.Second)
		m.runFor(2 * time.Hour)

		if m.s.APITokens[0].IsExpired(m.at) {
			t.Errorf("expected a token that was renewed for %v to be valid after two hours", validity)
		}

		m.runFor(72 * time.Hour)
	}
}

// A countdown that updateCountdowns does not visit would never end.
func TestEachCountdownOfTheStateIsAdvanced(t *testing.T) {
	want := []string{"APIToken", "Invitation", "Invitation", "JoinToken", "MaintenanceWindow", "Snapshot"}
	got := countdownOwners(reflect.TypeFor[State](), map[reflect.Type]bool{})
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Fatalf("expected countdowns in %v, got %v: add a new one to updateCountdowns, and to this test", want, got)
	}

	s := newLockingSite(t)
	s.run("first")
	running := Countdown{Pending: 1}
	s.s.APITokens = []APIToken{{Countdown: running}}
	s.s.JoinTokens = []JoinToken{{Countdown: running}}
	s.s.Window.Countdown = running
	s.s.Pairing.Invitation = &Invitation{Countdown: running, AwaitsContact: running}
	s.s.Upgraded = untimedContactSince - 1 // Later, AwaitsContact is meant never to end.

	next := s.s.clone()
	next.updateCountdowns(func(Countdown) Countdown { return Countdown{Over: true} })

	for state, wantRunning := range map[*State]int{s.s: len(want), next: 0} {
		gotRunning := 0
		state.updateCountdowns(func(c Countdown) Countdown {
			if c.IsRunning() {
				gotRunning++
			}
			return c
		})
		if gotRunning != wantRunning {
			t.Errorf("expected %d running countdowns, got %d", wantRunning, gotRunning)
		}
	}
}

// countdownOwners returns the names of the types within a type that have a field of the type Countdown.
func countdownOwners(of reflect.Type, seen map[reflect.Type]bool) (owners []string) {
	if seen[of] {
		return nil
	}
	seen[of] = true

	switch of.Kind() {
	case reflect.Map, reflect.Slice, reflect.Pointer:
		return countdownOwners(of.Elem(), seen)
	case reflect.Struct:
		for field := range of.Fields() {
			field := field.Type
			if field == reflect.TypeFor[Countdown]() {
				owners = append(owners, of.Name())
			}
			owners = append(owners, countdownOwners(field, seen)...)
		}
	}

	return owners
}
