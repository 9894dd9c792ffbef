package links

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// report is what another node has said in its newest answer.
type report struct {
	asked     time.Duration // when the probe was sent: what the answer says is newer than that
	electable bool
	inTouch   bool
	facts     Facts
}

// addressed is a packet that is to be sent.
type addressed struct {
	packet
	at netip.AddrPort
}

// prober probes the links of one node, and answers the probes of others. It has no clock, and does no I/O.
type prober struct {
	self ids.Node
	run  uint64
	mtu  func(to netip.AddrPort) int // of the route to an address; 0 if there is none

	situation Situation
	links     []link
	paths     map[link]*path
	reports   map[ids.Node]report
	arounds   map[ids.Node]*around
	chosen    choice // zero if it has to be worked out anew
}

// adopt makes the prober follow the nodes of the cluster.
func (p *prober) adopt(s Situation) {
	p.situation, p.links, p.chosen = s, nil, choice{}
	pace := slowPace
	for _, n := range s.others(p.self) {
		some := s.between(p.self, n)
		if p.links = append(p.links, some...); len(some) > 1 {
			pace = briskPace
		}
	}
	paths, reports := map[link]*path{}, map[ids.Node]report{}
	for _, l := range p.links {
		paths[l] = cmp.Or(p.paths[l], &path{sent: -slowPace})
		paths[l].pace = pace
		if r, ok := p.reports[l.node]; ok {
			reports[l.node] = r
		}
	}
	p.paths, p.reports = paths, reports
	p.adoptSeparable()
}

// due returns when probes has to be called next, and limit at the latest.
func (p *prober) due(limit time.Duration) time.Duration {
	for _, path := range p.paths {
		limit = min(limit, path.due())
	}
	for _, a := range p.arounds {
		if a.pace != 0 {
			limit = min(limit, a.sent+a.pace)
		}
	}
	return limit
}

// probes returns the probes that are due. Those that are almost due go with them, so that an idle node wakes up once.
func (p *prober) probes(now time.Duration) (out []addressed) {
	for _, l := range p.links {
		path := p.paths[l]
		if due := path.due(); now < due-(due-path.sent)/8 {
			continue
		}
		out = append(out, p.round(now, l)...)
	}
	return append(out, p.passedProbes(now)...)
}

// round returns the next probes of a link.
func (p *prober) round(now time.Duration, l link) (out []addressed) {
	path := p.paths[l]
	for _, size := range path.round(now, cmp.Or(p.mtu(l.far), path.size)) {
		out = append(out, addressed{packet{from: p.self, to: l.node, network: l.network, run: p.run, sent: now,
			size: size, back: l.near, hurry: path.state == Doubted && path.misses >= missesSearch}, l.far})
	}
	return out
}

// receive learns from a packet, and returns the answer if it is a probe. A node also answers nodes that it does not
// know: its catalog may be behind, because of the very link that is probed.
func (p *prober) receive(now time.Duration, in packet) []addressed {
	if in.isPassed {
		return p.receivePassed(now, in)
	}
	if in.to != p.self {
		return nil
	}
	var path *path
	isMeant := func(l link) bool { return l.node == in.from && l.network == in.network }
	if i := slices.IndexFunc(p.links, isMeant); i >= 0 {
		path = p.paths[p.links[i]]
	}
	if !in.isAnswer {
		if in.hurry && path != nil {
			path.hurried = now + awaited
		}
		return []addressed{{packet{isAnswer: true, from: p.self, to: in.from, network: in.network, run: in.run,
			sent: in.sent, size: in.size, mtu: p.mtu(in.back), electable: p.situation.Electable,
			inTouch: p.isInTouch(now), facts: p.own(now)}, in.back}}
	}
	if path == nil || in.run != p.run || now-in.sent > forgotten {
		return nil
	}
	for _, l := range p.links {
		if l.node != in.from {
			continue
		}
		other := p.paths[l]
		was := other.reach.health
		if other == path {
			path.answered(now, in.sent, in.size, in.mtu)
			p.heardDirectly(now, l)
		} else {
			other.reach.passedOver(now, in.sent)
		}
		if other.reach.health != was {
			p.chosen = choice{}
		}
	}
	if in.sent >= p.reports[in.from].asked {
		p.reports[in.from] = report{in.sent, in.electable, in.inTouch, in.facts}
	}
	return nil
}

// own returns the facts that this node has found out itself. Those about wide links are last, because an answer may
// have no room for all.
func (p *prober) own(now time.Duration) (all Facts) {
	var wide Facts
	all = p.ownSeparations(now)
	for _, l := range p.links {
		f := p.paths[l].fact(now)
		f.From, f.To, f.Network = p.self, l.node, l.network
		r, ok := p.reports[l.node]
		if (ok && now-r.asked <= forgotten || p.arounds[l.node].isHeard(now)) && p.isBroken(l) {
			all = append(all, Fact{From: p.self, To: l.node, Network: l.network, State: Cut})
		}
		switch f.State {
		case Silent:
		case Wide:
			wide = append(wide, f)
		default:
			all = append(all, f)
		}
	}
	return append(all, wide...)
}

// known returns all facts that this node knows, and the other nodes that say that they could lead.
func (p *prober) known(now time.Duration) (all Facts, electable []ids.Node) {
	all = p.own(now)
	for _, id := range slices.SortedFunc(maps.Keys(p.reports), byID) {
		if r := p.reports[id]; now-r.asked <= forgotten {
			all = append(all, r.facts...)
			if r.electable {
				electable = append(electable, id)
			}
		}
	}
	return all, electable
}

// limits returns the largest packet that passes in both directions, for each address behind a narrow link.
func (p *prober) limits(all Facts) map[netip.Addr]int {
	out := map[netip.Addr]int{}
	for _, f := range all {
		for _, l := range p.links {
			if a := l.far.Addr(); f.State == Narrow && f.Network == l.network && f.joins(p.self, l.node) {
				out[a] = min(f.Passes, cmp.Or(out[a], largest))
			}
		}
	}
	return out
}
