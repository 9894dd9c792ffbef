package admin

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has what limits a plugin beyond its prefix (appliance/users/DESIGN.md, "What a plugin cannot do").

// mayLimit checks the quota and the hosts that a token with this prefix is to get. had are the hosts that it has.
func mayLimit(st *catalog.State, prefix string, quota int64, hosts, had []string) error {
	switch {
	case prefix == "":
		return api.Errorf(api.ErrInvalid, "", "only a token with the role plugin can have a quota or hosts")
	case quota < 0:
		return api.Errorf(api.ErrInvalid, "0 means that there is no quota", "quota: %d is negative", quota)
	case len(hosts) > catalog.MaxHosts:
		return api.Errorf(api.ErrInvalid, "", "hosts: a token has at most %d", catalog.MaxHosts)
	}
	for _, h := range hosts {
		if _, known := st.Hosts[h]; !known && !slices.Contains(had, h) {
			return api.Errorf(api.ErrNotFound, "pmsapp host list shows them", "hosts: there is no host %.80q", h)
		}
	}
	return mayWrite(st, catalog.SpaceSince, "a quota or a host of a token")
}

// SetToken implements api.Backend.
func (b *Backend) SetToken(ctx context.Context, request, name string, s api.SetAccess) (api.Access, error) {
	st := b.Cluster.State()
	a, err := tokenNamed(st, name)
	if err != nil {
		return api.Access{}, err
	}
	if s.Quota != nil {
		a.Quota = *s.Quota
	}
	hosts := a.Hosts
	if s.Hosts != nil {
		hosts = *s.Hosts
	}
	if err := mayLimit(st, a.Prefix, a.Quota, hosts, a.Hosts); err != nil {
		return api.Access{}, err
	}
	if err := b.propose(ctx, catalog.Command{Request: request,
		Body: catalog.LimitAccess{Name: name, Quota: s.Quota, Hosts: s.Hosts}}); err != nil {
		return api.Access{}, err
	}
	st = b.Cluster.State()
	a, err = tokenNamed(st, name)
	return accessOf(st, a), err
}

func tokenNamed(st *catalog.State, name string) (catalog.Access, error) {
	for _, a := range st.Access {
		if a.Name == name && a.User == "" {
			return a, nil
		}
	}
	return catalog.Access{}, catalog.ErrNoAccess
}

// MayReach implements api.Backend.
func (b *Backend) MayReach(ctx context.Context, r api.Reach) error {
	return mayReach(b.Cluster.State(), api.CallerOf(ctx), r)
}

func mayReach(st *catalog.State, who api.Caller, r api.Reach) error {
	token, hint := catalog.Access{Prefix: who.Prefix}, "name a host whose name begins with "+who.Prefix
	for _, a := range st.Access {
		if a.User == "" && bytes.Equal(a.Digest, who.Digest) {
			token, hint = a, "give the host to the token: pmsapp token set "+a.Name+" --add-host HOST"
		}
	}
	hosts := slices.Clone(r.Hosts)
	for _, name := range r.HostsOf {
		v, _ := st.VolumeNamed(name) // the call itself reports a volume that is not there
		for _, m := range st.Maps[v.ID] {
			hosts = append(hosts, m.Host)
		}
	}
	for _, h := range hosts {
		if !st.Reaches(token, h) {
			return api.Errorf(api.ErrRole, hint, "%s may not do this: host %.80q is not one of its hosts", who.Name, h)
		}
	}
	return nil
}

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
		if c.Quota == 0 || a.Quota < c.Quota {
			c.Quota = a.Quota
		}
	}
	return c
}
