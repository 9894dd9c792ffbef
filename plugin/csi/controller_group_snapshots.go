package csi

import (
	"context"
	"errors"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// groupController makes snapshots of several volumes at one instant. The snapshots have the same name, which is also
// the id of the group.
type groupController struct {
	csi.UnimplementedGroupControllerServer
	*Controller
}

func (groupController) GroupControllerGetCapabilities(context.Context, *csi.GroupControllerGetCapabilitiesRequest) (
	*csi.GroupControllerGetCapabilitiesResponse, error) {
	return &csi.GroupControllerGetCapabilitiesResponse{Capabilities: []*csi.GroupControllerServiceCapability{{
		Type: &csi.GroupControllerServiceCapability_Rpc{Rpc: &csi.GroupControllerServiceCapability_RPC{
			Type: csi.GroupControllerServiceCapability_RPC_CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT}}}}}, nil
}

// toCSIGroupSnapshot converts the snapshots of a group into a CSI VolumeGroupSnapshot. There must be at least one
// snapshot.
func toCSIGroupSnapshot(id string, all []api.Snapshot) *csi.VolumeGroupSnapshot {
	out := &csi.VolumeGroupSnapshot{GroupSnapshotId: id, CreationTime: timestamppb.New(all[0].Time), ReadyToUse: true}
	for _, s := range all {
		out.Snapshots = append(out.Snapshots, toCSISnapshot(s))
	}
	return out
}

// CreateVolumeGroupSnapshot makes a snapshot of each volume, all at the same instant. It is idempotent: if the group
// exists, it returns that group.
func (g groupController) CreateVolumeGroupSnapshot(ctx context.Context, r *csi.CreateVolumeGroupSnapshotRequest) (
	*csi.CreateVolumeGroupSnapshotResponse, error) {
	volumes := slices.Compact(slices.Sorted(slices.Values(r.GetSourceVolumeIds())))
	switch {
	case r.GetName() == "":
		return nil, missingField("name")
	case len(volumes) == 0:
		return nil, missingField("source volume ids")
	}
	labels, err := snapshotLabels(r.GetName(), r.GetParameters())
	if err != nil {
		return nil, err
	}
	id := storedName("", r.GetName())
	labels[groupLabel] = id
	release, err := g.busy.tryLock(append(volumes, "snapshot "+id)...)
	if err != nil {
		return nil, err
	}
	defer release()
	all, err := g.existing(ctx, id, volumes)
	if err == nil && len(all) == 0 {
		all, err = g.takeSnapshots(ctx, api.NewSnapshot{Volumes: volumes, Name: id, Labels: labels})
	}
	if err != nil {
		return nil, err
	}
	return &csi.CreateVolumeGroupSnapshotResponse{GroupSnapshot: toCSIGroupSnapshot(id, all)}, nil
}

// existing returns the snapshots that the group with this id has of the given volumes. The result is empty if the group
// does not exist yet. The error is AlreadyExists if the id is in use for another set of volumes.
func (g groupController) existing(ctx context.Context, id string, volumes []string) ([]api.Snapshot, error) {
	var all []api.Snapshot
	for _, v := range volumes {
		s, err := g.snapshot(ctx, v, id)
		if errors.Is(err, api.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return nil, g.checkNameFree(ctx, id)
	}
	if len(all) < len(volumes) || slices.ContainsFunc(all,
		func(s api.Snapshot) bool { return s.Group != all[0].Group }) {
		return nil, statusError(codes.AlreadyExists, "there is a snapshot %s already, of other volumes", id)
	}
	return all, nil
}

func (g groupController) takeSnapshots(ctx context.Context, n api.NewSnapshot) ([]api.Snapshot, error) {
	for _, name := range n.Volumes {
		v, err := g.cluster.volume(ctx, name)
		if err != nil {
			return nil, err
		}
		if v.Share {
			return nil, statusError(codes.FailedPrecondition,
				"%s is for several nodes, and no new volume can be made from a snapshot "+
					"of it: take it out of the group", name)
		}
	}
	all, err := modifyVolumes(ctx, g.cluster, n.Volumes, func(ctx context.Context) ([]api.Snapshot, error) {
		return g.cluster.CreateSnapshots(ctx, n)
	})
	if errors.Is(err, api.ErrConflict) {
		if made, e := g.existing(ctx, n.Name, n.Volumes); e == nil && len(made) > 0 { // the first answer was lost
			return made, nil
		}
		return nil, statusError(codes.ResourceExhausted, "%v", err)
	}
	return all, err
}

// members returns the snapshots of a group. If ids is not empty, it looks up only those snapshots, and returns an error
// if one belongs to another group.
func (g groupController) members(ctx context.Context, group string, ids []string) ([]api.Snapshot, error) {
	if len(ids) == 0 {
		all, err := g.allSnapshots(ctx)
		return slices.DeleteFunc(all, func(s api.Snapshot) bool { return s.Labels[groupLabel] != group }), err
	}
	var all []api.Snapshot
	for _, id := range ids {
		volume, name, ok := parseSnapshot(id)
		if !ok {
			continue
		}
		s, err := g.snapshot(ctx, volume, name)
		switch {
		case errors.Is(err, api.ErrNotFound):
		case err != nil:
			return nil, err
		case s.Labels[groupLabel] != group:
			return nil, statusError(codes.InvalidArgument, "%s does not belong to the group %s", id, group)
		default:
			all = append(all, s)
		}
	}
	return all, nil
}

// DeleteVolumeGroupSnapshot deletes all snapshots of a group.
func (g groupController) DeleteVolumeGroupSnapshot(ctx context.Context, r *csi.DeleteVolumeGroupSnapshotRequest) (
	*csi.DeleteVolumeGroupSnapshotResponse, error) {
	if r.GetGroupSnapshotId() == "" {
		return nil, missingField("group snapshot id")
	}
	all, err := g.members(ctx, r.GetGroupSnapshotId(), r.GetSnapshotIds())
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		if err := g.dropSnapshot(ctx, s); err != nil && !errors.Is(err, api.ErrNotFound) {
			return nil, err
		}
	}
	return &csi.DeleteVolumeGroupSnapshotResponse{}, nil
}

// GetVolumeGroupSnapshot returns a group snapshot with its member snapshots, or the error NotFound.
func (g groupController) GetVolumeGroupSnapshot(ctx context.Context, r *csi.GetVolumeGroupSnapshotRequest) (
	*csi.GetVolumeGroupSnapshotResponse, error) {
	if r.GetGroupSnapshotId() == "" {
		return nil, missingField("group snapshot id")
	}
	all, err := g.members(ctx, r.GetGroupSnapshotId(), r.GetSnapshotIds())
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, statusError(codes.NotFound, "there is no group of snapshots %q", r.GetGroupSnapshotId())
	}
	return &csi.GetVolumeGroupSnapshotResponse{GroupSnapshot: toCSIGroupSnapshot(r.GetGroupSnapshotId(), all)}, nil
}
