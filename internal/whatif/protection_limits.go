package whatif

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file judges limits of bandwidth. A limit has an effect only if a run would not end before the next is due.

// leastRun is how many bytes a run is assumed to move, even if nothing has changed.
const leastRun = 1 << 20

func (c *comparison) compareLimits() {
	was, is := c.before.State, c.after.State

	// The throttle of resyncs also paces backups and the copies to a standby.
	if is.Resync.Paused && !was.Resync.Paused {
		c.add(c.after.throttledRate() > 0, event.OfBackups,
			"resyncs are paused, and so are all backups and copies to a standby, until pmsapp resync resume")
	}

	c.compareLimit(was.Resync.Limit, is.Resync.Limit, c.after.throttledRate,
		"resyncs, and so all backups and copies to a standby,")

	if is.Pairing.Primary != nil && was.Pairing.Primary != nil {
		c.compareLimit(was.Pairing.Limit, is.Pairing.Limit, c.after.pullRate, "the copies of this standby")
	}
}

// compareLimit counts a limit that has become tighter, and is below the needed bytes a second. 0 is no limit.
func (c *comparison) compareLimit(was, is int64, needed func() float64, what string) {
	if is == 0 || (was != 0 && is >= was) {
		return
	}

	rate := needed()
	c.add(float64(is) < rate, event.OfBackups, "%s are limited to %s a second, but need about %s to end in time", what,
		humanize.Bytes(is), humanize.Bytes(int64(rate)+1))
}

// throttledRate returns how many bytes a second all backups and the copies to a standby read.
func (p Protection) throttledRate() (rate float64) {
	for _, r := range p.State.Repositories {
		rate += p.backupRate(r, func(s catalog.BackupStats) int64 { return max(s.Read, s.Sent) })
	}

	if pair := p.State.Pairing.Invitation; pair.IsClaimed() {
		rate += p.copyRate(p.State.PairedVolumes(), pair.Every, pair.Made)
	}

	return rate + p.pullRate()
}

// backupRate returns the bytes a second with which each run to a repository ends before the next one is due. A volume
// counts with its last backup, or without one with its allocated data.
func (p Protection) backupRate(r catalog.Repository, bytesOf func(catalog.BackupStats) int64) (rate float64) {
	for _, x := range p.State.Schedules {
		if x.Paused || !x.SendsTo(r.ID) {
			continue
		}

		bytes := int64(leastRun)
		for _, v := range p.State.Volumes {
			switch last := r.Last[v.ID]; {
			case !x.Covers(v):
			case last.Time.IsZero():
				bytes += p.Facts.Allocated(v)
			default:
				bytes += bytesOf(last.Figures)
			}
		}

		rate += float64(bytes) / x.Times.Interval().Seconds()
	}

	return rate
}

// checkRate returns the bytes a second with which a repository's checks download their share of a month.
func checkRate(r catalog.Repository) float64 {
	stored := r.Usage.Stored
	if stored == 0 { // No check has listed the repository yet.
		for _, last := range r.Last {
			stored += last.Figures.Size
		}
	}

	return float64(stored/100*int64(r.VerifyData))/(30*day).Seconds() + leastRun/day.Seconds()
}

// pullRate returns the bytes a second that a standby needs, or 0 if this site is none.
func (p Protection) pullRate() float64 {
	primary := p.State.Pairing.Primary
	if primary == nil {
		return 0
	}

	copies := slices.DeleteFunc(p.State.VolumesByName(), func(v catalog.Volume) bool { return v.Standby == nil })

	return p.copyRate(copies, primary.Every, primary.Since)
}

// copyRate returns the bytes a second of a pair that makes a run every so many seconds. The catalog has no figures of
// these runs, so their snapshots tell. On a pair's first day, the full copy is one of the recent runs.
func (p Protection) copyRate(volumes []catalog.Volume, seconds int64, since time.Time) float64 {
	bytes := int64(leastRun)
	isNew := p.Facts.Now().Sub(since) < day

	for _, v := range volumes {
		var newest, previous int64 = -1, -1
		for _, s := range p.State.Snapshots[v.ID] {
			n, isKnown := p.Facts.Overwritten(s)
			if isKnown && (s.By == catalog.ByStandby || s.By == catalog.ByRecoveryPoint) {
				newest, previous = n, newest
			}
		}

		if isNew || newest < 0 {
			bytes += p.Facts.Allocated(v)
		} else {
			bytes += max(newest, previous)
		}
	}

	return float64(bytes) / float64(max(seconds, 1))
}
