package standby

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// comparison is what differs between this site and the other one at a recovery point. The preview, the promotion and
// its closing notes all come from it.
type comparison struct {
	site    site.Site // with the volumes that are compared
	names   map[ids.Volume]string
	access  accessMerge
	invalid []string // notes about the parts of site.json that cannot be used
	// removed has this site's former volumes that the other site has deleted.
	removed []catalog.Volume
	// leftBehind has the volumes that a rollback of the site suspends, and that the point lacks.
	leftBehind []catalog.Volume
}

// compareSites compares the two sites in those volumes of a recovery point for which includes returns true. The primary
// has written site.json, so nothing in it concerns this site's own volumes.
func (m *Manager) compareSites(st *catalog.State, point catalog.RecoveryPoint, g catalog.Promotion,
	includes func(catalog.Volume) bool) (comparison, error) {
	s, err := siteAt(st, point)
	if err != nil {
		return comparison{}, err
	}

	c := comparison{names: map[ids.Volume]string{}, removed: removedVolumes(st, point),
		leftBehind: leftBehind(st, point)}
	s.Volumes = slices.DeleteFunc(s.Volumes, func(v site.Volume) bool { return !includes(st.Volumes[v.ID]) })
	for _, v := range s.Volumes {
		c.names[v.ID] = v.Name
	}

	parser := accessParser{m: m, st: st, promotion: g.ID}
	c.access = accessMerge{here: grants.SiteOf(st, slices.Collect(maps.Keys(c.names))), there: parser.parse(s),
		add: !g.NoExports, widen: g.WidenAccess, isFailback: st.Pairing.FailingBack}
	c.site, c.invalid = s, parser.invalid

	c.access.fixedHosts, c.access.fixedGroups = st.ActiveHosts()
	c.access.bases = baselines(st, s, c.access)
	c.access.sharedGroups = sharedGroups(st, s)
	if bases := c.access.bases; st.Pairing.FailingBack && len(s.Baseline) > 0 && len(bases) > 0 {
		c.access.taken = bases[len(bases)-1]
	}
	c.access.keepOwnChanges(st)

	return c, nil
}

func isStandby(v catalog.Volume) bool { return v.Standby != nil && v.Hidden == nil }

// fixAllHosts keeps all hosts and groups as they are. Revocations then take effect at the volumes.
func (g *accessMerge) fixAllHosts() {
	for name := range g.here.Hosts {
		g.fixedHosts[name] = true
	}
	for _, name := range slices.AppendSeq(g.here.NamedGroups(), maps.Keys(g.here.Groups)) {
		g.fixedGroups[name] = true
	}
}

// sharedGroups returns the address groups that the stored or the sent baseline names. A presumed baseline does not
// count, because it is made of this site's own access.
func sharedGroups(st *catalog.State, s site.Site) (names []string) {
	if atLastPromotion, isKnown := unpackBaseline(st.Pairing.Baseline.Peer); isKnown {
		names = atLastPromotion.NamedGroups()
	}
	if sent, isSent := unpackBaseline(s.Baseline); isSent {
		names = append(names, sent.NamedGroups()...)
	}

	return names
}

// baselines returns all that the other site is known to have admitted earlier, by this site's ids of the volumes.
func baselines(st *catalog.State, s site.Site, g accessMerge) (all []grants.Site) {
	if atLastPromotion, isKnown := unpackBaseline(st.Pairing.Baseline.Peer); isKnown {
		all = append(all, atLastPromotion)
	}

	sent, isSent := unpackBaseline(s.Baseline)
	if !isSent {
		if g.add { // With --no-exports the sites are taken to have hosts of their own.
			all = append(all, presumedBaseline(g))
		}
		return all
	}

	base := grants.Site{Hosts: sent.Hosts, Groups: sent.Groups, Volumes: map[ids.Volume]grants.Volume{}}
	for id, here := range g.here.Volumes {
		source := id
		if copied := st.Volumes[id].Standby; copied != nil {
			source = copied.Source
		}

		v, isKnown := sent.Volumes[source]
		if !isKnown {
			v = here
		}
		base.Volumes[id] = v
	}

	return append(all, base)
}

// keepOwnChanges is for the volumes that only go to another point. They lose what the formerly promoted point admitted
// and this one does not. What this site's admin has changed since the first promotion stays.
func (g *accessMerge) keepOwnChanges(st *catalog.State) {
	atLastPromotion, isKnown := unpackBaseline(st.Pairing.Baseline.Peer)
	g.settled = map[ids.Volume]bool{}

	for id := range g.here.Volumes {
		former, wasPromoted := atLastPromotion.Volumes[id]
		if copied := st.Volumes[id].Standby; !isKnown || !wasPromoted || copied == nil || !copied.RolledBack ||
			st.Pairing.Primary != nil {
			continue
		}

		g.settled[id] = !former.IsEmpty()
		for _, base := range g.bases[1:] { // The first one is that of the last promotion.
			delete(base.Volumes, id)
		}
	}
}

// presumedBaseline stands in if the other site has sent none: it is taken to have had this site's access. That does not
// hold for an address group without a common member, because the plugins give each site a group of the same name.
func presumedBaseline(g accessMerge) grants.Site {
	base := withoutSecrets(g.here.UsedPart(grants.Site{}))

	maps.DeleteFunc(base.Groups, func(name string, members []catalog.GroupMember) bool {
		return !slices.ContainsFunc(members, func(m catalog.GroupMember) bool {
			return slices.ContainsFunc(g.there.Groups[name], m.Equal)
		})
	})

	return base
}

// removedVolumes returns the standby volumes that this site has served, and that neither a point nor a later one has.
func removedVolumes(st *catalog.State, point catalog.RecoveryPoint) []catalog.Volume {
	isNamed := map[ids.Volume]bool{}
	for _, later := range slices.Backward(st.Pairing.Points) {
		for _, w := range later.Volumes {
			isNamed[w.Volume] = true
		}
		if later.ID == point.ID {
			break
		}
	}

	return slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool {
		return !isStandby(v) || v.Standby.OwnName == "" || isNamed[v.ID]
	})
}

// fateSuspended is the result for a volume that stays a standby volume.
const fateSuspended = "suspended"

// differences lists the volumes that were renamed or removed, and the differences in access.
func (c comparison) differences(st *catalog.State, isPlanned bool) (all []api.SiteDifference) {
	for _, v := range c.site.Volumes {
		if copied := st.Volumes[v.ID].Standby; copied != nil && copied.OwnName != "" && copied.OwnName != v.Name {
			all = append(all, api.SiteDifference{Kind: "volume", Name: copied.OwnName, Here: copied.OwnName,
				There: v.Name, Result: v.Name})
		}
	}

	for _, v := range c.removed {
		fate := fateSuspended
		if isPlanned {
			fate = "in the trash"
		}
		all = append(all, api.SiteDifference{Kind: "volume", Name: v.Standby.OwnName, Here: v.Standby.OwnName,
			Result: fate})
	}

	for _, v := range c.leftBehind {
		all = append(all, api.SiteDifference{Kind: "volume", Name: v.Standby.OwnName, Here: v.Standby.OwnName,
			Result: fateSuspended})
	}

	return append(all, c.access.differences(c.names)...)
}
