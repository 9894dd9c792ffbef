package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Safety is the overall health of the service: stopped, at risk, or safe.
type Safety uint8

// These are the degrees of safety.
const (
	Stopped Safety = iota // hosts wait, or their writes fail
	AtRisk                // something would stop if a node died, or a warning is critical
	Safe                  // any one node may die
)

// Headline is what an admin reads first: what has happened, what that means for hosts, and what to do.
type Headline struct {
	Safety Safety
	Text   string                 // at most MaxHeadline characters
	Todo   string                 // what to do about it; empty: nothing
	Deaths []whatif.FailureImpact // the nodes whose death would stop something that works now
	Losses []whatif.PathLoss      // the hosts that would lose further volumes, for want of a path
	Claim  Claim

	Problems []*warning.Problem // the most urgent first, without the muted ones
	// AllProblems has those, too, because a mute changes no notification.
	AllProblems []*warning.Problem
	// Effect says what has stopped, or would stop. Normally Text says that. Effect is set only if the headline begins
	// with the most urgent problem, Problems[0], instead.
	Effect string

	reassures bool // Text begins with good news, although Safety is not Safe
}

// Judge evaluates the whole cluster, and returns the headline of its status. The parameter named all is the list of
// current warnings; Judge sets the field Problem in each of them, and marks those that are muted.
func (f Facts) Judge(all []warning.Warning) Headline {
	f.markMuted(all)

	h := f.describeImpact(all)
	h.Text, h.AllProblems = fitSentences(h.Text), f.problems(all)
	h.Problems = slices.DeleteFunc(slices.Clone(h.AllProblems), func(p *warning.Problem) bool { return p.IsMuted })

	// The risk may come from the muted problem, and must not be blamed on the next one.
	if h.Safety != Safe && len(h.AllProblems) > 0 && h.AllProblems[0].IsMuted {
		return h
	}

	hasNoLead := len(h.Problems) == 0 || h.Problems[0].Cause.Kind == warning.QuotaNear.Kind
	if hasNoLead || (h.Safety == Safe && h.Problems[0].Level == warning.Info) {
		unknown := f.unknownPools()
		if unknown == nil || h.Safety != Safe {
			return h
		}
		h.Problems = slices.Insert(h.Problems, 0, unknown)
		h.AllProblems = slices.Insert(h.AllProblems, 0, unknown)
	}
	first, impact := h.Problems[0], h.Text

	isAttack := func(p *warning.Problem) bool { return p.Cause.Kind == warning.UnusualRewrite.Kind }
	attack := slices.IndexFunc(h.Problems, isAttack)

	switch calm := f.reassurance(h.Safety, first); {
	case h.Safety == Stopped:
		h.Effect = fitSentences(impact, calm)
	case slices.ContainsFunc(all, isCritical):
		h.Effect = impact
	default:
		h.Effect = firstFitting(strings.TrimSpace(calm+" "+impact), impact)
	}

	first.Effect = h.Effect
	if attack > 0 && h.Safety == Stopped { // What has stopped comes first, but must not hide a suspected attack.
		const suspicion = "Ransomware is suspected, too."

		h.Effect = firstFitting(impact+" "+suspicion, h.Effect)
		impact = suspicion // A headline that has no room for both keeps this.
	}

	if h.Safety != Safe {
		h.Text, h.Todo = firstFitting(first.Text+" "+h.Effect, fitSentences(first.Text, impact)), first.Todo()
	}
	return h
}

// describeImpact says what has stopped, and what would stop if any one node died now. It does not say why. If one of
// the given warnings is critical, that warning's effect takes the place of any good news.
func (f Facts) describeImpact(all []warning.Warning) Headline {
	h := f.whatStops()
	h.Claim = f.claimOf(h)

	if w, found := worstCritical(all); found && (h.Safety == Safe || h.reassures) {
		h.Safety, h.Text, h.Todo = AtRisk, w.Effect(), ""
	}

	return h
}

func isCritical(w warning.Warning) bool { return w.Kind.Row().Level == warning.Critical }

// worstCritical returns the warning of a suspected attack, or else the first critical one.
func worstCritical(all []warning.Warning) (w warning.Warning, found bool) {
	i := slices.IndexFunc(all, func(w warning.Warning) bool { return w.Kind == warning.UnusualRewrite.Kind })
	if i < 0 {
		i = slices.IndexFunc(all, isCritical)
	}

	if i < 0 {
		return w, false
	}

	return all[i], true
}

func (f Facts) whatStops() Headline {
	if text := f.whatHasStopped(); text != "" {
		return Headline{Safety: Stopped, Text: text}
	}
	if len(f.Volumes) == 0 {
		return Headline{Safety: Safe, Text: "There is no data yet.", Todo: "Create a volume for your hosts."}
	}
	now, deaths := f.currentWhatIfCluster().Evaluate(), f.WhatIfCluster().FailureImpacts()
	if len(now.Failing) > 0 {
		return Headline{Safety: Stopped, Deaths: deaths,
			Text: "Hosts can write nothing new to " + listSome(f.guestNames(now.Failing)) + "."}
	}
	return f.whatMayStop(now, deaths)
}

// whatHasStopped describes why the I/O of hosts is blocked. It returns "" if no I/O is blocked.
func (f Facts) whatHasStopped() string {
	switch stopped, held, changing := f.describeUnavailable(); {
	case f.Superseded != nil, f.waitsForFloor():
		return "This node serves nothing."
	case f.Leader.IsZero():
		return "No quorum: I/O is paused."
	case len(stopped) > 0 && len(held) == 0:
		all := f.guestNames(stopped)
		return "I/O is paused: " + listSome(all) + humanize.Plural(all, " is", " are") + " unavailable."
	case len(held) > 0:
		return "I/O is paused for " + listSome(f.guestNames(slices.Concat(stopped, held))) + "."
	case f.State.Pairing.Primary == nil && f.State.HasDemotedVolumes():
		return "Hosts are locked out here, because the other site may serve the paired volumes."
	case len(changing) > 0:
		return "I/O pauses for a moment."
	case len(f.WithoutPath) > 0:
		return f.hostsLackPath()
	case f.servesSharesInstead() != "":
		return "Clients cannot reach any share while " + f.NodeName(f.Leader) + " leads."
	}
	return ""
}

// whatMayStop returns the headline for a cluster in which all volumes work.
func (f Facts) whatMayStop(now whatif.Outcome, deaths []whatif.FailureImpact) Headline {
	h := Headline{Safety: AtRisk, Deaths: deaths, Losses: whatif.LossesBeyond(deaths, f.WhatIfCluster().PathLosses())}
	switch lost, faulty := cmp.Or(f.lostWithLeader(), f.describeLosses(h.Losses, " now")), f.FaultyNodes(); {
	case len(deaths) > 0:
		if h.Text = f.guestsStoppedBy(deaths); !failureStopsAll(deaths) {
			h.Text = fitSentences(h.Text, lost)
		}
	case lost != "":
		h.Text = firstFitting(lost, "If "+f.NodeName(f.Leader)+" dies now, hosts may lose their storage.")
	case len(faulty) > 0:
		h.Text = "Do not count on " + listSome(faulty) + " if another node dies."
	case len(f.lowPools()) > 0:
		h.Text = "When no space is left, hosts can write nothing new."
	case len(f.volumesLackingSnapshots()) > 0:
		h.Text = "If any one node dies now, nothing stops. But some snapshots have fewer copies than they should."
		h.reassures = true
	case f.protection().ReliesOnMemory():
		h.Text = "If any one node dies now, nothing stops. But a restart loses the copies that are in memory."
		h.Todo, h.reassures = "Move the pools that are in memory to disks.", true
	default:
		fewest := len(f.Nodes)
		for _, n := range now.Copies {
			fewest = min(fewest, n)
		}
		h.Safety, h.Text = Safe, fmt.Sprintf("All data is on %d nodes. If any one dies now, nothing stops.", fewest)
		if !f.Leading { // It does not know the paths of the hosts.
			h.Text = fmt.Sprintf("All data is on %d nodes. Only the leader knows what would stop if one dies.", fewest)
		}
	}
	return h
}

// guestsStoppedBy returns a sentence that says which nodes' death would stop which guests. Unlike describeIfFails, it
// names the guests that own the volumes. If the names do not fit into a headline, it gives only the number of volumes.
func (f Facts) guestsStoppedBy(deaths []whatif.FailureImpact) string {
	var nodes []string
	named, volumes := slices.Clone(deaths), 0
	for i, d := range deaths {
		named[i].Volumes, nodes, volumes = f.guestNames(d.Volumes), append(nodes, d.Node), max(volumes, len(d.Volumes))
	}
	what := fmt.Sprintf("up to %d of the volumes stop.", volumes)
	if failureStopsAll(deaths) {
		what = "everything may stop."
	}
	return firstFitting(describeIfFails(named, " now"), "If "+humanize.Listed(nodes, "or")+" dies now, "+what,
		"If another node dies now, "+what)
}

// lowPools returns the pools that hosts write to, and that are full or almost full.
func (f Facts) lowPools() []Pool {
	return f.poolsWith(func(_ Volume, r Replica, p Pool) bool {
		return r.State == InSync && (p.isAlmostFull() || p.isFull())
	})
}

// describeUnavailable returns the names of the volumes whose I/O is blocked, in three lists. The list stopped has the
// volumes that are not served, because something that they need is missing. The list held has those that are served,
// but whose I/O is paused. The list changing has those that only wait for a node to take them over. On a node that is
// not the leader, all three lists are empty.
func (f Facts) describeUnavailable() (stopped, held, changing []string) {
	for _, v := range f.Volumes {
		switch waits := f.IOPause(v) != Works; {
		case waits && v.Served():
			held = append(held, v.Name)
		case waits:
			stopped = append(stopped, v.Name)
		case v.Served(), v.State == controller.NotLeading && f.Self != f.Leader:
		case v.IsChangingServer():
			changing = append(changing, v.Name)
		default:
			stopped = append(stopped, v.Name)
		}
	}
	return stopped, held, changing
}

// IsChangingServer tells whether a volume is not served only because a node is taking it over.
func (v Volume) IsChangingServer() bool {
	return slices.Contains([]controller.State{controller.NotLeading, controller.TakingOver, controller.Opening,
		controller.Draining}, v.State)
}

// volumesLackingSnapshots names each volume that has an in-sync replica with missing snapshots.
func (f Facts) volumesLackingSnapshots() (volumes []string) {
	for _, v := range f.Volumes {
		if slices.ContainsFunc(v.Replicas, func(r Replica) bool { return r.Missed > 0 && !f.hasStandIn(v, r.Node) }) {
			volumes = append(volumes, v.Name)
		}
	}
	return volumes
}

// hostsLackPath returns a sentence that says which hosts cannot use which volumes, because they have no session with
// the serving node (Facts.WithoutPath).
func (f Facts) hostsLackPath() string {
	var hosts, volumes []string
	for _, s := range f.WithoutPath {
		hosts, volumes = append(hosts, s.Hosts...), append(volumes, s.Volume)
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	return humanize.Plural(hosts, "Host ", "Hosts ") + listSome(hosts) + " cannot use " +
		listSome(f.guestNames(volumes)) + "."
}
