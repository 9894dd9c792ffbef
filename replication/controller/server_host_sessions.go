package controller

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A volume moves only to a node where all hosts that use it have a session. Otherwise a host that has not logged in
// again after a restart of that node would lose the volume, in some cases for minutes.

const (
	hostsWait      = 3 * time.Second // the pause after which hosts without a session are looked for again
	hostsAnswerAge = time.Second     // how long the answer "all hosts have a session" stays valid
)

type hostsState int

const (
	unknownHosts hostsState = iota // nobody has asked, or the answer is too old
	askingHosts                    // a QueryHosts is in progress
	readyHosts                     // each host that uses the volume has a session with the node
	absentHosts                    // some hosts have none
)

// hostSessions tells whether the hosts of a volume can use it at another node.
type hostSessions struct {
	node  ids.Node
	state hostsState
	until time.Duration // when the answer is too old
	who   string        // the hosts without a session
}

// allConnectedTo tells whether the last query has found that all hosts of the volume have a session with node n. That
// answer is kept while the volume moves to n.
func (h *hostSessions) allConnectedTo(n ids.Node) bool { return h.node == n && h.state == readyHosts }

type (
	// QueryHosts asks which hosts use a volume and have no session with Node. The answer comes as a HostsReported
	// event.
	QueryHosts struct {
		Volume ids.Volume
		Node   ids.Node
	}
	// HostsReported says which hosts use a volume and have no session with Node.
	HostsReported struct {
		Volume  ids.Volume
		Node    ids.Node
		Without []string
	}
)

func (e QueryHosts) carryOut(r *Controller) {
	r.wg.Go(func() {
		var without []string
		if r.d.HostsWithoutSession != nil {
			without = r.d.HostsWithoutSession(r.ctx, e.Volume, e.Node)
		}
		r.step(HostsReported{Volume: e.Volume, Node: e.Node, Without: without})
	})
}

func (ev HostsReported) apply(c *Core) {
	if !c.hasTakenOver() || c.current.vols[ev.Volume] == nil {
		return
	}
	v := c.current.vols[ev.Volume]
	if v.hosts.state != askingHosts || v.hosts.node != ev.Node {
		return
	}
	v.hosts.state, v.hosts.until = readyHosts, c.now+hostsAnswerAge
	if len(ev.Without) > 0 {
		v.hosts.state, v.hosts.until = absentHosts, c.now+hostsWait
		v.hosts.who = strings.Join(ev.Without, ", ")
		v.recall.extendStay(c.now)
	}
	c.current.judge.dueNow()
}

// hostsCanFollow tells whether an open volume may move to the node in the parameter to: all hosts that use the volume
// have a session with that node, and no recall keeps the volume at the leader. If there is no recent answer about the
// sessions, it emits a QueryHosts and returns false.
func (c *Core) hostsCanFollow(v *vol, to ids.Node) bool {
	h := &v.hosts
	if h.node != to || h.state != askingHosts && c.now >= h.until {
		*h = hostSessions{node: to}
	}
	switch h.state {
	case unknownHosts:
		h.state = askingHosts
		c.emit(QueryHosts{Volume: v.id, Node: to})
	case absentHosts:
		v.notPreferred = fmt.Sprintf("%s uses it, and has no usable session with that node", h.who)
		c.current.judge.dueBy(h.until)
	}
	return h.allConnectedTo(to) && !c.staysAtLeader(v)
}
