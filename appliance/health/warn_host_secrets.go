package health

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// refusalLasts is how long a refused login counts. It is shorter than the warning's delay, so that one typing error
// sends no message.
const refusalLasts = 10 * time.Minute

// outdatedSecrets finds the hosts that are logged in with a CHAP secret that has changed since, and those that their
// secret keeps out.
func outdatedSecrets(f Facts) []warning.Warning {
	hosts := f.hostsKeptOut()

	for _, p := range f.HostPaths {
		if len(p.Outdated) > 0 {
			hosts = append(hosts, p.Host)
		}
	}

	if len(hosts) == 0 {
		return nil
	}

	slices.Sort(hosts)
	args := warning.OutdatedHosts{Hosts: slices.Compact(hosts)}

	return singleWarning(warning.HostSecret.About(warning.Cluster(), args))
}

// hostsKeptOut names the hosts whose secret was refused a short time ago, and that have had no session since.
func (f Facts) hostsKeptOut() (hosts []string) {
	if !f.Leading { // It does not know the sessions.
		return nil
	}

	for _, e := range f.State.Events {
		if event.Kind(e.Kind) != event.LoginRefused || f.Now.Sub(e.Time).Abs() > refusalLasts {
			continue
		}

		args := event.Decode(e.Args)
		if args.Case != event.WrongSecret {
			continue
		}

		from, _ := netip.ParseAddr(args.Address) // The node has written it.
		host := f.hostWithSecret(strings.ToLower(args.Name), from)

		hasSession := slices.ContainsFunc(f.HostPaths, func(p whatif.Path) bool { return p.Host == host })
		if host != "" && !hasSession && !f.HostsSeen[host].After(e.Time) {
			hosts = append(hosts, host)
		}
	}

	return hosts
}

// hostWithSecret names the host that an initiator would be with the right secret, or returns "" for a stranger.
func (f Facts) hostWithSecret(initiator string, from netip.Addr) string {
	var rules []catalog.LoginRule
	for _, h := range f.State.Hosts {
		rules = append(rules, h.Rule())
	}

	for _, e := range f.State.Exports {
		rules = append(rules, f.State.ExportRules(e)...)
	}

	for _, r := range rules {
		if r.CHAP.User != "" && slices.Contains(r.Initiators, initiator) && f.State.Allowed(r.From).Has(from) {
			return cmp.Or(r.Host, initiator)
		}
	}

	return ""
}
