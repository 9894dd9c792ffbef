package schedules

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestFreezeInterrupted: the host or the leader dies after each step. The run still has each volume once, and a guest
// counts as frozen only if the leader that makes the run has its confirmation.
func TestFreezeInterrupted(t *testing.T) {
	const frozen, unfrozen = "*vm-100-a,vm-100-b vm-db", "vm-100-a,vm-100-b,vm-db"
	for _, backsUp := range []bool{false, true} {
		for made := range len(allSteps) + 1 {
			for _, dies := range []string{"host", "leader", "leader, and the host tries again"} {
				t.Run(fmt.Sprint(backsUp, made, dies), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := newFreezeSite(t, backsUp, "vm-100-a", "vm-100-b", "vm-db")
						s.look()
						ticket, want := s.ticket("100"), unfrozen
						if err := s.steps("100", ticket, allSteps[:made]...); err != nil {
							t.Fatal(err)
						}
						if dies != "host" {
							s.newLeader()
							s.look()
							if made < len(allSteps) && s.steps("100", ticket, allSteps[made]) == nil {
								t.Error("the ticket of the former leader is accepted")
							}
						}
						if strings.HasSuffix(dies, "again") && s.steps("100", s.ticket("100"), allSteps...) == nil ||
							dies == "host" && made == len(allSteps) {
							want = frozen
						}
						if late := s.finishRun(); late > freezeTimeout+2*pollInterval ||
							strings.HasSuffix(dies, "again") && want != frozen {
							t.Errorf("the run is %v late, and is to have %s", late, want)
						}
						s.check(want)
					})
				})
			}
		}
	}
}

// TestFreezeRuns has a run for each way in which freezes meet the rest of a site.
func TestFreezeRuns(t *testing.T) {
	freeze := func(s *freezeSite, id string) {
		s.f.t.Helper()
		if err := s.steps(id, s.ticket(id), allSteps...); err != nil {
			s.f.t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		before, during func(*freezeSite)
		want           string
		within         time.Duration
	}{
		"each guest has its own instant": {during: func(s *freezeSite) { freeze(s, "100"); freeze(s, "101") },
			want: "*vm-100-a,vm-100-b *vm-101-a vm-db", within: 7 * time.Second},
		"a guest has no agent": {during: func(s *freezeSite) {
			freeze(s, "100")
			_ = s.steps("101", s.ticket("101"), api.FreezeSkip)
		}, want: "*vm-100-a,vm-100-b vm-101-a,vm-db", within: 5 * time.Second},
		"a host is off, or has an older plugin": {during: func(s *freezeSite) { freeze(s, "101") },
			want: "vm-100-a,vm-100-b,vm-db *vm-101-a", within: time.Minute},
		"only frozen guests have snapshots": {during: func(s *freezeSite) {
			s.refused = "vm-db"
			freeze(s, "100")
			freeze(s, "101")
		}, want: "*vm-100-a,vm-100-b *vm-101-a", within: 7 * time.Second},
		"a full pool takes one of a guest's snapshots": {during: func(s *freezeSite) {
			freeze(s, "100")
			v := s.f.named("vm-100-b")
			s.must(catalog.DropSnapshot{Epoch: 1, Volume: v, Snapshot: s.State().Snapshots[v][0].ID})
		}, want: "vm-100-a,vm-100-b,vm-101-a,vm-db", within: time.Minute},
		"a guest gets another disk": {during: func(s *freezeSite) {
			freeze(s, "101")
			s.setGuest("vm-", "101", "vm-101-a", "vm-101-a", "vm-db")
		}, want: "vm-100-a,vm-100-b,vm-101-a,vm-db", within: time.Minute},
		"guests share a disk": {before: func(s *freezeSite) {
			s.setGuest("vm-", "101", "vm-101-a", "vm-101-a",
				"vm-100-b")
		},
			want: "vm-100-a,vm-100-b,vm-101-a,vm-db"},
		"a storage names a volume of another": {before: func(s *freezeSite) {
			s.setGuest("vm-d", "102", "vm-db", "vm-db", "vm-101-a")
		}, during: func(s *freezeSite) { freeze(s, "100"); freeze(s, "101") },
			want: "*vm-100-a,vm-100-b *vm-101-a vm-db", within: 7 * time.Second},
		"a guest has disks in two storages": {before: func(s *freezeSite) {
			s.setGuest("vm-d", "101", "vm-db", "vm-101-a", "vm-db")
			s.setGuest("vm-", "101", "vm-101-a", "vm-101-a", "vm-db")
		}, during: func(s *freezeSite) { freeze(s, "100"); freeze(s, "101") },
			want: "*vm-100-a,vm-100-b *vm-101-a,vm-db", within: 7 * time.Second},
		"leaders keep changing": {during: func(s *freezeSite) {
			for range maxRound / (30 * time.Second) {
				time.Sleep(30 * time.Second)
				s.newLeader()
				s.look()
			}
		}, want: "vm-100-a,vm-100-b,vm-101-a,vm-db", within: maxRound},
	} {
		for _, backsUp := range []bool{false, true} {
			t.Run(fmt.Sprint(name, backsUp), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newFreezeSite(t, backsUp, "vm-100-a", "vm-100-b", "vm-101-a", "vm-db")
					if c.before != nil {
						c.before(s)
					}
					if s.look(); c.during != nil {
						c.during(s)
					}
					if late := s.finishRun(); late > c.within {
						t.Errorf("the run is %v late", late)
					}
					s.check(c.want)
				})
			})
		}
	}
}

// TestFreezeSteps: steps count only in their order, with the right ticket, and from the call that has begun the freeze.
func TestFreezeSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFreezeSite(t, false, "vm-100-a", "vm-101-a")
		s.look()
		ticket := s.ticket("100")
		for i, c := range []struct {
			request, id, prefix, step, why string
			want                           error
		}{
			{"a", "100", "vm-", api.FreezeSnapshot, "", api.ErrConflict},
			{"a", "101", "vm-", api.FreezeBegin, "", api.ErrConflict},
			{"a", "100", "other-", api.FreezeBegin, "", api.ErrConflict},
			{"a", "100", "vm-", "thaw", "", api.ErrInvalid},
			{"a", "100", "vm-", api.FreezeFail, "\x1b[2J", api.ErrInvalid},
			{"a", "100", "vm-", api.FreezeBegin, "", nil},
			{"a", "100", "vm-", api.FreezeBegin, "", nil},
			{"b", "100", "vm-", api.FreezeBegin, "", api.ErrConflict},
			{"c", "100", "vm-", api.FreezeConfirm, "", api.ErrConflict},
			{"d", "100", "vm-", api.FreezeSnapshot, "", nil},
			{"d", "100", "vm-", api.FreezeSnapshot, "", nil},
			{"e", "100", "vm-", api.FreezeFail, "it has thawed by itself", nil},
			{"f", "100", "vm-", api.FreezeConfirm, "", api.ErrConflict},
		} {
			err := s.m.FreezeGuest(t.Context(), c.request, c.id,
				api.FreezeStep{Prefix: c.prefix, Ticket: ticket, Step: c.step, Why: c.why})
			if !errors.Is(err, c.want) {
				t.Errorf("call %d: %v, not %v", i, err, c.want)
			}
		}
		s.finishRun()
		s.check("vm-100-a,vm-101-a")
	})
}

// TestFreezeWarning: the third failure in a row is a warning, whatever its kind, and a success ends it.
func TestFreezeWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFreezeSite(t, true, "vm-100-a")
		for i, steps := range [][]string{{api.FreezeFail}, {api.FreezeBegin}, nil, allSteps} {
			s.look()
			if err := s.steps("100", s.ticket("100"), steps...); err != nil {
				t.Fatal(err)
			}
			late := s.finishRun()
			got := FailingFreezes(s.State())
			if (len(got) == 1) != (i == 2) || i == 2 && !strings.Contains(got[0].Text, "its host has not answered") {
				t.Errorf("after run %d: %+v", i, got)
			}
			time.Sleep(time.Hour - late)
		}
	})
}

// TestFreezeByHand: a run that a person asks for waits for the freezes, names those that fail, and is made only once.
func TestFreezeByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFreezeSite(t, false, "vm-100-a", "vm-101-a")
		go func() {
			time.Sleep(10 * time.Second)
			if err := errors.Join(s.steps("100", s.ticket("100"), allSteps...),
				s.steps("101", s.ticket("101"), api.FreezeFail)); err != nil {
				t.Error(err)
			}
		}()
		for _, hint := range []string{"Guest 101 was not frozen", ""} {
			got, err := s.m.RunSchedule(t.Context(), "request", "hourly")
			if err != nil || len(got) != 2 || got[0].Consistency != api.FileSystemConsistent ||
				got[1].Consistency != api.CrashConsistent || !strings.Contains(got[0].Hint, hint) {
				t.Errorf("%+v: %v", got, err)
			}
		}
		s.check("*vm-100-a vm-101-a")
	})
}
