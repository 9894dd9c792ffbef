package lookup

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// MoveLimit is how long a call waits for a volume that is moving to another server.
const MoveLimit = 5 * time.Second

// AwaitServed waits up to 5 s until a volume is served. So an admin can use a new volume at once, and a change right
// after a failover does not fail just because the new leader has not opened the volume yet.
func (f Finder) AwaitServed(ctx context.Context, id ids.Volume) {
	await.Within(ctx, 5*time.Second, func() bool { return f.Controller.VolumeStatus(id).State == controller.Serving })
}

// ServedVolumeNamed finds a volume by its name or id, and waits up to 5 s until it is served. If the wait times out, it
// returns the volume without an error.
func (f Finder) ServedVolumeNamed(ctx context.Context, name string) (catalog.Volume, error) {
	v, err := f.VolumeNamed(name)
	if err != nil {
		return v, err
	}
	return f.WhenServed(ctx, v), nil
}

// WhenServed waits up to 5 s until a volume is served, and returns the volume's newest record from the catalog.
func (f Finder) WhenServed(ctx context.Context, v catalog.Volume) catalog.Volume {
	f.AwaitServed(ctx, v.ID)
	if now, there := f.Cluster.State().Volumes[v.ID]; there {
		return now
	}
	return v
}

// closeLimit is how long a call waits until a volume whose mirror was closed has been examined again.
const closeLimit = 15 * time.Second

// CloseIfUnreachable prepares a volume for being given up. If its mirror is open although no in-sync replica is in
// reach, it closes the mirror, and waits until the leader has examined the volume again. Otherwise it does nothing.
func (f Finder) CloseIfUnreachable(ctx context.Context, id ids.Volume) {
	if f.Controller.CloseUnreachable(ctx, id) != nil {
		return
	}

	await.Within(ctx, closeLimit, func() bool { return f.Controller.VolumeStatus(id).State != controller.TakingOver })
}

// serverOf returns the node that serves a volume, or zero if no node does.
func (f Finder) serverOf(v ids.Volume) ids.Node {
	st := f.Cluster.State()
	return st.ServerOf(st.Volumes[v])
}

// RemoteServer returns the node that serves a volume, if that is not this node.
func (f Finder) RemoteServer(v ids.Volume) (server ids.Node, ok bool) {
	n := f.serverOf(v)
	return n, !n.IsZero() && n != f.Cluster.Self()
}

// AwaitServer waits until node n serves the volume v, or until the timeout in the parameter limit has passed.
func (f Finder) AwaitServer(ctx context.Context, v ids.Volume, n ids.Node, limit time.Duration) {
	await.Within(ctx, limit, func() bool { return f.serverOf(v) == n })
}

// WithdrawHint returns a hint for error messages: `pmsapp volume force-unexport` ends the exports of an unavailable
// volume. It returns "" if the volume has been served in the present epoch.
func WithdrawHint(st *catalog.State, v catalog.Volume) string {
	if v.LastServed == st.Epoch {
		return ""
	}
	return fmt.Sprintf("it is unavailable; if what it waits for never comes back: "+
		"pmsapp volume force-unexport %s first", v.Name)
}
