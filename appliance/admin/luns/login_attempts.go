package luns

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// AttemptsMethod asks a node from where initiators have recently tried to log in.
const AttemptsMethod cluster.Method[struct{}, map[string][]netip.Addr] = "login-attempts"

// ownAttempts includes the sessions, whose logins may be long ago.
func (b *Backend) ownAttempts() map[string][]netip.Addr {
	all := b.Targets.RecentAttempts()
	for _, s := range b.OwnSessions() {
		all[s.Initiator] = append(all[s.Initiator], s.Address().Unmap().WithZone(""))
	}

	return all
}

// recentAttempts asks all nodes, because each path of a host may end at another one. A silent node is left out.
func (b *Backend) recentAttempts(ctx context.Context) map[string][]netip.Addr {
	reported, _ := calls.CallStorageNodes(ctx, b.Cluster, time.Second, AttemptsMethod)
	reported[b.Cluster.Self()] = b.ownAttempts()

	all := map[string][]netip.Addr{}
	for _, ofNode := range reported {
		for initiator, addresses := range ofNode {
			all[initiator] = append(all[initiator], addresses...)
		}
	}

	return all
}

// LoginAttempts lists from where initiators have recently tried to log in, sorted by name.
func (b *Backend) LoginAttempts(ctx context.Context) ([]api.LoginAttempts, error) {
	attempts, all := b.recentAttempts(ctx), []api.LoginAttempts{}
	for _, name := range slices.Sorted(maps.Keys(attempts)) {
		all = append(all, api.LoginAttempts{Initiator: name, Addresses: addressesTried(attempts, name)})
	}

	return all, nil
}

// addressesTried returns the addresses of some initiators, in order and each once.
func addressesTried(attempts map[string][]netip.Addr, initiators ...string) (texts []string) {
	var all []netip.Addr
	for _, name := range initiators {
		all = append(all, attempts[name]...)
	}

	slices.SortFunc(all, netip.Addr.Compare)
	for _, a := range slices.Compact(all) {
		texts = append(texts, a.String())
	}

	return texts[:min(len(texts), catalog.MaxSources)]
}

// WithProposals completes each harm that admits initiators by their names alone with what would protect them.
func (b *Backend) WithProposals(ctx context.Context, all []api.Harm) []api.Harm {
	hasNames := func(h api.Harm) bool { return len(h.Initiators) > 0 }
	if api.Accepts(ctx, api.WidensAccess) || !slices.ContainsFunc(all, hasNames) {
		return all
	}

	attempts := b.recentAttempts(ctx)
	for i, h := range all {
		if hasNames(h) {
			all[i].Addresses = addressesTried(attempts, h.Initiators...)
			all[i].Text += ": " + proposal(b.Cluster.State(), all[i])
		}
	}

	return all
}

func proposal(st *catalog.State, h api.Harm) string {
	mayNameHost := len(h.Hosts) == 0 && st.MayWrite(catalog.ExportHostsSince) == nil

	for _, initiator := range h.Initiators {
		if host := st.HostOf(initiator); host != "" && mayNameHost {
			return fmt.Sprintf("%s is the host %s, so give the volume to that host (--host %[2]s)", initiator, host)
		}
	}

	if len(h.Addresses) == 0 {
		return "name its address on each path (--address), or set CHAP (--chap-user)"
	}

	return fmt.Sprintf("if its recent logins were its own, admit their addresses (--address %s), or set CHAP "+
		"(--chap-user)", strings.Join(h.Addresses, " --address "))
}

// HarmsOfNewExport returns the harms of the export that a volume is to get after its creation.
func (b *Backend) HarmsOfNewExport(ctx context.Context, volume string, e catalog.Export) []api.Harm {
	return b.WithProposals(ctx, harms.OfNewExport(b.Cluster.State(), volume, e))
}
