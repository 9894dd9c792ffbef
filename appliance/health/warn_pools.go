package health

import (
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file has the rules for warnings about pools.

// A threshold has hysteresis: a warning begins, or gets a higher severity, at one value, and ends or drops back at
// another. Free space fluctuates, so with a single value the warning would flap, and notifications would repeat.
type threshold struct{ begins, ends int64 }

// poolWarnings applies the rules of this file.
func poolWarnings(f Facts) []warning.Warning {
	return f.applyRules(withoutPool, poolsFailed, poolsFull, poolsFilling, poolsLow, poolsMisplaced, layerWarnings,
		poolsWithFindings)
}

// at returns the value to compare with. That is t.ends if a notification has already reported the threshold as reached
// (the parameter reached), and otherwise t.begins.
func (t threshold) at(reached bool) int64 {
	if reached {
		return t.ends
	}
	return t.begins
}

// These are the thresholds of the warnings about space.
var (
	criticallyFull  = threshold{200, 100} // for the higher severity: 1/200 of the pool is free; ends at 1/100
	fullSoon        = threshold{14, 18}   // days; it takes about as long to buy a disk
	fullVerySoon    = threshold{3, 5}     // days, for the higher severity
	forecastMaxFree = threshold{25, 30}   // percent; with more free space the forecast is ignored
)

func (f Facts) subjectOf(p Pool) warning.Subject { return warning.Pool(p.Path, f.NodeName(p.Node)) }

// notifiedLevel returns the warning of the given kind about pool p, as the catalog's alarm recorded it, perhaps under
// an earlier leader. The result ok is false if there is no such alarm.
func (f Facts) notifiedLevel(kind warning.Kind, p Pool) (w warning.Warning, ok bool) {
	return f.notified(kind, f.subjectOf(p))
}

// notified is like notifiedLevel, for any subject.
func (f Facts) notified(kind warning.Kind, about warning.Subject) (w warning.Warning, ok bool) {
	for _, a := range f.State.Alarms {
		if a.Kind != string(kind) {
			continue
		}
		if w := warning.OfAlarm(a); w.Subject == about {
			return w, true
		}
	}
	return w, false
}

func withoutPool(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		if n.Role == Storage && n.State != NotJoined && len(n.Pools) == 0 && !f.State.Cluster.IsZero() {
			out = append(out, warning.NoPool.About(warning.Node(n.Name), warning.None{}))
		}
	}
	return out
}

func poolsFailed(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		if !p.Works() && !p.hasFullLayer() && !p.isInactive() {
			n, _ := f.Node(p.Node)
			out = append(out, warning.PoolFailed.About(f.subjectOf(p), warning.DiskFault{Error: p.Error, Since: p.Since,
				Removable: len(n.Pools) > 1 && !f.State.PoolHasReplicas(p.ID)}))
		}
	}
	return out
}

// isAlmostFull tells whether a pool is full enough for the warning PoolFull. The threshold has hysteresis: it depends
// on whether that warning was already notified.
func (f Facts) isAlmostFull(p Pool) bool {
	_, notified := f.notifiedLevel(warning.PoolFull.Kind, p)
	return p.State == PoolOK && p.Size > 0 && poolspace.NeedsWarning(p.Size, p.Free, notified)
}

// poolsFull finds pools that are almost full. While the state of a pool is not known, for example because its node is
// starting, the previous warning stays.
func poolsFull(f Facts) (out []warning.Warning) {
	advise := f.advisor()
	for _, p := range f.Pools() {
		switch was, notified := f.notifiedLevel(warning.PoolFull.Kind, p); {
		case notified && p.State == PoolUnknown:
			out = append(out, was)
		case f.isAlmostFull(p):
			out = append(out, warning.PoolFull.About(f.subjectOf(p),
				warning.FreeSpace{Free: p.Free, Urgent: p.Free < p.Size/criticallyFull.at(was.Severity > 1),
					Relief: advise(p)}))
		}
	}
	return out
}

// poolsFilling warns of pools that will soon be full at their current fill rate. While there is no forecast, the
// previous warning stays.
func poolsFilling(f Facts) (out []warning.Warning) {
	advise := f.advisor()
	for _, p := range f.Pools() {
		switch was, notified := f.notifiedLevel(warning.PoolFills.Kind, p); {
		case !p.Works():
		case p.DaysLeft == nil || p.Growth == nil:
			if notified {
				out = append(out, was)
			}
		case *p.DaysLeft < 0 || *p.DaysLeft > fullSoon.at(notified) || p.Free > p.Size/100*forecastMaxFree.at(notified):
		case notified || !f.isAlmostFull(p): // an almost full pool has the warning PoolFull already
			out = append(out, warning.PoolFills.About(f.subjectOf(p), warning.Forecast{Days: *p.DaysLeft,
				Growth: *p.Growth, Free: p.Free, Urgent: *p.DaysLeft <= fullVerySoon.at(was.Severity > 1),
				Relief: advise(p)}))
		}
	}
	return out
}

// poolsLow finds pools that are low on space ("Low pools" in appliance/health/DESIGN.md). While the state of a pool is
// not known, the previous warning stays.
func poolsLow(f Facts) (out []warning.Warning) {
	advise := f.advisor()
	for _, p := range f.Pools() {
		switch was, notified := f.notifiedLevel(warning.PoolLow.Kind, p); {
		case notified && p.State == PoolUnknown:
			out = append(out, was)
		case p.State != PoolOK || !poolspace.IsLow(p.Size, p.Free, notified):
		case notified || !f.isAlmostFull(p) && !p.isFilledByOthers():
			out = append(out, warning.PoolLow.About(f.subjectOf(p),
				warning.FillLevel{Percent: poolspace.PercentFull(p.Size, p.Free), Free: p.Free,
					Relief: advise(p)}))
		}
	}
	return out
}

// isFilledByOthers tells whether a pool in a discouraged location, such as the system disk, shares its
// file system with other files that use most of the space, as on a laptop that runs the demo.
func (p Pool) isFilledByOthers() bool {
	own := p.Provisioned
	if p.Snapshots != nil {
		own += *p.Snapshots
	}
	return p.isDiscouraged() && own < (p.Size-p.Free)/2
}

func poolsMisplaced(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		if p.Warning != "" {
			out = append(out, warning.PoolPlace.About(f.subjectOf(p), warning.Report{Summary: p.Warning}))
		}
	}
	return out
}
