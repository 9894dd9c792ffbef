package admin

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file applies the limits of a plugin to snapshots and to the capacity (appliance/access/users/DESIGN.md, "What a
// plugin cannot do").

// mayEndSnapshot returns an error if a plugin wants to delete a snapshot of an admin's schedule, or to let it expire.
// Such snapshots are the way back after a token was stolen.
func mayEndSnapshot(who api.Caller, x catalog.Snapshot) error {
	if !who.IsPlugin() || x.Due == nil {
		return nil
	}
	return api.Errorf(api.ErrRole, "the schedule deletes it when its time is over, and an operator may do so earlier",
		"%s may not delete snapshot %s: a schedule of the cluster has made it", who.Name, x.Name)
}

// withinQuotas limits a capacity to the quotas that bind all names with a plugin's prefix.
func withinQuotas(st *catalog.State, who api.Caller, c api.Capacity) api.Capacity {
	for _, a := range st.Access {
		if a.Quota == 0 || !strings.HasPrefix(who.Prefix, a.Prefix) {
			continue
		}
		c.Size, c.Free = min(c.Size, a.Quota), min(c.Free, max(a.Quota-st.SizeUnder(a.Prefix), 0))
		c.Largest = min(c.Largest, max(a.Quota-st.SizeUnder(a.Prefix), 0))
		if c.Quota == 0 || a.Quota < c.Quota {
			c.Quota = a.Quota
		}
	}
	return c
}
