package daemons

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// The tests of this file have a schedule without locks, as the set-up makes it (invariant 28).

const rewriteWarning = "unusual-rewrite"

var (
	rollbackAdvice    = regexp.MustCompile(`snapshot rollback [^,;]*--discard-current[^,;]*`)
	acknowledgeAdvice = regexp.MustCompile(`warning acknowledge [^,;]+`)
)

// beginSchedule makes a schedule for all volumes, and runs it. No run is due by itself during a test.
func (s smallSite) beginSchedule(keep int) {
	s.Run("schedule create regular --volumes * --every 30d --keep-last", fmt.Sprint(keep))
	s.runSchedule()
}

func (s smallSite) runSchedule() { s.Run("schedule run regular") }

// overwriteRange overwrites a disk from one offset up to another, both in MiB.
func (s smallSite) overwriteRange(d *initiator.Disk, from, to int64, value byte) (err error) {
	for off := from; off < to && err == nil; off++ {
		err = d.WriteAt(s.Ctx, pattern(oneMiB, value), off*oneMiB)
	}

	return err
}

func (s smallSite) expectFullPool(err error) {
	s.T.Helper()

	refused, isRefused := errors.AsType[*initiator.StatusError](err)
	if !isRefused || refused.Sense.ASC != 0x27 || refused.Sense.ASCQ != 7 {
		s.T.Fatalf("expected the answer of a full pool, got %v", err)
	}
}

// expectCleanSnapshot checks that the oldest snapshot of a volume is held, and has the ones from before the attack.
func (s smallSite) expectCleanSnapshot(volume string, size int64) {
	s.T.Helper()

	list, err := s.Client().Snapshots(s.Ctx, volume, api.Page{})
	if err != nil || len(list) == 0 || !list[0].Held {
		s.T.Fatalf("expected a held snapshot of %s, got %+v (%v)", volume, list, err)
	}

	s.Succeeds(s.Client().ReadSnapshot(s.Ctx, volume, list[0].Name, 0, size, func(off int64, b []byte) error {
		if !slices.Equal(b, pattern(len(b), 1)) {
			return fmt.Errorf("expected ones in the snapshot of %s, got other bytes at %d", volume, off)
		}

		return nil
	}))
}

// awaitAdvice waits until the warning about an unusual rewrite gives a command, and returns it.
func (s smallSite) awaitAdvice(command *regexp.Regexp) (advice string) {
	s.AwaitStatus("the advice "+command.String(), func(status api.Status) bool {
		for _, alert := range status.Alerts {
			if alert.Kind == rewriteWarning {
				advice = command.FindString(alert.Text)
			}
		}

		return advice != ""
	})

	return advice
}

// The pool is full within seconds, before the watch has looked.
func TestFastAttackCostsNoLastSnapshot(t *testing.T) {
	t.Parallel()

	for name, sizes := range map[string][]int64{
		"an archive":                      {120},
		"less than a fifth of the volume": {164},
		"several volumes at once":         {52, 52, 52},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSmallSite(t, false, 200)

			var disks []*initiator.Disk
			for i, size := range sizes {
				disks = append(disks, s.disk(fmt.Sprint("vm", i), size*oneMiB))
			}
			s.beginSchedule(24)

			var err error
			for off := int64(0); off < sizes[0] && err == nil; off++ {
				for _, d := range disks {
					err = errors.Join(err, s.overwriteRange(d, off, off+1, 2))
				}
			}

			s.expectFullPool(err)
			for i, size := range sizes {
				s.expectCleanSnapshot(fmt.Sprint("vm", i), size*oneMiB)
			}
		})
	}
}

func TestRebuiltDatabaseStopsAloneUntilAdminAcknowledges(t *testing.T) {
	t.Parallel()
	const size = 120
	s := newSmallSite(t, true, 240, 220, 240)
	db, mail := s.disk("db", size*oneMiB), s.disk("mail", 4*oneMiB)

	// The schedule keeps one snapshot, so its second run would prune the clean one.
	s.beginSchedule(1)
	s.Must(s.overwriteRange(db, 0, 40, 2))
	s.runSchedule()

	// Neither the next leader nor the server of the volume has raised the warning.
	former := s.AwaitHealthy().Leader
	others := slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(n string) bool { return n == former })
	s.Run("leader transfer " + others[0])
	s.Run("volume set db --server " + others[1])
	s.Await("another server", func(ctx context.Context) (bool, error) {
		v, err := s.Client().Volume(ctx, "db")
		return v.Served && v.ServedBy == others[1], err
	})

	s.expectFullPool(s.overwriteRange(db, 40, size, 2))
	s.expectCleanSnapshot("db", size*oneMiB)
	s.Must(s.overwriteRange(mail, 0, 3, 2))

	s.Run(s.awaitAdvice(acknowledgeAdvice))
	s.Must(s.overwriteRange(db, 40, size, 2))
	check(t, db, (size-1)*oneMiB, oneMiB, 2)
}

func TestAttackIsRolledBackAsAdvisedAndNoticedAgain(t *testing.T) {
	t.Parallel()
	const size = 120
	s := newSmallSite(t, true, 200)
	d := s.disk("vm", size*oneMiB)
	s.beginSchedule(24)

	for _, from := range []int64{0, 18} {
		s.Must(s.overwriteRange(d, from, from+18, 2))
		s.runSchedule()
	}
	s.expectFullPool(s.overwriteRange(d, 36, size, 2))

	d.Close()
	rollback := s.awaitAdvice(rollbackAdvice)
	s.Retry("the rollback", func(context.Context) error {
		_, err := s.Try(rollback + " --yes")
		return err
	})

	d = login(s.Site, "vm")
	for off := int64(0); off < size*oneMiB; off += oneMiB {
		check(t, d, off, oneMiB, 1)
	}
	s.awaitUsedBelow(size*oneMiB + 2*poolOverhead)
	s.Run(s.awaitAdvice(acknowledgeAdvice))

	s.expectFullPool(s.overwriteRange(d, 0, size, 3))
	s.expectCleanSnapshot("vm", size*oneMiB)
}

func TestAttackOnShareCostsNoLastSnapshot(t *testing.T) {
	t.Parallel()
	const count, size = 30, 4 * oneMiB
	s := newSmallSite(t, false, 200)
	share := s.share(160 * oneMiB)

	share.storeAll(count, size)
	s.beginSchedule(24)

	var err error
	for k := 0; k < count && err == nil; k++ {
		file, lookupErr := share.Lookup(s.Ctx, share.root, fmt.Sprint(k))
		s.Must(lookupErr)

		for off := uint64(0); off < size && err == nil; off += oneMiB {
			_, err = share.Write(s.Ctx, file.File, off, pattern(oneMiB, 2), nfs3.FileSync)
		}
	}
	if !errors.Is(err, nfs3.ErrNoSpace) {
		t.Fatalf("expected the attack to find the pool full, got %v", err)
	}

	list, err := s.Client().Snapshots(s.Ctx, "s", api.Page{})
	if err != nil || len(list) != 1 || !list[0].Held {
		t.Fatalf("expected a held snapshot, got %+v (%v)", list, err)
	}
	for k := range count {
		share.expectInSnapshot(list[0].Name, fmt.Sprint(k), oneMiB)
	}
}

func TestOrdinaryMonthOfNearlyFullPoolStopsNoGuest(t *testing.T) {
	t.Parallel()
	const size, daily = 80, 7
	s := newSmallSite(t, false, 240)

	// The volumes are empty at their first snapshot, and are filled over several runs.
	var disks []*initiator.Disk
	for _, name := range []string{"db", "files"} {
		s.CreateVolume(api.NewVolume{Name: name, Size: size * oneMiB, Replicas: 1})
		s.Export(api.NewLUN{Volume: name})
		disks = append(disks, login(s.Site, name))
	}

	s.beginSchedule(30)
	for _, from := range []int64{0, size / 2} {
		for _, d := range disks {
			s.Must(s.overwriteRange(d, from, from+size/2, 1))
		}
		s.runSchedule()
	}

	for day := range int64(30) {
		from := day * daily % (size - daily)
		for _, d := range disks {
			s.Must(s.overwriteRange(d, from, from+daily, byte(day+2)))
		}

		s.Retry("the run of the schedule", func(context.Context) error {
			_, err := s.Try("schedule run regular")
			return err
		})
	}

	status := s.AwaitStatus("lost snapshots", func(x api.Status) bool { return testsite.HasAlert(x, "snapshots-lost") })
	if testsite.HasAlert(status, rewriteWarning) {
		t.Errorf("expected no unusual rewrite, got %+v", status.Alerts)
	}
}
