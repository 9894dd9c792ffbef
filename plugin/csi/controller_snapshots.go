package csi

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"sync"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// snapshot returns one snapshot of a volume. The error is api.ErrNotFound if there is none.
func (c *Controller) snapshot(ctx context.Context, volume, name string) (api.Snapshot, error) {
	if err := c.cluster.checkOwned(ctx, volume); err != nil {
		return api.Snapshot{}, err
	}
	// List by prefix, because the REST call for a single snapshot is slower: it asks all nodes for the snapshot's
	// space. The list is sorted by name, so an exact match comes first.
	all, err := callWithRetry(ctx, func(ctx context.Context) ([]api.Snapshot, error) {
		return c.cluster.Snapshots(ctx, volume, api.Page{Prefix: name, Limit: 1})
	})
	if err == nil && (len(all) == 0 || all[0].Name != name) {
		err = api.Errorf(api.ErrNotFound, "", "volume %s has no snapshot %s", volume, name)
	}
	if err != nil {
		return api.Snapshot{}, err
	}
	return all[0], nil
}

// snapshotsOf lists the snapshots of a volume.
func (c *Controller) snapshotsOf(ctx context.Context, volume string) ([]api.Snapshot, error) {
	return callWithRetry(ctx, func(ctx context.Context) ([]api.Snapshot, error) {
		return c.cluster.Snapshots(ctx, volume, api.Page{})
	})
}

// allSnapshots lists the snapshots of all volumes, sorted by their ids. The token of this driver may only ask for
// those of one volume at a time, so allSnapshots queries several volumes in parallel.
func (c *Controller) allSnapshots(ctx context.Context) ([]api.Snapshot, error) {
	volumes, err := c.volumes(ctx, api.Page{})
	if err != nil {
		return nil, err
	}
	const atOnce = 8
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex // guards all and failed
		all    []api.Snapshot
		failed error
		next   = make(chan string)
	)
	for range atOnce {
		wg.Go(func() {
			for name := range next {
				some, err := c.snapshotsOf(ctx, name)
				mu.Lock()
				if all = append(all, some...); err != nil && !errors.Is(err, api.ErrNotFound) {
					failed = err
				}
				mu.Unlock()
			}
		})
	}
	for _, v := range volumes {
		next <- v.Name
	}
	close(next)
	wg.Wait()
	slices.SortFunc(all, func(a, b api.Snapshot) int { return cmp.Compare(idOf(a), idOf(b)) })
	return all, failed
}

func idOf(s api.Snapshot) string { return snapshotID(s.Volume, s.Name) }

// toCSISnapshot converts a snapshot into its CSI form. ReadyToUse is always true, because a snapshot can be cloned as
// soon as it exists.
func toCSISnapshot(s api.Snapshot) *csi.Snapshot {
	return &csi.Snapshot{SnapshotId: idOf(s), SourceVolumeId: s.Volume, SizeBytes: s.Size,
		CreationTime: timestamppb.New(s.Time), ReadyToUse: true, GroupSnapshotId: s.Labels[groupLabel]}
}

// CreateSnapshot makes a snapshot of a volume. It is idempotent: if a snapshot of this name exists, it returns that
// one.
func (c *Controller) CreateSnapshot(ctx context.Context, r *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse,
	error) {
	switch {
	case r.GetName() == "":
		return nil, missingField("name")
	case r.GetSourceVolumeId() == "":
		return nil, missingField("source volume id")
	}
	labels, err := snapshotLabels(r.GetName(), r.GetParameters())
	if err != nil {
		return nil, err
	}
	name := storedName("", r.GetName())
	release, err := c.busy.tryLock(r.GetSourceVolumeId(), "snapshot "+name)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.snapshot(ctx, r.GetSourceVolumeId(), name)
	if errors.Is(err, api.ErrNotFound) {
		if err = c.checkNameFree(ctx, name); err == nil {
			s, err = c.takeSnapshot(ctx, r.GetSourceVolumeId(), name, labels)
		}
	}
	if err != nil {
		return nil, err
	}
	return &csi.CreateSnapshotResponse{Snapshot: toCSISnapshot(s)}, nil
}

// snapshotLabels returns the labels of a new snapshot. It accepts only the parameters that the orchestrator itself
// adds, because a VolumeSnapshotClass of this driver has no parameters.
func snapshotLabels(name string, parameters map[string]string) (map[string]string, error) {
	labels := map[string]string{nameLabel: name}
	for key := range parameters {
		if len(key) <= len(orchestratorPrefix) || key[:len(orchestratorPrefix)] != orchestratorPrefix {
			return nil, statusError(codes.InvalidArgument,
				"there is no parameter %q: a VolumeSnapshotClass of this driver has none",
				key)
		}
	}
	if given := parameters[orchestratorPrefix+"volumesnapshot/name"]; given != "" {
		labels[guestLabel] = parameters[orchestratorPrefix+"volumesnapshot/namespace"] + "/" + given
	}
	return labels, nil
}

// uuid matches the UUID in the names that Kubernetes generates. Such a name is unique, so checkNameFree need not search
// for it.
var uuid = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// checkNameFree returns an error if another volume has a snapshot of this name. In pmsApp a snapshot's name is unique
// only within its volume, but the orchestrator expects it to be unique among all volumes.
func (c *Controller) checkNameFree(ctx context.Context, name string) error {
	if uuid.MatchString(name) {
		return nil
	}
	all, err := c.allSnapshots(ctx)
	if err != nil {
		return err
	}
	for _, s := range all {
		if s.Name == name {
			return statusError(codes.AlreadyExists, "there is a snapshot %s already, of volume %s", name, s.Volume)
		}
	}
	return nil
}

// takeSnapshot creates a snapshot of a volume, and refuses shares. The caller has checked that the snapshot does not
// exist yet.
func (c *Controller) takeSnapshot(ctx context.Context, volume, name string, labels map[string]string) (api.Snapshot,
	error) {
	v, err := c.cluster.volume(ctx, volume)
	if err != nil {
		return api.Snapshot{}, err
	}
	if v.Share {
		return api.Snapshot{}, statusError(codes.InvalidArgument,
			"%s is for several nodes, and no new volume can be made from a "+
				"snapshot of it: /usr/share/doc/pmsapp/SNAPSHOTS.md has other ways", volume)
	}
	all, err := modifyVolume(ctx, c.cluster, volume, func(ctx context.Context) ([]api.Snapshot, error) {
		return c.cluster.CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{volume}, Name: name, Labels: labels})
	})
	if errors.Is(err, api.ErrConflict) {
		if s, e := c.snapshot(ctx, volume, name); e == nil { // an earlier attempt made it; its answer was lost
			return s, nil
		}
		return api.Snapshot{}, statusError(codes.ResourceExhausted, "%v", err)
	}
	if err != nil {
		return api.Snapshot{}, err
	}
	return all[0], nil
}

// DeleteSnapshot deletes a snapshot. Volumes that were made from it keep their content.
func (c *Controller) DeleteSnapshot(ctx context.Context, r *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse,
	error) {
	if r.GetSnapshotId() == "" {
		return nil, missingField("snapshot id")
	}
	volume, name, ok := parseSnapshot(r.GetSnapshotId())
	if !ok {
		return &csi.DeleteSnapshotResponse{}, nil
	}
	release, err := c.busy.tryLock(volume)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.snapshot(ctx, volume, name)
	if err == nil && s.Labels[groupLabel] != "" {
		return nil, statusError(codes.InvalidArgument, "%s belongs to the group %s: delete that one", r.GetSnapshotId(),
			s.Labels[groupLabel])
	}
	if err == nil {
		err = c.dropSnapshot(ctx, s)
	}
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		return nil, err
	}
	return &csi.DeleteSnapshotResponse{}, nil
}

// dropSnapshot deletes a snapshot by its id, so that a late call cannot hit a newer one of that name.
func (c *Controller) dropSnapshot(ctx context.Context, s api.Snapshot) error {
	_, err := modifyVolume(ctx, c.cluster, s.Volume, func(ctx context.Context) (none struct{}, err error) {
		return none, c.cluster.DeleteSnapshot(ctx, s.Volume, s.ID)
	})
	return err
}

// GetSnapshot returns the snapshot with the requested CSI id.
func (c *Controller) GetSnapshot(ctx context.Context, r *csi.GetSnapshotRequest) (*csi.GetSnapshotResponse, error) {
	if r.GetSnapshotId() == "" {
		return nil, missingField("snapshot id")
	}
	volume, name, ok := parseSnapshot(r.GetSnapshotId())
	if !ok {
		return nil, statusError(codes.NotFound, "there is no snapshot %q", r.GetSnapshotId())
	}
	s, err := c.snapshot(ctx, volume, name)
	if err != nil {
		return nil, err
	}
	return &csi.GetSnapshotResponse{Snapshot: toCSISnapshot(s)}, nil
}

// ListSnapshots lists snapshots, also those that people and schedules have made.
func (c *Controller) ListSnapshots(ctx context.Context, r *csi.ListSnapshotsRequest) (*csi.ListSnapshotsResponse,
	error) {
	p, err := readPage(r.GetStartingToken(), r.GetMaxEntries())
	if err != nil {
		return nil, err
	}
	all, err := c.chosenSnapshots(ctx, r.GetSourceVolumeId(), r.GetSnapshotId())
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(s api.Snapshot) bool { return p.after != "" && idOf(s) <= p.after })
	out := &csi.ListSnapshotsResponse{}
	all, out.NextToken = paginate(p, all, idOf)
	for _, s := range all {
		out.Entries = append(out.Entries, &csi.ListSnapshotsResponse_Entry{Snapshot: toCSISnapshot(s)})
	}
	return out, nil
}

// chosenSnapshots lists snapshots, sorted by their CSI ids. The parameter `of` restricts the list to the volume with
// that name, and the parameter id to one snapshot. An empty parameter does not restrict the list.
func (c *Controller) chosenSnapshots(ctx context.Context, of, id string) ([]api.Snapshot, error) {
	switch {
	case id != "":
		volume, name, ok := parseSnapshot(id)
		if !ok || of != "" && of != volume {
			return nil, nil
		}
		s, err := c.snapshot(ctx, volume, name)
		if err != nil {
			return nil, err
		}
		return []api.Snapshot{s}, nil
	case of != "":
		if err := c.cluster.checkOwned(ctx, of); err != nil {
			return nil, err
		}
		all, err := c.snapshotsOf(ctx, of)
		slices.SortFunc(all, func(a, b api.Snapshot) int { return cmp.Compare(idOf(a), idOf(b)) })
		return all, err
	}
	return c.allSnapshots(ctx)
}
