package catalog

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/origin"
)

// Limits of source addresses.
const (
	MaxSources         = 64  // networks and groups of one export or host, together
	MaxAddressGroups   = 64  // of the cluster
	MaxPrefixGroups    = 4   // with the prefix of one plugin, so that no plugin can use up those of the cluster
	MaxGroupMembers    = 256 // of one group
	MaxMemberNetworks  = 16  // of one member
	MaxMemberNameBytes = 223 // enough for an iSCSI name
)

// SourceAddresses says from which addresses hosts may log in. The zero value allows all. The slices are never changed
// in place.
type SourceAddresses struct {
	Networks []netip.Prefix `json:"Networks,omitempty"` // the host bits are zero
	Groups   []string       `json:"Groups,omitempty"`   // names of address groups; one without members allows nobody
}

// IsZero reports whether all addresses are allowed.
func (f SourceAddresses) IsZero() bool { return len(f.Networks)+len(f.Groups) == 0 }

// Equal reports whether both name the same networks and groups, in the same order.
func (f SourceAddresses) Equal(o SourceAddresses) bool {
	return slices.Equal(f.Networks, o.Networks) && slices.Equal(f.Groups, o.Groups)
}

// minVersion returns the first catalog version that can carry f.
func (f SourceAddresses) minVersion() int {
	if f.IsZero() {
		return firstVersion
	}
	return AddressesSince
}

// minVersion returns the first catalog version that supports all fields that the export uses.
func (e Export) minVersion() int {
	if len(e.Hosts) > 0 {
		return ExportHostsSince
	}
	if e.ReadOnly {
		return AddressesSince
	}
	return e.From.minVersion()
}

// sourcesMinVersion returns AddressesSince if a command uses source addresses, Export.ReadOnly or SnapshotExport.Asked,
// LoginChangesSince if it changes how a host logs in, ExportHostsSince if it has an export that names hosts or changes
// a mapping, and otherwise 1.
func sourcesMinVersion(b Body) int {
	switch b := b.(type) {
	case SetExport:
		return b.Export.minVersion()
	case RevokeAccess:
		return sourcesMinVersion(b.Change())
	case ChangeSources:
		if b.Login != nil {
			return LoginChangesSince
		}
		if b.Export != nil && len(b.Export.Export.Hosts) > 0 {
			return ExportHostsSince
		}
	case SetMapReadOnly:
		return ExportHostsSince
	case CreateVolume:
		if g := b.Volume.Restoring; g != nil && g.Export != nil && len(g.Export.Hosts) > 0 {
			return ExportHostsSince
		}
	case PutHost:
		return b.Host.From.minVersion()
	case ExportSnapshot:
		if b.Export.Asked != 0 {
			return AddressesSince
		}
		return b.Export.From.minVersion()
	}
	return firstVersion
}

func (f SourceAddresses) check() error {
	if n := len(f.Networks) + len(f.Groups); n > MaxSources {
		return fmt.Errorf("%w addresses: at most %d are allowed, and a group counts as one", ErrLimit, MaxSources)
	}
	for _, g := range f.Groups {
		if g == "" || len(g) > MaxName {
			return invalid("the name of an address group cannot have %d bytes", len(g))
		}
	}
	return checkNetworks(f.Networks)
}

func checkNetworks(all []netip.Prefix) error {
	for _, n := range all {
		if !n.IsValid() || n != n.Masked() || n.Addr().Is4In6() {
			return invalid("%s is no network", n)
		}
	}
	return nil
}

// GroupMember is a machine in an address group. A group exists as long as it has members.
type GroupMember struct {
	Name string `json:"Name"`
	// Initiator is its iSCSI name, for people and programs. No login depends on it.
	Initiator string         `json:"Initiator,omitempty"`
	Networks  []netip.Prefix `json:"Networks"` // its addresses; never changed in place
}

// Equal reports whether both members are the same in all fields.
func (m GroupMember) Equal(o GroupMember) bool {
	return m.Name == o.Name && m.Initiator == o.Initiator && slices.Equal(m.Networks, o.Networks)
}

// Allowed returns the addresses that f allows at present.
func (s *State) Allowed(f SourceAddresses) origin.Set {
	if f.IsZero() {
		return origin.Set{}
	}
	all := slices.Clone(f.Networks)
	for _, g := range f.Groups {
		for _, m := range s.AddressGroups[g] {
			all = append(all, m.Networks...)
		}
	}
	return origin.Only(all...)
}

// SnapshotSources returns the source addresses that may read an exported snapshot by its target's own rule. These are
// the addresses in the snapshot's export. If that has no addresses, those of the export's host apply or, without a
// host, those of the volume's export.
func (s *State) SnapshotSources(x Snapshot) SourceAddresses {
	if x.Export.Host != "" {
		return x.Export.sourcesOr(s.Hosts[x.Export.Host].From)
	}
	return x.Export.sourcesOr(s.Exports[x.Volume].From)
}

// SetGroupMember adds a member to an address group, or replaces the one with that name. A member without networks is
// removed. It is a part of ChangeSources.
type SetGroupMember struct {
	Group  string      `json:"Group"`
	Member GroupMember `json:"Member"`
}

func (s *State) setGroupMember(b SetGroupMember) error {
	m := b.Member
	old, exists := s.AddressGroups[b.Group]
	all := slices.DeleteFunc(slices.Clone(old), func(o GroupMember) bool { return o.Name == m.Name })
	if len(m.Networks) > 0 {
		all = append(all, m)
	}
	switch {
	case b.Group == "" || len(b.Group) > MaxName || m.Name == "" || len(m.Name) > MaxMemberNameBytes ||
		len(m.Initiator) > MaxMemberNameBytes:
		return invalid("an address group and its member need names")
	case len(m.Networks) > MaxMemberNetworks:
		return fmt.Errorf("%w addresses of one member: at most %d are allowed", ErrLimit, MaxMemberNetworks)
	case len(all) > MaxGroupMembers:
		return fmt.Errorf("%w members of an address group: at most %d are allowed", ErrLimit, MaxGroupMembers)
	case !exists && len(all) > 0 && len(s.AddressGroups) >= MaxAddressGroups:
		return fmt.Errorf("%w address groups: at most %d are allowed", ErrLimit, MaxAddressGroups)
	case !exists && len(all) > 0 && s.groupsOf(s.PrefixOf(b.Group)) >= MaxPrefixGroups:
		return fmt.Errorf("%w address groups whose names begin with %s: at most %d are allowed for the prefix of a "+
			"token", ErrLimit, s.PrefixOf(b.Group), MaxPrefixGroups)
	}
	if err := checkNetworks(m.Networks); err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b GroupMember) int { return strings.Compare(a.Name, b.Name) })
	groups := map[string][]GroupMember{}
	maps.Copy(groups, s.AddressGroups)
	if groups[b.Group] = all; len(all) == 0 {
		delete(groups, b.Group)
	}
	s.AddressGroups = groups
	return nil
}

// PrefixOf returns the longest APIToken.Prefix with which a name begins, or "" if there is none.
func (s *State) PrefixOf(name string) (longest string) {
	for _, a := range s.APITokens {
		if a.covers(name) && len(a.Prefix) > len(longest) {
			longest = a.Prefix
		}
	}
	return longest
}

// groupsOf returns how many address groups belong to the prefix of a token. No group belongs to the empty prefix.
func (s *State) groupsOf(prefix string) (n int) {
	for name := range s.AddressGroups {
		if prefix != "" && s.PrefixOf(name) == prefix {
			n++
		}
	}
	return n
}

// SetHostSources says from which addresses a host may log in. It is a part of ChangeSources.
type SetHostSources struct {
	Host string          `json:"Host"`
	From SourceAddresses `json:"From"`
}

func (s *State) setHostSources(b SetHostSources) error {
	h, ok := s.Hosts[b.Host]
	if !ok {
		return ErrNoHost
	}
	if err := b.From.check(); err != nil {
		return err
	}
	h.From = b.From
	s.setHost(h)
	return nil
}
