package whatif

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Step is a state through which a failure or a call takes the cluster: some nodes stop serving.
type Step struct {
	nodes        []string
	keepsRunning bool     // the nodes still redirect logins
	successor    string   // the next leader; empty: any node that can lead
	isRecall     bool     // the leadership stays
	volumes      []string // the volumes that move; empty: all that the nodes serve
	isFinal      bool
	// host is set if nothing stops, and only the sessions of that host end.
	host            string
	sparesMultipath bool
}

// Stop is the step in which some nodes fail, or are shut down for a while.
func Stop(nodes ...string) Step { return Step{nodes: nodes} }

// RollingRestart returns the steps in which all nodes restart, one after the other.
func RollingRestart(st *catalog.State) (steps []Step) {
	for _, n := range st.NodesByName() {
		steps = append(steps, Stop(n.Name))
	}

	return steps
}

// HandOver is the step in which a node goes on running, but neither leads nor serves. The successor may be empty.
func HandOver(node, successor string) Step {
	return Step{nodes: []string{node}, keepsRunning: true, successor: successor}
}

// Recall is the step in which a node loses its replicas of some volumes, or of all if none is named. The leader then
// serves them. It needs no replica of its own for that, so nothing changes if the node leads.
func Recall(node string, volumes ...string) Step {
	return Step{nodes: []string{node}, keepsRunning: true, isRecall: true, volumes: volumes}
}

// Recalls returns a step for each move that takes replicas from the node that serves their volumes. The replicas of a
// pool go to other nodes if they can, unless the move names another pool of the same node.
func Recalls(st *catalog.State, moves []Move) (steps []Step) {
	for _, m := range moves {
		from := m.From.Node
		if m.To.Node == from && !m.To.Pool.IsZero() {
			continue
		}

		var volumes []string
		for _, v := range st.Volumes {
			isInPool := m.From.Pool.IsZero() || slices.Contains(v.Replicas, m.From)
			if v.ServedBy == from && isInPool && m.concerns(v) {
				volumes = append(volumes, v.Name)
			}
		}

		if len(volumes) > 0 {
			steps = append(steps, Recall(st.NodeName(from), volumes...))
		}
	}

	return steps
}

// Removal is the step in which a node leaves the cluster.
func Removal(node string) Step { return Step{nodes: []string{node}, isFinal: true} }

// Disconnect is the step in which a node ends the sessions by which a host uses some volumes there.
func Disconnect(node, host string, volumes ...string) Step {
	return Step{nodes: []string{node}, host: host, volumes: volumes}
}

// Switchover is the step in which a volume leaves a node for one that the host can reach. That ends the host's session,
// unless it has multipath.
func Switchover(node, host, volume string) Step {
	return Step{nodes: []string{node}, host: host, volumes: []string{volume}, sparesMultipath: true}
}

// endsOutdatedSession tells whether a Disconnect or a Switchover ends a session of a path that could not log in again.
func (s *Step) endsOutdatedSession(p *Path) bool {
	isSpared := s.sparesMultipath && p.Kind == PathSessions

	return p.Host == s.host && slices.Contains(s.volumes, p.Volume) && !isSpared &&
		slices.ContainsFunc(p.Outdated, s.takes)
}

func (s *Step) takes(node string) bool { return slices.Contains(s.nodes, node) }

// MovesLeader tells whether another node leads after a step.
func (c Cluster) MovesLeader(s Step) bool { return s.takes(c.Leader) && !s.isRecall }

// NextServers returns the nodes of which one takes over the volumes that a step moves: the possible next leaders, or
// the leader if it stays.
func (c Cluster) NextServers(s Step) []Node {
	nodesWhere := func(matches func(Node) bool) []Node {
		return slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return !matches(n) })
	}

	switch {
	case !c.MovesLeader(s):
		return nodesWhere(func(n Node) bool { return n.Name == c.Leader && !s.takes(n.Name) })
	case s.successor != "":
		return nodesWhere(func(n Node) bool { return n.Name == s.successor })
	}

	mayLead := func(n Node) bool { return n.canVote() && n.Serves && !s.takes(n.Name) }

	// A node that yields hands the leadership on, if it can. It is never chosen in a hand-over.
	willing := nodesWhere(func(n Node) bool { return mayLead(n) && !n.Yields })
	if len(willing) > 0 || s.keepsRunning {
		return willing
	}

	return nodesWhere(mayLead)
}
