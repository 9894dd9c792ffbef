package cluster

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// deposed is what a node knows at the moment when it ceases to be the leader.
type deposed struct {
	givenTo string // the node to which this one transferred the leadership; empty if it did not
	term    uint64 // the term in which this node led
	newest  uint64 // the highest term that this node has heard of
	voters  int    // the number of voters, including this node
	// silent has the other voters that have not answered for longer than the lease, by name, and for how long.
	silent  map[string]time.Duration
	gaveWay bool // see GiveWay
}

// why returns the reason for the admin, and what to check. usual is true if there is nothing to check.
func (d deposed) why() (text string, usual bool) {
	quorum := d.voters/2 + 1
	switch {
	case d.givenTo != "":
		return "it gave the leadership to " + d.givenTo, true
	case d.gaveWay:
		return "it gives way, because of a fault of its network: pmsapp status says what to do", false
	case d.newest > d.term:
		return "others have begun an election, for they did not hear it in time: look whether this machine, its disk " +
			"or " +
			"its network (address.cluster) stood still", false
	case d.voters-len(d.silent) < quorum:
		var names []string
		for _, n := range slices.Sorted(maps.Keys(d.silent)) {
			names = append(names, fmt.Sprintf("%s for %v", n, d.silent[n].Round(10*time.Millisecond)))
		}
		return fmt.Sprintf("it has no quorum: %d of %d voting nodes are needed, and these have not answered: %s; look "+
			"whether they run, and at the network between the nodes (address.cluster)",
			quorum, d.voters, strings.Join(names, ", ")), false
	}
	return "for a moment it had no quorum, and the other nodes answer again: look whether this machine stood still " +
		"(suspended, saved, or short of processors)", false
}

// deposed collects what this node knows now. term is the term in which this node led.
func (c *Cluster) deposed(term uint64) deposed {
	d := deposed{term: term, newest: max(c.raft.CurrentTerm(), c.transport.newest()),
		silent: map[string]time.Duration{}, gaveWay: c.transport.givesWay.Load()}
	nodes := c.State().Nodes
	if to := c.giving.Load(); to != nil {
		d.givenTo = nodes[*to].Name
	}
	for id, votes := range c.Voters() {
		if !votes {
			continue
		}
		d.voters++
		if s := c.transport.silence(raft.ServerID(id.String())); id != c.Self() && s > c.cfg.LeaseTimeout {
			d.silent[name(nodes[id].Name, id)] = s
		}
	}
	return d
}

// name returns a node's name, or its id if the catalog has no name for it.
func name(name string, id ids.Node) string {
	if name == "" {
		return id.String()
	}
	return name
}

// tell logs why this node has ceased to be the leader.
func (d deposed) tell(log *slog.Logger) {
	why, usual := d.why()
	if usual {
		log.Info("this node leads no more", "why", why)
		return
	}
	log.Warn("this node leads no more", "why", why)
}
