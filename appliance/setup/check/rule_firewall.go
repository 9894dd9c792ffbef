package check

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Firewall warns if Proxmox' firewall is on, and closes a port of the node. It reads the firewall's files below root.
func Firewall(root fs.FS, c config.Config) []Finding {
	f, err := readFirewall(root)
	if err != nil || !f.isOn() {
		return nil
	}
	closed, command := nodeNetworkOf(root, c).missingRules(f)
	if command == "" {
		return nil
	}
	return []Finding{newFinding(Warning, "host", "type this on that host",
		"the firewall of Proxmox is on, and closes %s",
		closed).withCommand(command)}
}

// FirewallCommand returns the command that adds the rules which Proxmox' firewall lacks for the node's ports, even if
// the firewall is off. The result is empty if no rule is missing, or if the machine is no Proxmox host.
func FirewallCommand(root fs.FS, c config.Config) (command string) {
	if f, err := readFirewall(root); err == nil {
		_, command = nodeNetworkOf(root, c).missingRules(f)
	}
	return command
}

// FirewallCommandWithKeyServer returns the command that opens the node's ports in Proxmox' firewall, including the port
// of the key server. It is for an encrypted node that has not started its key server yet.
func FirewallCommandWithKeyServer(root fs.FS, c config.Config) (command string) {
	if f, err := readFirewall(root); err == nil {
		s := nodeNetworkOf(root, c)
		s.hasKeyServer = true
		_, command = s.missingRules(f)
	}
	return command
}

// readFirewall reads the cluster-wide and the host's configuration of Proxmox' firewall. It returns fs.ErrNotExist if
// the machine is no Proxmox host.
func readFirewall(root fs.FS) (f firewall, failed error) {
	_, failed = fs.Stat(root, "etc/pve")
	read := func(name string) firewallFile {
		text, err := fs.ReadFile(root, name)
		if !errors.Is(err, fs.ErrNotExist) {
			failed = cmp.Or(failed, err)
		}
		return parseFirewall(text)
	}
	f = firewall{read("etc/pve/firewall/cluster.fw"), read("etc/pve/local/host.fw")}
	return f, failed
}

// nodeNetwork describes a node's addresses, and the machines that connect to it.
type nodeNetwork struct {
	config       config.Config
	own          []vip.Address
	others       []catalog.Node
	hasKeyServer bool
}

func nodeNetworkOf(root fs.FS, c config.Config) nodeNetwork {
	own, _ := ownaddress.List(c) // without them the command has a placeholder
	return nodeNetwork{c, own, slices.DeleteFunc(catalogcache.ReadNodes(c.State), func(n catalog.Node) bool {
		return n.Name == c.Name
	}), luks.HasKeyServer(root)}
}

// missingRules says which ports the firewall closes, and returns the command that opens them.
func (s nodeNetwork) missingRules(f firewall) (closed, command string) {
	var texts, commands []string
	for _, direction := range []string{"in", "out"} {
		for _, network := range []string{"tcp", "udp"} {
			x := flow{direction: direction, network: network}
			ports := s.closedPorts(f, x)
			if ports == "" {
				continue
			}
			texts = append(texts, fmt.Sprintf("%sbound %s to %s", direction, strings.ToUpper(network), ports))
			for _, peers := range s.networks() {
				commands = append(commands, fmt.Sprintf("pvesh create %s/firewall/rules --type %s --action "+
					"ACCEPT --enable 1 --comment pmsApp --%s %s --proto %s --dport %s", s.placeOfRules(f, x),
					direction, x.peerOption(), peers, network, ports))
			}
		}
	}
	return strings.Join(texts, " and "), strings.Join(commands, " && ")
}

// placeOfRules returns where a new firewall rule has to go: in the Proxmox host's rules, or in those of the Proxmox
// cluster. The host's rules are evaluated first, so if one of them closes a port, a cluster-wide rule cannot open it.
func (s nodeNetwork) placeOfRules(f firewall, x flow) string {
	f.cluster = maps.Clone(f.cluster)
	if f.cluster["rules"] = [][]string{{x.direction, "accept"}}; s.closedPorts(f, x) != "" {
		return "/nodes/$(hostname -s)"
	}
	return "/cluster"
}

// closedPorts returns, separated by commas, the node's ports that the firewall blocks for at least one peer. It
// considers only the direction and the protocol (TCP or UDP) of x.
func (s nodeNetwork) closedPorts(f firewall, x flow) string {
	var closed []string
	sockets := neededSockets(s.config)
	if s.hasKeyServer { // its clients are the same nodes as those of address.cluster
		sockets = append(sockets, Socket{Key: "address.cluster", Network: "tcp",
			Addr: catalog.Node{Address: s.config.Address.Cluster}.KeyServerFor(catalog.Node{})[0]})
	}
	for _, socket := range sockets {
		at, _ := netip.ParseAddrPort(socket.Addr)
		isForShares := socket.Key == "address.nfs" || socket.Key == portmapKey
		if socket.Network != x.network || at.Port() == 0 || at.Addr().IsLoopback() ||
			isForShares && x.direction == "out" {
			continue
		}
		peers := s.peersAt(at.Addr(), socket.Key == "address.cluster")
		if len(peers) == 0 || isForShares { // only the admin knows who may use shares
			peers = []netip.Addr{{}}
		}
		for _, x.peer = range peers {
			if x.port = at.Port(); !f.passes(x) && !slices.Contains(closed, fmt.Sprint(x.port)) {
				closed = append(closed, fmt.Sprint(x.port))
			}
		}
	}
	return strings.Join(closed, ",")
}

// peersAt returns the source addresses from which other nodes connect to one of this node's addresses (the parameter
// own). These are the other nodes' addresses in the same network, and those of witnesses behind a router. Witnesses are
// included only if withWitnesses is set. The portal of a storage node in another network is left out, because it may
// serve only that node's hosts.
func (s nodeNetwork) peersAt(own netip.Addr, withWitnesses bool) (all []netip.Addr) {
	for _, n := range s.others {
		for _, place := range []string{n.Portal, n.PeerPortal} {
			at, _ := netip.ParseAddrPort(place)
			in := s.networkOf(at.Addr())
			if at.Addr().IsGlobalUnicast() && (withWitnesses || !n.Witness) &&
				(in == s.networkOf(own) || in.IsSingleIP() && n.Witness) {
				all = append(all, at.Addr())
			}
		}
	}
	return all
}

// networkOf returns this machine's network in which an address lies, or else the address alone. 0.0.0.0 stands for
// the first network that is no direct cable.
func (s nodeNetwork) networkOf(a netip.Addr) netip.Prefix {
	for _, own := range s.own {
		isCable := slices.ContainsFunc(s.config.Address.Cables(), func(p netip.Prefix) bool {
			return p.Addr() == own.Addr()
		})
		if own.Contains(a) || a.IsUnspecified() && a.Is4() == own.Addr().Is4() && !isCable {
			return own.Masked()
		}
	}
	return netip.PrefixFrom(a, a.BitLen())
}

// networks returns the networks of the cluster's machines as comma-separated lists: one for IPv4 and one for IPv6,
// because a firewall rule cannot mix both.
func (s nodeNetwork) networks() (lists []string) {
	a := s.config.Address
	places := []string{a.Cluster, a.Portal, a.PeerPortal, s.config.Virtual.Portal}
	for _, n := range s.others {
		places = append(places, n.Portal, n.PeerPortal)
	}
	all := a.Cables()
	for _, place := range places {
		at, _ := netip.ParseAddrPort(place)
		if p := s.networkOf(at.Addr()); p.Addr().IsGlobalUnicast() {
			all = append(all, p)
		}
	}
	for _, four := range []bool{true, false} {
		var list []string
		for _, p := range all {
			if text := p.Masked().String(); p.Addr().Is4() == four && !slices.Contains(list, text) {
				list = append(list, text)
			}
		}
		if list != nil {
			lists = append(lists, strings.Join(list, ","))
		}
	}
	if lists == nil {
		return []string{"NETWORK"}
	}
	return lists
}
