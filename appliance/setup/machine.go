package setup

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/internal/container"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// Machine has the addresses and disks that users can choose from, and what the configuration file says now.
type Machine struct {
	Name    string   `json:"name"`
	Cluster string   `json:"cluster"`         // the suggested address for other nodes; empty: the machine has none
	Portal  string   `json:"portal"`          // the suggested address for hosts
	Virtual string   `json:"virtual"`         // the virtual address in the file, which follows the leader
	Shares  bool     `json:"shares"`          // whether the file has an address for shares
	Links   []string `json:"links,omitempty"` // the addresses on direct cables that the file has
	// Service is the systemd service that will run the node; empty: the node stops when the set-up's terminal is
	// closed.
	Service   string    `json:"service"`
	Addresses []Address `json:"addresses"`
	Places    []Place   `json:"places"`
	// Spaces has the free space in which the set-up can make a device for a pool. SpacesError is the error of LVM or
	// ZFS, if the search failed; Spaces may be incomplete then.
	Spaces      []lvm.Space `json:"spaces"`
	SpacesError string      `json:"spaces_error,omitempty"`
	// Directory proposes a pool on a file system of the machine, if it has no free disk. Plan.Sizes gives it its size.
	Directory *lvm.Space `json:"directory,omitempty"`
	ReadCache int        `json:"read_cache"` // the suggested read cache, in percent of the memory
	Proxmox   bool       `json:"proxmox"`    // whether the machine is a Proxmox host
	// Container says that the node runs in the container image, and so needs no service.
	Container bool `json:"container,omitempty"`
}

// Address is an address of this machine that others can reach.
type Address struct {
	Address   string `json:"address"`
	Interface string `json:"interface,omitempty"` // empty: only the configuration file has this address
	Network   string `json:"network,omitempty"`

	prefix netip.Prefix
}

// describeMachine collects what users can choose from.
func describeMachine(ctx context.Context, cfg config.Config, host lvm.Machine) (Machine, error) {
	own, err := ownAddresses()
	if err != nil {
		return Machine{}, err
	}
	m := Machine{Name: cfg.Name, Virtual: hostOf(cfg.Virtual.Portal), Shares: cfg.Address.NFS != "", Addresses: own}
	suggest := func(configured string) string {
		host := hostOf(configured)
		switch {
		case host != "" && !slices.ContainsFunc(m.Addresses, func(a Address) bool { return a.Address == host }):
			m.Addresses = append(m.Addresses, Address{Address: host}) // offer it: the configuration file has it
			return host
		case host != "" || len(own) == 0:
			return host
		}
		return own[0].Address
	}
	m.Cluster, m.Portal = suggest(cfg.Address.Cluster), suggest(cfg.Address.Portal)
	m.Links = cfg.Address.Links
	m.Container = container.Inside()
	m.ReadCache, m.Proxmox = readCache(cfg, host.Root), fileExists(host.Root, proxmoxProgram)
	found, err := host.Find(ctx)
	if err != nil {
		m.SpacesError = err.Error()
	}
	m.Spaces = append([]lvm.Space{}, found.Spaces...)
	// The configuration file may name a device that does not exist, if an earlier set-up attempt ended before it had
	// created the device.
	cfg.Pools = slices.DeleteFunc(slices.Clone(cfg.Pools), func(path string) bool {
		return slices.ContainsFunc(m.Spaces, func(s lvm.Space) bool { return s.Path == path }) ||
			joinedpath.Is(path) && !fileExists(host.Root, path)
	})
	m.Places, err = listPlaces(cfg, host.Root, append(found.Made, joinedPools(host.Root)...)...)
	if m.Container {
		m.Places = placesInContainer(m.Places)
	}
	m.Directory = proposeDirectory(m, host.Root)
	return m, err
}

// hostOf returns the host part of "host:port". The result is empty for a wildcard address such as 0.0.0.0.
func hostOf(place string) string {
	host, _, err := net.SplitHostPort(place)
	if a, aerr := netip.ParseAddr(host); err != nil || aerr == nil && a.IsUnspecified() {
		return ""
	}
	return host
}

// ownAddresses returns the addresses of this machine that others can reach, IPv4 first.
func ownAddresses() (all []Address, err error) {
	own, err := vip.Own()
	if err != nil {
		return nil, err
	}
	for _, a := range ownaddress.MeshLast(own) {
		if a.Up {
			all = append(all, Address{a.Addr().String(), a.Interface, a.Masked().String(), a.Prefix})
		}
	}
	slices.SortStableFunc(all, func(a, b Address) int { return a.prefix.Addr().BitLen() - b.prefix.Addr().BitLen() })
	return all, nil
}
