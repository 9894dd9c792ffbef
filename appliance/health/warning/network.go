package warning

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about links and addresses.

// Packets has the arguments of the warning MTUBlackHole.
type Packets struct {
	Network string      `json:"network"`       // as in api.NarrowLink
	Lost    int         `json:"lost_bytes"`    // packets of this size do not arrive
	Passes  int         `json:"passing_bytes"` // packets of this size do
	Ways    []LossyLink `json:"ways"`          // there is at least one
}

// LossyLink is a link on which large packets are lost.
type LossyLink struct {
	From string `json:"from"`
	To   string `json:"to"`
	Back bool   `json:"back,omitempty"` // they are lost in the other direction, too
}

// MTUBlackHole warns that large packets are lost between nodes. Its subject is the node whose port drops the packets.
// If that node is not known, the subject is the link.
var MTUBlackHole = declare(declaration[Packets]{
	Kind: "link", Level: Warn, Delay: 1, Topic: service,
	Means:    "A link between nodes [drops large packets](RECOVERY.md#large-packets-are-lost).",
	part:     func(a Packets) string { return a.Network },
	describe: describeLostPackets,
	effect:   "Guests may be slow, and their replicas may not stay in sync.",
	resolved: "%s no longer loses large packets",
})

func describeLostPackets(s Subject, a Packets) description {
	const headerBytes = 28 // of IPv4 and ICMP

	var ways []string
	for _, w := range a.Ways {
		form := textIf(w.Back, "between node %s and node %s", "from node %s to node %s")
		ways = append(ways, fmt.Sprintf(form, w.From, w.To))
	}

	in := map[string]string{"replicas": " in the network for replicas (address.peer_portal or portal)",
		"hosts": " in the network for hosts (address.portal)",
		"links": " on their direct cable (address.links)"}[a.Network]
	where, meanwhile := "the switch ports of both nodes and everything between them", ""
	if s.Type == OfNode {
		where = "the switch port, bridge and network card of " + s.String()
		meanwhile = "; meanwhile other nodes lead and serve instead of " + s.Name + ", if they can"
	}

	steps := []Step{
		advise(fmt.Sprintf("Set the MTU of %s to %d", where, a.Lost)),
		step(fmt.Sprintf("Or set that of all nodes and hosts to %d", a.Passes)),
	}
	if len(a.Ways) > 0 {
		steps = append(steps, detail("Try the size on "+a.Ways[0].From+", with the address of "+a.Ways[0].To,
			fmt.Sprintf("ping -M do -s %d ADDRESS", a.Lost-headerBytes)))
	}

	return description{
		summary: "loses large packets",
		text: fmt.Sprintf("packets of %d bytes are lost %s%s, and those of %d bytes pass%s", a.Lost,
			strings.Join(ways, " and "), in, a.Passes, meanwhile),
		steps: steps,
	}
}

// LinkEnds has the arguments of the warning DownLink. Its fields are those of api.DownLink.
type LinkEnds struct {
	From        string `json:"from"`
	To          string `json:"to"`
	FromAddress string `json:"from_address"`
	ToAddress   string `json:"to_address"`
	Separated   bool   `json:"separated,omitempty"`
	Bypassed    bool   `json:"bypassed,omitempty"`
	ToWitness   bool   `json:"to_witness,omitempty"`
	OnlyUDP     bool   `json:"only_udp,omitempty"`
}

// DownLink warns that a link between two nodes is down. Its subject is a link.
var DownLink = declare(declaration[LinkEnds]{
	Kind: "link-down", Level: Warn, Delay: 1, Topic: network,
	Means: "[One link](RECOVERY.md#a-link-is-down) between two nodes is down, or [all of " +
		"them](RECOVERY.md#a-network-partition).",
	part:     func(a LinkEnds) string { return a.FromAddress + " " + a.ToAddress },
	describe: describeDownLink,
	effect: "Data takes another path if there is one, which may be slower. Without one, replicas do not stay in " +
		"sync.",
	resolved: "%s works again",
	causes:   func(s Subject, _ LinkEnds, _ Dependencies) []ID { return nodesOffline(s.Name, s.Node) },
})

func describeDownLink(_ Subject, a LinkEnds) description {
	link := fmt.Sprintf("the link between node %s (%s) and node %s (%s)", a.From, a.FromAddress, a.To, a.ToAddress)
	if a.OnlyUDP {
		return description{
			summary: "passes no UDP",
			text:    link + " passes TCP but no UDP, so the nodes would notice its failure late",
			steps:   []Step{advise("Allow UDP on the cluster port (address.cluster) in the firewall")},
		}
	}

	then := "the nodes reach each other by another network"
	switch {
	case a.Bypassed:
		then = "their traffic goes through a third node, which must keep running"
	case a.ToWitness:
		then = "the two cannot elect a leader if another node fails"
	case a.Separated:
		then = "no third node is near enough to carry their data, so guests may wait"
	}

	check := textIf(a.Separated, "the cables and switches between them", "the cable and both interfaces")

	return description{
		summary: "is down",
		text:    link + " is down, and " + then,
		steps: []Step{
			advise("Check " + check +
				", and that no firewall blocks the cluster port (address.cluster in pmsapp.toml)"),
			detail("Look at the interfaces of both nodes", "ip link"),
			detail("Try the link on "+a.From+". If that works, a firewall blocks the port (by default 7460)",
				"ping "+humanize.Word(hostOf(a.ToAddress))),
		},
	}
}

// AddressCause says what is wrong with the virtual address.
type AddressCause string

// These are the causes of VirtualAddress.
const (
	AddressRefused AddressCause = "refused" // a node cannot take it
	AddressOutside AddressCause = "outside" // a node takes it, although it is outside the networks of its interface
	AddressDiffers AddressCause = "differs" // the nodes are configured with different addresses
	AddressUnbound AddressCause = "unbound" // the leader does not have it, and knows no reason
)

// AddressFault has the arguments of the warning VirtualAddress.
type AddressFault struct {
	Cause   AddressCause `json:"cause"`
	Address string       `json:"address,omitempty"`
	Error   string       `json:"error,omitempty"`
	Portals NodesBy      `json:"portals,omitempty"` // the nodes, grouped by their virtual.portal (or "none")
}

// VirtualAddress warns that the virtual address is not held, or cannot follow the leader. Its subject is the node that
// has the fault, or the cluster if the fault is not that of a single node.
var VirtualAddress = declare(declaration[AddressFault]{
	Kind: "virtual-address", Level: Warn, Delay: 1, Topic: network,
	Means: "No node has the virtual address.", Example: AddressFault{Cause: AddressUnbound},
	Or: []Case{
		{"It is taken, is the machine's own, a network's or a broadcast address, or is in no network of its " +
			"interface.", AddressFault{}},
		{"The nodes have different ones.", AddressFault{Cause: AddressDiffers}},
	},
	Note: "The warning shows the hardware address of another host, which may be a router with proxy ARP. " +
		"The cluster takes the address when that host has been silent for 3 s.",
	Worse: "A node for which the address was only in the wrong network cannot take it at all.",
	part: func(a AddressFault) string {
		if a.Cause == AddressOutside {
			return string(AddressRefused)
		}
		return string(a.Cause)
	},
	severity: func(a AddressFault) int { return severityIf(a.Cause != AddressOutside) },
	describe: describeAddressFault,
	isByHand: true,
	effect:   "Guests whose hosts use this address lose their storage while no node has it.",
	resolved: "a fault of the virtual address is fixed",
})

func describeAddressFault(s Subject, a AddressFault) description {
	switch a.Cause {
	case AddressDiffers:
		return description{
			summary: "have different virtual addresses",
			who:     "the nodes",
			text: "virtual.portal differs (" + a.Portals.String() +
				"): hosts lose the address when another node leads",
			steps: []Step{
				advise("Make virtual.portal the same in every storage node's pmsapp.toml"),
				restartStep("each node whose file you have changed").inText(),
			},
		}
	case AddressUnbound:
		return description{
			summary: "has the virtual address, so hosts are cut off",
			who:     "no node",
			text:    "virtual address " + a.Address + ": no node has it, so hosts without multipath are cut off",
			steps: []Step{
				advise("Let another node lead", "pmsapp hand-over").withRemedy(Remedy{
					Label: "Transfer leadership", Path: "/v1/leader/transfer", Body: Body{},
					Effect: "Another node leads, and takes the virtual address. I/O pauses for a moment."}),
			},
		}
	}

	return description{
		summary: "has trouble with the virtual address " + a.Address,
		text:    fmt.Sprintf("%s, virtual address %s: %s", s, a.Address, a.Error),
		steps: []Step{
			briefly("Make sure that it is a free address in a network of that node", "pmsapp check"),
			detail("See the networks of "+s.Name, "ip address"),
			detail("Give the other host another address, or set another virtual address",
				"pmsapp virtual-address set ADDRESS"),
		},
	}
}

// NFSCause says why clients may not find the shares.
type NFSCause string

// These are the causes of SharesAddress.
const (
	NFSPorts   NFSCause = "ports"   // the nodes listen on different ports
	NFSLocks   NFSCause = "locks"   // only some nodes have their own portmapper, which locks need
	NFSPartly  NFSCause = "partly"  // some storage nodes do not listen
	NFSNowhere NFSCause = "nowhere" // no node listens
)

// NFSGap has the arguments of the warning SharesAddress.
type NFSGap struct {
	Cause   NFSCause `json:"cause"`
	Without []string `json:"without,omitempty"` // the storage nodes that do not listen
	// WithoutLocks lists the nodes that lack their own portmapper. It is set only if Cause is NFSLocks.
	WithoutLocks []string `json:"without_locks,omitempty"`
}

// SharesAddress warns that NFS clients may not reach the shares on every node. Its subject is the cluster.
var SharesAddress = declare(declaration[NFSGap]{
	Kind: "shares-address", Level: Warn, Delay: 5, View: "shares", Topic: service,
	Means: "Shares are out of reach on some nodes.", Example: NFSGap{Cause: NFSNowhere},
	Or:       []Case{{"The nodes have different NFS ports, or only some have port 111, which locks need.", None{}}},
	Worse:    "Another node does not listen for NFS.",
	severity: func(a NFSGap) int { return 1 + len(a.Without) },
	describe: describeNFSGap,
	effect:   "Guests on shares may lose their storage when another node leads.",
	resolved: "a fault of the NFS settings is fixed",
})

func describeNFSGap(_ Subject, a NFSGap) description {
	switch a.Cause {
	case NFSLocks:
		return description{
			summary: "has no locks on " + humanize.Names(a.WithoutLocks) +
				", so mounts with locks fail after a failover",
			who: "NFS",
			text: "locks of shares do not work while " + strings.Join(a.WithoutLocks, " or ") +
				" leads, where rpcbind has port 111 or address.portmap is not set",
			steps: []Step{
				advise("Mount with nolock until all nodes have port 111, or none"),
				step("Stop rpcbind there and set address.portmap, or give the other nodes address.nfs without " +
					"address.portmap"),
				restartStep("each node that you have changed").inText(),
			},
		}
	case NFSPorts:
		return description{
			summary: "serves shares on different ports",
			text: "address.nfs has different ports on the nodes: clients that use the virtual address lose their " +
				"shares when another node leads",
			steps: []Step{
				advise("Use the same port in address.nfs on all storage nodes"),
				restartStep("each node that you have changed"),
			},
		}
	}

	nodes := "all nodes"
	if len(a.Without) > 0 {
		nodes = humanize.Names(a.Without)
	}

	return description{
		summary: "is off on " + nodes + ", so clients may not find their shares",
		who:     "NFS",
		text: textIf(a.Cause == NFSNowhere, "no node listens for NFS, so no client finds a share",
			"shares are out of reach while "+strings.Join(a.Without, " or ")+" leads, which does not listen for NFS"),
		steps: []Step{advise("Switch NFS on", "pmsapp share enable")},
	}
}

// hostOf returns an address without its port.
func hostOf(address string) string {
	if host, _, ok := strings.Cut(address, "]"); ok {
		return strings.TrimPrefix(host, "[")
	}
	if strings.Count(address, ":") > 1 { // IPv6 without a port
		return address
	}

	host, _, _ := strings.Cut(address, ":")
	return host
}
