package catalog

import (
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file has the limits of tokens with a prefix: their quota, and their hosts (DESIGN.md, "Space").

// ErrQuota is returned when the volumes whose names begin with the prefix of a token would exceed its quota.
var ErrQuota = fault.Named(fault.OverQuota, fault.Conflict, "the quota is used up",
	"delete volumes that are not needed; or raise the quota: pmsapp token set NAME --quota SIZE")

// LimitAPIToken changes the limits of a token that has a prefix. A field that is nil leaves its limit as it is.
type LimitAPIToken struct {
	Name  string    `json:"Name"`
	Quota *int64    `json:"Quota,omitempty"`
	Hosts *[]string `json:"Hosts,omitempty"`
}

func (b LimitAPIToken) apply(s *State, _ Command) (Result, error) {
	i := slices.IndexFunc(s.APITokens, func(a APIToken) bool { return a.Name == b.Name && a.User == "" })
	if i < 0 {
		return Result{}, ErrNoAPIToken
	}
	a := s.APITokens[i]
	if b.Quota != nil {
		a.Quota = *b.Quota
	}
	if b.Hosts != nil {
		a.Hosts = append([]string(nil), *b.Hosts...)
	}
	s.APITokens = slices.Clone(s.APITokens)
	s.APITokens[i] = a
	return Result{}, a.checkLimits()
}

func (a APIToken) isLimited() bool { return a.Quota != 0 || len(a.Hosts) > 0 }

func (a APIToken) checkLimits() error {
	switch {
	case a.isLimited() && a.Prefix == "":
		return invalid("only a token with a prefix can have a quota or hosts")
	case a.Quota < 0:
		return invalid("a quota of %d bytes", a.Quota)
	case len(a.Hosts) > MaxHosts || slices.ContainsFunc(a.Hosts, func(h string) bool { return h == "" || len(h) > 63 }):
		return invalid("a token has at most %d hosts, with names of 1 to 63 bytes", MaxHosts)
	}
	return nil
}

// SizeUnder returns the sum of the sizes of all volumes and shares whose names begin with prefix, in bytes. Deleted
// ones do not count.
func (s *State) SizeUnder(prefix string) (sum int64) {
	for _, v := range s.Volumes {
		if v.Hidden == nil && strings.HasPrefix(v.Name, prefix) {
			sum += v.VisibleSize()
		}
	}
	return sum
}

// WithinQuotas returns ErrQuota if giving a volume this name and visible size would exceed a quota. The parameter was
// is the volume before the change, or zero if it is new or deleted. A change that uses no more of a quota than before
// is always allowed.
func (s *State) WithinQuotas(was Volume, name string, size int64) error {
	for _, a := range s.APITokens {
		if a.Quota == 0 || !a.covers(name) {
			continue
		}
		more := size
		if a.covers(was.Name) {
			more -= was.VisibleSize()
		}
		if left := a.Quota - s.SizeUnder(a.Prefix); more > max(left, 0) {
			return fault.Because(ErrQuota, "%s needs %s of the quota of token %s, which has %s of %s left", name,
				humanize.ExactSize(more), a.Name, humanize.ExactSize(max(left, 0)), humanize.ExactSize(a.Quota))
		}
	}
	return nil
}

// MayManageHost tells whether a host belongs to a token with a prefix, so that the token may map volumes to the host
// and unmap them. This right is restricted because unmapping a volume ends the host's iSCSI session, which all its LUNs
// share.
//
// A host belongs to the token if its name begins with the prefix, or if an admin has named it. If no admin has named
// any hosts for the token, it may also manage each host that has neither a LUN of another owner nor the prefix of
// another token. Until the upgrade is finished no admin can name hosts, so tokens may manage all of them.
func (s *State) MayManageHost(a APIToken, host string) bool {
	return s.Upgraded < SpaceSince || s.isOwnHost(a, host)
}

func (s *State) isOwnHost(a APIToken, host string) bool {
	if a.covers(host) || slices.Contains(a.Hosts, host) {
		return true
	}
	if len(a.Hosts) > 0 {
		return false
	}
	own, foreign := s.usersOf(host, a.Prefix)
	if own && s.Upgraded < SpaceSince { // for pinTokenHosts: the token keeps a host that it shares
		return true
	}
	return !foreign && (own || !slices.ContainsFunc(s.APITokens, func(o APIToken) bool { return o.covers(host) }))
}

// covers tells whether a name begins with the token's prefix.
func (a APIToken) covers(name string) bool {
	return a.Prefix != "" && strings.HasPrefix(name, a.Prefix)
}

// usersOf tells which volumes a host has. The result own is true if one of their names begins with the
// prefix, and the result foreign is true if one does not.
func (s *State) usersOf(host, prefix string) (own, foreign bool) {
	for id, all := range s.Maps {
		if slices.ContainsFunc(all, func(m Mapping) bool { return m.Host == host }) {
			is := strings.HasPrefix(s.Volumes[id].Name, prefix)
			own, foreign = own || is, foreign || !is
		}
	}
	for id, e := range s.Exports {
		if e.NamesHost(host) {
			is := strings.HasPrefix(s.Volumes[id].Name, prefix)
			own, foreign = own || is, foreign || !is
		}
	}
	return own, foreign
}

// pinTokenHosts is called just before the upgrade to SpaceSince is finished. Under the new rules a token would lose the
// right to manage a host that it shares with other owners. So such a token gets an explicit list of the hosts that it
// may manage now.
func (s *State) pinTokenHosts() {
	all := slices.Clone(s.APITokens)
	for i, a := range s.APITokens {
		if a.Prefix == "" {
			continue
		}
		hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Hosts)), func(h string) bool {
			return a.covers(h) || !s.isOwnHost(a, h)
		})
		if slices.ContainsFunc(hosts, func(h string) bool { _, foreign := s.usersOf(h, a.Prefix); return foreign }) {
			all[i].Hosts = hosts
		}
	}
	s.APITokens = all
}
