package csi

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// sourcesOf returns the allowlist of source addresses for an export to the Kubernetes node n. The result is nil if the
// node has no valid address.
func sourcesOf(n NodeID) api.Addresses {
	if net.ParseIP(n.Address) == nil {
		return nil
	}
	return api.Addresses{n.Address}
}

// hasCurrentSources reports whether an export's allowlist of source addresses needs no update for the node n. No update
// is needed if the list covers the node's address, even if an admin has added other addresses. The result is also true
// for an export without a ticket (CHAP name), because updateSources needs the ticket to change an export safely.
func hasCurrentSources(l *api.LUN, n NodeID) bool {
	node := net.ParseIP(n.Address)
	return l.CHAPUser == "" || node == nil || slices.ContainsFunc(l.Addresses, func(entry string) bool {
		allowed, err := api.ParseClients(entry)
		own, _ := api.ParseClients(n.Address) // cannot fail: n.Address is a valid IP address
		return err == nil && allowed.Contains(own.Addr())
	})
}

// updateSources sets the allowlist of a volume's export to the present address of the Kubernetes node n.
//
// The REST call is a compare-and-swap on the ticket: it passes the ticket as the CHAP name, without a password, and
// pmsApp refuses that unless the export still has this ticket. So a delayed call cannot take the volume from another
// node to which it was published meanwhile.
func (c *Controller) updateSources(ctx context.Context, v api.Volume, n NodeID) error {
	if hasCurrentSources(v.LUN, n) {
		return nil
	}
	// An export that an earlier release has made is unrestricted, and its pods may come from another address than the
	// reported one. So it stays unrestricted until a session comes from the reported address.
	wasOpen := len(v.LUN.Addresses) == 0
	if wasOpen {
		if is, err := c.cluster.isUsedFrom(ctx, v.Name, n.Address); !is {
			return err
		}
	}
	_, err := modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (api.LUN, error) {
		return c.cluster.Export(ctx, api.NewLUN{Volume: v.Name, Change: true, Initiators: v.LUN.Initiators,
			CHAPUser: v.LUN.CHAPUser, Paths: v.LUN.Paths, Addresses: sourcesOf(n), UnlessInUse: wasOpen})
	})
	if wasOpen && errors.Is(err, api.ErrConflict) {
		return nil
	}
	return err
}

// isUsedFrom reports whether a volume has a session from an address.
func (c *clusterClient) isUsedFrom(ctx context.Context, volume, address string) (bool, error) {
	v, err := callWithRetry(ctx, func(ctx context.Context) (api.Volume, error) {
		return c.VolumeWithSessions(ctx,
			volume)
	})
	from, _ := netip.ParseAddr(address) // the result is not valid after an error
	return slices.ContainsFunc(v.Sessions, func(s api.Session) bool {
		return from.IsValid() && s.Address().Unmap() == from.Unmap()
	}), err
}
