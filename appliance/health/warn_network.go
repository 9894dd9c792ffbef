package health

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the rules for warnings about links and addresses.

// MTUBlackHole is one direction of a link between two nodes in which small packets arrive, and large ones do not. Its
// fields are those of api.NarrowLink.
type MTUBlackHole struct {
	From, To, Network string
	Lost, Passes      int
	AtFault           string
}

// networkWarnings applies the rules of this file.
func networkWarnings(f Facts) []warning.Warning {
	return f.applyRules(mtuBlackHoles, downLinks, virtualFaults, homeFaults, sharesAddress)
}

// mtuBlackHoles warns of links that drop large packets. It returns one warning for each node that was identified as the
// cause, and one for each such link whose cause is not known.
func mtuBlackHoles(f Facts) (out []warning.Warning) {
	var causes []MTUBlackHole // one link for each warning
	ways := map[MTUBlackHole][]warning.LossyLink{}
	for _, l := range f.MTUBlackHoles {
		back := l
		back.From, back.To = l.To, l.From
		way := warning.LossyLink{From: l.From, To: l.To, Back: slices.Contains(f.MTUBlackHoles, back)}
		if way.Back && l.From > l.To {
			continue
		}
		if l.AtFault != "" {
			l.From, l.To = "", ""
		}
		if ways[l] == nil {
			causes = append(causes, l)
		}
		ways[l] = append(ways[l], way)
	}
	for _, l := range causes {
		s := warning.Link(l.From, l.To)
		if l.AtFault != "" {
			s = warning.Node(l.AtFault)
		}
		out = append(out, warning.MTUBlackHole.About(s,
			warning.Packets{Network: l.Network, Lost: l.Lost, Passes: l.Passes, Ways: ways[l]}))
	}
	return out
}

// downLinks returns one warning for each link that is down.
func downLinks(f Facts) (out []warning.Warning) {
	for _, l := range f.DownLinks {
		out = append(out, warning.DownLink.About(warning.Link(l.From, l.To), l))
	}
	return out
}

// virtualFaults returns the warnings about the virtual address: a node reports a fault with it, the nodes are
// configured with different addresses, or the leader does not hold it.
func virtualFaults(f Facts) (out []warning.Warning) {
	add := func(s warning.Subject, a warning.AddressFault) { out = append(out, warning.VirtualAddress.About(s, a)) }
	portals := warning.NodesBy{}
	for _, n := range f.Nodes {
		v := n.Virtual
		if v == nil {
			continue
		}
		portal := cmp.Or(v.Portal, "none")
		portals[portal] = append(portals[portal], n.Name)
		cause := warning.AddressRefused
		if v.Outside {
			cause = warning.AddressOutside
		}
		if v.Fault != "" {
			add(warning.Node(n.Name), warning.AddressFault{Cause: cause, Address: v.Portal, Error: v.Fault})
		}
	}
	if len(portals) > 1 {
		add(warning.Cluster(), warning.AddressFault{Cause: warning.AddressDiffers, Portals: portals})
	}
	if f.Unbound {
		add(warning.Cluster(), warning.AddressFault{Cause: warning.AddressUnbound, Address: f.Virtual})
	}
	return out
}

func homeFaults(f Facts) (out []warning.Warning) {
	for _, x := range f.HomeFaults {
		out = append(out, warning.HomeAddress.About(warning.Node(x.Node), x))
	}
	return out
}

func sharesAddress(f Facts) []warning.Warning {
	if len(f.State.Shares) == 0 {
		return nil
	}
	return ShareWarnings(f.State.NodesByName(), f.Virtual != "")
}

// ShareWarnings returns a warning if NFS clients may lose their shares or locks when another node leads, for example
// because not all storage nodes listen for NFS. The parameter virtual tells whether the cluster has a virtual address.
func ShareWarnings(nodes []catalog.Node, virtual bool) []warning.Warning {
	var gap warning.NFSGap
	var withoutLocks []string
	ports, hasLocks := map[uint16]bool{}, false
	for _, n := range nodes {
		switch a, err := netip.ParseAddrPort(n.NFS); {
		case n.Witness:
		case err != nil:
			gap.Without = append(gap.Without, n.Name)
		default:
			ports[a.Port()], hasLocks = true, hasLocks || HasPortmap(n)
			if !HasPortmap(n) {
				withoutLocks = append(withoutLocks, n.Name)
			}
		}
	}
	switch {
	case len(ports) == 0:
		gap.Cause = warning.NFSNowhere
	case len(gap.Without) > 0:
		gap.Cause = warning.NFSPartly
	case virtual && len(ports) > 1:
		gap.Cause = warning.NFSPorts
	case virtual && hasLocks && len(withoutLocks) > 0:
		gap.Cause, gap.WithoutLocks = warning.NFSLocks, withoutLocks
	default:
		return nil
	}
	return singleWarning(warning.SharesAddress.About(warning.Cluster(), gap))
}

// HasPortmap tells whether clients can reach the node's own portmapper, through which they find its NFS ports and its
// lock service.
func HasPortmap(n catalog.Node) bool {
	p, err := netip.ParseAddrPort(n.Portmap)
	return err == nil && p.Port() == 111
}
