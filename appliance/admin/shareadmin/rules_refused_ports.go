package shareadmin

import (
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/nfs"
)

// PortWarnings returns a warning for each share that has refused clients for their source port, and still would.
func PortWarnings(st *catalog.State, refusals []nfs.PortRefusal) (all []warning.Warning) {
	if len(refusals) == 0 {
		return nil
	}

	for v := range st.VisibleVolumes() {
		var a warning.RefusedClients

		for _, r := range refusals {
			if r.Share != v.ID {
				continue
			}

			if rule := ruleOf(st.Shares[v.ID].Rules, r.Client); rule.Secure {
				a.Clients = append(a.Clients, r.Client.String())
				a.Rule = rule.Clients.String()
			}
		}

		if len(a.Clients) > 0 {
			all = append(all, warning.MountRefused.About(warning.Volume(v.Name), a))
		}
	}

	return all
}

// ruleOf returns the most specific rule for a client, or the zero value if there is none.
func ruleOf(rules []catalog.ShareRule, client netip.Addr) (found catalog.ShareRule) {
	for _, r := range rules {
		if r.Clients.Contains(client) && r.Clients.Bits() > found.Clients.Bits() {
			found = r
		}
	}

	return found
}
