package standby

import (
	"cmp"
	"context"
	"maps"

	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// activate makes ordinary volumes of standby volumes that equal the recovery point. The same batch gives them the
// merged access, so that a revoked host is not admitted for a moment.
func (m *Manager) activate(ctx context.Context, g catalog.Promotion, point catalog.RecoveryPoint,
	b catalog.ActivateVolumes) error {
	st := m.state()
	c, err := m.compareSites(st, point, g, isStandby)
	if err != nil {
		return err
	}

	r, merged := &rehearsal{st: st}, c.access.result()
	if r.replaceHosts(merged) != nil { // The catalog refuses a changed host, as when another one has its initiator.
		c.access.fixAllHosts()
		merged = c.access.result()
	}
	r.addHosts(merged)

	for i, v := range b.Volumes {
		described, _ := c.site.Volume(v.Volume)
		b.Volumes[i].Note, b.Volumes[i].Labels = described.Note, described.Labels

		if err := r.revoke(v.Volume, merged.Volumes[v.Volume]); err != nil {
			return err
		}
	}

	if err := r.require(b); err != nil {
		return err
	}

	var activated []ids.Volume
	for _, v := range b.Volumes {
		activated = append(activated, v.Volume)
		r.export(v.Volume, merged.Volumes[v.Volume])
		r.shareUse(c, v.Volume)
		r.copyQuotas(c, v.Volume)
	}

	baseline := catalog.AccessBaseline{Peer: packBaseline(withPeerVolumes(st, c.access.there, activated))}
	if len(st.Pairing.Baseline.Own) == 0 {
		baseline.Own = packBaseline(merged.UsedPart(c.access.there))
	}
	r.recordBaseline(baseline)

	m.loop.refused = append(m.loop.refused, r.refused...)
	return m.propose(ctx, r.commands)
}

// withPeerVolumes returns the baseline of the other site, with its present access to some volumes. The others keep
// theirs, because their revocations are not applied yet.
func withPeerVolumes(st *catalog.State, there grants.Site, volumes []ids.Volume) grants.Site {
	former, _ := unpackBaseline(st.Pairing.Baseline.Peer)
	peer := grants.Site{Hosts: former.Hosts, Groups: former.Groups, Volumes: map[ids.Volume]grants.Volume{}}

	for id, v := range former.Volumes {
		if _, exists := st.Volumes[id]; exists {
			peer.Volumes[id] = v
		}
	}
	for _, id := range volumes {
		peer.Volumes[id] = there.Volumes[id]
	}

	return peer
}

// shareUse carries over that several hosts use a volume, because an exclusive one answers reads from a lease.
func (r *rehearsal) shareUse(c comparison, id ids.Volume) {
	described, _ := c.site.Volume(id)
	if r.st.Volumes[id].Use == catalog.UseExclusive && described.Settings["use"] == string(catalog.UseShared) {
		r.grant("the use of "+described.Name, catalog.SetUse{Volume: id, Use: catalog.UseShared})
	}
}

// copyQuotas gives a share the quotas that it has at the other site. If these cannot be read, it keeps its own.
func (r *rehearsal) copyQuotas(c comparison, id ids.Volume) {
	described, _ := c.site.Volume(id)

	quotas, err := settings.ParseQuotas(cmp.Or(described.Settings[settings.Quotas], "{}"))
	if err == nil && !maps.Equal(quotas, r.st.Volumes[id].UserQuotas) {
		r.grant("the quotas of "+described.Name, catalog.SetUserQuotas{Volume: id, Quotas: quotas})
	}
}

// recordBaseline adds the command if the catalog can take it. Without a baseline, the next merge revokes more.
func (r *rehearsal) recordBaseline(baseline catalog.AccessBaseline) {
	_ = r.require(catalog.RecordBaseline{Baseline: baseline})
}
