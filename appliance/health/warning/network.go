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
	Kind: "link", Level: Warn, Delay: 1, Topic: service, Cases: []Case{
		{"A link between nodes drops large packets.", "[Correct the MTU](RECOVERY.md#large-packets-are-lost)."}},
	part: func(a Packets) string { return a.Network },
	brief: func(_ Subject, a Packets) Brief {
		return byFirstStep("loses large packets")
	},
	text: func(s Subject, a Packets) string {
		var ways []string
		for _, w := range a.Ways {
			form := "from node %s to node %s"
			if w.Back {
				form = "between node %s and node %s"
			}
			ways = append(ways, fmt.Sprintf(form, w.From, w.To))
		}
		in := map[string]string{"replicas": " in the network for replicas (address.peer_portal or portal)",
			"hosts": " in the network for hosts (address.portal)",
			"links": " on their direct cable (address.links)"}[a.Network]
		where, meanwhile := "the switch ports of both nodes and everything between them", ""
		if s.Type == OfNode {
			where = "the switch port, bridge and network card of " + s.String()
			meanwhile = "; until then other nodes lead and serve instead of " + s.Name + ", if they can"
		}
		return fmt.Sprintf("packets of %d bytes are lost %s%s, and those of %d bytes pass: set the MTU of %s to %d, "+
			"or that of all nodes and hosts to %d%s", a.Lost, strings.Join(ways, " and "), in, a.Passes, where, a.Lost,
			a.Passes, meanwhile)
	},
	effect:   "Guests may be slow, and their replicas may not stay in sync.",
	resolved: "%s no longer loses large packets",
	steps: func(s Subject, a Packets) []Step {
		where := textIf(s.Type == OfNode, "of "+s.Name, "between "+s.Node+" and "+s.Name)
		steps := []Step{
			step(fmt.Sprintf("Set the MTU of the switch ports, bridges and network cards %s to %d.", where, a.Lost)),
			step(fmt.Sprintf("Or set the MTU of all nodes and hosts to %d.", a.Passes)),
		}
		if len(a.Ways) == 0 {
			return steps
		}

		const headerBytes = 28 // of IPv4 and ICMP
		return append(steps, step("Try the size on "+a.Ways[0].From+", with the address of "+a.Ways[0].To+":",
			fmt.Sprintf("ping -M do -s %d ADDRESS", a.Lost-headerBytes)))
	},
})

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
	Kind: "link-down", Level: Warn, Delay: 1, Topic: network, Cases: []Case{
		{"One of the links between two nodes is down.",
			"[Check the cable](RECOVERY.md#a-link-is-down)."},
		{"No link between two nodes works.", "[Repair the network](RECOVERY.md#a-network-partition)."}},
	part: func(a LinkEnds) string { return a.FromAddress + " " + a.ToAddress },
	brief: func(_ Subject, a LinkEnds) Brief {
		if a.OnlyUDP {
			return NewBrief("passes no UDP", "Allow UDP on the cluster port (address.cluster) in the firewall.")
		}
		return NewBrief("is down", "Check the cables, switches and firewalls between the two nodes.")
	},
	text: func(_ Subject, a LinkEnds) string {
		if a.OnlyUDP {
			return fmt.Sprintf("the link between node %s (%s) and node %s (%s) passes TCP but no UDP, so the nodes "+
				"would notice its failure late: allow UDP on the cluster port (address.cluster) in the firewall",
				a.From,
				a.FromAddress, a.To, a.ToAddress)
		}
		then, check := "the nodes reach each other by another network", "the cable, both interfaces"
		switch {
		case a.Bypassed:
			then = "their traffic goes through a third node, which must keep running"
		case a.ToWitness:
			then = "the two cannot elect a leader if another node fails"
		case a.Separated:
			then = "no third node is near enough to carry their data, so guests may wait"
		}
		if a.Separated {
			check = "the cables and switches between them"
		}
		return fmt.Sprintf("the link between node %s (%s) and node %s (%s) is down, and %s: check %s, and that no "+
			"firewall blocks the cluster port (address.cluster in pmsapp.toml) there", a.From, a.FromAddress, a.To,
			a.ToAddress, then, check)
	},
	effect: "Data takes another path if there is one, which may be slower. Without one, replicas do not stay in " +
		"sync.",
	resolved: "%s works again",
	causes:   func(s Subject, _ LinkEnds, _ Dependencies) []ID { return nodesOffline(s.Name, s.Node) },
	steps: func(_ Subject, a LinkEnds) []Step {
		return []Step{
			step("Check the " + textIf(a.Separated, "cables and switches",
				"cable") + " between " + a.From + " and " + a.To + "."),
			step("Look at the interfaces of both nodes:", "ip link"),
			step("Try the link on "+a.From+". If that works, a firewall blocks the cluster port (address.cluster, "+
				"by default 7460).", "ping "+humanize.Word(hostOf(a.ToAddress))),
		}
	},
})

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
	Kind: "virtual-address", Level: Warn, Delay: 1, Topic: network, Cases: []Case{
		{"No node has the virtual address.", "`pmsapp hand-over`"},
		{"It is the machine's own, a network's or a broadcast address.", "Set a free one."},
		{"It is in no network of its interface.", "Correct that, or give hosts a route to it."},
		{"Another host has it.", "Give that host another address."},
		{"`virtual.portal` differs between nodes.", "Make it the same in every pmsapp.toml."}},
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
	brief: func(_ Subject, a AddressFault) Brief {
		switch a.Cause {
		case AddressDiffers:
			return byFirstStep("have different virtual addresses").WithSubject("the nodes")
		case AddressUnbound:
			return NewBrief("has the virtual address, so hosts are cut off", "Let another node lead.",
				"pmsapp hand-over").WithSubject("no node")
		}
		return NewBrief("has trouble with the virtual address "+a.Address,
			"Make sure that it is a free address in a network of that node.", "pmsapp check")
	},
	text: func(s Subject, a AddressFault) string {
		switch a.Cause {
		case AddressDiffers:
			return fmt.Sprintf("virtual.portal differs (%s): hosts lose the address when another node leads; make "+
				"it the same in pmsapp.toml on every storage node, and restart those that were changed", a.Portals)
		case AddressUnbound:
			return fmt.Sprintf("virtual address %s: no node has it, so hosts without multipath are cut off; to let "+
				"another node take it, run pmsapp hand-over", a.Address)
		}
		return fmt.Sprintf("%s, virtual address %s: %s", s, a.Address, a.Error)
	},
	remedy: func(_ Subject, a AddressFault) *Remedy {
		if a.Cause != AddressUnbound {
			return nil
		}
		return &Remedy{Label: "Transfer leadership", Command: "pmsapp hand-over", Path: "/v1/leader/transfer",
			Body: Body{}, Effect: "Another node leads, and takes the virtual address. I/O pauses for a moment."}
	},
	effect:   "Guests whose hosts use this address lose their storage while no node has it.",
	resolved: "a fault of the virtual address is fixed",
	steps: func(s Subject, a AddressFault) []Step {
		if a.Cause == AddressUnbound {
			return []Step{step("Transfer the leadership, so that another node takes the address.")}
		}

		if a.Cause == AddressDiffers {
			return []Step{
				step("Make virtual.portal the same in pmsapp.toml on all storage nodes."),
				restartStep("each node whose file you have changed"),
			}
		}

		return []Step{
			step("Compare "+a.Address+" with the networks of "+s.Name+". It has to be a free address in one of "+
				"them.", "ip address"),
			step("Give the other host another address, or set another virtual address.",
				"pmsapp virtual-address set ADDRESS"),
		}
	},
})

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
	Kind: "shares-address", Level: Warn, Delay: 5, View: "shares", Topic: service, Cases: []Case{
		{"Shares are out of reach on some nodes.", "Run `pmsapp share enable`."},
		{"Locks of shares work only on some nodes.", "Give all nodes port 111, or none."}},
	Note:     "All nodes need the same port.",
	Worse:    "Another node does not listen for NFS.",
	severity: func(a NFSGap) int { return 1 + len(a.Without) },
	brief: func(_ Subject, a NFSGap) Brief {
		if a.Cause == NFSLocks {
			return NewBrief("has no locks on "+humanize.Names(a.WithoutLocks)+
				", so mounts with locks fail after a failover",
				"Mount with nolock, and give all nodes port 111, or none.").WithSubject("NFS")
		}
		if len(a.Without) == 0 {
			return NewBrief("serves shares on different ports", "Use the same port in address.nfs on all nodes.")
		}
		return NewBrief("is off on "+humanize.Names(a.Without)+", so clients may not find their shares",
			"Switch it on.", "pmsapp share enable").WithSubject("NFS")
	},
	text: func(_ Subject, a NFSGap) string {
		const how = "run pmsapp share enable"
		switch a.Cause {
		case NFSNowhere:
			return "no node listens for NFS, so no client finds a share: " + how
		case NFSLocks:
			return fmt.Sprintf("locks of shares do not work while %s leads, where rpcbind has port 111 or "+
				"address.portmap is not set, so clients must mount with nolock: stop rpcbind there and restart the "+
				"node, or give the other nodes address.nfs without address.portmap",
				strings.Join(a.WithoutLocks, " or "))
		case NFSPartly:
			return fmt.Sprintf("shares are out of reach while %s leads, which does not listen for NFS: %s",
				strings.Join(a.Without, " or "), how)
		}
		return "address.nfs has different ports on the nodes: clients that use the virtual address lose their " +
			"shares when another node leads; use the same port on all nodes"
	},
	effect:   "Guests on shares may lose their storage when another node leads.",
	resolved: "a fault of the NFS settings is fixed",
	steps: func(_ Subject, a NFSGap) []Step {
		if a.Cause == NFSPorts {
			return []Step{
				step("Give address.nfs the same port in pmsapp.toml of all storage nodes."),
				restartStep("each of them"),
			}
		}

		if a.Cause == NFSLocks {
			return []Step{
				step("Mount the shares with nolock until all storage nodes are alike."),
				step("Stop rpcbind on " + strings.Join(a.WithoutLocks,
					", ") + ", and see that address.portmap has port 111 there. Or give the other nodes address.nfs " +
					"without address.portmap."),
				restartStep("each node that you have changed"),
			}
		}

		return []Step{step("Switch NFS on, on the page Shares or by this command:", "pmsapp share enable")}
	},
})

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
