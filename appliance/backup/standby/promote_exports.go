package standby

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// addExports adds the other site's hosts, exports and schedules, and ends the promotion. What cannot be added becomes a
// note, because the volumes are usable already.
func (m *Manager) addExports(ctx context.Context, st *catalog.State, g catalog.Promotion) error {
	point, err := st.Pairing.PointNamed(g.Point.String())
	if err != nil {
		return err
	}
	s, err := siteAt(st, point)
	if err != nil {
		return err
	}
	notes := m.prepareSite(st, g, point, &s)
	isPlanned := func(x api.SiteStep) bool { return x.State == api.StepPlanned }
	var done site.Outcome
	// A call ends after some seconds, whatever is left. One that gets no further is the last.
	for left := math.MaxInt; ; {
		if done, err = m.cfg.Node.RestoreSite(ctx, g.ID.String(), s); err != nil {
			return err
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
	notes = append(notes, done.Notes...)
	notes = notes[:min(len(notes), catalog.MaxPromotionNotes)]
	for i := range notes {
		notes[i] = plain(notes[i], catalog.MaxText)
	}
	return m.propose(ctx, catalog.EndPromotion{Epoch: st.Epoch, Promotion: g.ID, Notes: notes})
}

// namedGroups returns the address groups that hosts and exports name. Such a group may have no member at present.
func namedGroups(st *catalog.State) (all []string) {
	for _, h := range st.Hosts {
		all = append(all, h.From.Groups...)
	}
	for _, e := range st.Exports {
		all = append(all, e.From.Groups...)
	}
	for _, list := range st.Snapshots {
		for _, x := range list {
			if x.Export != nil {
				all = append(all, x.Export.From.Groups...)
			}
		}
	}
	return all
}

// prepareSite leaves in site.json what a promotion adds, with new secrets for CHAP. It returns notes for the admin.
func (m *Manager) prepareSite(st *catalog.State, g catalog.Promotion, point catalog.RecoveryPoint,
	s *site.Site) (notes []string) {
	note := func(applies bool, text string) {
		if applies && !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
	}
	note(len(s.Guests) > 0, "To start the guests, run this on a Proxmox host: pmsapp-guests restore --all --start "+
		"--from standby")
	note(len(s.Schedules) > 0, "The other site's schedules arrive paused: pmsapp schedule resume NAME")
	// The primary has written the file. So it may change only the promoted volumes, and not this site's own.
	isPromoted := map[ids.Volume]bool{}
	for _, w := range point.Volumes {
		isPromoted[w.Volume] = st.Volumes[w.Volume].RestoredFrom == w.Snapshot
	}
	s.Guests, s.Volumes = nil, slices.DeleteFunc(s.Volumes, func(v site.Volume) bool { return !isPromoted[v.ID] })
	if g.NoExports {
		s.Hosts, s.Groups = nil, nil
	}
	// A further member of one of this site's own address groups would get this site's other volumes, too.
	own := namedGroups(st)
	s.Groups = slices.DeleteFunc(s.Groups, func(x api.AddressGroup) bool {
		return len(st.AddressGroups[x.Name]) > 0 || slices.Contains(own, x.Name)
	})
	newSecret := func(user, of string) string {
		if user == "" {
			return ""
		}
		secret := m.secret("chap " + g.ID.String() + " " + of)
		return hex.EncodeToString(secret[:8]) // Windows takes at most 16 characters
	}
	const chap = "Secrets for CHAP do not travel. Exports and hosts with CHAP have new ones, so set their own again."
	for i, h := range s.Hosts {
		_, has := st.Hosts[h.Name]
		note(!has && h.CHAPUser != "", chap)
		s.Hosts[i].CHAPSecret, s.Hosts[i].MutualSecret = newSecret(h.CHAPUser, "host "+h.Name),
			newSecret(h.MutualUser, "mutual "+h.Name)
	}
	for i := range s.Volumes {
		v := &s.Volumes[i]
		if g.NoExports {
			v.Export, v.Maps, v.Rules = nil, nil, nil
		}
		if _, has := st.Exports[v.ID]; v.Export != nil {
			note(!has && v.Export.CHAPUser != "", chap)
			v.Export.CHAPSecret = newSecret(v.Export.CHAPUser, "volume "+v.Name)
		}
		note(len(v.Maps) > 0, "Hosts with mapped LUNs have to discover the targets of this site.")
		note(len(v.Rules) > 0, "Clients of shares have to mount them again.")
	}
	return notes
}
