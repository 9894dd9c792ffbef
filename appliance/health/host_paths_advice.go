package health

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file words the losses of paths for the headline, the checklist and the commands that take a node away.

// maxLossText leaves room in the headline for the sentence that names the cause.
const maxLossText = MaxHeadline - 44

// exceptFaultsOfNodes leaves out the losses at floating addresses that the next server causes. lostWithLeader words
// those.
func exceptFaultsOfNodes(losses []whatif.PathLoss) []whatif.PathLoss {
	return slices.DeleteFunc(slices.Clone(losses), func(l whatif.PathLoss) bool {
		return l.Kind == whatif.PathFloating && !l.LacksSecret
	})
}

// distinctNames returns one name of each loss, sorted and without duplicates.
func distinctNames(losses []whatif.PathLoss, nameOf func(whatif.PathLoss) string) (names []string) {
	for _, l := range losses {
		names = append(names, nameOf(l))
	}

	slices.Sort(names)

	return slices.Compact(names)
}

// whoLoses returns a clause such as "esx1 loses vm1", and a shorter one without the volumes.
func (f Facts) whoLoses(losses []whatif.PathLoss) (full, short string) {
	hosts := distinctNames(losses, func(l whatif.PathLoss) string { return l.Host })
	volumes := distinctNames(losses, func(l whatif.PathLoss) string { return l.Volume })

	verb := humanize.Plural(hosts, " loses ", " lose ")
	if slices.ContainsFunc(losses, func(l whatif.PathLoss) bool { return !l.IsCertain }) {
		verb = " may lose "
	}

	return listSome(hosts) + verb + listSome(f.guestNames(volumes)), listSome(hosts) + verb + "storage"
}

// describeLosses says who loses what if a node dies, or returns "". The parameter when is " now" or empty.
func (f Facts) describeLosses(losses []whatif.PathLoss, when string) string {
	if losses = exceptFaultsOfNodes(losses); len(losses) == 0 {
		return ""
	}

	nodes := distinctNames(losses, func(l whatif.PathLoss) string { return l.Node })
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
func (f Facts) pathRemedy(l whatif.PathLoss) string {
	if len(l.Refused) > 0 {
		return f.reservationRemedy(l)
	}

	if l.LacksSecret {
		return warning.RenewLogin(l.Host)
	}

	const setVirtual = "Run pmsapp virtual-address set ADDRESS, and let "

	virtual, _ := netip.ParseAddrPort(f.Virtual)
	multipath := fmt.Sprintf("With multipath, let %s log in at %s, too.", l.Host, humanize.Listed(l.Unreached, "and"))

	switch {
	case l.Kind == whatif.PathMount && f.Virtual == "":
		return setVirtual + l.Host + " mount the share at that virtual address."
	case l.Kind == whatif.PathMount:
		return fmt.Sprintf("Let %s unmount the share, and mount it at the virtual address %s.", l.Host, virtual.Addr())
	case l.Kind == whatif.PathRedirect && f.Virtual == "":
		return fmt.Sprintf("Let %s log in at %s, which redirects it. A virtual address helps for "+
			"good.", l.Host, l.Unreached[0])
	case l.Kind == whatif.PathRedirect:
		return fmt.Sprintf("Let %s log in at the virtual address %s instead.", l.Host, f.Virtual)
	case f.Virtual == "":
		return multipath + " Without multipath, it needs a virtual address: pmsapp virtual-address set ADDRESS."
	}

	return multipath + " Without multipath, let it use the virtual address " + f.Virtual + "."
}

// lacksKey tells whether a path refuses the host's writes only because the host has not registered its key there.
func lacksKey(l whatif.PathLoss) bool {
	return len(l.Refused) > 0 && !l.IsReservedForOnePath && l.Kind != whatif.PathRedirect
}

// reservationRemedy is pathRemedy for a host that a reservation would refuse.
func (f Facts) reservationRemedy(l whatif.PathLoss) string {
	if lacksKey(l) {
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
	losses := exceptFaultsOfNodes(f.WhatIfCluster().PathLosses())
	if len(losses) == 0 {
		return nil
	}

	isListed := map[string]bool{}
	for _, l := range whatif.LossesBeyond(f.WhatIfCluster().FailureImpacts(), losses) {
		if isListed[l.Volume] || l.LacksSecret { // The warning host-secret is about that.
			continue
		}

		isListed[l.Volume] = true

		who, summary := "a host", "lacks a failover path"
		args := warning.HostsWithoutPath{Hosts: []string{l.Host}, Server: l.Node, Leads: true, Virtual: f.Virtual,
			AfterFailover: true, Refused: len(l.Refused) > 0}
		if l.Kind == whatif.PathMount {
			who, summary, args.MountedAt = "a share", "is mounted at a node's own address", l.Node
		}

		risk := warning.HostPath.About(warning.Volume(l.Volume), args)
		risk.Brief = warning.NewBrief(summary, f.pathRemedy(l)).WithSubject(who)
		all = append(all, risk)
	}

	return all
}

// PathObstacles returns an obstacle for each node with which hosts would lose volumes in one of the steps.
func (f Facts) PathObstacles(steps ...whatif.Step) []Obstacle {
	return f.LossObstacles(PathLost, f.lossesOf(steps))
}

// DisconnectObstacles returns an obstacle if some steps end sessions whose hosts could not log in again.
func (f Facts) DisconnectObstacles(steps ...whatif.Step) []Obstacle {
	losses := f.lossesOf(steps)
	if len(losses) == 0 {
		return nil
	}

	who, _ := f.whoLoses(losses)
	hosts := distinctNames(losses, func(l whatif.PathLoss) string { return l.Host })

	return []Obstacle{{Kind: KeyMissing, Text: who + ", because this ends a session that has used a former CHAP secret",
		Hosts: hosts, Volumes: distinctNames(losses, func(l whatif.PathLoss) string { return l.Volume }),
		Todo: warning.RenewLogin(listSome(hosts))}}
}

func (f Facts) lossesOf(steps []whatif.Step) (all []whatif.PathLoss) {
	c := f.WhatIfCluster()
	for _, s := range steps {
		all = append(all, c.Losses(s)...)
	}

	return all
}

// MissingKeys returns an obstacle if a host would lose a volume without the node n, because a path lacks its
// reservation key or its new CHAP secret. Unlike other lost paths that is no limit of the site's design, so restarts
// that nobody watches wait for it.
func (f Facts) MissingKeys(n Node) []Obstacle {
	losses := f.WhatIfCluster().Losses(whatif.Stop(n.Name))

	return f.LossObstacles(KeyMissing, slices.DeleteFunc(losses, func(l whatif.PathLoss) bool {
		return !lacksKey(l) && !l.LacksSecret
	}))
}

// LossObstacles returns an obstacle for each node on which some of the losses depend.
func (f Facts) LossObstacles(kind ObstacleKind, losses []whatif.PathLoss) (all []Obstacle) {
	byNode := map[string][]whatif.PathLoss{}
	for _, l := range exceptFaultsOfNodes(losses) {
		byNode[l.Node] = append(byNode[l.Node], l)
	}

	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		lost := byNode[node]
		who, _ := f.whoLoses(lost)

		all = append(all, Obstacle{Kind: kind, Node: node, Text: who + " when " + node + " stops serving",
			Hosts:   distinctNames(lost, func(l whatif.PathLoss) string { return l.Host }),
			Volumes: distinctNames(lost, func(l whatif.PathLoss) string { return l.Volume }),
			Todo:    f.pathRemedy(lost[0])})
	}

	return all
}

// PathGap says, for the checklist, who could not follow a failover and what helps. It returns "" if all hosts could.
func (f Facts) PathGap() string {
	if losses := exceptFaultsOfNodes(f.WhatIfCluster().PathLosses()); len(losses) > 0 {
		return f.describeLosses(losses, "") + " " + f.pathRemedy(losses[0])
	}

	if f.Virtual == "" && len(f.State.Shares) > 0 {
		return "Without a virtual address, each mount of a share stops with the leader. " +
			"Run pmsapp virtual-address set ADDRESS."
	}

	return f.lostWithLeader()
}
