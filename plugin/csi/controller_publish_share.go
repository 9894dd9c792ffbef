package csi

import (
	"context"
	"errors"
	"net"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// publishShare adds an export rule that lets a Kubernetes node mount a share. The rule does not squash root, because
// Kubernetes, as root, changes the owner of files to the container's user.
//
// Kubernetes repeats this call every minute, because ListVolumes does not report to which nodes a share is published.
// So the rule is written only if the node does not have it yet.
func (c *Controller) publishShare(ctx context.Context, v api.Volume, n NodeID) (map[string]string, error) {
	if net.ParseIP(n.Address) == nil {
		return nil, statusError(codes.FailedPrecondition,
			"node %s has not reported its address: restart the driver's pod on it",
			n.Name)
	}
	s, err := callWithRetry(ctx, func(ctx context.Context) (api.Share, error) { return c.cluster.Share(ctx, v.Name) })
	if err == nil && !mayMount(s, n) {
		s, err = modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (api.Share, error) {
			return c.cluster.ExportShare(ctx, v.Name, api.ShareRule{Client: n.Address, Squash: "none"})
		})
	}
	if err != nil {
		return nil, err
	}
	after, unused := parseClients(v.Labels[clientsLabel]).with(n)
	if err := c.setClients(ctx, v, after, unused); err != nil {
		return nil, err
	}
	if len(s.Servers) == 0 {
		return nil, statusError(codes.Unavailable,
			"no node of the cluster serves shares: /usr/share/doc/pmsapp/SHARES.md says how to turn them on")
	}
	at := s.Servers[0]
	return map[string]string{exportKey: at.MountSource(s.Path), optionsKey: at.MountOptions()}, nil
}

// mayMount reports whether a share has the rule that publishShare makes for a node.
func mayMount(s api.Share, n NodeID) bool {
	node, err := api.ParseClients(n.Address)
	return err == nil && slices.ContainsFunc(s.Rules, func(r api.ShareRule) bool {
		clients, err := api.ParseClients(r.Client)
		return err == nil && clients == node && r.Squash == "none" && !r.ReadOnly
	})
}

// unpublishShare revokes a node's access to a share or, if n has no name, that of all nodes.
func (c *Controller) unpublishShare(ctx context.Context, v api.Volume, n NodeID) error {
	if n.Name == "" {
		return c.setClients(ctx, v, shareClients{}, []string{""}) // the empty client stands for all rules
	}
	after, unused := parseClients(v.Labels[clientsLabel]).without(n)
	return c.setClients(ctx, v, after, unused)
}

// setClients removes the share's export rules for the addresses in the parameter `unused`, and then stores the
// parameter `now` in the label clientsLabel. With this order, an interrupted call leaves no rule behind that the label
// does not list.
func (c *Controller) setClients(ctx context.Context, v api.Volume, now shareClients, unused []string) error {
	for _, address := range unused {
		_, err := modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (none struct{}, err error) {
			return none, c.cluster.UnexportShare(ctx, v.Name, address)
		})
		if err != nil && !errors.Is(err, api.ErrNotFound) {
			return err
		}
	}
	_, err := c.setLabel(ctx, v, clientsLabel, now.String())
	// ErrInvalid means that the volume's note and other labels leave no space for this label. Ignore the error, so that
	// pods can still start.
	if errors.Is(err, api.ErrInvalid) {
		return nil
	}
	return err
}
