package volumes

import (
	"context"
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// extentsMethod asks the serving node which parts of a volume have data.
const extentsMethod cluster.Method[extentsRequest, []block.Extent] = "extents"

// This file is about volumes that another node than the leader serves. Only that node can read and trace them, so the
// leader asks it.

// extentDevice returns a served volume as a device that can report its allocated extents (block.Map), whichever node
// serves it.
func (b *Backend) extentDevice(ctx context.Context, v ids.Volume) (block.Device, error) {
	b.AwaitServed(ctx, v)
	m := b.Node.MirrorOf(v)
	if m == nil {
		return nil, controller.ErrNotServed
	}
	server, ok := b.RemoteServer(v)
	if !ok {
		return m, nil
	}
	return remoteExtentDevice{m, b.Log, func(q extentsRequest) ([]block.Extent, error) {
		q.Volume = v
		return cluster.Call(ctx, b.Cluster, server, extentsMethod, q)
	}}, nil
}

// remoteExtentDevice is a volume that another node serves, as a device that supports only queries for allocated extents
// (block.Map).
type remoteExtentDevice struct {
	controller.Mirror
	log   *slog.Logger
	query func(extentsRequest) ([]block.Extent, error)
}

// extentsRequest asks the node that serves a volume for the allocated extents in a range. The fields are those of a
// block.Map request.
type extentsRequest struct {
	Volume ids.Volume `json:"Volume"`
	Off    int64      `json:"Off"`
	Len    int64      `json:"Len"`
	Grain  int64      `json:"Grain"`
	Most   int64      `json:"Most"`
}

// Submit implements block.Device. It forwards a block.Map request to the serving node. Other requests are refused.
func (d remoteExtentDevice) Submit(r *block.Request) {
	if r.Op != block.Map {
		d.Mirror.Submit(r) // which refuses it
		return
	}
	panicguard.Go(d.log, func() error { // ends with the RPC, which has a timeout
		defer r.Done(r)
		r.Err = panicguard.ErrPanic // overwritten below, unless d.query panics
		r.Extents, r.Err = d.query(extentsRequest{Off: r.Off, Len: r.Len, Grain: r.Grain, Most: r.Most})
		return nil
	})
}

// handleExtents returns to another node the allocated extents in a range of a volume that this node serves.
func (b *Backend) handleExtents(ctx context.Context, q extentsRequest) ([]block.Extent, error) {
	m := b.Node.MirrorOf(q.Volume)
	if m == nil {
		return nil, lookup.ErrNotServer
	}
	return block.MapExtents(ctx, m, block.Request{Off: q.Off, Len: q.Len, Grain: q.Grain, Most: q.Most})
}
