package site

import (
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// WithInfrastructure adds the cluster's id, its addresses, rooms and power supplies, its heartbeat and the copies of
// its catalog to a description. inUse has the virtual addresses, which may come from the configuration files.
func WithInfrastructure(site api.SiteDescription, st *catalog.State, who api.Caller,
	inUse []netip.AddrPort) api.SiteDescription {
	d := &describer{SiteDescription: api.SiteDescription{Salt: site.Salt}, st: st, who: who}

	if v := st.Overrides.Virtual; v.IsSet() {
		d.add(fields{"address": v.Portal.Addr().String()}, "virtual_address")
	} else if len(inUse) > 0 {
		d.add(fields{"address": inUse[0].Addr().String(), "source": api.SourceFile}, "virtual_address")
	}

	for _, n := range st.NodesByName() {
		f := fields{"room": n.Room}
		if home, has := st.HomeOf(n.ID); has {
			f["home_address"] = home.Address.String()
		}
		d.add(f, "nodes", n.Name)

		if u := st.Overrides.UPS[n.Name]; u.Name != "" {
			d.add(fields{"name": u.Name, "user": u.User, "password": d.ofAdmins(string(u.Password)), "feeds": u.Feeds,
				"wait_seconds": int(u.Wait.Seconds())}, "nodes", n.Name, "ups")
		}
	}

	if h := st.Heartbeat; h.IsSet() {
		d.add(fields{"url": d.ofAdmins(string(h.URL)), "ca": certificatesIn([]byte(h.CA))}, "heartbeat")
	}

	if c := st.Overrides.Backup; c != nil && (c.Directory != "" || c.URL != "") {
		d.add(fields{"directory": c.Directory, "url": d.ofAdmins(string(c.URL)), "ca": certificatesIn([]byte(c.CA))},
			"catalog_copies")
	}

	site.Cluster, site.Infrastructure = st.Cluster.String(), d.Objects

	return site
}
