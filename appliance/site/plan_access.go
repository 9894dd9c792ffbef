package site

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
)

// This file plans who gets the volumes. A restore gives access only to the volumes that it creates, because the record
// of what admins have taken away is bounded.

const (
	needsConsent = "an admin may have taken this access away: to give it, repeat the command with --accept " +
		string(api.WidensAccess)
	needsConfirmation = "it stays closed until an admin confirms that the former cluster is off"
)

// addWidening adds a step that gives access to what the restore does not create. It is skipped unless an admin has
// accepted that.
func (p *planner) addWidening(kind, name string, do any) *step {
	id := stepID(step{Kind: kind, Name: truncateName(name)}.key())
	if p.Widens || p.Record.Owes(id) || p.Record.HasDone(id) {
		return p.addStep(kind, name, api.StepPlanned, "", do)
	}

	return p.addStep(kind, name, api.StepSkipped, needsConsent, nil)
}

// admitted has the names of hosts and address groups.
type admitted struct{ hosts, groups map[string]bool }

// admittedByNewVolumes returns the hosts and groups that the restore may add: those of the volumes that it creates. The
// first restore of another cluster's site may add all, because no admin has removed one here.
func (p *planner) admittedByNewVolumes(backups map[string]*api.Backup) admitted {
	a := admitted{hosts: map[string]bool{}, groups: map[string]bool{}}
	addGroups := func(addresses []string) {
		for _, g := range p.Site.Groups {
			a.groups[g.Name] = a.groups[g.Name] || slices.Contains(addresses, api.GroupMark+g.Name)
		}
	}

	for _, v := range p.Site.Volumes {
		_, exists := p.st.Volumes[p.idOf(v)]
		_, isTaken := p.st.VolumeNamed(v.Name)
		if exists || isTaken || backups[v.ID.String()] == nil {
			continue
		}

		v, _ = p.withoutRevoked(v)
		for _, m := range v.Maps {
			a.hosts[m.Host] = true
		}

		if e := v.ExportIn(p.st); e != nil {
			addGroups(e.Addresses)
			for _, name := range e.Hosts {
				a.hosts[name] = true
			}
		}
	}

	for _, h := range p.Site.Hosts {
		if a.hosts[h.Name] && !p.revoked.HasHost(h.Name) {
			addGroups(h.Addresses)
		}
	}

	return a
}

// isFirstOfForeignSite tells whether this cluster has not begun to restore any site, and the run is another cluster's.
func (p *planner) isFirstOfForeignSite() bool {
	hasRecord := func(r catalog.Repository) bool { return r.SiteRestore != nil }

	return p.IsForeign && !slices.ContainsFunc(p.st.RepositoriesByName(), hasRecord)
}

// planGroupsAndHosts plans the members of address groups, and the hosts.
func (p *planner) planGroupsAndHosts(backups map[string]*api.Backup) {
	needed, isInUse, isFirst := p.admittedByNewVolumes(backups), grants.GroupsInUse(p.st), p.isFirstOfForeignSite()

	for _, g := range p.Site.Groups {
		p.planGroup(g, (isFirst || needed.groups[g.Name]) && !isInUse[g.Name])
	}

	for _, h := range p.Site.Hosts {
		p.planHost(h, isFirst || needed.hosts[h.Name])
	}
}

func (p *planner) planGroup(g api.AddressGroup, isHarmless bool) {
	for _, m := range g.Members {
		name := m.Name + " in " + g.Name
		isSame := func(o catalog.GroupMember) bool { return o.Name == m.Name }

		switch {
		case slices.ContainsFunc(p.st.AddressGroups[g.Name], isSame):
			p.addStep("address-group", name, api.StepDone, "", nil)
		case isHarmless && !p.revoked.HasMember(g.Name, m.Name):
			p.addStep("address-group", name, api.StepPlanned, "", groupMemberStep{g.Name, m})
		default:
			p.addWidening("address-group", name, groupMemberStep{g.Name, m})
		}
	}
}

func (p *planner) planHost(h api.NewHost, isHarmless bool) {
	var s *step

	switch there, exists := p.st.Hosts[h.Name]; {
	case !exists && isHarmless && !p.revoked.HasHost(h.Name):
		s = p.addStep("host", h.Name, api.StepPlanned, "", h)
	case !exists:
		s = p.addWidening("host", h.Name, h)
	case slices.ContainsFunc(there.IQNs, func(iqn string) bool { return !slices.Contains(h.IQNs, iqn) }):
		s = p.addStep("host", h.Name, api.StepSkipped,
			"this cluster has a host of that name with other initiators", nil)
	default:
		s = p.addStep("host", h.Name, api.StepDone, "", nil)
	}

	p.refusedHosts[h.Name] = s.State == api.StepFailed || s.State == api.StepSkipped
}

// accessStep is an export, a LUN mapping or a rule of a share, as the old site had it.
type accessStep struct {
	kind, name string
	exists     bool
	obstacle   string
	do         any
}

// planAccess plans the iSCSI export, the LUN mappings and the NFS export rules of a volume. The catalog creates them
// in the command that completes the volume (invariant 40), and so exactly once. The parameter state is that of the step
// that restores the volume itself.
func (p *planner) planAccess(v Volume, state string, isWithheld bool) {
	isCreated := state == api.StepPlanned || state == api.StepRestoring || p.Record.Owes(fillID(v.ID))

	for _, a := range p.accessOf(v) {
		var s *step

		switch {
		case state == api.StepSkipped || state == api.StepFailed:
			p.addStep(a.kind, a.name, api.StepSkipped, "its volume is not restored", nil)
			continue
		case a.exists:
			s = p.addStep(a.kind, a.name, api.StepDone, "", nil)
		case a.obstacle != "":
			s = p.addStep(a.kind, a.name, api.StepSkipped, a.obstacle, nil)
		case isWithheld:
			p.addStep(a.kind, a.name, api.StepSkipped, needsConfirmation, nil).loss = withheldAccess
			continue
		case state == api.StepDone:
			s = p.addWidening(a.kind, a.name, a.do)
		default:
			s = p.addStep(a.kind, a.name, api.StepPlanned, "", nil)
		}

		if isCreated && s.State == api.StepSkipped {
			s.loss = lostAccess
		}
	}
}

// accessOf compares the access that a volume had at the old site with what it has here.
func (p *planner) accessOf(v Volume) (all []accessStep) {
	const otherwise = "hosts get the volume in another way in this cluster"

	id, here := v.ID.String(), grants.VolumeOf(p.st, v.ID)
	isExported := here.Export != nil

	if e := v.ExportIn(p.st); e != nil {
		obstacle := cmp.Or(reasonIf(p.lacksHostOf(v), "one of its hosts is not restored"),
			reasonIf(len(here.Maps) > 0, otherwise))
		all = append(all, accessStep{"export", v.Name, isExported, obstacle, e.LUN(id)})
	}

	for _, m := range v.Maps {
		m.Volume = id
		if m.LUN != nil && p.st.LUNsOf(m.Host, v.ID).WasOtherVolume(*m.LUN) {
			m.LUN = nil // The host may still use this LUN number for another volume, so a new one is chosen.
		}

		_, exists := here.MapTo(m.Host)
		obstacle := cmp.Or(reasonIf(p.refusedHosts[m.Host], "its host is not restored"),
			reasonIf(isExported, otherwise))
		all = append(all, accessStep{"map", v.Name + " to " + m.Host, exists, obstacle, m})
	}

	for _, r := range v.Rules {
		clients, _ := api.ParseClients(r.Client) // If it is wrong, the step fails, and says why.
		_, exists := here.RuleOf(clients)
		all = append(all, accessStep{"share-rule", v.Name + " to " + r.Client, exists, "", shareRuleStep{id, r}})
	}

	return all
}

// lacksHostOf tells whether a volume's export names a host that is missing, or is another machine in this cluster.
func (p *planner) lacksHostOf(v Volume) bool {
	e := v.ExportIn(p.st)

	return e != nil && slices.ContainsFunc(e.Hosts, func(name string) bool { return p.refusedHosts[name] })
}
