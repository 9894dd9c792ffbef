package links

import (
	"cmp"
	"time"
)

// Sizes of probes in bytes, with the IP header.
const (
	smallest = 160  // has room for a probe over IPv6
	largest  = 9216 // the largest jumbo frames that are common; loopback has more
)

// usualSizes returns the sizes that are tried on a narrow link: the limits of common tunnels, providers and switches.
func usualSizes() []int { return []int{256, 576, 1000, 1280, 1400, 1450, 1492, 1500, 4000, 8000, 9000} }

const (
	slowPace  = time.Second            // between two rounds of probes
	quickPace = 80 * time.Millisecond  // the same while a link is in doubt
	awaited   = 250 * time.Millisecond // a link is in doubt if a large probe is not answered in this time
	// An answer that takes longer than prompt is no evidence against a link. The other process may have stood still,
	// while its socket had room only for small packets.
	prompt = time.Second
	// forgotten is how long a node may be silent before nothing is known of its links.
	forgotten = 3 * time.Second
	// A link is narrow when missesNarrow small probes were answered, and no large one in between. After missesSearch of
	// them, the sizes in between are tried, too.
	missesNarrow, missesSearch = 16, 5
	// A narrow link is mended when hitsMended large probes in a row were answered. It counts as wide after probation.
	hitsMended = 5
	probation  = 15 * time.Second
)

// path is what a node knows about the packets that it sends to one address. Times count from the start of the process.
type path struct {
	pace  time.Duration // between two rounds, if nothing is in doubt
	reach reach

	state  State // never Mended: that is Wide before the time proven
	proven time.Duration
	farMTU int // the largest packet that the other node would send to this one
	size   int // of the large probe: the largest packet that TCP would send

	sent     time.Duration // when the last round was sent
	pending  bool          // its large probe has not been answered
	hurried  time.Duration // until then the rounds are quick, because the other node doubts its direction
	heard    time.Duration // when the last answer arrived
	lastMiss time.Duration // when the newest small probe was sent that has counted as a miss

	quickest time.Duration // the shortest round trip of a large probe; 0 until one was answered

	misses int // how many small probes were answered since the last large one
	best   int // the largest probe that was answered meanwhile
	hits   int // how many large probes in a row were answered

	lost, passes int // as in Fact, while the state is Narrow
}

// due returns when the next round is to be sent.
func (p *path) due() time.Duration {
	switch {
	case p.sent < p.hurried, p.state == Doubted && p.sent-p.heard < 2*slowPace:
		return p.sent + quickPace
	case p.state == Wide && p.pending:
		return p.sent + awaited
	}
	return p.sent + p.pace
}

// round returns the sizes of the probes to send now, in their order. mtu is that of this node's route. The small probe
// is the last one, so its answer shows that the larger ones have had their time.
func (p *path) round(now time.Duration, mtu int) []int {
	p.sent = now
	p.reach.probed(now)
	if p.state == Silent {
		return []int{smallest}
	}
	if size := max(smallest, min(mtu, p.farMTU, largest)); size != p.size {
		p.size, p.misses, p.best = size, 0, 0
	}
	if p.pending {
		p.hits = 0
		if p.state == Wide {
			p.state = Doubted
		}
	}
	p.pending = true
	sizes := []int{p.size}
	if p.state == Wide {
		return sizes
	}
	if now-p.heard < forgotten && (p.state == Narrow || p.misses >= missesSearch) {
		for _, s := range usualSizes() {
			if p.best < s && s < p.size {
				sizes = append(sizes, s)
			}
		}
	}
	return append(sizes, smallest)
}

// answered learns from the answer to a probe of this size, which was sent at the time sent.
func (p *path) answered(now, sent time.Duration, size, farMTU int) {
	if now-p.heard > forgotten {
		p.misses, p.best = 0, 0
	}
	p.heard, p.farMTU = now, farMTU
	p.reach.answered(now)
	switch {
	case p.state == Silent:
		p.state = Doubted
	case size >= p.size && p.size > 0:
		p.quickest = min(max(now-sent, 1), cmp.Or(p.quickest, forgotten))
		p.passed(now)
	case size > smallest:
		p.best = max(p.best, size)
	case p.state != Wide && now-sent <= prompt && sent > p.lastMiss:
		p.lastMiss = sent
		p.missed()
	}
}

// passed is called when a large probe was answered.
func (p *path) passed(now time.Duration) {
	p.pending, p.misses, p.best = false, 0, 0
	p.hits++
	switch {
	case p.state != Narrow:
		p.state = Wide
	case p.hits >= hitsMended:
		p.state, p.proven = Wide, now+probation
	}
}

// missed is called when a small probe was answered. A narrow link is measured again and again, since its limit may
// change.
func (p *path) missed() {
	if p.misses++; p.misses < missesNarrow {
		return
	}
	p.state, p.lost, p.passes = Narrow, p.size, max(p.best, smallest)
	p.misses, p.best, p.hits = 0, 0, 0
}

// isNear tells whether the other node is near enough for data to go through it.
func (p *path) isNear() bool { return 0 < p.quickest && p.quickest < nearby }

// fact returns what is known of the path now, without the names of its ends.
func (p *path) fact(now time.Duration) Fact {
	switch {
	case p.state == Silent || now-p.heard > forgotten:
		return Fact{State: Silent}
	case p.state == Narrow:
		return Fact{State: Narrow, Lost: p.lost, Passes: p.passes}
	case p.state == Wide && now < p.proven:
		return Fact{State: Mended}
	}
	return Fact{State: p.state}
}
