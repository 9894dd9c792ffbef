package csi

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// The controller tells the node service in the publish context how to reach a volume. These are the keys for a LUN and
// for a share.
const (
	portalKey = "portal" // the virtual address, as in 192.168.1.10:3260
	targetKey = "target" // the iSCSI name of the volume's target
	serialKey = "serial" // the serial number by which the node recognises the device
	ticketKey = "ticket" // the CHAP name and password for the login: see newTicket

	exportKey  = "export"  // the NFS export to mount, as in 192.168.1.10:/k8s-files
	optionsKey = "options" // the NFS mount options
)

// ControllerPublishVolume lets a node use a volume. A LUN is exported only to the iSCSI name and the IP address of that
// node. While it is published to one node, publishing it to another one fails.
func (c *Controller) ControllerPublishVolume(ctx context.Context, r *csi.ControllerPublishVolumeRequest) (
	*csi.ControllerPublishVolumeResponse, error) {
	switch {
	case r.GetVolumeId() == "":
		return nil, missingField("volume id")
	case r.GetNodeId() == "":
		return nil, missingField("node id")
	case r.GetVolumeCapability() == nil:
		return nil, missingField("volume capability")
	case r.GetReadonly():
		return nil, statusError(codes.InvalidArgument,
			"this driver makes volumes read-only on the node, and not before")
	}
	release, err := c.busy.tryLock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer release()
	v, err := c.cluster.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	n, ok := parseNode(r.GetNodeId())
	if !ok {
		return nil, statusError(codes.NotFound, "there is no node %q with this driver", r.GetNodeId())
	}
	if err := checkCapability(v, r.GetVolumeCapability()); err != nil {
		return nil, err
	}
	open := c.publishLUN
	if v.Share {
		open = c.publishShare
	}
	how, err := open(ctx, v, n)
	if err != nil {
		return nil, err
	}
	return &csi.ControllerPublishVolumeResponse{PublishContext: how}, nil
}

// publishLUN exports a volume to one Kubernetes node, and returns the publish context with which that node logs in.
func (c *Controller) publishLUN(ctx context.Context, v api.Volume, n NodeID) (map[string]string, error) {
	if n.Initiator == "" {
		return nil, statusError(codes.FailedPrecondition,
			"node %s has no iSCSI name: install open-iscsi there, and restart the "+
				"driver's pod on it", n.Name)
	}
	var err error
	if v.LUN == nil {
		if v, err = c.export(ctx, v.Name, n); err != nil {
			return nil, err
		}
	}
	if !isPublishedTo(v, n) {
		return nil, alreadyPublishedError(v, n)
	}
	if err := c.updateSources(ctx, v, n); err != nil {
		return nil, err
	}
	// Set the label last, because Kubernetes repeats the call until the label contains the node's id.
	if v, err = c.setLabel(ctx, v, nodeLabel, n.String()); err != nil {
		return nil, err
	}
	if !isPublishedTo(v, n) { // another CSI controller has unpublished the volume meanwhile
		return nil, alreadyPublishedError(v, n)
	}
	if len(v.LUN.Portals) == 0 {
		return nil, statusError(codes.Unavailable, "%s has no portal: the cluster needs a virtual address", v.Name)
	}
	how := map[string]string{portalKey: v.LUN.Portals[0], targetKey: v.LUN.Target, serialKey: v.ID,
		ticketKey: v.LUN.CHAPUser}
	addTimers(v.LUN, n.Initiator, how)
	c.addHomes(ctx, v, how)
	return how, nil
}

// export exports a volume to a Kubernetes node, unless a concurrent caller has exported it first. It returns the volume
// as it is afterwards.
func (c *Controller) export(ctx context.Context, name string, n NodeID) (api.Volume, error) {
	ticket := newTicket(n)
	_, refusal := modifyVolume(ctx, c.cluster, name, func(ctx context.Context) (api.LUN, error) {
		return c.cluster.Export(ctx, api.NewLUN{Volume: name, Initiators: []string{n.Initiator}, CHAPUser: ticket,
			CHAPSecret: ticket, Addresses: sourcesOf(n)})
	})
	if refusal != nil && !errors.Is(refusal, api.ErrConflict) {
		return api.Volume{}, refusal
	}
	v, err := c.cluster.volume(ctx, name)
	if err == nil && v.LUN == nil { // nobody else has exported it, so report the refusal
		err = refusal
	}
	return v, err
}

// alreadyPublishedError is the error for a node that wants a LUN which another node may use.
func alreadyPublishedError(v api.Volume, n NodeID) error {
	_, known := ownerOf(v)
	alone := known && len(v.LUN.Initiators) == 1
	if alone && isPublishedToName(v, n) {
		return statusError(codes.FailedPrecondition, "%s is still published to node %s by its former iSCSI name, %s. "+
			"Delete the pods on this node that use the volume. New ones get it by the present name, %s", v.Name,
			n.Name, v.LUN.Initiators[0], n.Initiator)
	}
	if alone && v.LUN.Initiators[0] == n.Initiator {
		return statusError(codes.FailedPrecondition,
			"%s is published to %s, and node %s has the same iSCSI name. Give each node a "+
				"name of its own in %s, as iscsi-iname makes it, and restart iscsid there", v.Name, describeHolder(v),
			n.Name,
			initiatorFile)
	}
	return statusError(codes.FailedPrecondition, "%s is published to %s, and only one node can use it", v.Name,
		describeHolder(v))
}

// describeHolder returns a text for error messages that says who may use a LUN.
func describeHolder(v api.Volume) string {
	if v.LUN == nil {
		return "nobody"
	}
	if name, known := ownerOf(v); known {
		return "node " + name + " (" + strings.Join(v.LUN.Initiators, ", ") + ")"
	}
	if len(v.LUN.Initiators) == 0 {
		return "every host in the network"
	}
	return strings.Join(v.LUN.Initiators, ", ") + " by hand"
}

// setLabel sets one label of a volume, and makes no API call if the label already has this value. An empty value
// removes the label.
func (c *Controller) setLabel(ctx context.Context, v api.Volume, name, value string) (api.Volume, error) {
	if v.Labels[name] == value {
		return v, nil
	}
	labels := maps.Clone(v.Labels)
	if labels == nil {
		labels = map[string]string{}
	}
	if labels[name] = value; value == "" {
		delete(labels, name)
	}
	return callWithRetry(ctx, func(ctx context.Context) (api.Volume, error) {
		return c.cluster.SetLabels(ctx, v.Name, api.SetLabels{Labels: labels})
	})
}

// ControllerUnpublishVolume revokes a Kubernetes node's access to a volume. If the request names no node, it revokes
// the access of all nodes. When it returns, the sessions of the node have ended, and nothing that it has sent can
// change the volume any more.
func (c *Controller) ControllerUnpublishVolume(ctx context.Context, r *csi.ControllerUnpublishVolumeRequest) (
	*csi.ControllerUnpublishVolumeResponse, error) {
	n, known := parseNode(r.GetNodeId())
	if err := c.withVolumeIfExists(ctx, r.GetVolumeId(), func(v api.Volume) error {
		switch {
		case r.GetNodeId() != "" && !known: // there is no such node, so it has no volume
		case v.Share:
			return c.unpublishShare(ctx, v, n)
		case v.LUN != nil && (!known || isPublishedToName(v, n)):
			return c.unpublishLUN(ctx, v)
		case v.LUN == nil && v.Labels[nodeLabel] != "": // an earlier call was interrupted
			_, err := c.setLabel(ctx, v, nodeLabel, "")
			return err
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return &csi.ControllerUnpublishVolumeResponse{}, nil
}

// withVolumeIfExists locks a volume and calls the function `take`, which unpublishes or deletes it. If there is no
// volume with this id, or it is gone already, there is nothing to do, and the call succeeds.
func (c *Controller) withVolumeIfExists(ctx context.Context, id string, take func(api.Volume) error) error {
	if id == "" {
		return missingField("volume id")
	}
	release, err := c.busy.tryLock(id)
	if err != nil {
		return err
	}
	defer release()
	v, err := c.cluster.volume(ctx, id)
	if err == nil {
		err = take(v)
	}
	if errors.Is(err, api.ErrNotFound) {
		return nil
	}
	return err
}

// unpublishLUN removes a volume's export. While this CSI controller waits for a lost response, another one may publish
// the volume to the next node, and a retry would then remove that new export. So before each attempt, unpublishLUN
// checks that the export still has the same ticket (CHAP name).
func (c *Controller) unpublishLUN(ctx context.Context, v api.Volume) error {
	same := func(l *api.LUN) bool { return l != nil && l.CHAPUser == v.LUN.CHAPUser }
	now, err := modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (api.Volume, error) {
		now, err := c.cluster.Volume(ctx, v.Name)
		if err != nil || !same(now.LUN) {
			return now, err
		}
		now.LUN = nil
		return now, c.cluster.Unexport(ctx, v.Name)
	})
	if err == nil && now.LUN == nil {
		_, err = c.setLabel(ctx, now, nodeLabel, "")
	}
	return err
}
