package schedules

import (
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file checks the changes of schedules that lock their snapshots (DESIGN.md, "Locks").

// lockedAtOnce returns how many snapshots of one volume a schedule keeps locked, at most.
func lockedAtOnce(x catalog.Schedule) int {
	if x.LockDays == 0 || x.Times.Every <= 0 {
		return 0
	}

	seconds := int64(x.LockDays) * schedule.Day
	return int((seconds + x.Times.Every - 1) / x.Times.Every)
}

// checkLockRules returns an error if the locks of a schedule leave gaps, or exceed the snapshots of one volume.
func checkLockRules(x catalog.Schedule) error {
	invalid := api.ErrInvalid.In("lock_days")
	switch {
	case x.LockDays == 0:
		return nil
	case x.LockDays > catalog.MaxScheduleLockDays:
		return api.Errorf(invalid, "pmsapp snapshot set --lock-until locks single snapshots for longer",
			"lock_days: a schedule locks its snapshots for at most %d days", catalog.MaxScheduleLockDays)
	case int64(x.LockDays)*schedule.Day < x.Times.Every:
		return api.Errorf(invalid, "lock them for longer, or make them more often",
			"lock_days: each lock would end before the next snapshot is made")
	case lockedAtOnce(x)+x.Keep.Total() >= catalog.MaxSnapshots:
		return api.Errorf(invalid, "lock them for fewer days, or make them less often",
			"lock_days: each volume would have %d locked snapshots besides %d others, but the limit is %d",
			lockedAtOnce(x), x.Keep.Total(), catalog.MaxSnapshots)
	}

	return nil
}

// mayChangeLocks returns an error if the caller may not change the schedule from was to x because of its locks, or if
// the catalog has too little space for them.
func (m *Manager) mayChangeLocks(ctx context.Context, st *catalog.State, was, x catalog.Schedule) error {
	hasOtherScope := x.Times != was.Times || !slices.Equal(x.Volumes, was.Volumes)
	if hasOtherScope || x.LockDays < was.LockDays || x.Paused && !was.Paused {
		if err := mayReduceLocks(ctx, st, was); err != nil {
			return err
		}
	}

	if x.LockDays == 0 || x.LockDays <= was.LockDays && !hasOtherScope {
		return nil
	}

	now := m.Time.Date()
	if err := m.Access.MayLock(st.Rules, api.CallerOf(ctx), now.AddDate(0, 0, x.LockDays), now); err != nil {
		return err
	}

	locked := 0
	for v := range st.VisibleVolumes() {
		if x.Covers(v) {
			locked += lockedAtOnce(x)
		}
	}
	if locked >= catalog.MaxAllSnapshots {
		return api.Errorf(api.ErrInvalid.In("lock_days"), "lock them for fewer days, or make them less often",
			"lock_days: its volumes would have %d locked snapshots together, but the limit is %d", locked,
			catalog.MaxAllSnapshots)
	}

	return m.mayLockBy(ctx, x)
}

// mayReduceLocks returns an error if the caller may not end or reduce the locking of a schedule. That needs the right
// to delete for good, because whoever does it only has to wait for the present locks to end.
func mayReduceLocks(ctx context.Context, st *catalog.State, x catalog.Schedule) error {
	if x.LockDays == 0 {
		return nil
	}

	return requests.MayDeleteForGood(ctx, st, fmt.Sprintf("reduce what the schedule %s locks", x.Name))
}
