package csi

import (
	"context"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// page is the part of a list that the orchestrator asks for.
type page struct {
	after string // the key of the last entry of the previous page; empty: the first page
	limit int    // how many entries at most; 0: all
}

// pageTokenPrefix is how a pagination token begins. The key of the last entry that was returned follows.
const pageTokenPrefix = "after:"

func readPage(token string, limit int32) (page, error) {
	if limit < 0 {
		return page{}, statusError(codes.InvalidArgument, "the number of entries is negative")
	}
	key, ok := strings.CutPrefix(token, pageTokenPrefix)
	if token != "" && !ok {
		return page{}, statusError(codes.Aborted, "%q does not continue a list of this driver: begin again", token)
	}
	return page{key, int(limit)}, nil
}

// paginate returns the entries of the page, and the token for the next page. The slice `all` must begin with the page's
// first entry. It need not contain the whole rest of the list: one entry beyond the page shows that another page
// follows.
func paginate[T any](p page, all []T, key func(T) string) (entries []T, next string) {
	if p.limit == 0 || len(all) <= p.limit {
		return all, ""
	}
	return all[:p.limit], pageTokenPrefix + key(all[p.limit-1])
}

// ListVolumes lists the volumes that this driver may use, and which nodes may use them.
func (c *Controller) ListVolumes(ctx context.Context, r *csi.ListVolumesRequest) (*csi.ListVolumesResponse, error) {
	p, err := readPage(r.GetStartingToken(), r.GetMaxEntries())
	if err != nil {
		return nil, err
	}
	q := api.Page{After: p.after}
	if p.limit > 0 {
		q.Limit = uint64(p.limit) + 1
	}
	all, err := c.volumes(ctx, q)
	if err != nil {
		return nil, err
	}
	out := &csi.ListVolumesResponse{}
	all, out.NextToken = paginate(p, all, func(v api.Volume) string { return v.Name })
	for _, v := range all {
		e := &csi.ListVolumesResponse_Entry{Volume: &csi.Volume{VolumeId: v.Name, CapacityBytes: v.Size},
			Status: &csi.ListVolumesResponse_VolumeStatus{}}
		// Do not report the node as published if the export's allowlist lacks the node's source address. Kubernetes
		// then publishes the volume again, which adds the address. In this way old exports get an allowlist.
		if n, ok := parseNode(v.Labels[nodeLabel]); ok && isPublishedTo(v, n) && hasCurrentSources(v.LUN, n) {
			e.Status.PublishedNodeIds = []string{n.String()}
		}
		out.Entries = append(out.Entries, e)
	}
	return out, nil
}

// volumes lists the volumes that this driver may use, or a page of them.
func (c *Controller) volumes(ctx context.Context, q api.Page) ([]api.Volume, error) {
	prefix, err := c.cluster.prefix(ctx)
	if err != nil {
		return nil, err
	}
	q.Prefix = prefix
	return callWithRetry(ctx, func(ctx context.Context) ([]api.Volume, error) { return c.cluster.Volumes(ctx, q) })
}
