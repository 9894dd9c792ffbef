package site

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// This file keeps a restore from bringing back, with a volume that it creates, what an admin has revoked (DESIGN.md).

// staysRevoked tells whether a step for revoked access is skipped. If an admin accepts it, the record owes that
// consent, because the step itself is a part of its volume's.
func (p *planner) staysRevoked(kind, name string) bool {
	consent := stepID("consent " + kind + " " + truncateName(name))
	if p.Widens {
		p.consents = append(p.consents, consent)
	}

	return !p.Widens && !p.Record.Owes(consent)
}

// withoutRevoked returns a volume without the access that stays revoked, and the skipped steps that name it.
func (p *planner) withoutRevoked(v Volume) (_ Volume, skipped []accessStep) {
	isSkipped := func(isRevoked bool, kind, name string) bool {
		if !isRevoked || !p.staysRevoked(kind, name) {
			return false
		}

		skipped = append(skipped, accessStep{kind: kind, name: name})

		return true
	}

	if e := v.ExportIn(p.st); e != nil {
		left, revoked := p.revoked.Narrow(v.Name, *e)
		revoked = slices.DeleteFunc(revoked, func(who string) bool {
			return !isSkipped(true, "export", v.Name+" to "+who)
		})

		if isSkipped(left == nil, "export", v.Name) || len(revoked) > 0 {
			v.Export, v.HostExport = left, nil
		}
	}

	v.Maps = slices.DeleteFunc(slices.Clone(v.Maps), func(m api.NewMap) bool {
		return isSkipped(p.revoked.HasMap(v.Name, m.Host) || p.revoked.HasHost(m.Host), "map", v.Name+" to "+m.Host)
	})

	v.Rules = slices.DeleteFunc(slices.Clone(v.Rules), func(r api.ShareRule) bool {
		clients, _ := api.ParseClients(r.Client) // If it is wrong, its step fails, and says why.

		return isSkipped(p.revoked.HasRule(v.Name, clients.String()), "share-rule", v.Name+" to "+r.Client)
	})

	return v, skipped
}
