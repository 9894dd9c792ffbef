package csi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// API has the calls of pmsApp's REST interface that the driver makes. *api.Client implements it.
type API interface {
	Self(ctx context.Context) (api.Self, error)
	Capacity(ctx context.Context, replicas int) (api.Capacity, error)
	ClassCapacity(ctx context.Context, class string, replicas int) (api.Capacity, error)

	Volumes(ctx context.Context, p api.Page) ([]api.Volume, error)
	Volume(ctx context.Context, name string) (api.Volume, error)
	VolumeWithSessions(ctx context.Context, name string) (api.Volume, error)
	CreateVolume(ctx context.Context, v api.NewVolume) (api.Volume, error)
	CreateClone(ctx context.Context, c api.NewClone) (api.Volume, error)
	ResizeVolume(ctx context.Context, name string, s api.NewSize) (api.Volume, error)
	SetLabels(ctx context.Context, name string, l api.SetLabels) (api.Volume, error)
	DeleteVolume(ctx context.Context, name string, purge bool) error
	Export(ctx context.Context, l api.NewLUN) (api.LUN, error)
	Unexport(ctx context.Context, volume string) error
	SetUse(ctx context.Context, volume, use string) (api.Volume, error)
	HomeAddresses(ctx context.Context) (api.HomeAddresses, error)

	Snapshots(ctx context.Context, volume string, p api.Page) ([]api.Snapshot, error)
	CreateSnapshots(ctx context.Context, n api.NewSnapshot) ([]api.Snapshot, error)
	DeleteSnapshot(ctx context.Context, volume, name string) error

	Share(ctx context.Context, name string) (api.Share, error)
	CreateShare(ctx context.Context, v api.NewVolume) (api.Share, error)
	DeleteShare(ctx context.Context, name string, purge bool) error
	ExportShare(ctx context.Context, name string, r api.ShareRule) (api.Share, error)
	UnexportShare(ctx context.Context, name, client string) error
}

// These constants control the retries of REST calls that get no answer.
const (
	// attemptTimeout is how long the driver waits for one answer. If a pmsApp node dies, the connection to it may hang
	// for ever.
	attemptTimeout = 15 * time.Second
	// retryInterval is the time between two attempts.
	retryInterval = 300 * time.Millisecond
)

// clusterClient calls pmsApp's REST interface, and caches what does not change.
type clusterClient struct {
	API

	mu          sync.Mutex
	tokenPrefix string // the prefix of the token; empty: the cluster was not asked yet
}

// prefix returns the name prefix of all volumes that the driver may use. The API token determines it.
func (c *clusterClient) prefix(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tokenPrefix != "" {
		return c.tokenPrefix, nil
	}
	who, err := callWithRetry(ctx, c.Self)
	const make = "make one with pmsapp token add k8s --role plugin --prefix k8s-"
	switch {
	case err != nil:
		return "", err
	case who.Role != "plugin" || who.Prefix == "":
		return "", statusError(codes.PermissionDenied,
			"the token of this driver has the role %s, and needs the role plugin: %s",
			who.Role, make)
	case len(who.Prefix) > maxPrefix:
		return "", statusError(codes.PermissionDenied,
			"the prefix of this driver's token has %d characters, and may have %d: %s",
			len(who.Prefix), maxPrefix, make)
	}
	c.tokenPrefix = who.Prefix
	return c.tokenPrefix, nil
}

// capacity returns the space for the volumes of a StorageClass. If it names a class of pools, and the cluster's release
// has no classes, the error says so.
func (c *clusterClient) capacity(ctx context.Context, p parameters) (api.Capacity, error) {
	return callWithRetry(ctx, func(ctx context.Context) (api.Capacity, error) {
		if p.class == "" {
			return c.Capacity(ctx, p.replicas)
		}
		return c.ClassCapacity(ctx, p.class, p.replicas)
	})
}

// checkOwned returns api.ErrNotFound if a CSI volume id, which is the volume's name, lacks the name prefix of this
// driver's token.
func (c *clusterClient) checkOwned(ctx context.Context, id string) error {
	prefix, err := c.prefix(ctx)
	if err == nil && !strings.HasPrefix(id, prefix) {
		err = api.Errorf(api.ErrNotFound, "", "there is no volume %q: this driver's begin with %s", id, prefix)
	}
	return err
}

// volume returns the volume with an id that the orchestrator knows, or api.ErrNotFound.
func (c *clusterClient) volume(ctx context.Context, id string) (api.Volume, error) {
	if err := c.checkOwned(ctx, id); err != nil {
		return api.Volume{}, err
	}
	return callWithRetry(ctx, func(ctx context.Context) (api.Volume, error) { return c.Volume(ctx, id) })
}

// callWithRetry makes a call of the REST interface, and retries it while no leader responds. When ctx ends, it returns
// the last error.
func callWithRetry[T any](ctx context.Context, call func(context.Context) (T, error)) (T, error) {
	var last error
	for {
		one, cancel := context.WithTimeout(ctx, attemptTimeout)
		out, err := call(one)
		cancel()
		if err == nil || !isTemporary(err) {
			return out, err
		}
		if last == nil || ctx.Err() == nil { // keep the real error instead of the expiry of ctx
			last = err
		}
		if !sleep(ctx, retryInterval) {
			return out, last
		}
	}
}

// modifyVolume makes a REST call that changes a volume. After a failover, the new leader refuses such a call with
// ErrConflict until it serves the volume. So after this error, modifyVolume retries until the volume is served.
func modifyVolume[T any](ctx context.Context, c *clusterClient, volume string, call func(context.Context) (T,
	error)) (T, error) {
	return modifyVolumes(ctx, c, []string{volume}, call)
}

// modifyVolumes makes a REST call that changes several volumes, and retries it after ErrConflict until all of them are
// served. The error is final only if the volumes were known to be served before the attempt. A check after the attempt
// would race with the leader, which may begin to serve them right after it has refused the call.
func modifyVolumes[T any](ctx context.Context, c *clusterClient, volumes []string, call func(context.Context) (T,
	error)) (T,
	error) {
	for served := false; ; {
		out, err := callWithRetry(ctx, call)
		if served || !errors.Is(err, api.ErrConflict) {
			return out, err
		}
		served = true
		for _, name := range volumes {
			v, unknown := c.volume(ctx, name)
			if unknown != nil {
				return out, err
			}
			served = served && v.Served
		}
		if !served && !sleep(ctx, retryInterval) {
			return out, err
		}
	}
}

// sleep waits for the duration d. It returns false if ctx is done before then.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// isTemporary reports whether an error will go away by itself: no node answered, or none leads.
func isTemporary(err error) bool {
	var e *api.Error
	if !errors.As(err, &e) {
		return true
	}
	switch e.Status { // a proxy between the driver and the cluster may answer, too
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return errors.Is(err, api.ErrNoLeader)
}
