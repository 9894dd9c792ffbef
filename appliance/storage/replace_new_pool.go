package storage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file inspects the disk or directory that is to replace a pool, and makes it a pool. If it belongs to another
// node, the leader does both by RPC.

// newPoolRequest is the request of the call new-pool, which checks whether a path could become a pool. With Add, the
// node also makes the pool. With Spare, it only returns the spareDiskIdentity of the path.
type newPoolRequest struct {
	Path  string `json:"Path"`
	Add   bool   `json:"Add"`
	Spare bool   `json:"Spare,omitempty"`
}

// newPoolResponse has what is at the path, or why the node refuses it.
type newPoolResponse struct {
	Found replica.PathInfo `json:"Found"`
	Disk  string           `json:"Disk,omitempty"` // the result of spareDiskIdentity
	Why   string           `json:"Why"`
	Hint  string           `json:"Hint"`
}

// newPoolTimeout is how long a node may take to look at a path, or to make a pool there.
const newPoolTimeout = 20 * time.Second

func (n replaceAdapter) Inspect(ctx context.Context, node catalog.Node, path string) (replica.PathInfo, error) {
	if checkPath(path) != nil {
		return replica.PathInfo{}, api.Errorf(api.ErrInvalid.In("by"), "", "by: %.200q is neither a pool of %s nor a "+
			"clean absolute path, as in /srv/pool2", path, node.Name)
	}
	a, err := n.callNewPool(ctx, node, newPoolRequest{Path: path})
	return a.Found, err
}

func (n replaceAdapter) AddPool(ctx context.Context, node catalog.Node, path string) error {
	a, err := n.callNewPool(ctx, node, newPoolRequest{Path: path, Add: true})
	if err == nil { // the plan that follows needs the pool's free space
		await.Within(ctx, 2*time.Second, func() bool {
			return slices.ContainsFunc(n.m.Space(ctx), func(s controller.Space) bool { return s.Pool == a.Found.Pool })
		})
	}
	return err
}

func (n replaceAdapter) callNewPool(ctx context.Context, node catalog.Node, q newPoolRequest) (newPoolResponse, error) {
	var a newPoolResponse
	var err error
	if node.ID == n.m.cfg.Cluster.Self() {
		a, err = n.m.handleNewPool(ctx, q)
	} else {
		reported, failed := calls.CallAll(ctx, n.m.cfg.Cluster, newPoolTimeout, []ids.Node{node.ID},
			callNewPool, q)
		a, err = reported[node.ID], failed[node.ID]
	}
	switch {
	case err != nil:
		return a, api.Errorf(api.ErrNoLeader, "repeat the command", "%s has not reported on %s: %v", node.Name,
			q.Path, err)
	case a.Why != "":
		return a, api.Errorf(api.ErrConflict.In("by"), a.Hint, "%s cannot be a pool of %s: %s", q.Path, node.Name,
			a.Why)
	}
	return a, nil
}

// handleNewPool handles the call new-pool. It does not wait for a disk that hangs.
func (m *Manager) handleNewPool(ctx context.Context, q newPoolRequest) (newPoolResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, newPoolTimeout)
	defer cancel()
	type result struct {
		found replica.PathInfo
		disk  string
		err   error
	}
	r, err := panicguard.RunDetached(ctx, func() (r result) {
		if q.Spare {
			r.disk, r.err = spareDiskIdentity(q.Path)
		} else {
			r.found, r.err = m.inspectOrAddPool(ctx, q)
		}
		return r
	})
	var reported *api.Error
	switch {
	case err != nil:
		return newPoolResponse{}, err
	case r.err == nil || errors.Is(r.err, api.ErrNoLeader):
		return newPoolResponse{Found: r.found, Disk: r.disk}, r.err
	case errors.As(r.err, &reported):
		return newPoolResponse{Why: reported.Message, Hint: reported.Hint}, nil
	case !errors.Is(r.err, replica.ErrNotEmpty) || replica.MayBePool(r.err):
		return newPoolResponse{Why: r.err.Error(), Hint: "name an empty directory or a blank device"}, nil
	}
	return newPoolResponse{Why: r.err.Error(), Hint: "name an empty directory or a blank device; " +
		"pmsapp pool format " + humanize.Word(q.Path) + " --wipe on that machine erases a device"}, nil
}

func (m *Manager) inspectOrAddPool(ctx context.Context, q newPoolRequest) (replica.PathInfo, error) {
	if q.Add {
		p, err := m.AddPool(ctx, "", api.NewPool{Path: q.Path})
		id, _ := ids.Parse(p.ID)
		return replica.PathInfo{Pool: ids.Pool(id)}, err
	}
	var found replica.PathInfo
	var err error
	await.Within(ctx, time.Second, func() bool { // the search for a missing pool opens devices for a moment
		found, err = m.cfg.Pools.Inspect(q.Path, m.knownPool)
		return !errors.Is(err, replica.ErrInUse)
	})
	if err == nil && !m.knownPool(found.Pool) {
		err = m.mayOpen(ctx, q.Path)
	}
	return found, cmp.Or(err, checkNotOnOwnLUN(m.cfg.Cluster.State(), q.Path, blockdev.Under("/", q.Path).LUNs()))
}
