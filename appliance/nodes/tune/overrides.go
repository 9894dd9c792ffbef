package tune

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Of returns the timeouts that a node uses: those in its configuration file, overridden by any that admins have set for
// the cluster.
func Of(file config.Timeouts, set catalog.Tunables) config.Timeouts {
	applyOverrides(&file, set.Of(""))
	return file
}

// applyOverrides overwrites timeouts in *all with the values that admins have set. Timeouts that this program does not
// know are ignored.
func applyOverrides(all *config.Timeouts, set []catalog.Tunable) {
	if len(set) == 0 {
		return
	}
	for _, t := range config.Tunable() {
		for _, x := range set {
			if x.Key == t.Key {
				*t.In(all) = x.Value
			}
		}
	}
}

// PerInitiator returns the timeouts for the initiators that have values of their own, keyed by initiator name. The
// order of precedence is: the initiator's values, then its host's values, then the values for all hosts.
func PerInitiator(all config.Timeouts, st *catalog.State) map[string]config.HostTimeouts {
	own := map[string]config.HostTimeouts{}
	add := func(iqn, host string) {
		t := all
		applyOverrides(&t, st.Tunables.Of(host))
		applyOverrides(&t, st.Tunables.Of(iqn))
		own[iqn] = t.Hosts
	}
	for _, host := range Hosts(st.Tunables) {
		if IsInitiator(host) {
			add(host, cmp.Or(st.HostOf(host), host))
		}
		for _, iqn := range st.Hosts[host].IQNs {
			add(iqn, host)
		}
	}
	return own
}

// Hosts returns the hosts and initiators that have values of their own, sorted.
func Hosts(t catalog.Tunables) []string {
	names := map[string]bool{}
	for _, x := range t.Set {
		names[x.Host] = true
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

// IsInitiator reports whether a name is that of an initiator (RFC 7143 4.2.7), not of a host.
func IsInitiator(name string) bool {
	return slices.ContainsFunc([]string{"iqn.", "eui.", "naa."}, func(p string) bool {
		return strings.HasPrefix(name, p)
	})
}

// PerHost reports whether a timeout can have a value of its own for a single host. hold_timeout cannot, because a
// volume holds the I/O of all its hosts.
func PerHost(key string) bool { return strings.HasPrefix(key, "hosts.") }

// Value returns the value of the timeout t in the given set of timeouts.
func Value(all config.Timeouts, t config.Timeout) time.Duration { return *t.In(&all) }
