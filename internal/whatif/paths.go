package whatif

import "slices"

// This file decides which hosts cannot follow a volume to its next server. See DESIGN.md, "Paths".

// PathKind says how a host reaches a volume. The API shows these values, so they never change.
type PathKind string

// These are the kinds of paths, each with the meaning of Path.Nodes.
const (
	PathSessions PathKind = "sessions" // the nodes at whose own portals the host is logged in
	PathRedirect PathKind = "redirect" // the nodes at which it begins its logins, and which send it to the server
	PathMount    PathKind = "mount"    // the node at whose own address it has mounted a share
	PathFloating PathKind = "floating" // the node that has the virtual or home address that it uses
)

// Path is the way by which one host uses one volume.
type Path struct {
	Host    string // the name of an added host, an iSCSI name, or the address of an NFS client
	Volume  string
	IsShare bool
	Server  string // the node that serves the volume
	Kind    PathKind
	Nodes   []string
	// Outdated has the nodes at which the host has a session whose CHAP secrets have changed since the login.
	Outdated []string
	// Refusing has the nodes at which the volume's SCSI reservation would refuse the host, which it admits now.
	Refusing []string
	// IsReservedForOnePath says that registering a key at those nodes would not help.
	IsReservedForOnePath bool
}

// PathLoss says that a host loses a volume with a node, even if another node serves the volume then.
type PathLoss struct {
	*Path
	Node        string   // the node on which the path depends
	Unreached   []string // the possible next servers that the host would not reach
	Refused     []string // those at which the reservation would refuse it
	LacksSecret bool     // some would refuse its login
	IsCertain   bool     // false: it depends on the election, or on portals that the host has not used yet
}

// Losses returns the paths that are lost in a step. For a removal it adds those that a single failure would lose
// afterwards, and is less likely to lose now.
func (c Cluster) Losses(s Step) (all []PathLoss) {
	m := c.moveOf(s)

	for i := range c.Paths {
		if loss, isLost := m.loss(&c.Paths[i]); isLost {
			all = append(all, loss)
		}
	}

	if !s.isFinal {
		return all
	}

	type use struct{ host, volume string }

	isCertain := map[use]bool{} // It has the uses that are at risk already.
	for _, l := range slices.Concat(all, c.PathLosses()) {
		key := use{l.Host, l.Volume}
		isCertain[key] = isCertain[key] || l.IsCertain
	}

	after := c.AfterRemoval(s.nodes[0])

	for _, l := range LossesBeyond(after.FailureImpacts(), after.PathLosses()) {
		wasCertain, wasAtRisk := isCertain[use{l.Host, l.Volume}]
		if !wasAtRisk || (l.IsCertain && !wasCertain) {
			all = append(all, l)
		}
	}

	return all
}

// PathLosses returns the paths that are lost if one node fails, in the order of Paths.
func (c Cluster) PathLosses() (all []PathLoss) {
	var failures []*move

	failureOf := func(node string) *move {
		for _, m := range failures {
			if m.nodes[0] == node {
				return m
			}
		}

		failures = append(failures, c.moveOf(Stop(node)))

		return failures[len(failures)-1]
	}

	for i := range c.Paths {
		p := &c.Paths[i]
		needed := c.neededBy(p)

		for k := range needed {
			if needed[k] == "" || slices.Contains(needed[:k], needed[k]) {
				continue
			}

			if loss, isLost := failureOf(needed[k]).loss(p); isLost {
				all = append(all, loss)
			}
		}
	}

	return all
}

// LossesWithoutRedirects is PathLosses for the hosts that the nodes are to stop redirecting. All that is left of such
// a path is its session with the present server.
func (c Cluster) LossesWithoutRedirects(ends func(Path) bool) []PathLoss {
	var left []Path

	for _, p := range c.Paths {
		if p.Kind == PathRedirect && ends(p) {
			p.Kind, p.Nodes = PathSessions, []string{p.Server}
			left = append(left, p)
		}
	}

	c.Paths = left

	return c.PathLosses()
}

// neededBy returns the nodes whose end makes a host look for another node, or log in with an outdated secret.
func (c *Cluster) neededBy(p *Path) (nodes [3]string) {
	nodes[0] = p.Server
	if p.Kind == PathFloating {
		nodes[0] = p.Nodes[0]
	}

	if len(p.Outdated) > 0 {
		nodes[1], nodes[2] = p.Server, c.Leader
	}

	return nodes
}

// move is a step in a cluster, with what all paths have in common.
type move struct {
	Step
	cluster *Cluster
	next    []Node   // the result of NextServers
	running []string // the nodes that still answer logins
}

func (c Cluster) moveOf(s Step) *move {
	m := &move{Step: s, cluster: &c, next: c.NextServers(s)}

	for _, n := range c.Nodes {
		if n.Alive && (s.keepsRunning || !s.takes(n.Name)) {
			m.running = append(m.running, n.Name)
		}
	}

	return m
}

// loss tells whether a path is lost.
func (m *move) loss(p *Path) (loss PathLoss, isLost bool) {
	if m.host != "" {
		// A host with multipath keeps a volume that another node serves, but has no path for a failover any more.
		loss = PathLoss{Path: p, Node: m.nodes[0], LacksSecret: true, IsCertain: m.takes(p.Server)}

		return loss, m.endsOutdatedSession(p)
	}

	needed := m.cluster.neededBy(p)

	i := slices.IndexFunc(needed[:], func(node string) bool { return m.takes(node) })
	if i < 0 || (m.isRecall && !m.recalls(p)) {
		return loss, false
	}

	loss = PathLoss{Path: p, Node: needed[i]}

	if i > 0 && !m.takes(p.Server) { // The server stays, but its sessions may end with the leader's epoch.
		loss.LacksSecret = len(m.next) > 0 && slices.Contains(p.Outdated, p.Server)

		return loss, loss.LacksSecret
	}

	if (p.Kind == PathSessions || p.Kind == PathMount) && !slices.Contains(p.Nodes, p.Server) {
		return loss, false // The host has no path even now.
	}

	lost := 0

	for k := range m.next {
		n := &m.next[k]

		switch {
		case slices.Contains(p.Refusing, n.Name):
			loss.Refused = append(loss.Refused, n.Name)
		case p.isOutdatedAt(n.Name):
			loss.LacksSecret = true
		case !m.reaches(p, n):
			loss.Unreached = append(loss.Unreached, n.Name)
		default:
			continue
		}

		lost++
	}

	loss.IsCertain = lost == len(m.next) && (p.Kind != PathRedirect || len(loss.Unreached) == 0)

	return loss, lost > 0
}

func (m *move) recalls(p *Path) bool {
	return m.takes(p.Server) && (len(m.volumes) == 0 || slices.Contains(m.volumes, p.Volume))
}

// isOutdatedAt tells whether the host would come to a node with an outdated secret. A host with several paths stores
// a secret for each of them.
func (p *Path) isOutdatedAt(node string) bool {
	if p.Kind == PathSessions {
		return slices.Contains(p.Outdated, node)
	}

	return len(p.Outdated) > 0
}

// reaches tells whether the host would find its volume at the next server.
func (m *move) reaches(p *Path, next *Node) bool {
	switch p.Kind {
	case PathFloating:
		return !next.LacksAddress && !(p.IsShare && next.LacksNFS)
	case PathRedirect:
		runs := func(node string) bool { return slices.Contains(m.running, node) }
		asksInVain := slices.Contains(p.Nodes, p.Server) && !runs(p.Server)

		if !asksInVain && slices.ContainsFunc(p.Nodes, runs) {
			return true
		}
	}

	return slices.Contains(p.Nodes, next.Name)
}

// LossesBeyond leaves out the losses of volumes that stop with the same node in any case.
func LossesBeyond(deaths []FailureImpact, losses []PathLoss) []PathLoss {
	type volumeAtNode struct{ node, volume string }

	stopsAll, stops := map[string]bool{}, map[volumeAtNode]bool{}
	for _, d := range deaths {
		stopsAll[d.Node] = d.Everything
		for _, volume := range d.Volumes {
			stops[volumeAtNode{d.Node, volume}] = true
		}
	}

	return slices.DeleteFunc(losses, func(l PathLoss) bool {
		return stopsAll[l.Node] || stops[volumeAtNode{l.Node, l.Volume}]
	})
}
