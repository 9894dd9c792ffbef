package grants

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// access is what one owner has.
type access struct {
	rights []right
	// implies tells whether the owner has a right without listing it, as a network has its addresses. It may be nil.
	implies func(right) bool
}

func (a access) has(r right) bool {
	return slices.Contains(a.rights, r) || (a.implies != nil && a.implies(r))
}

// ownersOf returns all owners in one of the two states, apart from those that need no comparison.
func (d Difference) ownersOf(st *catalog.State) map[owner]access {
	all := d.clientsOf(st)
	addSetup(all, st)

	return all
}

// clientsOf is ownersOf for the access of users and hosts.
func (d Difference) clientsOf(st *catalog.State) map[owner]access {
	all := map[owner]access{}

	for name, u := range st.Users {
		all[owner{kind: user, name: name}] = userAccess(u)
	}

	for id, v := range volumesOf(st) {
		name := st.Volumes[id].Name

		if v.Export != nil {
			all[owner{kind: export, name: name}] = exportAccess(st, *v.Export)
		}
		for _, m := range v.Maps {
			all[owner{mapping, name, m.Host}] = access{rights: writeRights("", m.ReadOnly)}
		}
		for _, r := range v.Rules {
			all[owner{rule, name, r.Clients.String()}] = access{rights: writeRights("", r.ReadOnly)}
		}
	}

	if d.hasSameHosts {
		return all
	}

	for name, h := range st.Hosts {
		all[owner{kind: host, name: name}] = machineAccess(h.IQNs, h.From, h.CHAPSecret)
	}

	for group, members := range st.AddressGroups {
		for _, m := range members {
			all[owner{member, group, m.Name}] = machineAccess(nil, catalog.SourceAddresses{Networks: m.Networks}, nil)
		}
	}

	return all
}

func userAccess(u catalog.User) access {
	switch u.Role {
	case "admin":
		return access{rightsOf(roleRight, "admin", "operator"), func(right) bool { return true }}
	case "operator":
		return access{rightsOf(roleRight, u.Role), func(r right) bool { return r.value != "admin" }}
	case "plugin":
		return access{rights: rightsOf(roleRight, u.Role+" for "+u.Prefix)}
	}

	return access{}
}

// machineAccess returns the access of a host, of a member of a group, or of the own rule of an export.
func machineAccess(initiators []string, from catalog.SourceAddresses, secret []byte) access {
	rights := append(rightsOf(InitiatorRight, initiators...), hashedRights(SecretRight, string(secret))...)

	for _, n := range from.Networks {
		rights = append(rights, right{AddressRight, n.String(), n})
	}
	for _, group := range from.Groups {
		rights = append(rights, rightsOf(AddressRight, "@"+group)...)
	}

	return access{rights, func(r right) bool {
		return r.kind == AddressRight && (from.IsZero() || origin.Only(from.Networks...).Covers(origin.Only(r.network)))
	}}
}

func exportAccess(st *catalog.State, e catalog.Export) access {
	own := machineAccess(e.Initiators, e.From, e.CHAPSecret)

	rights := slices.Concat(own.rights, rightsOf(HostRight, e.HostNames()...), writeRights("", e.ReadOnly))
	for _, h := range e.Hosts {
		rights = append(rights, writeRights(h.Name, h.ReadOnly)...)
	}

	return access{rights, func(r right) bool {
		switch r.kind {
		case HostRight:
			return e.AdmitsAnyName()
		case InitiatorRight:
			return e.AdmitsAnyName() || slices.Contains(catalog.InitiatorsOf(st.ExportRules(e)), r.value)
		case writeRight: // A host that leaves the export loses its HostRight instead.
			return r.value != "" && !e.NamesHost(r.value)
		}

		return own.implies(r)
	}}
}

func rightsOf(kind RightKind, values ...string) (all []right) {
	for _, value := range values {
		if value != "" {
			all = append(all, right{kind: kind, value: value})
		}
	}

	return all
}

func writeRights(host string, isReadOnly bool) []right {
	if isReadOnly {
		return nil
	}

	return []right{{kind: writeRight, value: host}}
}

// hashedRights stands for a secret by 32 bits of its hash, which are too few to recover it.
func hashedRights(kind RightKind, secret string) []right {
	if secret == "" {
		return nil
	}

	sum := sha256.Sum256([]byte(secret))

	return rightsOf(kind, fmt.Sprintf("%x", sum[:4]))
}
