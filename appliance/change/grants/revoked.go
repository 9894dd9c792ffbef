package grants

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Record answers whether an admin has revoked access that a backup describes.
type Record struct {
	digests map[uint64]bool
	st      *catalog.State
}

// RecordOf returns the Record of a state.
func RecordOf(st *catalog.State) Record {
	r := Record{digests: map[uint64]bool{}, st: st}
	for _, digest := range slices.Concat(st.Revocations.Hosts, st.Revocations.Volumes) {
		r.digests[digest] = true
	}

	return r
}

func (r Record) has(o owner, rights ...right) bool {
	return slices.ContainsFunc(rights, func(x right) bool { return r.digests[grant{o, x}.digest()] })
}

// HasHost tells whether a host was removed, and not added again.
func (r Record) HasHost(name string) bool {
	_, exists := r.st.Hosts[name]

	return !exists && r.has(owner{kind: host, name: name}, right{})
}

// HasMember tells whether a member was removed from an address group.
func (r Record) HasMember(group, name string) bool { return r.has(owner{member, group, name}, right{}) }

// HasMap tells whether a volume was unmapped from a host.
func (r Record) HasMap(volume, host string) bool { return r.has(owner{mapping, volume, host}, right{}) }

// HasRule tells whether a share's rule for some clients was removed.
func (r Record) HasRule(share, clients string) bool {
	return r.has(owner{rule, share, clients}, right{})
}

// Narrow returns an export without the hosts, initiators and addresses that were taken out of it, and names these. The
// export's own rule goes as a whole if its secret was revoked, or if one of its lists would be empty and so admit
// everybody. The result is nil if nobody is left, or the whole export was revoked.
func (r Record) Narrow(volume string, e api.NewExport) (left *api.NewExport, revoked []string) {
	o := owner{kind: export, name: volume}
	if r.has(o, right{}) {
		return nil, nil
	}

	without := func(kind string, values []string) []string {
		return slices.DeleteFunc(slices.Clone(values), func(value string) bool {
			isRevoked := r.has(o, right{kind, value}) || (kind == hostRight && r.HasHost(value))
			if isRevoked {
				revoked = append(revoked, value)
			}

			return isRevoked
		})
	}

	was := e
	e.Hosts, e.Initiators = without(hostRight, e.Hosts), without(initiatorRight, e.Initiators)
	e.Addresses = without(addressRight, e.Addresses)
	e.ReadOnlyHosts = api.HostList(slices.DeleteFunc(slices.Clone(api.HostNames(e.ReadOnlyHosts)),
		func(name string) bool { return !slices.Contains(e.Hosts, name) }))

	hasLostAll := func(before, after []string) bool { return len(before) > 0 && len(after) == 0 }
	hasLostRule := hasLostAll(was.Initiators, e.Initiators) || hasLostAll(was.Addresses, e.Addresses) ||
		r.has(o, hashedRights(secretRight, e.CHAPSecret)...)

	if hasLostRule {
		revoked = append(revoked, e.Initiators...)
		e.Initiators, e.Addresses, e.CHAPUser, e.CHAPSecret = nil, nil, "", ""
	}

	if len(e.Hosts)+len(e.Initiators) == 0 && (hasLostRule || len(was.Hosts) > 0) {
		return nil, nil
	}

	return &e, revoked
}
