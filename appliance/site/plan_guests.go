package site

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// GuestsOf returns the configurations of all guests.
func GuestsOf(st *catalog.State) []api.Guest {
	all := []api.Guest{}
	for _, v := range st.VolumesWithGuests() {
		g := v.Guest
		out := api.Guest{Prefix: g.Prefix, ID: g.ID, Type: g.Type, Name: g.Name, Config: string(g.Config),
			Firewall: string(g.Firewall)}
		for _, d := range g.Disks {
			out.Disks = append(out.Disks, api.GuestDisk(d))
		}
		all = append(all, out)
	}
	return all
}

// GuestsWith returns the guests that use the hypervisor's storage with the given prefix. It also returns the backups
// from which a restore of the site would fill that storage's volumes. It leaves out a volume that has been renamed to
// another prefix since.
func (r Run) GuestsWith(prefix string) api.GuestRun {
	out := api.GuestRun{Guests: []api.Guest{}, Backups: map[string]api.Backup{}, Notes: map[string]string{}}
	for _, g := range r.Site.Guests {
		if g.Prefix == prefix {
			out.Guests = append(out.Guests, g)
		}
	}
	p := planner{Run: r}
	chosen := p.chooseBackups()
	for _, v := range r.Site.Volumes {
		b := chosen[v.ID.String()]
		if b == nil || b.Share || !strings.HasPrefix(v.Name, prefix) || !strings.HasPrefix(b.Volume, prefix) {
			continue
		}
		out.Backups[v.Name] = *b
		if note := p.differences(*b, false); note != "" {
			out.Notes[v.Name] = note
		}
	}
	return out
}

// noteGuests adds a note on how to restore the guests, which only their hypervisor can do.
func (p *planner) noteGuests() {
	if len(p.Site.Guests) > 0 {
		p.note("The run has the configurations of guests. Add the storage to Proxmox with its old prefix, and run "+
			"this on a host: pmsapp-guests restore --all --start%s",
			reasonIf(p.ForGuests != "", " --run "+humanize.Word(truncateName(p.ForGuests))))
	}
}
