package bootstrap

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// ProbeJoin tests the network between this machine and the running nodes, in both directions. The token stays valid.
// Faults of the configuration or of the token give an empty result, because Join reports them.
func ProbeJoin(ctx context.Context, cfg config.Config, how cluster.JoinOptions) []cluster.BlockedPort {
	own, err := ownaddress.Advertise(cfg)
	if err != nil {
		return nil
	}

	node := catalog.Node{Name: cfg.Name, Witness: how.Witness, Address: own.Cluster, PeerPortal: own.Peers,
		Links: cfg.Address.Links}

	return cluster.ProbeJoin(ctx, how.Token, node)
}

// ExplainBlocked returns a sentence for each address that cannot be reached, and then what to do. It returns "" if
// nothing is blocked.
func ExplainBlocked(blocked []cluster.BlockedPort) string {
	if len(blocked) == 0 {
		return ""
	}

	var targets []string
	callers := map[string][]string{}

	for _, b := range blocked {
		address, _ := netip.ParseAddrPort(b.Address)
		target := fmt.Sprintf("%s at %s, %s port %d", b.To, address.Addr(), strings.ToUpper(b.Protocol), address.Port())

		if !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
		callers[target] = append(callers[target], b.From)
	}

	var text strings.Builder
	for _, target := range targets {
		fmt.Fprintf(&text, "%s cannot reach %s. ", humanize.Names(callers[target]), target)
	}

	return text.String() + "Open these ports in the firewalls. Nodes must reach each other's own addresses, so NAT " +
		"does not work: give a container the host's network, and connect a distant machine by a VPN."
}
