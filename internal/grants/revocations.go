package grants

import (
	"slices"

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

func (r Record) has(o owner) bool { return r.digests[Grant{owner: o}.digest()] }

// HasHost tells whether a host was removed, and not added again.
func (r Record) HasHost(name string) bool {
	_, exists := r.st.Hosts[name]

	return !exists && r.has(owner{kind: host, name: name})
}

// HasMember tells whether a member was removed from an address group.
func (r Record) HasMember(group, name string) bool { return r.has(owner{member, group, name}) }

// HasMap tells whether a volume was unmapped from a host.
func (r Record) HasMap(volume, host string) bool { return r.has(owner{mapping, volume, host}) }

// HasRule tells whether a share's rule for some clients was removed.
func (r Record) HasRule(share, clients string) bool { return r.has(owner{rule, share, clients}) }

// HasExport tells whether the export of a volume was removed.
func (r Record) HasExport(volume string) bool { return r.has(owner{kind: export, name: volume}) }

// HasInExport tells whether a host, an initiator, an address or a secret was taken out of the export of a volume.
func (r Record) HasInExport(volume string, kind RightKind, value string) bool {
	rights := rightsOf(kind, value)
	if kind == SecretRight {
		rights = hashedRights(kind, value)
	}

	return len(rights) > 0 && r.digests[Grant{owner{kind: export, name: volume}, rights[0]}.digest()]
}
