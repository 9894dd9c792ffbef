package harms

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// ruleFor returns the rule that applies to a whole network, which is the narrowest one that contains it.
func ruleFor(rules []catalog.ShareRule, clients netip.Prefix) (best catalog.ShareRule, found bool) {
	for _, r := range rules {
		contains := r.Clients.Bits() <= clients.Bits() && r.Clients.Contains(clients.Addr())
		if contains && (!found || r.Clients.Bits() > best.Clients.Bits()) {
			best, found = r, true
		}
	}

	return best, found
}

// squashesMore tells whether one rule maps more users to the anonymous one than another.
func squashesMore(a, b catalog.ShareRule) bool {
	order := []catalog.Squash{catalog.SquashNone, catalog.SquashRoot, catalog.SquashAll}

	return slices.Index(order, a.Squash) > slices.Index(order, b.Squash)
}

// losesRights tells whether some clients may do less by the new rules. A demand for low ports counts, because a
// client's next connection may come from any port.
func losesRights(before, after []catalog.ShareRule, clients netip.Prefix) bool {
	was, wasAdmitted := ruleFor(before, clients)
	is, isAdmitted := ruleFor(after, clients)
	hasOtherUser := is.Squash != catalog.SquashNone && (is.AnonUID != was.AnonUID || is.AnonGID != was.AnonGID)

	return wasAdmitted && (!isAdmitted || is.ReadOnly && !was.ReadOnly || is.Secure && !was.Secure ||
		squashesMore(is, was) || hasOtherUser)
}

func shareLosses(before, after *catalog.State) (all []loss) {
	for id, share := range before.Shares {
		was, is := share.Rules, after.Shares[id].Rules

		isNarrowed := func(r catalog.ShareRule) bool { return losesRights(was, is, r.Clients) }
		if slices.Equal(was, is) || !slices.ContainsFunc(slices.Concat(was, is), isNarrowed) {
			continue
		}

		hits := func(u Use) bool { return losesRights(was, is, netip.PrefixFrom(u.Address, u.Address.BitLen())) }
		all = append(all, loss{volume: id, name: before.Volumes[id].Name, hits: hits})
	}

	return all
}

// compareRules finds new rules for everybody, and clients whose own rule is loosened, or is removed in favour of a
// looser one for their network. A new rule that names its clients is no widening.
func (w widenings) compareRules(share string, before, after []catalog.ShareRule) {
	for _, is := range after {
		_, wasAdmitted := ruleFor(before, is.Clients)
		w.add(is.Clients.Bits() == 0 && !wasAdmitted, "", share, openToEverybody)
	}

	for _, was := range before {
		is, isAdmitted := ruleFor(after, was.Clients)
		if !isAdmitted {
			continue
		}

		clients := was.Clients.String()
		becomesRoot := is.SquashesToRoot() && !was.SquashesToRoot() && was.Squash != catalog.SquashNone

		w.add(was.ReadOnly && !is.ReadOnly, "", share, "become writable for "+clients)
		w.add(was.Secure && !is.Secure, "", share, "let any user of "+clients+" claim to be any other")
		w.add(squashesMore(was, is) || becomesRoot, "", share, "squash fewer users of "+clients)
	}
}
