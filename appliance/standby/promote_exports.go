package standby

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// finishPromotion moves removed volumes to the trash, adds the other site's schedules and settings, and ends the
// promotion. What cannot be done becomes a note, because the volumes are usable already.
func (m *Manager) finishPromotion(ctx context.Context, st *catalog.State, g catalog.Promotion) error {
	point, err := st.Pairing.PointNamed(g.Point.String())
	if err != nil {
		return err
	}

	isPromoted := map[ids.Volume]bool{}
	for _, v := range promotedVolumes(st, point) {
		isPromoted[v.ID] = true
	}

	c, err := m.compareSites(st, point, g, func(v catalog.Volume) bool { return isPromoted[v.ID] })
	if err != nil {
		return err
	}

	removals, err := m.trashRemovedVolumes(ctx, st, g, c.removed)
	if err != nil {
		return err
	}

	restored, err := m.restoreSettings(ctx, g, c.remainingSite())
	if err != nil {
		return err
	}

	notes := slices.Concat(c.closingNotes(), removals, m.loop.refused, c.invalid, restored, c.remainingDifferences())
	r := &rehearsal{st: m.state()}
	peer := withPeerVolumes(st, c.access.there, slices.Collect(maps.Keys(c.names)))
	peer.Hosts, peer.Groups = c.access.there.Hosts, c.access.there.Groups
	r.recordBaseline(catalog.AccessBaseline{Peer: packBaseline(peer)})

	err = m.propose(ctx, append(r.commands, catalog.EndPromotion{Epoch: st.Epoch, Promotion: g.ID,
		Notes: boundNotes(notes)}))
	if err == nil {
		m.loop.refused = nil
	}

	return err
}

// boundNotes makes notes fit into the catalog, and says how many are left out.
func boundNotes(notes []string) []string {
	notes = union(nil, notes[:min(len(notes), catalog.MaxVolumes)])
	if kept := catalog.MaxPromotionNotes - 1; len(notes) > kept+1 {
		notes = append(notes[:kept:kept], fmt.Sprintf("%d further notes are left out.", len(notes)-kept))
	}

	for i := range notes {
		notes[i] = site.PlainText(notes[i], catalog.MaxText)
	}

	return notes
}

// trashRemovedVolumes ends a planned move by deleting what the other site has deleted. After a failover such a volume
// stays suspended, because an intruder may have deleted it, and an earlier point may still be wanted.
func (m *Manager) trashRemovedVolumes(ctx context.Context, st *catalog.State, g catalog.Promotion,
	removed []catalog.Volume) (notes []string, _ error) {
	if !g.Switched {
		return nil, nil
	}

	for _, v := range removed {
		x := st.NewestPointSnapshot(v.ID)
		var err error = catalog.ErrNoSnapshot
		if !x.ID.IsZero() {
			err = m.restoreVolume(ctx, st, g, x)
		}
		if err == nil {
			err = m.propose(ctx, catalog.TrashStandbyVolume{Epoch: st.Epoch, Promotion: g.ID, Volume: v.ID,
				Lineage: v.Lineage})
		}

		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			notes = append(notes, fmt.Sprintf("The other site lacks %s. It stays suspended as %s: %v.",
				v.Standby.Name, v.Name, err))
		default:
			notes = append(notes, fmt.Sprintf("The other site lacks %s. It is in the trash, and may be the only copy.",
				v.Standby.Name))
		}
	}

	return notes, nil
}

// remainingSite returns what site.json has beside the access. The rules that exist stay in it, so that the restore
// notices if NFS is off.
func (c comparison) remainingSite() site.Site {
	s := c.site
	s.Guests, s.Hosts, s.Groups, s.Volumes = nil, nil, nil, slices.Clone(s.Volumes)

	for i := range s.Volumes {
		v := &s.Volumes[i]
		v.Export, v.HostExport, v.Maps, v.Rules = nil, nil, nil, nil
		for _, rule := range c.access.here.Volumes[v.ID].Rules {
			v.Rules = append(v.Rules, api.ShareRule{Client: rule.Clients.String(), ReadOnly: rule.ReadOnly,
				Squash: string(rule.Squash), AnonUID: rule.AnonUID, AnonGID: rule.AnonGID, Secure: rule.Secure,
				ManageGIDs: rule.ManageGIDs})
		}
	}

	return s
}

func (m *Manager) restoreSettings(ctx context.Context, g catalog.Promotion, s site.Site) (notes []string, err error) {
	isPlanned := func(x api.SiteStep) bool { return x.State == api.StepPlanned }
	var done site.Outcome
	// A call ends after some seconds, whatever is left. One that gets no further is the last.
	for left := math.MaxInt; ; {
		if done, err = m.cfg.Node.RestoreSite(ctx, g.ID.String(), s); err != nil {
			return nil, err
		}
		before := left
		left = len(slices.DeleteFunc(slices.Clone(done.Steps), func(x api.SiteStep) bool { return !isPlanned(x) }))
		if left == 0 || left >= before {
			break
		}
	}
	for _, x := range done.Steps {
		if x.State != api.StepDone {
			notes = append(notes, fmt.Sprintf("Not added: %s %s: %s.", x.Kind, x.Name, cmp.Or(x.Why,
				"it took too long")))
		}
	}

	return append(notes, done.Notes...), nil
}

// closingNotes says what is left to the admin, once the volumes have their access.
func (c comparison) closingNotes() (notes []string) {
	note := func(applies bool, text string) {
		if applies && !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
	}
	note(len(c.site.Guests) > 0, "To start the guests, run this on a Proxmox host: pmsapp-guests restore --all "+
		"--start --from standby")
	note(len(c.site.Schedules) > 0, "The other site's schedules arrive paused: pmsapp schedule resume NAME")

	for _, v := range c.leftBehind {
		note(true, "The point lacks "+v.Standby.OwnName+", which stays suspended. You can clone it from the pinned "+
			"point before-rollback.")
	}

	const kept = "Exports and hosts with CHAP keep this site's secrets. Change each that the other site has replaced."
	const chap = "Secrets for CHAP do not travel. Exports and hosts with CHAP have new ones, so set their own again."
	isNew := func(secret, made []byte) bool { return len(made) > 0 && slices.Equal(secret, made) }
	for name, there := range c.access.there.Hosts {
		here := c.access.here.Hosts[name]
		note(isNew(here.CHAPSecret, there.CHAPSecret) || isNew(here.MutualSecret, there.MutualSecret), chap)
		note(there.CHAPUser != "" && here.CHAPUser != "" && !isNew(here.CHAPSecret, there.CHAPSecret), kept)
	}

	for _, v := range c.site.Volumes {
		here, there := c.access.here.Volumes[v.ID], c.access.there.Volumes[v.ID]
		if here.Export != nil && there.Export != nil && here.Export.CHAPUser != "" {
			isReplaced := isNew(here.Export.CHAPSecret, there.Export.CHAPSecret)
			note(isReplaced, chap)
			note(!isReplaced, kept)
		}
		note(len(here.Maps) > 0, "Hosts with mapped LUNs have to discover the targets of this site.")
		note(len(here.Rules) > 0, "Clients of shares have to mount them again.")
	}

	return notes
}

// remainingDifferences names the access in which the sites still differ.
func (c comparison) remainingDifferences() (notes []string) {
	if !c.access.add {
		return nil
	}

	here, there := describeAccess(c.access.here, c.names), describeAccess(c.access.there, c.names)
	for _, item := range c.access.items(c.names) {
		if here[item] != there[item] {
			notes = append(notes, fmt.Sprintf("The %s %s differs. This site has: %s. The other site had: %s.",
				item.kind, item.name, cmp.Or(here[item], "nothing"), cmp.Or(there[item], "nothing")))
		}
	}

	return notes
}
