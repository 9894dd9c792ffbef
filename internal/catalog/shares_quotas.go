package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// UserQuotas has, by user id, how many bytes the files of a user may take in a share.
type UserQuotas map[uint32]int64

const (
	// DefaultQuota is the key of UserQuotas for all users without an entry. As a user id it is -1, which nobody has.
	DefaultQuota = math.MaxUint32
	// Unlimited is the quota of a user without a limit.
	Unlimited = 0

	maxUserQuotas = 1000
	nobody        = 65534 // the usual anonymous user
)

// SetUserQuotas replaces the quotas of a share. If Only is set, it replaces or removes only that entry.
type SetUserQuotas struct {
	Volume ids.Volume `json:"Volume"`
	Quotas UserQuotas `json:"Quotas"`
	Only   *uint32    `json:"Only,omitempty"`
}

func (b SetUserQuotas) apply(s *State, _ Command) (Result, error) {
	v, exists := s.Volumes[b.Volume]
	if !exists {
		return Result{}, ErrNoVolume
	}

	quotas := UserQuotas{}
	if b.Only != nil {
		maps.Copy(quotas, v.UserQuotas)
		delete(quotas, *b.Only)
	}
	maps.Copy(quotas, b.Quotas)

	switch {
	case len(quotas) == 0:
		quotas = nil
	case !v.Share:
		return Result{}, fmt.Errorf("%s: %w", v.Name, ErrNoShare)
	case len(quotas) > maxUserQuotas:
		return Result{}, invalid("a share has at most %d quotas: let the default apply to more users", maxUserQuotas)
	case slices.Min(slices.Collect(maps.Values(quotas))) < 0:
		return Result{}, invalid("a quota cannot be negative")
	}

	v.UserQuotas = quotas
	s.setVolume(v)

	return Result{}, nil
}

// QuotaOf returns the limit of a user in a share, or Unlimited. The default spares root and the anonymous users,
// because many people and guests act as these.
func (s *State) QuotaOf(share ids.Volume, uid uint32) int64 {
	quotas := s.Volumes[share].UserQuotas

	own, hasOwn := quotas[uid]
	if hasOwn || len(quotas) == 0 {
		return own
	}

	isAnonymous := slices.ContainsFunc(s.Shares[share].Rules, func(r ShareRule) bool { return r.AnonUID == uid })
	if uid == 0 || uid == nobody || isAnonymous {
		return Unlimited
	}

	return quotas[DefaultQuota]
}

// UserUsage is how many bytes the files of a user take in a share, and may take.
type UserUsage struct {
	UID         uint32
	Used, Limit int64
}

// NearQuota is the percentage from which a user counts as near the limit.
const NearQuota = 90

// IsNear tells whether the user is near the limit, or beyond it.
func (u UserUsage) IsNear() bool { return u.Percent() >= NearQuota }

// IsAtLimit tells whether the user's writes are refused. Clients write up to 1 MiB at a time, so that begins before the
// last byte is used.
func (u UserUsage) IsAtLimit() bool { return u.IsNear() && u.Limit-u.Used < 1<<20 }

// Percent returns how much of the limit is used, rounded down. It is 0 without a limit.
func (u UserUsage) Percent() int64 {
	if u.Limit == Unlimited {
		return 0
	}

	return u.Used * 100 / u.Limit
}

// UserUsages returns the users who have data or a quota of their own in a share. Those nearest to their limits come
// first, and then those with the most data.
func (s *State) UserUsages(share ids.Volume) (all []UserUsage) {
	tree := s.Trees[share]
	if tree == nil {
		return nil
	}

	for uid, used := range tree.UsedByUsers() {
		all = append(all, UserUsage{uid, used, s.QuotaOf(share, uid)})
	}

	for uid, limit := range s.Volumes[share].UserQuotas {
		if uid != DefaultQuota && tree.UsedBy(uid) == 0 {
			all = append(all, UserUsage{UID: uid, Limit: limit})
		}
	}

	slices.SortFunc(all, func(a, b UserUsage) int {
		return cmp.Or(cmp.Compare(b.Percent(), a.Percent()), cmp.Compare(b.Used, a.Used), cmp.Compare(a.UID, b.UID))
	})

	return all
}
