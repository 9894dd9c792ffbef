package clustertime

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// ExpiryTimer advances the catalog's expiry clock, which is the cluster's running time. It measures with the
// monotonic clock of this process, and only while this node leads. So the wall clock does not matter, and hours without
// a leader do not count. Even the monotonic clock may jump when a virtual machine is resumed or migrated. So one tick
// adds at most twice the tick interval, and a jump of a day counts as two minutes. Each leadership needs a new timer.
type ExpiryTimer struct {
	counting bool          // something is waiting to expire
	since    time.Duration // the monotonic time up to which elapsed time has been counted
	// nextDeletion is the value of the expiry clock at which the next snapshot or volume expires, as of the last step.
	nextDeletion int64
}

const (
	// expiryTick is the interval between two ticks of the expiry clock, and minExpiryTick replaces it when something is
	// about to expire.
	expiryTick    = time.Minute
	minExpiryTick = time.Second
	// shortRetention is the longest retention of which the uncounted part of a tick would be a large share.
	shortRetention = 4 * time.Minute
	// expiryBatch is how many volumes and snapshots one step deletes at most.
	expiryBatch = 16
)

// Step returns the catalog commands that the leader has to propose now, with dates.Now as their time. They delete
// expired snapshots and volumes, advance the expiry clock, and end the locks whose dates are over. The parameter at is
// the monotonic time, counted from any fixed moment. st is the newest state.
func (k *ExpiryTimer) Step(at time.Duration, dates Dates, st *catalog.State) []catalog.Body {
	locksAt := st.LocksAt(dates.CertainUntil(dates.Now()))
	do, nextDeletion := deletions(locksAt, st)
	do = append(do, k.tick(at, st, nextDeletion, st.NextCountdown(dates.Now()))...)

	if over := dates.Expired(); over.Needed(st) {
		do = append(do, over)
	}

	return do
}

// deletions returns the commands that delete what has expired. The result next is the number of seconds until the next
// such command, or 0 if nothing waits. Locks are checked against locksAt (catalog.State.LocksAt).
func deletions(locksAt time.Time, st *catalog.State) (do []catalog.Body, next int64) {
	over, next := st.ExpiredSnapshots(locksAt)
	for _, x := range over[:min(len(over), expiryBatch)] {
		do = append(do, catalog.DropSnapshot{Epoch: st.Epoch, Volume: x.Volume, Snapshot: x.ID, Expired: true})
	}

	for _, t := range st.AllTrash() {
		left := t.Until - st.ExpiryClock
		isPurged := t.Volume.Hidden != nil && t.Volume.Hidden.Purged
		if isPurged || left <= 0 && st.MayPurge(t, locksAt) != nil {
			continue // nobody may purge it until the lock of its snapshot ends
		}

		if left <= 0 && len(do) < expiryBatch {
			do = append(do, catalog.PurgeVolume{Volume: t.Volume.ID, Since: t.Since, Expired: true})
		}
		next = sooner(next, max(left, 1))
	}

	return do, next
}

// tick returns the command that advances the expiry clock, if it is due. The last two parameters say in how many
// seconds something expires; 0: nothing does.
func (k *ExpiryTimer) tick(at time.Duration, st *catalog.State, nextDeletion, nextCountdown int64) []catalog.Body {
	next := sooner(nextDeletion, nextCountdown)
	if next == 0 {
		*k = ExpiryTimer{}
		return nil
	}

	// The time since the last tick must not count against a short retention that has only just begun.
	deletion := st.ExpiryClock + nextDeletion
	isShort := nextDeletion > 0 && nextDeletion <= int64(shortRetention/time.Second)
	if !k.counting || isShort && (k.nextDeletion == 0 || deletion < k.nextDeletion) {
		k.counting, k.since = true, at
	}

	k.nextDeletion = 0
	if nextDeletion > 0 {
		k.nextDeletion = deletion
	}

	pause := max(time.Duration(min(next, int64(expiryTick/time.Second)))*time.Second, minExpiryTick)
	passed := min(at-k.since, 2*expiryTick)
	if passed < pause {
		return nil
	}

	// If this command fails, the measured time is lost, and everything lasts longer.
	k.since = at - passed%time.Second
	seconds := int64(passed / time.Second)

	return []catalog.Body{catalog.AdvanceExpiryClock{From: st.ExpiryClock, To: st.ExpiryClock + seconds}}
}

// sooner returns the smaller of two numbers of seconds, where 0 means never.
func sooner(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}

	return min(a, b)
}
