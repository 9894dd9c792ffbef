package diskqueue

import "time"

// This file finds out how many bytes a shared disk needs in flight to stay busy. Only speed depends on it.

const (
	// firstLimit is the limit before anything was measured, in bytes.
	firstLimit = 4 << 20
	// leastTarget is the latency up to which a disk counts as fast, so that nothing is held back.
	leastTarget = 15 * time.Millisecond
	// A command may take mostFactor times the disk's overhead. Where that exceeds longLatency, as on a hard disk, the
	// latency matters more than the last part of the rate, and the factor falls as far as leastFactor.
	mostFactor, leastFactor = 5, 3
	longLatency             = 90 * time.Millisecond
	// A period lasts for at least leastPeriod, unless it is a probe, and has at least leastSamples commands.
	leastPeriod, leastSamples = 50 * time.Millisecond, 3
	// The time between probes is at least leastProbeGap, and probeGapFactor times the latency in a probe.
	leastProbeGap, probeGapFactor = time.Second, 100
)

// point is a latency in nanoseconds, and the load at which it was measured: the bytes in flight.
type point struct{ load, latency float64 }

// loadLimit measures the disk in periods, and adapts the limit after each. In a period that is a probe, each flow has
// only its leastShare.
type loadLimit struct {
	bytes     int64
	isProbing bool

	period  uint64 // counts the periods; only commands that have begun in the present one are samples
	began   time.Duration
	samples int
	cost    float64 // of the samples
	sum     point   // of the samples, each weighted by its cost

	steady point // the mean of the last period that was no probe
	// raised is the lowest limit in the period before a probe. It is above the load of the last probe, so that the two
	// periods can be compared.
	raised     int64
	isProbeDue bool
	nextProbe  time.Duration
	// overhead is the latency that does not grow with the load, which is mostly that of flushes. 0: unknown.
	overhead time.Duration
}

// note takes the sample of a command that has ended.
func (l *loadLimit) note(cost int64, p point, now time.Duration, isShared bool) {
	weight := float64(cost)
	l.samples++
	l.cost += weight
	l.sum.load += weight * p.load
	l.sum.latency += weight * p.latency

	if l.samples < leastSamples || (!l.isProbing && now-l.began < leastPeriod) {
		return
	}

	mean := point{l.sum.load / l.cost, max(l.sum.latency/l.cost, 1)}
	if l.cost < 2*mean.load { // What is in flight has not been replaced twice yet.
		return
	}

	isSlow := isShared && mean.isLoaded() && mean.latency > float64(leastTarget)
	if l.isProbing {
		l.endProbe(mean, now)
	} else {
		l.steady, l.isProbing = mean, isSlow && (l.isProbeDue || l.raised == 0)
	}
	l.isProbeDue = isSlow && now >= l.nextProbe
	l.adapt()

	l.period++
	l.began, l.samples, l.cost, l.sum = now, 0, 0, point{}
}

// isLoaded reports whether a lower limit could change anything.
func (p point) isLoaded() bool { return p.load > 2*leastShare }

// endProbe draws a line through the probe and the period before it. Its latency without load is the overhead.
func (l *loadLimit) endProbe(probe point, now time.Duration) {
	l.isProbing, l.raised = false, int64(1.5*probe.load)
	l.nextProbe = now + max(leastProbeGap, probeGapFactor*time.Duration(probe.latency))

	if l.steady.load < 1.25*probe.load {
		return
	}

	perByte := max(l.steady.latency-probe.latency, 0) / (l.steady.load - probe.load)
	overhead := time.Duration(max(probe.latency-perByte*probe.load, 1))

	// Stalls and the flushes of neighbours only lengthen a probe, so a lower result deserves more trust.
	if l.overhead != 0 && overhead > l.overhead {
		l.overhead = (overhead + l.overhead) / 2
	} else {
		l.overhead = max(overhead, l.overhead/3)
	}
}

// adapt moves the limit to the load at which commands take the target time. A light load does not raise it far, so the
// next flood finds it in place.
func (l *loadLimit) adapt() {
	target := float64(max(leastTarget, leastFactor*l.overhead, min(mostFactor*l.overhead, longLatency)))
	fitting := int64(l.steady.load * min(target/l.steady.latency, 4))

	if l.steady.latency <= target {
		l.bytes = max(l.bytes, fitting)
	} else if l.steady.isLoaded() {
		l.bytes = fitting
	}
	if l.isProbeDue {
		l.bytes = max(l.bytes, l.raised)
	}
}
