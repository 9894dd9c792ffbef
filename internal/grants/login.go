package grants

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// Client is a machine that uses a volume.
type Client struct {
	Initiator string // in lower case; empty for a client of NFS
	Address   netip.Addr
	// These say how its session has logged in.
	RequiresCHAP, IsMutual, HasOutdatedSecret bool
}

// unit is a volume, or one of its snapshots.
type unit struct {
	volume   ids.Volume
	snapshot ids.ID // zero for the volume itself
}

// login says who may log in by iSCSI, and how.
type login struct {
	catalog.LoginRule
	name    string     // of the volume or the snapshot; empty for the record of a host
	machine string     // the host that it is for; unlike Host, this is also set for a snapshot that is exported to one
	allowed origin.Set // From, with the members of its groups
}

func loginOf(st *catalog.State, name string, rule catalog.LoginRule) login {
	return login{LoginRule: rule, name: name, machine: rule.Host, allowed: st.Allowed(rule.From)}
}

// loginsOf returns all logins of each unit together, because an initiator can move from one of them to another.
func loginsOf(st *catalog.State) map[unit][]login {
	all := map[unit][]login{}

	for id, v := range volumesOf(st) {
		u := unit{volume: id}
		for _, rule := range v.LoginRules(st) {
			all[u] = append(all[u], loginOf(st, st.Volumes[id].Name, rule))
		}
	}

	for _, x := range st.SnapshotExports() {
		u := unit{x.Volume, x.ID}
		for _, rule := range st.SnapshotRules(x) {
			l := loginOf(st, st.Volumes[x.Volume].Name+"@"+x.Name, rule)
			l.machine = cmp.Or(l.machine, x.Export.Host)
			all[u] = append(all[u], l)
		}
	}

	return all
}

func (l login) hasCHAP() bool { return l.CHAP.User != "" }

func (l login) admitsName(initiator string) bool {
	return len(l.Initiators) == 0 || slices.Contains(l.Initiators, initiator)
}

func (l login) admits(c Client) bool { return l.admitsName(c.Initiator) && l.allowed.Has(c.Address) }

// admitsAllOf tells whether l admits everybody whom another login admits.
func (l login) admitsAllOf(other login) bool {
	if len(other.Initiators) == 0 && len(l.Initiators) > 0 {
		return false
	}

	isLeftOut := func(name string) bool { return !l.admitsName(name) }

	return !slices.ContainsFunc(other.Initiators, isLeftOut) && l.allowed.Covers(other.allowed)
}

// isUnprotected tells whether any machine can get in, because any machine can claim a name.
func (l login) isUnprotected() bool { return l.allowed.IsOpen() && !l.hasCHAP() }

func (l login) isForEverybody() bool { return len(l.Initiators) == 0 && l.isUnprotected() }

// continues tells whether those whom both logins admit can go on as they did by the former one. A new secret of a host
// ends no session.
func (l login) continues(former login) bool {
	isSameHost := l.machine != "" && l.machine == former.machine
	hasSameLogin := l.CHAP.User == former.CHAP.User && (isSameHost || isSame(l.CHAP, former.CHAP))
	isOtherHost := l.machine != "" && former.machine != "" && !isSameHost

	return !isOtherHost && (!l.ReadOnly || former.ReadOnly) && (!l.hasCHAP() || hasSameLogin)
}

func isSame(a, b catalog.Credentials) bool {
	return a.User == b.User && bytes.Equal(a.Secret, b.Secret)
}

// takesCredentials tells whether the credentials that a client has used for the former login would still do.
func (l login) takesCredentials(former login, c Client) bool {
	hasItsSecret := isSame(l.CHAP, former.CHAP) || (!l.hasCHAP() && !c.RequiresCHAP)

	return hasItsSecret && (!c.IsMutual || isSame(l.Mutual, former.Mutual))
}

// takesOverFrom tells whether l is for an initiator that the login of another host was for.
func (l login) takesOverFrom(other login) bool {
	sharesName := len(l.Initiators) == 0 || slices.ContainsFunc(l.Initiators, other.admitsName)

	return l.machine != other.machine && sharesName
}

// lossOf returns what the clients of a former login lose if the unit has the next logins instead.
func lossOf(u unit, was login, next []login) (_ Loss, isAny bool) {
	keepsAll := func(is login) bool {
		strictest := Client{RequiresCHAP: true, IsMutual: was.Mutual.User != ""}

		return is.continues(was) && is.admitsAllOf(was) && is.takesCredentials(was, strictest)
	}

	cuts := func(c Client) bool {
		keepsIt := func(is login) bool {
			// Switching CHAP off ends the sessions, so it cuts off those at once that do not log in without it.
			return is.continues(was) && is.admits(c) && (is.hasCHAP() || is.takesCredentials(was, c))
		}

		return was.admits(c) && !slices.ContainsFunc(next, keepsIt)
	}

	outdates := func(c Client) bool {
		takesIt := func(is login) bool { return is.admits(c) && is.takesCredentials(was, c) }

		return was.admits(c) && !c.HasOutdatedSecret && !slices.ContainsFunc(next, takesIt)
	}

	return Loss{u.volume, u.snapshot, was.name, cuts, outdates}, !slices.ContainsFunc(next, keepsAll)
}

// compareLogin adds the ways in which a login admits more than the former ones of its unit or host. A login that only
// follows the record of a host or the export of a volume is not its own, and is not new if these are not.
func (w *widenings) compareLogin(former []login, is login, isOwn bool) {
	i := slices.IndexFunc(former, func(was login) bool { return was.Host == is.Host })

	switch {
	case is.isForEverybody() && (i < 0 || !former[i].isForEverybody()):
		w.add(true, is.Host, is.name, openToEverybody)
		return
	case i >= 0:
		w.compareTerms(is.Host, former[i], is)
	case isOwn && is.isUnprotected():
		effect := "admit every machine that claims the name " + humanize.Listed(is.Initiators, "or")
		*w = append(*w, Widening{is.Host, is.name, effect, is.Initiators})
	}

	for _, other := range former {
		if is.takesOverFrom(other) {
			w.compareTerms("", other, is)
		}
	}
}

func (w *widenings) compareTerms(host string, was, is login) {
	w.add(len(is.Initiators) == 0 && len(was.Initiators) > 0, host, is.name, "admit any initiator name")
	w.add(is.allowed.IsOpen() && !was.allowed.IsOpen(), host, is.name, "be open to logins from any address")
	w.add(was.hasCHAP() && !is.hasCHAP(), host, is.name, "need no CHAP secret any more")
	w.add(was.Mutual.User != "" && is.Mutual.User == "", host, is.name, "use no mutual CHAP any more")
	w.add(was.ReadOnly && !is.ReadOnly, host, is.name, "not be limited to reading any more")
}
