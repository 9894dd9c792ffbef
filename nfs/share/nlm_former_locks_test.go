package share

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// TestOnlyAHostThatItsOwnOlderLockDeniesIsShutOut: a host with the state number 3 holds the first byte of a file. Then
// a second process takes the second byte, and asks for the first.
func TestOnlyAHostThatItsOwnOlderLockDeniesIsShutOut(t *testing.T) {
	for name, x := range map[string]struct {
		host      string
		state     uint32
		asksBy    string
		isShutOut bool
	}{
		"after a restart, by LOCK":         {"h", 5, "LOCK", true},
		"after a restart, by TEST as QEMU": {"h", 5, "TEST", true},
		"a higher number without a denial": {"h", 5, "", false},
		"another process of the same boot": {"h", 3, "LOCK", false},
		"a late call of an earlier boot":   {"h", 1, "LOCK", false},
		"an unknown number":                {"h", 0, "LOCK", false},
		"another host":                     {"other", 5, "LOCK", false},
	} {
		t.Run(name, func(t *testing.T) {
			_, s, f, c := fixture(t, 4<<20)
			ctx := t.Context()

			former, newer, wanted := lockOf(1, 0, 1), lockOf(2, 1, 1), lockOf(2, 0, 1)
			former.State, newer.State = 3, x.state
			newer.Owner.Host, wanted.Owner.Host = x.host, x.host

			for _, l := range []rangelock.Lock{former, newer} {
				held, err := s.Lock(ctx, c.next(), f, l)
				if err != nil || held != nil {
					t.Fatalf("expected %+v to be granted, got %+v and the error %v", l, held, err)
				}
			}

			var err error

			switch x.asksBy {
			case "LOCK":
				wanted.State = x.state
				_, err = s.Lock(ctx, c.next(), f, wanted)
			case "TEST":
				_, err = s.Locked(ctx, f, wanted)
			}

			if err != nil {
				t.Fatal(err)
			}

			all, err := s.Locks(ctx)
			if err != nil || len(all) != 2 || all[0].IsFormer != x.isShutOut || all[1].IsFormer {
				t.Fatalf("expected two locks, the first with the mark %v, got %+v (%v)", x.isShutOut, all, err)
			}
			if got := s.ShutOutHosts(); (len(got) > 0) != x.isShutOut {
				t.Errorf("expected that a host is shut out to be %v, got %v", x.isShutOut, got)
			}

			err = s.FreeFormer(ctx, []rangelock.Owner{hostOf(former.Owner)})
			if err != nil {
				t.Fatal(err)
			}

			left, err := s.Locks(ctx)
			if err != nil || (len(left) == 1) != x.isShutOut || left[len(left)-1].Lock != newer {
				t.Errorf("expected only a marked lock to go, got %+v (%v)", left, err)
			}
			if got := s.ShutOutHosts(); len(got) > 0 {
				t.Errorf("expected no host to be shut out any more, got %v", got)
			}
		})
	}
}
