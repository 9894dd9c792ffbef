package health

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file words the losses of host_paths.go for the headline, the checklist and the commands that take a node away.

// maxLossText leaves room in the headline for the sentence that names the cause.
const maxLossText = MaxHeadline - 44

// distinctNames returns one name of each loss, sorted and without duplicates.
func distinctNames(losses []PathLoss, nameOf func(PathLoss) string) (names []string) {
	for _, l := range losses {
		names = append(names, nameOf(l))
	}

	slices.Sort(names)

	return slices.Compact(names)
}

// whoLoses returns a clause such as "esx1 loses vm1", and a shorter one without the volumes.
func (f Facts) whoLoses(losses []PathLoss) (full, short string) {
	hosts := distinctNames(losses, func(l PathLoss) string { return l.Host })
	volumes := distinctNames(losses, func(l PathLoss) string { return l.Volume })

	verb := humanize.Plural(hosts, " loses ", " lose ")
	if slices.ContainsFunc(losses, func(l PathLoss) bool { return !l.IsCertain }) {
		verb = " may lose "
	}

	return listSome(hosts) + verb + listSome(f.guestNames(volumes)), listSome(hosts) + verb + "storage"
}

// describeLosses says who loses what if a node dies, or returns "". The parameter when is " now" or empty.
func (f Facts) describeLosses(losses []PathLoss, when string) string {
	if losses = atOwnAddresses(losses); len(losses) == 0 {
		return ""
	}

	nodes := distinctNames(losses, func(l PathLoss) string { return l.Node })
	condition := fmt.Sprintf("If %s dies%s, ", humanize.Listed(nodes, "or"), when)
	full, short := f.whoLoses(losses)

	for _, text := range []string{condition + full + ".", condition + short + "."} {
		if len(text) <= maxLossText {
			return text
		}
	}

	return "If a node dies" + when + ", " + short + "."
}

// pathRemedy says what the admin must do, so that the host can follow its volume.
func (f Facts) pathRemedy(l PathLoss) string {
	if len(l.Refused) > 0 {
		return f.reservationRemedy(l)
	}

	const setVirtual = "Run pmsapp virtual-address set ADDRESS, and let "

	virtual, _ := netip.ParseAddrPort(f.Virtual)
	multipath := fmt.Sprintf("With multipath, let %s log in at %s, too.", l.Host, humanize.Listed(l.Unreached, "and"))

	switch {
	case l.Kind == PathMount && f.Virtual == "":
		return setVirtual + l.Host + " mount the share at that virtual address."
	case l.Kind == PathMount:
		return fmt.Sprintf("Let %s unmount the share, and mount it at the virtual address %s.", l.Host, virtual.Addr())
	case l.Kind == PathRedirect && f.Virtual == "":
		return fmt.Sprintf("Let %s log in at %s, which redirects it. A virtual address helps for "+
			"good.", l.Host, l.Unreached[0])
	case l.Kind == PathRedirect:
		return fmt.Sprintf("Let %s log in at the virtual address %s instead.", l.Host, f.Virtual)
	case f.Virtual == "":
		return multipath + " Without multipath, it needs a virtual address: pmsapp virtual-address set ADDRESS."
	}

	return multipath + " Without multipath, let it use the virtual address " + f.Virtual + "."
}

// lacksKey tells whether a path refuses the host's writes only because the host has not registered its key there.
func (l PathLoss) lacksKey() bool {
	return len(l.Refused) > 0 && !l.IsReservedForOnePath && l.Kind != PathRedirect
}

// reservationRemedy is pathRemedy for a host that a reservation would refuse.
func (f Facts) reservationRemedy(l PathLoss) string {
	if l.lacksKey() {
		return fmt.Sprintf("The SCSI reservation of %s refuses %s at %s. Let it register its key on every path.",
			l.Volume, l.Host, humanize.Listed(l.Refused, "and"))
	}

	cause := fmt.Sprintf("The SCSI reservation of %s admits %s on one path only. ", l.Volume, l.Host)
	if f.Virtual == "" {
		return cause + "It needs a virtual address: pmsapp virtual-address set ADDRESS."
	}

	return cause + "Let it use the virtual address " + f.Virtual + "."
}

// pathRisks returns a risk for each volume that a host would lose with a node, although the volume goes on.
func (f Facts) pathRisks() (all []warning.Warning) {
	losses := atOwnAddresses(f.PathLosses())
	if len(losses) == 0 {
		return nil
	}

	isListed := map[string]bool{}
	for _, l := range lossesBeyond(f.WhatIfCluster().FailureImpacts(), losses) {
		if isListed[l.Volume] {
			continue
		}

		isListed[l.Volume] = true

		who, summary := "a host", "lacks a failover path"
		args := warning.HostsWithoutPath{Hosts: []string{l.Host}, Server: l.Node, Leads: true, Virtual: f.Virtual,
			AfterFailover: true, Refused: len(l.Refused) > 0}
		if l.Kind == PathMount {
			who, summary, args.MountedAt = "a share", "is mounted at a node's own address", l.Node
		}

		risk := warning.HostPath.About(warning.Volume(l.Volume), args)
		risk.Brief = warning.NewBrief(summary, f.pathRemedy(l)).WithSubject(who)
		all = append(all, risk)
	}

	return all
}

// pathObstacles returns an obstacle if hosts depend on the own address of the node n.
func (f Facts) pathObstacles(n Node, successors []Node) []Obstacle {
	return f.lossObstacles(PathLost, n, f.pathLossesAmong(successors))
}

// MissingKeys returns an obstacle if a host's writes would fail without the node n, only because a path lacks its key.
// Unlike other lost paths that is no limit of the site's design, so restarts that nobody watches wait for it.
func (f Facts) MissingKeys(n Node) []Obstacle {
	return f.lossObstacles(KeyMissing, n, slices.DeleteFunc(f.PathLosses(), func(l PathLoss) bool {
		return !l.lacksKey()
	}))
}

// lossObstacles returns an obstacle if some of the losses depend on the own address of the node n.
func (f Facts) lossObstacles(kind ObstacleKind, n Node, losses []PathLoss) []Obstacle {
	losses = slices.DeleteFunc(atOwnAddresses(losses), func(l PathLoss) bool { return l.Node != n.Name })
	if len(losses) == 0 {
		return nil
	}

	who, _ := f.whoLoses(losses)

	return []Obstacle{{Kind: kind, Node: n.Name, Text: who + " when " + n.Name + " stops serving",
		Hosts:   distinctNames(losses, func(l PathLoss) string { return l.Host }),
		Volumes: distinctNames(losses, func(l PathLoss) string { return l.Volume }), Todo: f.pathRemedy(losses[0])}}
}

// PathGap says, for the checklist, who could not follow a failover and what helps. It returns "" if all hosts could.
func (f Facts) PathGap() string {
	if losses := atOwnAddresses(f.PathLosses()); len(losses) > 0 {
		return f.describeLosses(losses, "") + " " + f.pathRemedy(losses[0])
	}

	if f.Virtual == "" && len(f.State.Shares) > 0 {
		return "Without a virtual address, each mount of a share stops with the leader. " +
			"Run pmsapp virtual-address set ADDRESS."
	}

	return f.lostWithLeader()
}
