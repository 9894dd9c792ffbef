package csi

import (
	"context"
	"errors"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// contentSource is where the content of a new volume comes from. An empty volume has the zero value.
type contentSource struct {
	id       string // as the orchestrator knows it
	volume   string
	snapshot string // empty: the current content of the volume
}

func readSource(s *csi.VolumeContentSource) (contentSource, error) {
	if of := s.GetVolume(); of != nil {
		return contentSource{id: of.GetVolumeId(), volume: of.GetVolumeId()}, nil
	}
	id := s.GetSnapshot().GetSnapshotId()
	if id == "" {
		return contentSource{}, missingField("source in the volume's content source")
	}
	volume, snapshot, ok := parseSnapshot(id)
	if !ok {
		return contentSource{}, statusError(codes.NotFound, "there is no snapshot %q", id)
	}
	return contentSource{id, volume, snapshot}, nil
}

// isOf reports whether the volume v was cloned from this content source. For an empty content source, it reports
// whether v is not a clone. It is for volumes whose creation is incomplete, and which therefore lack the label
// sourceLabel.
func (s contentSource) isOf(v api.Volume) bool {
	if s.id == "" || v.Source == nil {
		return s.id == "" && v.Source == nil
	}
	return v.Source.Volume == s.volume && (s.snapshot == "" || v.Source.Snapshot == s.snapshot)
}

// clone creates a volume with the content of the source. It is a copy-on-write clone, so it is ready at once.
func (c *Controller) clone(ctx context.Context, w volumeSpec) (api.Volume, error) {
	of, err := c.cluster.volume(ctx, w.source.volume)
	if err != nil {
		return of, err
	}
	if of.Share {
		return of, statusError(codes.InvalidArgument, "%s is a share, which the driver cannot clone", of.Name)
	}
	size := of.Size
	if w.source.snapshot != "" {
		s, err := c.snapshot(ctx, w.source.volume, w.source.snapshot)
		if err != nil {
			return of, err
		}
		size = s.Size
	}
	if w.sizes.least > 0 && w.sizes.least < size || w.sizes.most > 0 && w.sizes.most < size {
		return of, statusError(codes.OutOfRange, "%s has %d bytes, and a volume with its content cannot be smaller",
			w.source.id, size)
	}
	return modifyVolume(ctx, c.cluster, of.Name, func(ctx context.Context) (api.Volume, error) {
		n := api.NewClone{Source: of.Name, Snapshot: w.source.snapshot, Name: w.name, Replicas: w.replicas,
			Durability: w.durability, Class: w.class}
		if !of.Share {
			n.PreferredNode = w.near
		}
		v, err := c.cluster.CreateClone(ctx, n)
		if n.PreferredNode != "" && errors.Is(err, api.ErrNotFound) { // pmsApp has no node of this name
			n.PreferredNode = ""
			v, err = c.cluster.CreateClone(ctx, n)
		}
		if errors.Is(err, api.ErrConflict) {
			if made, e := c.cluster.volume(ctx, w.name); e == nil { // an earlier attempt made it; its answer was lost
				return made, nil
			}
		}
		return v, err
	})
}
