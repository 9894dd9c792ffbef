// Package grants lists the access that a state of the catalog gives, as far as a site's file can give it. By comparing
// two states it finds what a call revokes, and what a step of a file would take away or bring back. It does no I/O and
// keeps no state. appliance/cli/sitefile/DESIGN.md has the argument.
package grants

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// ownerKind says whose a grant is.
type ownerKind string

// The words of the kinds and of the rights are part of the digests in the catalog, so they never change.
const (
	user    ownerKind = "user"
	host    ownerKind = "host"
	member  ownerKind = "member"
	export  ownerKind = "export"
	mapping ownerKind = "map"
	rule    ownerKind = "rule"
)

const (
	initiatorRight = "initiator"
	addressRight   = "address"
	hostRight      = "host"
	roleRight      = "role"
	secretRight    = "secret"
	writeRight     = "write" // its value names a host of an export, or is empty
)

// owner is a user, a host, an export or the like. It is known by names, because a file has no ids.
type owner struct {
	kind  ownerKind
	name  string
	entry string // the member of a group, the host of a map, or the clients of a rule
}

// right is one entry of an owner, such as an address of a host. The zero value stands for the owner itself.
type right struct{ kind, value string }

// grant is an owner, or one of its rights.
type grant struct {
	owner
	right
}

// access is what one owner has.
type access struct {
	rights []right
	// admits tells whether the owner has a right without listing it, as a network has its addresses. It may be nil.
	admits func(right) bool
}

func (a access) has(r right) bool {
	return r == right{} || slices.Contains(a.rights, r) || (a.admits != nil && a.admits(r))
}

func rightsOf(kind string, values ...string) (all []right) {
	for _, value := range values {
		if value != "" {
			all = append(all, right{kind, value})
		}
	}

	return all
}

func addressRights(from catalog.SourceAddresses) (all []right) {
	for _, n := range from.Networks {
		all = append(all, right{addressRight, n.String()})
	}
	for _, group := range from.Groups {
		all = append(all, right{addressRight, "@" + group})
	}

	return all
}

func admitsAddress(from catalog.SourceAddresses, r right) bool {
	wanted, err := netip.ParsePrefix(r.value)
	contains := func(n netip.Prefix) bool {
		return err == nil && n.Bits() <= wanted.Bits() && n.Contains(wanted.Addr())
	}

	return r.kind == addressRight && (from.IsZero() || slices.ContainsFunc(from.Networks, contains))
}

// hashedRights stands for a secret by 32 bits of its hash, which are too few to recover it.
func hashedRights(kind, secret string) []right {
	if secret == "" {
		return nil
	}

	sum := sha256.Sum256([]byte(secret))

	return rightsOf(kind, fmt.Sprintf("%x", sum[:4]))
}

// accessOf returns all access in a state.
func accessOf(st *catalog.State) map[owner]access {
	all := clientsOf(st)
	addSetup(all, st)

	return all
}

// clientsOf returns the access of users and hosts.
func clientsOf(st *catalog.State) map[owner]access {
	all := map[owner]access{}

	for name, u := range st.Users {
		all[owner{kind: user, name: name}] = userAccess(u)
	}

	for name, h := range st.Hosts {
		all[owner{kind: host, name: name}] = access{
			slices.Concat(rightsOf(initiatorRight, h.IQNs...), addressRights(h.From),
				hashedRights(secretRight, string(h.CHAPSecret))),
			func(r right) bool { return admitsAddress(h.From, r) },
		}
	}

	for group, members := range st.AddressGroups {
		for _, m := range members {
			from := catalog.SourceAddresses{Networks: m.Networks}
			all[owner{member, group, m.Name}] = access{addressRights(from),
				func(r right) bool { return admitsAddress(from, r) }}
		}
	}

	for id, e := range st.Exports {
		all[owner{kind: export, name: st.Volumes[id].Name}] = exportAccess(st, e)
	}

	for id, mappings := range st.Maps {
		for _, m := range mappings {
			all[owner{mapping, st.Volumes[id].Name, m.Host}] = access{}
		}
	}

	for id, share := range st.Shares {
		for _, r := range share.Rules {
			all[owner{rule, st.Volumes[id].Name, r.Clients.String()}] = access{}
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

func exportAccess(st *catalog.State, e catalog.Export) access {
	rights := slices.Concat(rightsOf(hostRight, e.HostNames()...), rightsOf(initiatorRight, e.Initiators...),
		addressRights(e.From), hashedRights(secretRight, string(e.CHAPSecret)))

	return access{rights, func(r right) bool {
		switch r.kind {
		case hostRight:
			return e.AdmitsAnyName()
		case initiatorRight:
			return e.AdmitsAnyName() || slices.Contains(catalog.InitiatorsOf(st.ExportRules(e)), r.value)
		}

		return admitsAddress(e.From, r)
	}}
}

// digest returns the entry of catalog.Revocations for a grant. Names that differ only in case count as one.
func (g grant) digest() uint64 {
	words := []string{string(g.owner.kind), g.name, g.entry, g.right.kind, g.value}
	sum := sha256.Sum256([]byte(strings.ToLower(strings.Join(words, "\x00"))))

	return binary.BigEndian.Uint64(sum[:])
}

// listIn returns the list that has the digest of a grant.
func (g grant) listIn(all *catalog.Revocations) *[]uint64 {
	switch g.owner.kind {
	case user:
		return &all.Users
	case export, mapping, rule:
		return &all.Volumes
	}

	return &all.Hosts
}

// String names a grant for people.
func (g grant) String() string {
	whose := fmt.Sprintf("the %s %s", g.owner.kind, g.name)

	switch g.owner.kind {
	case member:
		whose = fmt.Sprintf("the member %s of the address group %s", g.entry, g.name)
	case export:
		whose = "the export of " + g.name
	case mapping:
		whose = fmt.Sprintf("the map of %s to %s", g.name, g.entry)
	case rule:
		whose = fmt.Sprintf("the rule of %s for %s", g.name, g.entry)
	case heartbeat:
		whose = "the heartbeat"
	case catalogCopies:
		whose = "the copying of the catalog"
	case powerSupply:
		whose = "the UPS of " + g.name
	}

	switch g.right.kind {
	case "":
		return whose
	case secretRight:
		return "a CHAP secret of " + whose
	case urlRight:
		return "a URL of " + whose
	case writeRight:
		if g.value != "" {
			return fmt.Sprintf("the write access of %s to %s", g.value, g.name)
		}

		return "the write access of " + whose
	}

	return fmt.Sprintf("the %s %s of %s", g.right.kind, g.value, whose)
}
