package extensions

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/cluster"
)

// wasFencedMethod asks a node whether any leader has reached it since its start.
const wasFencedMethod cluster.Method[struct{}, bool] = "was-fenced"

// standbySite has what the standby needs of this site as a whole.
type standbySite struct {
	cluster   *cluster.Cluster
	backup    *backup.Calls // restores the settings of a site
	wasFenced func() bool
}

// Register implements subject.Subject.
func (a standbySite) Register(r *subject.Registry) {
	r.AddRPC(calls.BindReport(wasFencedMethod, a.wasFenced))
}

func (a standbySite) IsSiteRunning(ctx context.Context) bool {
	wasFenced, _ := calls.CallStorageNodes(ctx, a.cluster, 4*time.Second, wasFencedMethod)
	return slices.Contains(slices.Collect(maps.Values(wasFenced)), true)
}

func (a standbySite) RestoreSite(ctx context.Context, request string, s site.Site) (site.Outcome, error) {
	return a.backup.RestoreSettings(ctx, request, s)
}

func (a standbySite) Token(secret [32]byte) (string, error) {
	ca, err := a.cluster.CA()
	if err != nil {
		return "", err
	}
	return api.AccessToken(ca, secret), nil
}
