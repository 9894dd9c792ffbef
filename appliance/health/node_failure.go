package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file says what stops, and what hosts lose, if one node dies.

// failureStopsAll tells whether the death of one of these nodes would leave no volume served.
func failureStopsAll(deaths []whatif.FailureImpact) bool {
	return slices.ContainsFunc(deaths, func(d whatif.FailureImpact) bool { return d.Everything })
}

// describeIfFails returns a sentence that names the nodes whose death would stop some I/O, and what would stop. The
// parameter named when is inserted after the word "dies", and is " now" or empty. All such nodes are named, because an
// admin will assume that any other node is safe to restart.
func describeIfFails(deaths []whatif.FailureImpact, when string) string {
	var all []string
	for _, d := range deaths {
		if d.Everything {
			all = append(all, d.Node)
		}
	}
	if len(all) > 0 {
		return fmt.Sprintf("If %s dies%s, everything stops until it is back.", humanize.Listed(all, "or"), when)
	}
	var parts, volumes []string
	for _, d := range deaths {
		parts = append(parts, fmt.Sprintf("if %s dies%s, %s %s", d.Node, when, humanize.Names(d.Volumes),
			humanize.Plural(d.Volumes, "stops", "stop")))
		volumes = append(volumes, d.Volumes...)
	}
	return fmt.Sprintf("%s: no other node has %s data.", humanize.Capital(strings.Join(parts, "; ")),
		humanize.Plural(volumes, "its", "their"))
}

// ifAnyDies says what stops, or what hosts lose, if any one node dies. It returns "" if nothing does. The parameter
// named when is inserted after the word "dies", and is " now" or empty. The parameter lost is a sentence about what
// hosts lose if the leader dies, even though another node could serve all volumes.
func ifAnyDies(deaths []whatif.FailureImpact, when, lost string) string {
	if len(deaths) == 0 {
		return lost
	}
	text := describeIfFails(deaths, when)
	if lost != "" && !failureStopsAll(deaths) {
		text += " " + lost
	}
	return text
}

// FailoverRemedy says what helps if hosts would wait for a failed leader until it is back. It returns "" if all of them
// would go on at another node. Single volumes that stop do not count: see StopsWithLeader.
func (f Facts) FailoverRemedy() string {
	leader, _ := f.Node(f.Leader)
	step := whatif.Stop(leader.Name)

	all := slices.Concat(f.stopsIn(f.WhatIfCluster(), leader), f.PathObstacles(step), f.AddressObstacles(step))
	all = slices.DeleteFunc(all, func(o Obstacle) bool { return o.Kind == OnlyCopy })
	if len(all) == 0 {
		return ""
	}

	return strings.TrimSuffix(all[0].Todo, ".") + " (" + all[0].Text + ")"
}

// StopsWithLeader says which volumes that hosts may use have their only good copy on the leader, and what helps.
func (f Facts) StopsWithLeader() (lines []string) {
	leader, _ := f.Node(f.Leader)

	for _, o := range f.stopsForHosts(f.stopsIn(f.WhatIfCluster(), leader)) {
		if o.Kind == OnlyCopy {
			lines = append(lines, o.Text+" for that node; "+o.Todo)
		}
	}

	return lines
}

// whyUnfitToLead says why hosts would lose their storage if the leadership moved from the current leader (the parameter
// now) to a successor (next): the successor cannot take the virtual address, or does not serve NFS. It returns "" if
// hosts would lose nothing. The parameter shares tells whether there are exported shares. Only the fields Name, NFS and
// Virtual of the nodes are used.
func whyUnfitToLead(now, next Node, shares bool) string {
	here, there := now.Virtual, next.Virtual
	// The variable follows is true if the virtual address works on the current leader, and the successor has reported
	// on it too.
	follows := here != nil && here.Portal != "" && here.Fault == "" && there != nil
	switch {
	case follows && there.Portal != here.Portal && there.Former != here.Portal:
		return fmt.Sprintf("virtual.portal is %s on %s, and %s on %s", here.Portal, now.Name,
			cmp.Or(there.Portal, "not set"), next.Name)
	case follows && there.Fault != "" && !there.Outside:
		return fmt.Sprintf("%s cannot take over the virtual address: %s", next.Name, there.Fault)
	case shares && now.NFS != "" && next.NFS == "":
		return fmt.Sprintf("%s does not serve shares, because address.nfs is not set there", next.Name)
	}
	return ""
}

// liveStorageNodes returns the living storage nodes.
func (f Facts) liveStorageNodes() []Node {
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool { return n.Role != Storage || n.State != Alive })
}

// lostWithLeader describes what hosts lose if the leader dies and its successor lacks the virtual address or NFS. It
// returns "" if they lose nothing, and on every node but the leader.
func (f Facts) lostWithLeader() string {
	if !f.Leading {
		return ""
	}
	leader, _ := f.Node(f.Self)
	return f.lostWithAnyLeader(leader, f.liveStorageNodes())
}

// lostWithAnyLeader describes what hosts lose if the given leader dies, and the candidate that succeeds it lacks the
// virtual address or NFS. It returns "" if they lose nothing. The list of candidates may include the leader itself.
func (f Facts) lostWithAnyLeader(leader Node, candidates []Node) string {
	var why []string
	lose := "lose"
	for _, n := range candidates {
		if text := whyUnfitToLead(leader, n, len(f.State.Shares) > 0); text != "" {
			why = append(why, text)
		} else if n.ID != leader.ID {
			lose = "may lose"
		}
	}
	if len(why) == 0 {
		return ""
	}
	return fmt.Sprintf("If %s dies now, hosts %s their storage: %s.", leader.Name, lose, strings.Join(why, "; "))
}

// servesSharesInstead handles the case that this node is the leader but does not serve NFS, so that no client can reach
// a share. It names a live node that does serve NFS. In any other case it returns "".
func (f Facts) servesSharesInstead() string {
	if self, _ := f.Node(f.Self); !f.Leading || len(f.State.Shares) == 0 || self.NFS != "" {
		return ""
	}
	for _, n := range f.liveStorageNodes() {
		if n.NFS != "" {
			return n.Name
		}
	}
	return ""
}
