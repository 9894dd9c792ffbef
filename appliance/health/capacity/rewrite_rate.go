package capacity

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file finds out from the sizes of undo logs whether hosts rewrite a volume unusually fast.
// appliance/schedules/DESIGN.md, "Unusual rewrites", has the reasons.

const (
	// A rewrite is unusual if it is over unusualFactor times as fast as any earlier one, and covers at least one part
	// in unusualParts of the volume's data, and minRewriteBytes.
	unusualFactor   = 5
	unusualParts    = 5
	minRewriteBytes = 16 << 20
	// An interval in which less than one part in quietParts of the data was overwritten is quiet. So is one below
	// quietBytes, because undo logs are allocated in whole units. If it lasted for minQuietTime, it ends a rewrite. A
	// shorter one may lie between the snapshots of two schedules.
	quietParts   = 100
	quietBytes   = 4 << 20
	minQuietTime = 5 * time.Minute
	// longestRewrite is how long ago the first interval of an unusual rewrite may have ended.
	longestRewrite = 24 * time.Hour
	// minHistory is how many periods of its schedules show what is usual for a volume without locks.
	minHistory = 3
	// lossMemory is how long a volume's history counts as incomplete after a loss of snapshots was acknowledged.
	lossMemory = 30 * 24 * time.Hour
	// clockSkew is how far in the future the date of a snapshot may be, although all clocks count as right.
	clockSkew = 2 * time.Minute
)

// Rewrite says how much of a volume was overwritten since one of its snapshots.
type Rewrite struct {
	Since      catalog.Snapshot
	Bytes      int64
	UsualBytes int64 // the most that was overwritten in one period of the volume's schedules before
}

// interval is the time from a snapshot to the next one, or to the present.
type interval struct {
	from      catalog.Snapshot
	begin     time.Time // until then the volume is known to have been unchanged
	end       time.Time
	bytes     int64 // overwritten in it
	perPeriod int64 // the same, but scaled down if the interval is longer than the period of the volume's schedules
}

// coverage sums up the schedules that keep snapshots of a volume.
type coverage struct {
	period time.Duration // of the most frequent one, between an hour and a day
	done   time.Time     // until then, each change of the volume has led to a snapshot
	locks  bool
}

func coverageOf(st *catalog.State, v catalog.Volume) coverage {
	c := coverage{period: 24 * time.Hour}
	for _, x := range st.Schedules {
		if !x.BackupTo.IsZero() || !x.Covers(v) {
			continue
		}

		c.period = min(c.period, max(time.Duration(x.Times.Every)*time.Second, time.Hour))
		c.locks = c.locks || x.LockDays > 0
		if x.Done.After(c.done) {
			c.done = x.Done
		}
	}

	return c
}

// periodsBetween returns how many whole periods lie between two times.
func (c coverage) periodsBetween(begin, end time.Time) int {
	return max(int(end.Sub(begin)/c.period), 0)
}

// IsScheduled tells whether a schedule, which may be another program's, has made a snapshot to keep it in the pools.
func IsScheduled(x catalog.Snapshot) bool {
	return !x.Hidden && x.BackupTo.IsZero() && (x.Due != nil || x.By == catalog.BySchedule && x.Until == 0)
}

// UnusualRewrites returns the rewrites in which hosts have lately overwritten far more of some volumes than is usual
// for them. Smaller rewrites count if together they have filled one of c.Pools.
func (c Cluster) UnusualRewrites(volumes []catalog.Volume) (all []Rewrite) {
	var smaller []Rewrite
	together := map[ids.Pool]int64{}

	for _, v := range volumes {
		rewrite, isUnusual := c.fastRewrite(v)

		switch {
		case isUnusual || c.hasFilledPool(v, func(ids.Pool) int64 { return rewrite.Bytes }):
			all = append(all, rewrite)
		case rewrite.Bytes > 0:
			smaller = append(smaller, rewrite)
			for _, place := range v.InSync {
				together[place.Pool] += rewrite.Bytes
			}
		}
	}

	for _, rewrite := range smaller {
		if c.hasFilledPool(c.State.Volumes[rewrite.Since.Volume], func(p ids.Pool) int64 { return together[p] }) {
			all = append(all, rewrite)
		}
	}

	return all
}

// hasFilledPool tells whether a pool of a volume is almost full, and rewrites take about as much of it as its reserve.
// That is when last snapshots are deleted. The margin is for the writes since the measurement.
func (c Cluster) hasFilledPool(v catalog.Volume, bytesIn func(ids.Pool) int64) bool {
	return slices.ContainsFunc(c.Pools, func(p Pool) bool {
		return p.IsAlmostFull() && p.Has(v.InSync) && bytesIn(p.ID) > p.HostReserve()*3/4
	})
}

// fastRewrite looks at the recent rewrites of a volume that are far faster than those before. It returns the first
// that is unusual by its size. Otherwise it returns the largest that may be blamed for a full pool, or the zero value.
// What an admin has acknowledged counts neither as usual nor as unusual.
func (c Cluster) fastRewrite(v catalog.Volume) (largest Rewrite, isUnusual bool) {
	schedules := coverageOf(c.State, v)
	intervals := c.intervalsOf(v, schedules)
	data := c.dataBytes(v)
	former := c.State.IncidentAsOf(catalog.UnusualRewrite, v.ID, c.Now)

	// An accepted rewrite may go on, or be the volume's habit. So what is usual has to be learned again.
	learnsAgain := former.AcceptedBytes > 0 && !schedules.locks

	usual, history := int64(0), 0
	for i, first := range intervals {
		isAcknowledged := !first.end.After(former.Acknowledged)
		if isAcknowledged && first.end.After(former.Since) {
			continue
		}

		historyBegin := first.from.Time
		if learnsAgain && historyBegin.Before(former.Acknowledged) {
			history, historyBegin = 0, former.Acknowledged
		}

		// Without a history, only the newest intervals are judged: a longer series shows what the volume always does.
		isKnown := history+schedules.periodsBetween(historyBegin, first.begin) >= minHistory ||
			schedules.locks && history > 0
		isNew := !learnsAgain && (history > 0 || schedules.locks || IsScheduled(first.from))
		isLast, isIntact := i == len(intervals)-1, !c.hasLostHistory(first.from)
		isJudged := isKnown || isNew && (isLast || i == len(intervals)-2 && (isIntact || schedules.locks))

		if isJudged && !isAcknowledged && c.Now.Sub(first.end) <= longestRewrite {
			limit := max(unusualFactor*usual, data/quietParts, quietBytes)
			rewrite := Rewrite{Since: first.from, Bytes: bytesOfBurst(intervals[i:], limit), UsualBytes: usual}

			if rewrite.Bytes >= max(data/unusualParts, minRewriteBytes) {
				return rewrite, true
			}
			if rewrite.Bytes > largest.Bytes && isIntact && (isKnown || isLast) {
				largest = rewrite
			}
		}

		usual = max(usual, first.perPeriod)
		if IsScheduled(first.from) {
			history += max(schedules.periodsBetween(historyBegin, first.end), 1)
		}
	}

	return largest, false
}

// hasLostHistory tells whether a full pool had lately deleted snapshots of a volume when the snapshot x was made. Those
// that are left may then not show what is usual.
func (c Cluster) hasLostHistory(x catalog.Snapshot) bool {
	loss, had := c.State.IncidentOf(catalog.SnapshotsLost, x.Volume)

	return had && loss.Time.Before(x.Time) && (loss.IsOpen() || c.Now.Sub(loss.Acknowledged) < lossMemory)
}

// bytesOfBurst adds up the first intervals, as long as more than the limit was overwritten in each.
func bytesOfBurst(intervals []interval, limit int64) (bytes int64) {
	for i, x := range intervals {
		switch {
		case x.perPeriod > limit:
			bytes += x.bytes
		case i == 0 || x.end.Sub(x.from.Time) >= minQuietTime:
			return bytes
		}
	}

	return bytes
}

// OrderedSnapshots returns copies of a volume's snapshots, the oldest first, whose dates never go backwards. One that a
// wrong clock has dated in the future, or before its predecessor, gets the date of that predecessor.
func (c Cluster) OrderedSnapshots(v ids.Volume) []catalog.Snapshot {
	list := slices.Clone(c.State.Snapshots[v])
	isPast := func(x catalog.Snapshot) bool { return x.Time.Sub(c.Now) <= clockSkew }

	latest := time.Unix(0, 0)
	if first := slices.IndexFunc(list, isPast); first >= 0 {
		latest = list[first].Time
	}

	for i, x := range list {
		if isPast(x) && x.Time.After(latest) {
			latest = x.Time
		}

		list[i].Time = latest
	}

	return list
}

// intervalsOf returns the intervals of a volume, the oldest first. It leaves out those whose size is not known, and
// those in which pmsApp itself has restored data.
func (c Cluster) intervalsOf(v catalog.Volume, schedules coverage) (all []interval) {
	former := c.State.IncidentAsOf(catalog.UnusualRewrite, v.ID, c.Now)
	list := c.OrderedSnapshots(v.ID)
	for i, x := range list {
		bytes, isKnown := c.overwrittenAfter(v, x)
		if !isKnown || x.By == catalog.ByItself && !x.Hidden {
			continue
		}

		begin, end := x.Time, c.Now
		if i+1 < len(list) {
			end = list[i+1].Time
		} else if schedules.done.After(begin) {
			begin = schedules.done
		}

		if x.Time.Before(former.Acknowledged) && end.After(former.Acknowledged) {
			bytes = max(bytes-former.AcceptedBytes, 0)
		}

		scale := float64(schedules.period) / float64(max(end.Sub(begin), schedules.period))
		all = append(all, interval{from: x, begin: begin, end: end, bytes: bytes,
			perPeriod: int64(float64(bytes) * scale)})
	}

	return all
}

// overwrittenAfter returns how many bytes at least were overwritten between a snapshot and the next one. An undo log
// is larger than that, by up to one step of preallocation.
func (c Cluster) overwrittenAfter(v catalog.Volume, x catalog.Snapshot) (bytes int64, isKnown bool) {
	used := c.Used.BySnapshot(x)
	if used == nil {
		return 0, false
	}

	return max(*used-min(v.Size/logParts, logStep), 0), true
}

// dataBytes estimates how much data a volume has, together with what it reads from its source.
func (c Cluster) dataBytes(v catalog.Volume) (bytes int64) {
	size := v.Size
	for range catalog.MaxChain + 1 {
		if data, _ := c.Used.Of(v); data != nil {
			bytes += *data
		}
		if v.Source == nil {
			break
		}

		v = c.State.Volumes[v.Source.Volume]
	}

	return min(bytes, size)
}

// AcceptedBytes returns catalog.Incident.AcceptedBytes for an acknowledgement. That is how much is kept for the newest
// snapshot of a volume, and at least 1. It is 0 if the volume was rolled back after its unusual rewrite.
func (c Cluster) AcceptedBytes(v catalog.Volume) int64 {
	incident, _ := c.State.IncidentOf(catalog.UnusualRewrite, v.ID)

	var newest, rewritten int64
	for _, x := range c.OrderedSnapshots(v.ID) {
		if x.Time.Before(incident.Since) {
			continue
		}
		if x.By == catalog.ByItself && !x.Hidden {
			return 0
		}

		newest = 0
		if used := c.Used.BySnapshot(x); used != nil {
			newest = *used
		}

		bytes, _ := c.overwrittenAfter(v, x)
		rewritten += bytes
	}

	if v.Rollback != nil || rewritten < incident.Bytes/2 {
		return 0
	}

	return max(newest, 1)
}

// RewriteSince returns an upper estimate of how much of a volume was overwritten since a snapshot.
func (c Cluster) RewriteSince(v catalog.Volume, since catalog.Snapshot) Rewrite {
	list := c.State.Snapshots[v.ID]
	first := slices.IndexFunc(list, func(x catalog.Snapshot) bool { return x.ID == since.ID })

	rewrite := Rewrite{Since: since}
	for _, x := range list[max(first, 0):] {
		bytes, _ := c.overwrittenAfter(v, x)
		rewrite.Bytes += bytes
	}

	return rewrite
}

// BlockedByLocks returns those rewrites that might not be undone if their volumes got a new locked snapshot, for which
// a rollback has to keep the overwritten ranges a second time. An attack may hit many volumes at once, so the
// rollbacks of all volumes in a pool have to fit together.
func (c Cluster) BlockedByLocks(rewrites []Rewrite) []Rewrite {
	isBlocked := map[ids.Volume]bool{}

	for _, p := range c.Pools {
		var inPool []ids.Volume
		var needs int64

		for _, r := range rewrites {
			v := c.State.Volumes[r.Since.Volume]
			if r.Bytes >= minRewriteBytes && p.Has(v.InSync) {
				inPool = append(inPool, v.ID)
				needs += SpaceForRollback(r.Bytes, v.Size)
			}
		}

		for _, id := range inPool {
			isBlocked[id] = isBlocked[id] || needs+reserveAfterRollback(p, needs) > p.Free
		}
	}

	return slices.DeleteFunc(slices.Clone(rewrites), func(r Rewrite) bool { return !isBlocked[r.Since.Volume] })
}
