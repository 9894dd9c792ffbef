package serving

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/exports"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// ReserveMethod has the serving node execute a host's SCSI command.
const ReserveMethod cluster.Method[scsi.ForwardedCommand, ForwardResult] = "reserve"

// ReservationManager connects the SCSI persistent reservation commands of the LUs with the catalog, and with the node
// that serves the volume. Its methods are safe for concurrent use.
type ReservationManager struct {
	cluster      *cluster.Cluster
	Targets      *targets.Registry // set before the first command arrives
	virtual      bool              // whether the node's file names a virtual address
	catalogWatch catalogWatch      // of this node's copy of the catalog
	lastChanges  lastChanges       // changes that this copy may not have yet
	ended        endedServices     // services that this copy may still list, although they have ended

	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
}

func NewReservationManager(c *cluster.Cluster, virtual bool) *ReservationManager {
	r := &ReservationManager{cluster: c, virtual: virtual}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close cancels what is under way, and waits for it. All sessions must have ended before, since they could begin
// something new.
func (r *ReservationManager) Close() {
	r.cancel()
	r.work.Wait()
}

// Groups returns the target port groups of a volume. If this node's copy of the catalog is known to be out of date, it
// returns only this node's group, in the state standby. Outdated ALUA states of the other groups would make a host give
// up the path that works.
func (r *ReservationManager) Groups(v ids.Volume) []scsi.PortGroup {
	s := r.cluster.State()
	if r.ended.showsStaleServer(s, v) {
		return []scsi.PortGroup{{ID: s.Nodes[r.cluster.Self()].Group, Access: scsi.StandingBy}}
	}
	return targets.Groups(exports.Ports(s, r.virtual), s.Nodes[s.Leader].Group, exports.ActiveGroup(s, s.Volumes[v]),
		s.IsRelayed(v))
}

// forwardTimeout is how long another node may take to carry out a command about reservations. It is longer than the
// default of hold_timeout.
const forwardTimeout = 45 * time.Second

// ForwardResult is the response to a forwarded reservation command.
type ForwardResult struct {
	Served bool          `json:"Served"` // whether that node serves the volume; if not, nothing was done
	Answer scsi.Response `json:"Answer"`
}

// Forward implements scsi.ForwardFunc: it sends the command to the node that serves the volume, and passes the answer
// to done.
func (r *ReservationManager) Forward(q scsi.ForwardedCommand, done func(scsi.Response, bool, error)) (end func()) {
	ctx, cancel := context.WithTimeout(r.ctx, forwardTimeout)
	r.work.Go(func() {
		defer cancel()
		a, sent, err := r.sendToServer(ctx, q)
		if err == nil && !a.Served {
			sent, err = false, fmt.Errorf("the asked node does not serve the volume: %w", targets.ErrNotServed)
		}
		done(a.Answer, sent, err)
	})
	return cancel
}

// sendToServer sends a command to the node that serves the volume. If no node does, the leader is asked, because it
// holds the I/O. After an error, the result `sent` tells whether the command may have arrived.
func (r *ReservationManager) sendToServer(ctx context.Context, q scsi.ForwardedCommand) (a ForwardResult, sent bool,
	err error) {
	if to := otherServer(r.cluster.State(), r.cluster.Self(), q.Volume); !to.IsZero() {
		a, err = cluster.Call(ctx, r.cluster, to, ReserveMethod, q)
		return a, !isRefused(err), err
	}
	a, err = cluster.CallLeader(ctx, r.cluster, ReserveMethod, q)
	if errors.Is(err, cluster.ErrNotLeader) && q.DescribesUnit() {
		// This node has become the leader since the command was forwarded.
		a, err = r.HandleForwarded(ctx, r.cluster.Self(), q)
	}
	return a, !errors.Is(err, cluster.ErrNoLeader) && !errors.Is(err, cluster.ErrNotLeader), err
}

// otherServer returns the node to which a volume is delegated. It returns zero if the volume's server is the leader or
// the node self, or if no node serves the volume.
func otherServer(st *catalog.State, self ids.Node, v ids.Volume) ids.Node {
	if by := st.ServerOf(st.Volumes[v]); by != st.Leader && by != self {
		return by
	}
	return ids.Node{}
}

// isRefused reports whether a call has failed because no connection to the other node could be made.
func isRefused(err error) bool {
	var e *net.OpError
	return errors.As(err, &e) && e.Op == "dial"
}

// HandleForwarded executes a reservation command that another node has forwarded for a host.
func (r *ReservationManager) HandleForwarded(ctx context.Context, _ ids.Node, q scsi.ForwardedCommand) (ForwardResult,
	error) {
	type result struct {
		a   scsi.Response
		err error
	}
	got := make(chan result, 1)
	end, served, err := r.Targets.ExecuteForwarded(q, func(a scsi.Response, err error) { got <- result{a, err} })
	if err != nil || !served {
		return ForwardResult{}, err
	}
	defer end()
	select {
	case x := <-got:
		return ForwardResult{true, x.a}, x.err
	case <-ctx.Done():
		return ForwardResult{}, context.Cause(ctx)
	}
}

// CatalogChanged wakes the calls that wait for the catalog. It has to be called whenever this node's copy of the
// catalog has changed.
func (r *ReservationManager) CatalogChanged() { r.catalogWatch.changed() }

// AwaitService waits until this node's copy of the catalog says that it serves the volume: see awaitService.
func (r *ReservationManager) AwaitService(ctx context.Context, v catalog.Volume) error {
	return awaitService(ctx, &r.catalogWatch, r.cluster.State, v)
}
