package grants

import (
	"cmp"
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

// RightKind says what an owner lists.
type RightKind string

// These are the kinds of rights that a backup has for an export.
const (
	InitiatorRight RightKind = "initiator"
	AddressRight   RightKind = "address"
	HostRight      RightKind = "host"
	SecretRight    RightKind = "secret"
)

const (
	roleRight  RightKind = "role"
	writeRight RightKind = "write" // its value names a host of an export, or is empty
)

// owner is a user, a host, an export or the like. It is known by names, because a site's file has no ids.
type owner struct {
	kind  ownerKind
	name  string
	entry string // the member of a group, the host of a map, or the clients of a rule
}

// right is one entry of an owner, such as an address of a host. The zero value stands for the owner itself.
type right struct {
	kind    RightKind
	value   string
	network netip.Prefix // the value of an address that is no group
}

// Grant is a user, a host, an export or the like, or one of the rights that it lists.
type Grant struct {
	owner
	right
}

// lacking returns the grants that one state has, and another lacks. Owners come first, and write access last.
func lacking(has, lacks map[owner]access) (all []Grant) {
	for o, a := range has {
		other, exists := lacks[o]
		if !exists {
			all = append(all, Grant{owner: o})
		}

		for _, r := range a.rights {
			if !other.has(r) {
				all = append(all, Grant{o, r})
			}
		}
	}

	slices.SortFunc(all, func(a, b Grant) int {
		return cmp.Or(cmp.Compare(a.right.kind, b.right.kind), cmp.Compare(a.String(), b.String()))
	})

	return all
}

// withoutImplied removes the rights of each owner that is in the list itself.
func withoutImplied(all []Grant) []Grant {
	isListed := map[Grant]bool{}
	for _, g := range all {
		isListed[g] = true
	}

	return slices.DeleteFunc(all, func(g Grant) bool { return g.right != right{} && isListed[Grant{owner: g.owner}] })
}

// digest returns the entry of catalog.Revocations for a grant. Names that differ only in case count as one.
func (g Grant) digest() uint64 {
	words := []string{string(g.owner.kind), g.name, g.entry, string(g.right.kind), g.value}
	sum := sha256.Sum256([]byte(strings.ToLower(strings.Join(words, "\x00"))))

	return binary.BigEndian.Uint64(sum[:])
}

// listIn returns the list that has the digest of a grant.
func (g Grant) listIn(all *catalog.Revocations) *[]uint64 {
	switch g.owner.kind {
	case user:
		return &all.Users
	case export, mapping, rule:
		return &all.Volumes
	}

	return &all.Hosts
}

// Concerns returns the host and the volume of a grant's owner, as far as it has them.
func (g Grant) Concerns() (hosts, volumes []string) {
	switch g.owner.kind {
	case host:
		return []string{g.name}, nil
	case export:
		return nil, []string{g.name}
	case mapping, rule:
		return []string{g.entry}, []string{g.name}
	}

	return nil, nil
}

// String names a grant for people.
func (g Grant) String() string {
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
	case SecretRight:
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
