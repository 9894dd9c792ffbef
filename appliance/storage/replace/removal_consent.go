package replace

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file carries the consent of a call to the leader's later steps (DESIGN.md, "Consent").

// hasConsentToDrop reports whether an admin has given up the replica of a volume that has so many other sound copies.
func (g decommission) hasConsentToDrop(v ids.Volume, sound int) bool {
	if g.consent == nil {
		return false
	}

	soundAtCall, isListed := g.consent.Drops[v]

	return isListed && sound >= soundAtCall
}

// mayPurge reports whether an admin has given up a deleted volume. A stored consent does not hold while the node is
// off, because that may come back with the copy.
func (g decommission) mayPurge(t catalog.TrashedVolume) bool {
	if g.purge || g.consent == nil || g.isOffline {
		return g.purge
	}

	since, isListed := g.consent.Purges[t.Volume.ID]

	return isListed && since == t.Since
}

// noteConsent keeps what a call gives up by this plan, whether or not it can do so at once.
func (g decommission) noteConsent(plan evacuation) {
	if g.consent == nil || (!g.dropNow && !g.purge) {
		return
	}

	*g.consent = catalog.RemovalConsent{Drops: plan.givenUp}
	if g.purge && len(plan.trash.purges) > 0 {
		g.consent.Purges = map[ids.Volume]uint64{}
		for _, t := range plan.trash.purges {
			g.consent.Purges[t.Volume.ID] = t.Since
		}
	}
}

// withConsent returns a removal with the consent of its call, if that has given something up and may be stored.
func withConsent(st *catalog.State, r catalog.Removal, c *catalog.RemovalConsent) catalog.Removal {
	if len(c.Drops)+len(c.Purges) > 0 && st.MayWrite(catalog.RemovalConsentSince) == nil {
		r.Consent = c
	}

	return r
}
