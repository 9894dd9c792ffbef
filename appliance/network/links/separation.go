package links

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Two nodes are separated if no link between them works, while they hear each other through a third node. DESIGN.md of
// package bypass has the rules.

const (
	passedPace     = 200 * time.Millisecond  // between two rounds of probes through third nodes
	separatedAfter = 1500 * time.Millisecond // a shorter silence of the links costs no replica
	nearby         = 5 * time.Millisecond    // a node with a longer round trip is too far away to carry data
)

// Separation names two nodes that are separated. The node with the lower id is first.
type Separation struct {
	Nodes      [2]ids.Node
	IsBypassed bool // a third node is near enough to carry their connections
	HasWitness bool // one of the two is a witness, so there is no bypass
}

// Separation returns the separation of two nodes, if this node knows of one.
func (v View) Separation(a, b ids.Node) (Separation, bool) {
	i := slices.IndexFunc(v.Separated, func(s Separation) bool { return s.Nodes == pairOf(a, b) })
	if i < 0 {
		return Separation{}, false
	}
	return v.Separated[i], true
}

// AreHostsParted tells whether the network for hosts is cut between two nodes, while a cable or the bypass carries
// their own traffic. The hosts beside one node may then not reach the other. at is the address of a in that network.
func (v View) AreHostsParted(a, b ids.Node, at netip.Addr) bool {
	if s, isSeparated := v.Separation(a, b); isSeparated {
		return s.IsBypassed
	}
	return slices.ContainsFunc(v.Down, func(x Break) bool {
		return pairOf(x.Nodes[0], x.Nodes[1]) == pairOf(a, b) && slices.Contains(x.At[:], at)
	})
}

func pairOf(a, b ids.Node) [2]ids.Node {
	if byID(a, b) > 0 {
		a, b = b, a
	}
	return [2]ids.Node{a, b}
}

// separations returns the separations that some facts tell of, each once, and sorted.
func separations(facts Facts, witnesses []ids.Node) (all []Separation) {
	for _, f := range facts {
		if f.State != Separated && f.State != Bypassed || slices.Contains(filtered(facts), pairOf(f.From, f.To)) {
			continue
		}
		s := Separation{pairOf(f.From, f.To), f.State == Bypassed,
			slices.Contains(witnesses, f.From) || slices.Contains(witnesses, f.To)}
		if i := slices.IndexFunc(all, func(o Separation) bool { return o.Nodes == s.Nodes }); i >= 0 {
			all[i].IsBypassed = all[i].IsBypassed || s.IsBypassed
		} else {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b Separation) int {
		return cmp.Or(byID(a.Nodes[0], b.Nodes[0]), byID(a.Nodes[1], b.Nodes[1]))
	})
	return all
}

// filtered returns the pairs of nodes between which only UDP is dropped, each once, and sorted.
func filtered(facts Facts) (all [][2]ids.Node) {
	for _, f := range facts {
		if f.State == Filtered {
			all = append(all, pairOf(f.From, f.To))
		}
	}
	slices.SortFunc(all, func(a, b [2]ids.Node) int { return cmp.Or(byID(a[0], b[0]), byID(a[1], b[1])) })
	return slices.Compact(all)
}

// around is what a node has heard of another one through third nodes. Times count from the start of the process.
type around struct {
	carriers    []link // the links to that node which connections can take
	isSeparated bool
	pace        time.Duration                    // between two rounds of probes; 0 while none are sent
	sent, heard time.Duration                    // when the last round was sent, and when the last answer arrived
	near        map[netip.AddrPort]time.Duration // when an answer last came through each third node that is near
}

// bypass returns the third nodes that are to carry the connections. They stay while the other node is silent.
func (a *around) bypass() (all []netip.AddrPort) {
	if a == nil || !a.isSeparated {
		return nil
	}
	for _, third := range slices.SortedFunc(maps.Keys(a.near), netip.AddrPort.Compare) {
		if a.heard-a.near[third] <= prompt {
			all = append(all, third)
		}
	}
	return all
}

// isHeard tells whether the two nodes are separated, and the other one has answered lately.
func (a *around) isHeard(now time.Duration) bool {
	return a != nil && a.isSeparated && now-a.heard <= forgotten
}

// adoptSeparable makes the prober follow Situation.Separable.
func (p *prober) adoptSeparable() {
	all := map[ids.Node]*around{}
	for _, n := range p.situation.Separable {
		if carriers := p.carriers(n); len(carriers) > 0 {
			all[n] = cmp.Or(p.arounds[n], &around{near: map[netip.AddrPort]time.Duration{}})
			all[n].carriers = carriers
		}
	}
	p.arounds = all
}

// carriers returns the links to a node that connections can take. A link that is only for hosts is none of them.
func (p *prober) carriers(n ids.Node) []link {
	return slices.DeleteFunc(slices.Clone(p.links), func(l link) bool {
		return l.node != n || l.network == Hosts && !slices.ContainsFunc(p.situation.cables(p.self, n), l.sameAs)
	})
}

// silence returns for how long a probe has been unanswered on each of the carriers.
func (p *prober) silence(now time.Duration, a *around) time.Duration {
	least := now
	for _, l := range a.carriers {
		r := p.paths[l].reach
		if !r.isAwaited {
			return 0
		}
		least = min(least, now-r.oldest)
	}
	return least
}

// passedProbes returns the probes through third nodes that are due. Direct ones go before them, so that a link has the
// same chance with a node that has just started.
func (p *prober) passedProbes(now time.Duration) (out []addressed) {
	for _, n := range p.situation.Separable {
		a := p.arounds[n]
		if a == nil {
			continue
		}
		silence := p.silence(now, a)
		switch {
		case !a.isSeparated && silence < awaited:
			a.pace = 0
		case silence > forgotten && now-a.heard > forgotten: // the node is away
			a.pace = slowPace
		default:
			a.pace = passedPace
		}
		if a.pace == 0 || now < a.sent+a.pace {
			continue
		}
		a.sent = now
		for _, l := range p.links {
			if path := p.paths[l]; l.node == n && path.reach.isAwaited && now-path.sent >= quickPace {
				out = append(out, p.round(now, l)...)
			}
		}
		for _, third := range p.situation.others(p.self) {
			if l, ok := p.wayTo(third); ok && third != n {
				out = append(out, addressed{packet{isPassed: true, from: p.self, to: n, run: p.run, sent: now,
					size: smallest, back: p.situation.Nodes[third][Cluster]}, l.far})
			}
		}
	}
	return out
}

// wayTo returns the link by which a packet reaches a node: the first one that answers, or else the first one.
func (p *prober) wayTo(n ids.Node) (link, bool) {
	all := p.carriers(n)
	if len(all) == 0 {
		return link{}, false
	}
	return all[max(0, slices.IndexFunc(all, func(l link) bool { return p.paths[l].reach.health.Answers() }))], true
}

// receivePassed passes a packet on, answers it, or learns from it. A node does the first two even if its own catalog
// does not allow a bypass yet, because the catalog may have to come that way.
func (p *prober) receivePassed(now time.Duration, in packet) []addressed {
	switch {
	case in.to != p.self:
		back, knowsSender := p.wayTo(in.from)
		on, knowsReceiver := p.wayTo(in.to)
		if !knowsSender || !knowsReceiver || in.back != p.situation.Nodes[p.self][Cluster] {
			return nil
		}
		in.isNear = p.paths[back].isNear() && p.paths[on].isNear()
		return []addressed{{in, on.far}}
	case !in.isAnswer:
		at := in.back
		if way := p.choose().ways[at].Cluster; len(way) > 0 {
			at = way[max(0, slices.IndexFunc(way, func(w Way) bool { return w.Health.Answers() }))].To
		}
		in.isAnswer, in.from, in.to = true, p.self, in.from
		return []addressed{{in, at}}
	}
	if a := p.arounds[in.from]; a != nil && in.run == p.run && now-in.sent <= prompt {
		p.heardAround(now, a, in)
	}
	return nil
}

// heardAround learns from an answer that has come through a third node.
func (p *prober) heardAround(now time.Duration, a *around, in packet) {
	a.heard, p.chosen = now, choice{}
	if in.isNear && !p.situation.Witness && !slices.Contains(p.situation.Witnesses, in.from) {
		a.near[in.back] = now
	}
	silence := p.silence(now, a)
	if silence < separatedAfter-downAfter {
		return
	}
	for _, l := range p.links {
		if l.node == in.from {
			p.paths[l].reach.passedOver(now, in.sent)
		}
	}
	mayWork := func(l link) bool { h := p.paths[l].reach.health; return h != Down && h != Unheard }
	if silence >= separatedAfter && !slices.ContainsFunc(a.carriers, mayWork) {
		a.isSeparated = true
	}
}

// heardDirectly is called after an answer on a link. It ends a separation if the link has proved itself, or if the
// third nodes have fallen silent.
func (p *prober) heardDirectly(now time.Duration, l link) {
	a := p.arounds[l.node]
	if a != nil && a.isSeparated && slices.Contains(a.carriers, l) &&
		(p.paths[l].reach.health == Up || now-max(a.heard, p.paths[l].reach.since) > prompt) {
		a.isSeparated, p.chosen = false, choice{}
	}
}

// ownSeparations returns the facts about the nodes from which this one is separated.
func (p *prober) ownSeparations(now time.Duration) (all Facts) {
	for _, n := range p.situation.Separable {
		wasHeard := func(l link) bool { return p.paths[l].reach.health != Unheard }
		switch a := p.arounds[n]; {
		case !a.isHeard(now):
		case slices.Contains(p.situation.Connected, n) && !slices.ContainsFunc(a.carriers, wasHeard):
			all = append(all, Fact{From: p.self, To: n, State: Filtered})
		case len(a.bypass()) > 0:
			all = append(all, Fact{From: p.self, To: n, State: Bypassed})
		default:
			all = append(all, Fact{From: p.self, To: n, State: Separated})
		}
	}
	return all
}
