package csi

import (
	"context"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// ControllerGetVolumeHealth reports a volume as degraded while a replica is missing or not in sync.
func (c *Controller) ControllerGetVolumeHealth(ctx context.Context, r *csi.ControllerGetVolumeHealthRequest) (
	*csi.ControllerGetVolumeHealthResponse, error) {
	if r.GetVolumeId() == "" {
		return nil, missingField("volume id")
	}

	v, err := c.cluster.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, err
	}

	health := &csi.VolumeHealth{VolumeId: r.GetVolumeId()}
	report := func(status csi.VolumeHealthErrorType, reason, message string) {
		health.HealthStatuses = append(health.HealthStatuses,
			&csi.VolumeHealth_VolumeHealthEntry{Status: status, Reason: reason, Message: message})
	}

	if !v.Served {
		report(csi.VolumeHealthErrorType_INACCESSIBLE, "NotServed", v.Reason)
	}
	if v.Missing() > 0 {
		report(csi.VolumeHealthErrorType_DEGRADED, "ReplicaMissing", v.DescribeMissing())
	}
	if slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.State != api.ReplicaInSync }) {
		report(csi.VolumeHealthErrorType_DEGRADED, "ReplicaOutOfSync", "A replica of "+v.Name+" is not in sync.")
	}

	return &csi.ControllerGetVolumeHealthResponse{VolumeHealth: health}, nil
}
