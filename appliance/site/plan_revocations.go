package site

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/grants"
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
		left, revoked := narrowExport(p.revoked, v.Name, *e)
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

// narrowExport returns an export without the hosts, initiators and addresses that were taken out of it, and names
// these. Its own rule goes as a whole if its secret was revoked, or if one of its lists would be empty and so admit
// everybody. The result is nil if nobody is left, or the whole export was revoked.
func narrowExport(r grants.Record, volume string, e api.NewExport) (left *api.NewExport, revoked []string) {
	if r.HasExport(volume) {
		return nil, nil
	}

	without := func(kind grants.RightKind, values []string) []string {
		return slices.DeleteFunc(slices.Clone(values), func(value string) bool {
			isRevoked := r.HasInExport(volume, kind, value) || (kind == grants.HostRight && r.HasHost(value))
			if isRevoked {
				revoked = append(revoked, value)
			}

			return isRevoked
		})
	}

	was := e
	e.Hosts, e.Initiators = without(grants.HostRight, e.Hosts), without(grants.InitiatorRight, e.Initiators)
	e.Addresses = without(grants.AddressRight, e.Addresses)
	e.ReadOnlyHosts = api.HostList(slices.DeleteFunc(slices.Clone(api.HostNames(e.ReadOnlyHosts)),
		func(name string) bool { return !slices.Contains(e.Hosts, name) }))

	hasLostAll := func(before, after []string) bool { return len(before) > 0 && len(after) == 0 }
	hasLostRule := hasLostAll(was.Initiators, e.Initiators) || hasLostAll(was.Addresses, e.Addresses) ||
		r.HasInExport(volume, grants.SecretRight, e.CHAPSecret)

	if hasLostRule {
		revoked = append(revoked, e.Initiators...)
		e.Initiators, e.Addresses, e.CHAPUser, e.CHAPSecret = nil, nil, "", ""
	}

	if len(e.Hosts)+len(e.Initiators) == 0 && (hasLostRule || len(was.Hosts) > 0) {
		return nil, nil
	}

	return &e, revoked
}
