package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/internal/container"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

// Plan says what kind of node this machine is to be. What it leaves out stays as it is in the configuration file.
type Plan struct {
	Name    string `json:"name"`
	Join    string `json:"join"`    // a token of the cluster that the machine joins; empty: it begins a new one
	Witness bool   `json:"witness"` // the machine votes, and keeps no data; only with Join
	// Reinstalled means that the machine was reinstalled, and replaces the existing node of the same name; only with
	// Join.
	Reinstalled bool `json:"reinstalled,omitempty"`
	// Cluster and Portal are addresses of this machine: Cluster is for the other nodes, and Portal for hosts.
	Cluster string `json:"cluster"`
	Portal  string `json:"portal"`
	// Links has the machine's addresses on direct cables to other nodes. The prefix length may be omitted for an
	// address that is already configured on an interface.
	Links []string `json:"links,omitzero"`
	// Virtual is the virtual address, which follows the leader and is the same on every node; "": none. If it is left
	// out, a machine that joins gets the one of the cluster.
	Virtual *string `json:"virtual"`
	// Shares says whether the machine serves shares by NFS. If it is left out, a machine that joins does so if the
	// cluster does.
	Shares *bool `json:"shares"`
	// Pools are disks and directories. A directory that does not exist is made, if its parent directory exists. If it
	// would be on the system disk, the check warns, because the path may have a typing error.
	Pools []string `json:"pools"`
	Wipe  []string `json:"wipe"` // those of Pools that are disks whose data is to be erased
	// OnePool lists the entries of Pools that are whole disks, and are to be joined into one pool. If one of them
	// fails, that whole pool is lost.
	OnePool []string `json:"one_pool,omitempty"`
	// Create lists the entries of Pools that the set-up has to create as logical volumes in one of Machine.Spaces. It
	// maps each path to the size in bytes.
	Create map[string]int64 `json:"create,omitempty"`
	// Sizes maps directories among Pools to the most bytes that they may take of their file systems. None needs one.
	Sizes map[string]int64 `json:"sizes,omitempty"`
	// ReadCache is the read cache in percent of the memory. The default is Machine.ReadCache.
	ReadCache *int `json:"read_cache,omitempty"`
	// Snapshots gives a new cluster the schedule "hourly" for all volumes, which keeps 24 hourly and 7 daily snapshots.
	// Zone is the schedule's time zone; an unknown zone falls back to UTC. Both fields are ignored with Join.
	Snapshots bool   `json:"snapshots,omitempty"`
	Zone      string `json:"zone,omitempty"`
	// Encrypt makes a new cluster encrypt its disks. A joining machine encrypts its disks if its cluster does.
	Encrypt *Confirmation `json:"encrypt,omitempty"`
	// Accept lists the subjects (check.Finding.About) whose warnings and errors the user accepts, so that they do not
	// stop the set-up. These subjects can be accepted: "state", "memory", "clock", "host".
	Accept []string `json:"accept"`
	// Hold splits the set-up into two HTTP calls. The first one prepares the node, and returns the admin token. Only
	// the second one (Start) erases disks and makes the machine a node. So if the answer with the token gets lost, the
	// user can begin again without having lost data.
	Hold bool `json:"hold"`
}

// acceptable are the subjects of findings that Plan.Accept may name.
var acceptable = []string{"state", "memory", "clock", "host"}

// errorFinding makes a finding that prevents the set-up. The parameter about names the setting, and the parameter do is
// the advice for the user.
func errorFinding(about, do, text string, a ...any) check.Finding {
	return check.Finding{Severity: check.Error, About: about, Text: fmt.Sprintf(text, a...), Do: do}
}

// config returns the configuration that results from applying the plan to the current one (the parameter file), and a
// finding for each invalid setting of the plan. The parameter own lists the addresses of this machine.
func (p Plan) config(file config.Config, own []Address) (c config.Config, wrong []check.Finding) {
	c = file
	if p.Name != "" {
		if err := config.CheckName(p.Name); err != nil {
			wrong = append(wrong, errorFinding("name", "", "%v", err))
		} else {
			c.Name = p.Name
		}
	}
	for _, a := range []struct {
		key, chosen string
		to          *string
	}{{"address.cluster", p.Cluster, &c.Address.Cluster}, {"address.portal", p.Portal, &c.Address.Portal}} {
		if a.chosen == "" || a.chosen == hostOf(*a.to) {
			continue
		}
		chosen, err := chosenAddress(a.chosen, *a.to)
		if err != nil {
			wrong = append(wrong, errorFinding(a.key, "choose one of this machine's", "%v", err))
			continue
		}
		if hostOf(*a.to) == "" && len(own) == 1 && own[0].Address == chosen.String() && chosen.Is4() {
			// The configuration file has the wildcard address, so keep it. It covers the chosen address, and stays
			// valid if DHCP assigns another one.
			continue
		}
		*a.to = withHost(*a.to, chosen.String())
	}
	if p.Links != nil {
		c.Address.Links = withPrefixes(p.Links, own)
	}
	if p.Witness {
		c.Pools, p.Pools, p.Virtual, p.Shares = []string{}, nil, new(string), new(bool)
		c.Address.Portal = witnessPortal(c.Address.Portal)
		if p.Join == "" {
			wrong = append(wrong, errorFinding("witness", "begin with a storage node",
				"a witness cannot be the first node"))
		}
	}
	if p.Reinstalled && p.Join == "" {
		wrong = append(wrong, errorFinding("reinstalled", "give it a join token of its cluster",
			"a machine that was reinstalled cannot begin a cluster"))
	}
	if p.Virtual != nil && *p.Virtual != hostOf(file.Virtual.Portal) {
		wrong = append(wrong, setVirtualAddress(&c, strings.TrimSpace(*p.Virtual), own)...)
	}
	if p.Shares != nil && *p.Shares != (file.Address.NFS != "") {
		c.Address.NFS, c.Address.Portmap = "", ""
		if *p.Shares {
			c.Address.NFS, c.Address.Portmap = "0.0.0.0:2049", "0.0.0.0:111"
		}
	}
	if p.ReadCache != nil {
		c.ReadCache = *p.ReadCache
	}
	if p.Pools != nil {
		c.Pools = []string{}
		for _, path := range p.Pools {
			c.Pools = append(c.Pools, filepath.Clean(path))
			if !filepath.IsAbs(path) {
				wrong = append(wrong, errorFinding("pools", "write it from the root, as in /srv/pool1",
					"%q is no whole path",
					path))
			}
		}
	}
	if len(p.Sizes) > 0 {
		c.PoolSizes = map[string]string{}
		for path, size := range p.Sizes {
			c.PoolSizes[path] = humanize.FlagSize(size)
			if !slices.Contains(c.Pools, path) || isDevice(path) || size < config.MinPoolSize {
				wrong = append(wrong, errorFinding("pools", "type a size such as 200G",
					"%s is no directory among the pools, or its size is below 64 MiB", path))
			}
		}
	}
	if len(wrong) == 0 {
		if err := c.Validate(); err != nil {
			wrong = append(wrong, errorFinding("file", "", "%v", err))
		}
	}
	return c, wrong
}

// setVirtualAddress sets the virtual address, on the interface whose network contains it. An empty address removes it.
func setVirtualAddress(c *config.Config, addr string, own []Address) []check.Finding {
	if c.Virtual.Interface = ""; addr == "" {
		c.Virtual.Portal, c.Virtual.Prefix = "", config.Default().Virtual.Prefix
		return nil
	}
	a, err := input.ParseIPv4(addr)
	if err == nil {
		err = checkPortOf(a, c.Address.Portal)
	}
	if err != nil {
		return []check.Finding{errorFinding("virtual.portal", "", "%v", err)}
	}
	var networks []string
	for _, o := range own {
		if o.prefix.Contains(a.IP) {
			if err := a.CheckNetwork(o.prefix); err != nil {
				return []check.Finding{errorFinding("virtual.portal", "", "%v", err)}
			}

			c.Virtual.Interface, c.Virtual.Prefix = o.Interface, o.prefix.Bits()
			c.Virtual.Portal = withHost(c.Address.Portal, a.IP.String())
			return nil
		}
		if o.prefix.Addr().Is4() && !slices.Contains(networks, o.Network) {
			networks = append(networks, o.Network)
		}
	}
	return []check.Finding{errorFinding("virtual.portal", "choose a free address of one of them",
		"%s is in none of this machine's networks (%s)", addr, strings.Join(networks, ", "))}
}

// chosenAddress reads the address that is to become the host part of place.
func chosenAddress(text, place string) (netip.Addr, error) {
	a, err := input.ParseAddress(text)
	if err != nil {
		return netip.Addr{}, err
	}

	return a.IP, checkPortOf(a, place)
}

// checkPortOf refuses an address whose port differs from that of place, which has the form "host:port".
func checkPortOf(a input.Address, place string) error {
	_, digits, _ := net.SplitHostPort(place)
	port, _ := strconv.ParseUint(digits, 10, 16) // the configuration has been validated

	return a.CheckPort(uint16(port))
}

// withHost replaces the host part of place, which has the form "host:port".
func withHost(place, host string) string {
	_, port, _ := net.SplitHostPort(place)
	return net.JoinHostPort(host, port)
}

// checkPlan checks a plan as `pmsapp check` checks a configuration file. It changes nothing on the machine.
func checkPlan(ctx context.Context, p Plan, file config.Config, host lvm.Machine) (config.Config, []check.Finding,
	error) {
	m, err := describeMachine(ctx, file, host)
	if err != nil {
		return file, nil, err
	}
	own, err := ownAddresses()
	if err != nil {
		return file, nil, err
	}
	p.ReadCache = cmp.Or(p.ReadCache, &m.ReadCache)
	c, found := p.config(file, own)
	if len(found) > 0 {
		return c, found, nil
	}
	create, found := newDevices(p.Create, c.Pools, m.Spaces)
	found = append(found, p.checkComesBack(ctx, c.Pools, create, host)...)
	seen := c
	seen.Address.API = "127.0.0.1:0" // this server uses the port
	seen.Pools = []string{}
	for _, path := range c.Pools {
		if _, isNew := p.Create[path]; isNew {
			continue
		}
		if err := pools.InUse(path); err != nil { // before a join uses up its one-time token
			found = append(found, errorFinding("pools", "choose another, or stop what uses it",
				"%s cannot be a pool: %v",
				path, err))
			continue
		}
		wipe := slices.Contains(p.Wipe, path)
		if p.Join != "" && !wipe && clusterOf(path) != "" {
			continue // after the join, prepare checks that the pool belongs to that cluster
		}
		wrong, looked := checkPoolPath(c, path, m.Places, wipe)
		found = append(found, wrong...)
		if !looked {
			seen.Pools = append(seen.Pools, path)
		}
	}
	for _, path := range p.Wipe {
		if !slices.Contains(c.Pools, path) {
			found = append(found, errorFinding("pools", "choose it, or leave its data alone",
				"%s is to be wiped, and not to "+
					"be a pool", path))
		}
	}
	found = append(found, p.checkOnePool(ctx, c.Pools, host)...)
	more, err := checkConfig(ctx, seen)
	if err != nil {
		return c, nil, err
	}
	for _, f := range more {
		if f.About == check.AboutBoot { // checkComesBack has it, and knows whether it is proven
			continue
		}
		none := f.About == "pools" && len(seen.Pools) == 0 && len(c.Pools) > 0 ||
			f.About == "virtual.portal" && c.Virtual.Portal == "" && p.Join != "" && p.Virtual == nil
		if none || p.Witness && (f.About == "pools" || f.About == "virtual.portal" || f.About == "memory") {
			// The finding does not apply: the pools were checked above, the cluster will give its virtual address, or
			// this is a witness.
			continue
		}
		if f.About == "pools" && len(c.Pools) == 0 { // users of the page choose disks, and do not edit the file
			f.Do = "choose a disk, or give it a pool later"
		}
		if f.About == "address.portmap" && file.Address.Portmap == "" && f.Severity == check.Error {
			// The portmapper only makes mounting easier, and its port needs rights that this user may lack.
			c.Address.Portmap = ""
			f.Severity, f.Do = check.Warning, "clients of shares then name the port, as the web interface shows them"
		}
		if slices.Contains(p.Accept, f.About) && slices.Contains(acceptable, f.About) {
			continue
		}
		found = append(found, f)
	}
	slices.SortStableFunc(found, func(a, b check.Finding) int {
		return strings.Compare(string(a.Severity),
			string(b.Severity))
	}) // "error" comes before "warning"
	return c, found, nil
}

// checkPoolPath checks whether a path can become a pool. The parameter all lists this machine's disks and directories.
// If the result looked is false, nothing was decided, and package check still has to examine the path.
func checkPoolPath(c config.Config, path string, all []Place, wipe bool) (wrong []check.Finding, looked bool) {
	i := slices.IndexFunc(all, func(p Place) bool { return p.Path == path })
	switch {
	case container.IsEphemeral(path):
		return []check.Finding{errorFinding("pools", "give the container a device, or a volume at that path",
			"%s would be deleted with the container", path)}, true
	case i >= 0 && all[i].Cluster != "" && !wipe:
		return []check.Finding{errorFinding("pools",
			"to keep its replicas have this machine join that cluster, or restore "+
				"it (/usr/share/doc/pmsapp/RECOVERY.md)", "%s is a pool of cluster %s", path, all[i].Cluster)}, true
	case i >= 0 && all[i].State == Used:
		return []check.Finding{errorFinding("pools", "choose another", "%s cannot be a pool: %s", path, all[i].Holds)},
			true
	case i >= 0 && all[i].State == Data && !wipe:
		return []check.Finding{errorFinding("pools", "confirm that its data is given up, or choose another",
			"%s has data: %s",
			path, all[i].Holds)}, true
	case wipe && (i < 0 || !isDevice(path)):
		return []check.Finding{errorFinding("pools", "", "%s is no disk with data", path)}, true
	case wipe:
		return nil, true // this includes a blank disk: an earlier attempt may have erased it, and failed after that
	}
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if above, err := os.Stat(filepath.Dir(path)); err != nil || !above.IsDir() || strings.HasPrefix(path, "/dev/") {
			return []check.Finding{errorFinding("pools", "choose a disk, or a directory in one that is there",
				"%s is not there", path)}, true
		}
		if taken := blockdev.Under("/", filepath.Dir(path)).ForeignUse(); taken != "" {
			return []check.Finding{errorFinding("pools", "choose another", "%s cannot be a pool: %s", path, taken)},
				true
		}
		return check.NewDirectory(c, path), true
	}
	return nil, false
}

func isDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

// checkConfig runs package check on a configuration, as if it were the node's file.
func checkConfig(ctx context.Context, c config.Config) ([]check.Finding, error) {
	text, err := c.Text()
	if err != nil {
		return nil, err
	}
	f, err := os.CreateTemp("", "pmsapp-setup-*.toml")
	if err != nil {
		return nil, fmt.Errorf("checking the configuration: %w", err)
	}
	defer os.Remove(f.Name())
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("checking the configuration: %w", err)
	}
	nobody := func(context.Context) (api.Status, error) { return api.Status{}, api.ErrNoLeader }
	return check.Run(ctx, f.Name(), nobody).Findings, nil
}
