package standby

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// removeConflictingAccess prepares a site for a failback that takes all access of the serving site. Hosts and groups
// that no paired volume uses do not travel, so the serving site may have added others with the same names. A promotion
// keeps this site's ones and reports the difference (TestFailbackMapsNothingToAnotherMachineOfTheSameName).
func (s *site) removeConflictingAccess(serving *site) {
	ours, err := s.Client().Hosts(s.Ctx)
	s.Must(err)
	theirs, err := serving.Client().Hosts(s.Ctx)
	s.Must(err)

	for _, h := range ours {
		isUnused := len(h.LUNs) == 0 && slices.Contains(randomHosts, h.Name)
		if isUnused && (len(h.Addresses) > 0 || hasNameConflict(h, theirs)) {
			s.run("host remove %s", h.Name)
		}
	}

	if s.usesGroup(randomGroup) {
		return
	}

	groups, err := s.Client().AddressGroups(s.Ctx)
	s.Must(err)

	for _, g := range groups {
		if g.Name != randomGroup {
			continue
		}

		for _, m := range g.Members {
			s.run("address-group remove %s %s --yes", g.Name, m.Name)
		}
	}
}

// hasNameConflict reports whether one of the others has the host's name but not its initiators, or the reverse.
// Random commands give a host only one initiator.
func hasNameConflict(h api.Host, others []api.Host) bool {
	return slices.ContainsFunc(others, func(other api.Host) bool {
		return (h.Name == other.Name) != slices.Equal(h.IQNs, other.IQNs)
	})
}

// usesGroup reports whether a host or an export names an address group.
func (s *site) usesGroup(name string) bool {
	hosts, err := s.Client().Hosts(s.Ctx)
	s.Must(err)
	volumes, err := s.Client().Volumes(s.Ctx, api.Page{})
	s.Must(err)

	var addresses []string
	for _, h := range hosts {
		addresses = append(addresses, h.Addresses...)
	}
	for _, v := range volumes {
		if v.LUN != nil {
			addresses = append(addresses, v.LUN.Addresses...)
		}
	}

	return slices.Contains(addresses, api.GroupMark+name)
}
