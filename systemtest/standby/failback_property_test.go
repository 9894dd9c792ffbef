package standby

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

// TestFailbackGivesTheSiteBackAsItIs fails over, runs random commands, fails back, and compares the two aged sites.
func TestFailbackGivesTheSiteBackAsItIs(t *testing.T) {
	startsDaemons(t)

	r := seed.Rand(t)
	office, home := newAgedSite(t, "office", agedsite.Options{}), newAgedHome(t)
	office.replaceFullDisk() // Each round leaves snapshots of all volumes, and brings new volumes.
	office.addDisks()
	for _, volume := range agedInRandomCommands {
		office.aged.Forget(volume)
	}
	office.furnish(r)

	served := office.describe()
	home.copyFrom(office.site)

	for round := range 3 {
		home.run("standby promote --force --yes --widen-access")
		if diff := cmp.Diff(served, home.describe()); diff != "" {
			t.Fatalf("round %d: the failover differs from the site that served (-want +got):\n%s", round, diff)
		}

		home.runRandomCommands(r, 25)
		served = home.describe()

		office.removeConflictingAccess(home.site)
		office.copyFrom(home.site)
		home.insist("", "standby demote --yes")
		office.run("standby promote --yes --widen-access %s", office.addressFlag())
		if diff := cmp.Diff(served, office.describe()); diff != "" {
			t.Fatalf("round %d: the failback differs from the site that served (-want +got):\n%s", round, diff)
		}

		if _, err := office.try("", "volume show "+ownPrefix+agedsite.GuestVolume); err == nil {
			t.Fatalf("round %d: the office has got the home's own volume, want it to stay at home", round)
		}
	}

	office.aged.Verify()
	office.aged.CheckRevoked()
	home.aged.Verify()
}

// furnish gives a site volumes with data, and access of each kind.
func (s *site) furnish(r *rand.Rand) {
	for _, name := range []string{"vm1", "vm2", "vm3"} {
		s.createLUN(name, 4, 0)
		s.fillLUN(name, 0, 1, name[2])
	}

	for _, command := range []string{"lun unexport vm2 --yes", "lun unexport vm3 --yes",
		"address-group set hosts pve1 10.1.0.7", "host add pve1 --address @hosts --iqn " + testIQN(2),
		"lun map vm2 pve1", "share create files --size 64M --replicas 1", "share export files --client 10.0.0.0/8"} {
		s.run("%s", command)
	}

	s.runRandomCommands(r, 10)
}

// runRandomCommands goes on until so many commands have succeeded. Most are refused, as when the volume does not exist.
func (s *site) runRandomCommands(r *rand.Rand, count int) {
	var commands []string
	for _, call := range slices.Sorted(maps.Keys(adminCommands)) {
		commands = append(commands, adminCommands[call]...)
	}

	for count > 0 {
		_, err := s.try("", fillIn(r, commands[r.IntN(len(commands))]))
		if err == nil {
			count--
		} else if strings.Contains(err.Error(), "unknown flag") {
			s.T.Fatalf("got %v, want each command of the list to be valid", err)
		}
	}
}

// describe returns what hosts and admins see of the paired volumes, by the name of each object.
func (s *site) describe() map[string]string {
	ctx, c, all := s.Ctx, s.Client(), map[string]string{}

	groups, err := c.AddressGroups(ctx)
	s.Must(err)
	resolve := func(addresses []string) []string {
		for _, g := range groups {
			for _, m := range g.Members {
				if slices.Contains(addresses, api.GroupMark+g.Name) {
					addresses = slices.Concat(addresses, m.Addresses)
				}
			}
		}
		return slices.Compact(slices.Sorted(slices.Values(addresses)))
	}

	volumes, err := c.Volumes(ctx, api.Page{})
	s.Must(err)
	for _, v := range volumes {
		if v.StandbyOf == "" && !strings.HasPrefix(v.Name, ownPrefix) {
			all[v.Name] = fmt.Sprint(v.Size, v.Note, v.Labels, v.Use, s.digestOf(v))
		}
	}

	for _, v := range volumes {
		if x := v.LUN; x != nil && all[v.Name] != "" {
			all[v.Name+" export"] = fmt.Sprint(slices.Sorted(slices.Values(x.Initiators)), resolve(x.Addresses),
				x.ReadOnly, x.Paths)
		}
	}

	hosts, err := c.Hosts(ctx)
	s.Must(err)
	for _, h := range hosts {
		for _, m := range h.LUNs {
			if all[m.Volume] != "" {
				all[m.Volume+" to "+h.Name] = fmt.Sprint(h.IQNs, resolve(h.Addresses), h.Paths, m.ReadOnly)
			}
		}
	}

	shares, err := c.Shares(ctx)
	s.Must(err)
	for _, share := range shares {
		if strings.HasPrefix(share.Name, ownPrefix) {
			continue
		}

		all[share.Name+" share"] = fmt.Sprint(share.Size, share.Quotas)
		for _, rule := range share.Rules {
			all[share.Name+" to "+rule.Client] = fmt.Sprintf("%+v", rule)
		}
	}

	return all
}

// digestOf hashes the content of a LUN. The large ones are left to the checker of the aged site.
func (s *site) digestOf(v api.Volume) string {
	if v.Share || v.Size >= agedsite.ThinSize {
		return ""
	}

	s.insist("", "snapshot create %s --name digest", v.Name)
	data, err := s.Command(s.Ctx, "snapshot read "+v.Name+" digest").Output()
	s.Must(err)
	s.run("snapshot delete %s digest --yes", v.Name)

	return fmt.Sprintf("%x", sha256.Sum256(data))
}
