package csi

import (
	"context"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Controller creates and deletes volumes and snapshots, and controls which Kubernetes node may use a volume. It keeps
// no state of its own: all that it has to remember is in the labels of volumes and snapshots. Its methods are safe for
// concurrent use.
type Controller struct {
	csi.UnimplementedControllerServer
	cluster *clusterClient
	busy    volumeLocks
}

// NewController returns a controller for the cluster that c reaches.
func NewController(c API) *Controller { return &Controller{cluster: &clusterClient{API: c}} }

// ControllerGetCapabilities lists the optional calls that this driver has.
func (c *Controller) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (
	*csi.ControllerGetCapabilitiesResponse, error) {
	out := &csi.ControllerGetCapabilitiesResponse{}
	for _, t := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME,
		csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES_PUBLISHED_NODES,
		csi.ControllerServiceCapability_RPC_GET_CAPACITY,
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_LIST_SNAPSHOTS,
		csi.ControllerServiceCapability_RPC_GET_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_CLONE_VOLUME,
		csi.ControllerServiceCapability_RPC_EXPAND_VOLUME,
		csi.ControllerServiceCapability_RPC_GET_VOLUME_HEALTH,
	} {
		out.Capabilities = append(out.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: t}}})
	}
	return out, nil
}

// ValidateVolumeCapabilities reports whether a volume supports the requested access modes, access types and file
// systems.
func (c *Controller) ValidateVolumeCapabilities(ctx context.Context, r *csi.ValidateVolumeCapabilitiesRequest) (
	*csi.ValidateVolumeCapabilitiesResponse, error) {
	switch {
	case r.GetVolumeId() == "":
		return nil, missingField("volume id")
	case len(r.GetVolumeCapabilities()) == 0:
		return nil, missingField("volume capabilities")
	}
	v, err := c.cluster.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	for _, one := range r.GetVolumeCapabilities() {
		if err := checkCapability(v, one); err != nil {
			return &csi.ValidateVolumeCapabilitiesResponse{Message: err.Error()}, nil
		}
	}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: &csi.ValidateVolumeCapabilitiesResponse_Confirmed{
		VolumeContext: r.GetVolumeContext(), VolumeCapabilities: r.GetVolumeCapabilities(),
		Parameters: r.GetParameters()}}, nil
}

// GetCapacity returns the usable free space for volumes with the number of replicas that the StorageClass parameters
// request.
func (c *Controller) GetCapacity(ctx context.Context, r *csi.GetCapacityRequest) (*csi.GetCapacityResponse, error) {
	p, err := readParameters(r.GetParameters())
	if err != nil {
		return nil, err
	}
	space, err := c.cluster.capacity(ctx, p)
	if err != nil {
		return nil, err
	}
	// space.Free is 0 while any volume is in a full pool. A new volume may still fit into another pool, which
	// space.Largest reflects.
	return &csi.GetCapacityResponse{AvailableCapacity: max(space.Free, space.Largest, 0),
		MaximumVolumeSize: wrapperspb.Int64(maxSize), MinimumVolumeSize: wrapperspb.Int64(minSize)}, nil
}
