package csi

import (
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// The publish context has each timer that an admin has tuned for the node, in seconds. Its key is open-iscsi's name
// for that timer.
const (
	loginTimeoutKey = "login_timeout"
	noopIntervalKey = "noop_out_interval"
	noopTimeoutKey  = "noop_out_timeout"
)

// addTimers adds the tuned timers of an initiator to a publish context.
func addTimers(l *api.LUN, initiator string, how map[string]string) {
	i := slices.IndexFunc(l.Timers, func(t api.InitiatorTimers) bool {
		return t.Initiator == initiator || t.Initiator == ""
	})
	if i < 0 {
		return
	}

	t := l.Timers[i]
	for key, seconds := range map[string]int{loginTimeoutKey: t.LoginTimeout, noopIntervalKey: t.NoopInterval,
		noopTimeoutKey: t.NoopTimeout} {
		if seconds > 0 {
			how[key] = strconv.Itoa(seconds)
		}
	}
}

// timerSettings returns the arguments with which iscsiadm gives a record the timers of a publish context.
func timerSettings(published map[string]string) (settings []string) {
	for _, key := range []string{loginTimeoutKey, noopIntervalKey, noopTimeoutKey} {
		if seconds := published[key]; seconds != "" {
			settings = append(settings, "--name", "node.conn[0].timeo."+key, "--value", seconds)
		}
	}

	return settings
}
