package drill

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// The canary logs in at any portal that works, whereas many hosts know only one. So successful writes to the canary do
// not prove that hosts can reach their storage. This file compares the paths of hosts before and after the failover.

// hostPaths describes how hosts reach their storage at one moment.
type hostPaths struct {
	loginWorks bool // this machine can log in at the virtual portal that hosts had when the drill began
	status     api.Status
}

// loginLimit is how long one attempt to log in at the virtual portal may take.
const loginLimit = 3 * time.Second

// canLogIn tells whether a host that knows only one portal can read the canary.
func (k *canaries) canLogIn(ctx context.Context, portal string) bool {
	if portal == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, loginLimit)
	defer cancel()
	cfg := k.login
	cfg.Portals = []string{portal}
	d, err := initiator.OpenDisk(ctx, cfg)
	if err != nil {
		return false
	}
	defer d.Close()
	return d.ReadAt(ctx, make([]byte, BlockSize), 0) == nil
}

// lostPath says which path to their storage hosts had before the drill, and do not have now. It is empty if there is
// none.
func lostPath(was, is hostPaths) string {
	hasNoPath := func(a api.Alert) bool {
		_, _, ok := warning.Decode(warning.HostPath, a)
		return ok
	}
	switch {
	case was.loginWorks && !is.loginWorks:
		return fmt.Sprintf("hosts cannot log in at the virtual address %s since %s leads", was.status.Virtual,
			is.status.Leader)
	case was.status.Bound && !is.status.Bound:
		return fmt.Sprintf("%s does not have the virtual address %s", is.status.Leader, was.status.Virtual)
	}
	if i := slices.IndexFunc(is.status.Alerts, hasNoPath); i >= 0 &&
		!slices.ContainsFunc(was.status.Alerts, hasNoPath) {
		return is.status.Alerts[i].Text
	}
	return ""
}

// awaitPaths waits until hosts reach their storage as they did before the drill. It polls the present paths with the
// function look. If a path is still lost after the timeout limit, the result describes that path.
func awaitPaths(ctx context.Context, was hostPaths, limit time.Duration, look func() (hostPaths, error)) (string,
	error) {
	for until := time.Now().Add(limit); ; {
		is, err := look()
		if err != nil {
			return "", err
		}
		if why := lostPath(was, is); why == "" || !time.Now().Before(until) {
			return why, nil
		}
		if err := pause(ctx, 200*time.Millisecond); err != nil {
			return "", err
		}
	}
}
