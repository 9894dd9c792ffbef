package setup

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Survey is what a command needs to know of a machine to complete a Plan.
type Survey struct {
	Machine
	// HasAddresses says that the configuration file names Cluster or Portal, so that neither is chosen again.
	HasAddresses bool `json:"has_addresses"`
}

// Chooser asks a person for one of several options, and returns its index. It is nil if nobody can be asked.
type Chooser func(question string, options []string) (int, error)

// Look describes this machine, and returns the configuration that its file has now. It changes nothing.
func Look(ctx context.Context, file string) (Survey, config.Config, error) {
	c, _, err := loadConfig(file)
	if err != nil {
		return Survey{}, c, err
	}

	m, err := describeMachine(ctx, c, lvm.ThisMachine())

	return Survey{m, hostOf(c.Address.Cluster)+hostOf(c.Address.Portal) != ""}, c, err
}

// Complete adds the machine's name and addresses to a plan, and the sizes of the pools that have to be created.
func (s Survey) Complete(p *Plan, choose Chooser) error {
	p.Name, p.Cluster, p.Portal, p.Create = s.Name, s.Cluster, s.Portal, map[string]int64{}

	for _, space := range s.Spaces {
		if slices.Contains(p.Pools, space.Path) {
			p.Create[space.Path] = space.Suggested
		}
	}

	options := s.addressesFor(*p)
	if s.HasAddresses || len(options) == 0 {
		return nil
	}

	var chosen int
	var err error
	if len(options) > 1 && choose != nil {
		chosen, err = choose("At which address do nodes and hosts reach "+s.Name+"?", options)
	}

	p.Cluster, p.Portal = options[chosen], options[chosen]

	return err
}

// addressesFor returns the machine's addresses in the network of the virtual address. If there are none, it returns the
// IPv4 addresses that are not on direct cables.
func (s Survey) addressesFor(p Plan) (others []string) {
	virtual, _ := netip.ParseAddr(*cmp.Or(p.Virtual, &s.Virtual)) // The check reports an address that is wrong.
	cables := config.Address{Links: slices.Concat(s.Links, withPrefixes(p.Links, s.Addresses))}.Cables()

	var near []string
	for _, a := range s.Addresses {
		network, _ := netip.ParsePrefix(a.Network)
		if network.Contains(virtual) {
			near = append(near, a.Address)
		} else if network.Addr().Is4() && !slices.ContainsFunc(cables, network.Overlaps) {
			others = append(others, a.Address)
		}
	}

	if near != nil {
		return near
	}

	return others
}

// CheckHome returns an error if a home address is not in the machine's network that has the virtual address. Without
// such a network, only the running cluster can tell.
func (s Survey) CheckHome(home, virtual string) error {
	homeAddress, _ := netip.ParseAddr(home) // Other checks report addresses that are wrong.
	virtualAddress, _ := netip.ParseAddr(virtual)

	for _, a := range s.Addresses {
		network, _ := netip.ParsePrefix(a.Network)
		if network.Contains(virtualAddress) && !network.Contains(homeAddress) {
			return fmt.Errorf("%s is not in %s, the network of the virtual address", home, network)
		}
	}

	return nil
}

// Describe returns the lines that show a completed plan, and the findings about it.
func (p Plan) Describe(found []check.Finding) []string {
	role := "a storage node"
	if p.Witness {
		role = "a witness"
	}

	addresses := slices.Compact([]string{p.Cluster, p.Portal})
	lines := []string{fmt.Sprintf("%s becomes %s at %s.", p.Name, role, humanize.Names(addresses))}

	for _, path := range p.Pools {
		line := "  pool: " + path
		if size := p.Create[path]; size > 0 {
			line += ", which is created with " + humanize.Size(size)
		}

		lines = append(lines, line)
	}

	for _, f := range found {
		lines = append(lines, fmt.Sprintf("  %s: %s", f.Severity, f.Text))
		if f.Do != "" {
			lines = append(lines, "    "+f.Do)
		}
	}

	return lines
}

func serverWithoutPage(file string) *server {
	return &server{file: file, host: lvm.ThisMachine(), probeVirtual: probeVirtualAddress}
}

// Check returns the configuration that results from a plan, and the findings about it, errors first. It changes
// nothing. On a machine that is a node already, it returns an error.
func Check(ctx context.Context, file string, p Plan) (config.Config, []check.Finding, error) {
	s := serverWithoutPage(file)
	if s.checkNotANode() != nil {
		c, _, err := loadConfig(file)
		return c, nil, cmp.Or(err, cluster.CheckVacant(c.State))
	}

	return s.check(ctx, p)
}

// Apply checks a plan, and makes this machine that node, which it does not start. If it fails or is interrupted, the
// machine belongs to no cluster, and Apply can be called again, with a new token for a join.
func Apply(ctx context.Context, file string, p Plan) (none bootstrap.Made, _ error) {
	s := serverWithoutPage(file)
	if err := s.makeStateDir(); err != nil {
		return none, err
	}

	c, found, err := Check(ctx, file, p)
	if err := cmp.Or(err, Refusal(found)); err != nil {
		return none, err
	}

	if _, err := s.prepare(ctx, p, c); err != nil {
		return none, err
	}

	if err := s.finish(context.WithoutCancel(ctx)); err != nil {
		return none, err
	}

	made := s.staged.made
	if made.TokenFile != "" { // It has moved out of the staging directory.
		made.TokenFile = filepath.Join(c.State, admintoken.FileName)
	}

	return made, startIfPending(ctx, c.State, nil)
}
