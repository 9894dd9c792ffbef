package csi

import (
	"context"
	"errors"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// volumeSpec is the volume that a call of CreateVolume asks for.
type volumeSpec struct {
	name   string // in pmsApp
	share  bool
	near   string // the orchestrator's name of the node on which the volume is used first; empty: not known
	sizes  sizeRange
	source contentSource
	parameters
	labels map[string]string // their presence shows that the creation is complete
}

func (c *Controller) volumeSpecOf(ctx context.Context, r *csi.CreateVolumeRequest) (w volumeSpec, err error) {
	if r.GetName() == "" {
		return w, missingField("name")
	}
	prefix, err := c.cluster.prefix(ctx)
	if err != nil {
		return w, err
	}
	w.name, w.near = storedName(prefix, r.GetName()), preferredNode(r.GetAccessibilityRequirements())
	if w.share, err = wantsShare(r.GetVolumeCapabilities()); err != nil {
		return w, err
	}
	if w.sizes, err = readSizeRange(r.GetCapacityRange()); err != nil {
		return w, err
	}
	if w.parameters, err = readParameters(r.GetParameters()); err != nil {
		return w, err
	}
	w.labels = map[string]string{nameLabel: r.GetName()}
	if w.guest != "" {
		w.labels[guestLabel] = w.guest
	}
	if r.GetVolumeContentSource() == nil {
		return w, nil
	}
	if w.source, err = readSource(r.GetVolumeContentSource()); err != nil {
		return w, err
	}
	if w.share {
		return w, statusError(codes.InvalidArgument,
			"a volume for several nodes cannot be made from a snapshot or a clone: the driver "+
				"cannot clone shares")
	}
	w.labels[sourceLabel] = w.source.id
	return w, nil
}

// CreateVolume creates a volume, empty or with the content of a snapshot or of another volume. If an earlier call with
// the same name was interrupted, this call resumes the creation where the earlier one stopped.
func (c *Controller) CreateVolume(ctx context.Context, r *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	w, err := c.volumeSpecOf(ctx, r)
	if err != nil {
		return nil, err
	}
	release, err := c.busy.tryLock(w.name)
	if err != nil {
		return nil, err
	}
	defer release()
	v, err := c.cluster.volume(ctx, w.name)
	if errors.Is(err, api.ErrNotFound) {
		v, err = c.create(ctx, w)
	}
	if err != nil {
		return nil, err
	}
	if why := w.differsFrom(v); why != "" {
		return nil, statusError(codes.AlreadyExists, "there is a volume %s already, and %s", v.Name, why)
	}
	if v, err = c.finishCreate(ctx, w, v); err != nil {
		return nil, err
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{VolumeId: v.Name, CapacityBytes: v.Size,
		ContentSource: r.GetVolumeContentSource()}}, nil
}

// create creates a volume that does not exist. A clone has the size of its source at first, and no labels.
func (c *Controller) create(ctx context.Context, w volumeSpec) (v api.Volume, err error) {
	if w.source.id != "" {
		v, err = c.clone(ctx, w)
	} else {
		n := api.NewVolume{Name: w.name, Size: w.sizes.least, Replicas: w.replicas, Durability: w.durability,
			Labels: w.labels, PreferredNode: w.near, Class: w.class}
		if n.Size == 0 {
			n.Size = defaultSize
			if w.sizes.most > 0 {
				n.Size = min(n.Size, w.sizes.most/sizeStep*sizeStep)
			}
		}
		v, err = c.createEmpty(ctx, n, w.share)
		if n.PreferredNode != "" && errors.Is(err, api.ErrNotFound) {
			n.PreferredNode = "" // pmsApp has no node of this name
			v, err = c.createEmpty(ctx, n, w.share)
		}
	}
	if !errors.Is(err, api.ErrConflict) {
		return v, err
	}
	// An earlier attempt whose response was lost may have created the volume.
	if made, e := c.cluster.volume(ctx, w.name); !errors.Is(e, api.ErrNotFound) {
		return made, e
	}
	return v, statusError(codes.ResourceExhausted, "%v", err)
}

func (c *Controller) createEmpty(ctx context.Context, n api.NewVolume, share bool) (api.Volume, error) {
	return callWithRetry(ctx, func(ctx context.Context) (api.Volume, error) {
		if share {
			s, err := c.cluster.CreateShare(ctx, n)
			return s.Volume, err
		}
		return c.cluster.CreateVolume(ctx, n)
	})
}

// differsFrom says how the existing volume v, which has the requested name, differs from the request. It returns "" if
// v matches.
func (w volumeSpec) differsFrom(v api.Volume) string {
	name, complete := v.Labels[nameLabel]
	switch {
	case complete && name != w.labels[nameLabel]:
		return "it was made for " + name
	case v.Share != w.share:
		return "it is for another number of nodes"
	case complete && v.Labels[sourceLabel] != w.source.id, !complete && !w.source.isOf(v):
		return "its content comes from elsewhere"
	case complete && !w.sizes.has(v.Size), !complete && w.sizes.most > 0 && v.Size > w.sizes.most:
		return "it has another size"
	}
	return ""
}

// finishCreate grows a newly cloned volume to the requested size, and then sets its labels. Because the labels are set
// last, a volume that already has them is complete, and is returned unchanged.
func (c *Controller) finishCreate(ctx context.Context, w volumeSpec, v api.Volume) (api.Volume, error) {
	if _, complete := v.Labels[nameLabel]; complete {
		return v, nil
	}
	if v.Size < w.sizes.least {
		if _, err := modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (api.Volume, error) {
			return c.cluster.ResizeVolume(ctx, v.Name, api.NewSize{Size: w.sizes.least})
		}); err != nil {
			return v, noSpaceStatus(err)
		}
	}
	return callWithRetry(ctx, func(ctx context.Context) (api.Volume, error) {
		return c.cluster.SetLabels(ctx, v.Name, api.SetLabels{Labels: w.labels})
	})
}

// noSpaceStatus converts a refusal to create or enlarge a volume to the gRPC code that the CSI specification demands.
func noSpaceStatus(err error) error {
	if errors.Is(err, api.ErrConflict) {
		return statusError(codes.ResourceExhausted, "%v", err)
	}
	return err
}

// DeleteVolume moves a volume to pmsApp's trash, from which people can restore it for a while. It fails while the
// volume is published to a node. It also fails while the volume has snapshots that the orchestrator knows, because they
// would be deleted with it.
func (c *Controller) DeleteVolume(ctx context.Context, r *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if err := c.withVolumeIfExists(ctx, r.GetVolumeId(), func(v api.Volume) error {
		return c.delete(ctx,
			v)
	}); err != nil {
		return nil, err
	}
	return &csi.DeleteVolumeResponse{}, nil
}

func (c *Controller) delete(ctx context.Context, v api.Volume) error {
	if v.LUN != nil {
		return statusError(codes.FailedPrecondition, "%s is still published: %s may use it", v.Name, describeHolder(v))
	}
	all, err := c.snapshotsOf(ctx, v.Name)
	if err != nil {
		return err
	}
	for _, s := range all {
		if name, known := s.Labels[nameLabel]; known {
			return statusError(codes.FailedPrecondition,
				"%s has the snapshot %s, which would be deleted, too: delete it first",
				v.Name, name)
		}
	}
	_, err = modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (none struct{}, err error) {
		if v.Share {
			return none, c.cluster.DeleteShare(ctx, v.ID, false)
		}
		return none, c.cluster.DeleteVolume(ctx, v.ID, false)
	})
	return err
}

// ControllerExpandVolume makes a volume larger, also while it is in use. Afterwards its node has to enlarge the file
// system.
func (c *Controller) ControllerExpandVolume(ctx context.Context, r *csi.ControllerExpandVolumeRequest) (
	*csi.ControllerExpandVolumeResponse, error) {
	switch {
	case r.GetVolumeId() == "":
		return nil, missingField("volume id")
	case r.GetCapacityRange() == nil:
		return nil, missingField("capacity range")
	}
	s, err := readSizeRange(r.GetCapacityRange())
	if err != nil {
		return nil, err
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
	if v.Size < s.least {
		if v, err = modifyVolume(ctx, c.cluster, v.Name, func(ctx context.Context) (api.Volume, error) {
			return c.cluster.ResizeVolume(ctx, v.Name, api.NewSize{Size: s.least})
		}); err != nil {
			return nil, noSpaceStatus(err)
		}
	}
	if s.most > 0 && v.Size > s.most {
		return nil, statusError(codes.OutOfRange, "%s has %d bytes already, and volumes only become larger", v.Name,
			v.Size)
	}
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: v.Size, NodeExpansionRequired: !v.Share}, nil
}
