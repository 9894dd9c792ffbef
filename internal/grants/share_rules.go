package grants

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Squashes returns the kinds of squashing, the strictest last.
func Squashes() []catalog.Squash {
	return []catalog.Squash{catalog.SquashNone, catalog.SquashRoot, catalog.SquashAll}
}

// squashesMore tells whether one rule maps more users to the anonymous one than another.
func squashesMore(a, b catalog.ShareRule) bool {
	return slices.Index(Squashes(), a.Squash) > slices.Index(Squashes(), b.Squash)
}

// Restrict returns a rule with the restrictions that another rule has got between two of its versions.
func Restrict(rule, was, is catalog.ShareRule) catalog.ShareRule {
	rule.ReadOnly = rule.ReadOnly || (is.ReadOnly && !was.ReadOnly)
	rule.Secure = rule.Secure || (is.Secure && !was.Secure)

	if squashesMore(is, was) && squashesMore(is, rule) {
		rule.Squash = is.Squash
	}

	if commonUID(was.AnonUID, is.AnonUID) != was.AnonUID {
		rule.AnonUID = commonUID(rule.AnonUID, is.AnonUID)
	}
	if commonGID(was.AnonGID, is.AnonGID) != was.AnonGID {
		rule.AnonGID = commonGID(rule.AnonGID, is.AnonGID)
	}

	return rule
}

// AllowsMore tells whether a rule lets its clients do something that another one does not.
func AllowsMore(rule, than catalog.ShareRule) bool { return Restrict(rule, rule, than) != rule }

// nobody is the user and the group with the fewest rights.
const nobody = 65534

// commonUID returns the anonymous user that may do only what both of two may do. Root may do everything.
func commonUID(a, b uint32) uint32 {
	if a == 0 || b == 0 {
		return max(a, b)
	}

	return commonGID(a, b)
}

// commonGID is the same for groups, of which none includes another.
func commonGID(a, b uint32) uint32 {
	if a == b {
		return a
	}

	return nobody
}

// losesRights tells whether the new rules may break what some clients are doing. A demand for low ports counts, because
// a client's next connection may come from any port. So does any other anonymous user, who does not own their files.
func losesRights(before, after Volume, clients netip.Prefix) bool {
	was, wasAdmitted := before.RuleFor(clients)
	is, isAdmitted := after.RuleFor(clients)

	hasOtherUser := is.Squash != catalog.SquashNone && (is.AnonUID != was.AnonUID || is.AnonGID != was.AnonGID)
	isStricter := (is.ReadOnly && !was.ReadOnly) || (is.Secure && !was.Secure) || squashesMore(is, was)

	return wasAdmitted && (!isAdmitted || isStricter || hasOtherUser)
}

// lossOfShare returns what the clients of a share lose if its rules change.
func lossOfShare(id ids.Volume, name string, was, is Volume) (_ Loss, isAny bool) {
	cuts := func(c Client) bool { return losesRights(was, is, netip.PrefixFrom(c.Address, c.Address.BitLen())) }
	isNarrowed := func(r catalog.ShareRule) bool { return losesRights(was, is, r.Clients) }

	isAny = !slices.Equal(was.Rules, is.Rules) && slices.ContainsFunc(slices.Concat(was.Rules, is.Rules), isNarrowed)

	return Loss{Volume: id, Name: name, Cuts: cuts}, isAny
}

// compareRules finds new rules for everybody, and clients whose own rule is loosened, or is removed in favour of a
// looser one for their network. A new rule that names its clients is no widening.
func (w *widenings) compareRules(share string, before, after Volume) {
	if slices.Equal(before.Rules, after.Rules) {
		return
	}

	for _, is := range after.Rules {
		_, wasAdmitted := before.RuleFor(is.Clients)
		w.add(is.Clients.Bits() == 0 && !wasAdmitted, "", share, openToEverybody)
	}

	for _, was := range before.Rules {
		is, isAdmitted := after.RuleFor(was.Clients)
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
