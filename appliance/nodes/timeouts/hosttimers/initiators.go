package hosttimers

import (
	"cmp"
	"fmt"
	"time"
)

// Timers are the timers of an initiator that admins can tune. A zero stands for a timer that is not tuned, or that a
// script leaves alone.
type Timers struct{ Login, NoopInterval, NoopTimeout, Recovery time.Duration }

// sum returns how long an initiator that sends pings keeps a silent path.
func (t Timers) sum() time.Duration { return t.NoopInterval + t.NoopTimeout + t.Recovery }

// Initiator is a kind of iSCSI initiator.
type Initiator int

// These are the initiators whose timers a script can set.
const (
	ESXi Initiator = iota + 1
	// OpenISCSI is Linux' initiator, with settings for each target.
	OpenISCSI
	// ManagedOpenISCSI is that of Proxmox and XCP-ng, whose discoveries reset each target to the values of iscsid.conf.
	ManagedOpenISCSI
	Windows
)

// Timers returns what the script for a host sets, in whole seconds. The notes name each tuned value that the host does
// not take as it is, or that affects other storage, too.
func (i Initiator) Timers(tuned Timers, isMultipath bool) (set Timers, notes []string) {
	// fit returns the nearest value that the host takes.
	fit := func(key string, value, least, most time.Duration) time.Duration {
		if value == 0 {
			return 0
		}

		nearest := min(max(value.Round(time.Second), least), most)
		if nearest != value {
			notes = append(notes, fmt.Sprintf("hosts.%s is %g s, and this host takes whole seconds from %g to %g: "+
				"the script sets %g s", key, value.Seconds(), least.Seconds(), most.Seconds(), nearest.Seconds()))
		}

		return nearest
	}

	// Only ESXi's NoopOutTimeout has a narrower range than config.Tunable.
	leastNoop, mostNoop := time.Second, time.Minute
	if i == ESXi {
		leastNoop, mostNoop = 10*time.Second, 30*time.Second
	}

	if i == Windows && tuned.NoopInterval+tuned.NoopTimeout > 0 {
		tuned.NoopInterval, tuned.NoopTimeout = 0, 0
		notes = append(notes, "Windows has no timers for pings, so hosts.noop_interval and hosts.noop_timeout apply "+
			"only to the pings that the nodes send")
	}
	if i != ESXi && !isMultipath && tuned.Recovery > 0 {
		notes = append(notes, "hosts.recovery_timeout does not shorten the wait of a host with one path, whose "+
			"guests would get I/O errors")
	}

	if i == ManagedOpenISCSI && !isMultipath {
		notes = append(notes, "this host has one replacement_timeout for all targets, so it will wait without a limit "+
			"for other arrays, too")
	}

	standard := i.standard(isMultipath)
	set = Timers{
		Login:        fit("login_timeout", tuned.Login, time.Second, time.Minute),
		NoopInterval: cmp.Or(fit("noop_interval", tuned.NoopInterval, time.Second, time.Minute), standard.NoopInterval),
		NoopTimeout:  cmp.Or(fit("noop_timeout", tuned.NoopTimeout, leastNoop, mostNoop), standard.NoopTimeout),
		Recovery:     cmp.Or(fit("recovery_timeout", tuned.Recovery, time.Second, 2*time.Minute), standard.Recovery),
	}

	if i == ESXi && isMultipath && set.sum() >= VMFSHeartbeat {
		notes = append(notes, fmt.Sprintf("with the tuned timers the host keeps a silent path for %g s, and the "+
			"heartbeat of VMFS expires after %g s", set.sum().Seconds(), VMFSHeartbeat.Seconds()))
	}

	switch {
	case i == ESXi && set.Login > 0:
		notes = append(notes, "if ESXi takes LoginTimeout only for the whole adapter, the script sets it there, and "+
			"it applies to other arrays, too")
	case i == ManagedOpenISCSI && set.Login+set.NoopInterval+set.NoopTimeout > 0,
		i == Windows && (set.Login > 0 || isMultipath && set.Recovery > 0):
		notes = append(notes, "this host has one set of iSCSI timers, so the tuned ones apply to other arrays, too")
	}

	return set, notes
}

// standard returns what a script sets if nothing is tuned. With open-iscsi, Recovery is only for multipath.
func (i Initiator) standard(isMultipath bool) Timers {
	switch {
	case i == ESXi && isMultipath:
		return Timers{NoopInterval: esxiMultipathInterval, NoopTimeout: ESXiNoopTimeout,
			Recovery: esxiMultipathRecovery}
	case i == ESXi:
		return Timers{NoopInterval: ESXiNoopInterval, NoopTimeout: ESXiNoopTimeout, Recovery: ESXiRecovery}
	case i == Windows:
		return Timers{}
	case i == OpenISCSI && isMultipath:
		return Timers{NoopInterval: multipathNoop, NoopTimeout: multipathNoop, Recovery: multipathFastFail}
	}

	return Timers{Recovery: multipathFastFail}
}

// Silence returns the longest time after which a host that has run its script gives a silent path up.
// hold is the cluster's hold_timeout.
func (i Initiator) Silence(tuned Timers, isMultipath bool, hold time.Duration) time.Duration {
	set, _ := i.Timers(tuned, isMultipath)
	if i == Windows {
		// It sends no pings, so LinkDownTime may begin only when a request has timed out.
		return WindowsRequest(hold) + cmp.Or(set.Recovery, WindowsLinkDown)
	}

	set.NoopInterval, set.NoopTimeout = cmp.Or(set.NoopInterval, LinuxNoop), cmp.Or(set.NoopTimeout, LinuxNoop)

	return set.sum()
}

// ForPlugin returns what a plugin sets before it logs in with open-iscsi. It has one path, whose wait stays unlimited.
func ForPlugin(tuned Timers) Timers {
	set, _ := OpenISCSI.Timers(tuned, false)
	set.Recovery = 0

	return set
}
