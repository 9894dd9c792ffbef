package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

const (
	maxNamedUsers = 10
	quotaMargin   = 2 // percent by which usage has to fall below catalog.NearQuota before the warning ends
)

// quotasNear finds the shares whose users are near their limits.
func quotasNear(f Facts) (out []warning.Warning) {
	for _, v := range f.Volumes {
		record := f.State.Volumes[v.ID]
		if len(record.UserQuotas) == 0 || record.Hidden != nil || record.IsSuspended() {
			continue
		}

		share := warning.Volume(v.Name)
		_, wasNear := f.notified(warning.QuotaNear.Kind, share)

		var levels warning.QuotaLevels
		for _, u := range f.State.UserUsages(v.ID) {
			staysNear := wasNear && levels.Count == 0 && u.Percent() >= catalog.NearQuota-quotaMargin
			if !u.IsNear() && !staysNear {
				break
			}

			levels.Count++
			if u.IsAtLimit() {
				levels.Full++
			}
			if levels.Count <= maxNamedUsers {
				level := warning.QuotaLevel{UID: u.UID, Percent: u.Percent(), Limit: u.Limit, AtLimit: u.IsAtLimit()}
				levels.First = append(levels.First, level)
			}
		}

		if levels.Count > 0 {
			out = append(out, warning.QuotaNear.About(share, levels))
		}
	}

	return out
}

// inWordsOfItsUsers returns a warning about a share for people in the words for them, and any other one as it is.
func (f Facts) inWordsOfItsUsers(w warning.Warning) warning.Warning {
	if w.Subject.Type == warning.OfVolume && f.isForPeople(f.volumeNamed(w.Subject.Name)) {
		return w.ForPeople()
	}

	return w
}

// HasOnlySharesForPeople tells whether there are exported shares, and none of them may have guests.
func (f Facts) HasOnlySharesForPeople() bool {
	return len(f.State.Shares) > 0 && !slices.ContainsFunc(f.Volumes, func(v Volume) bool {
		_, isExported := f.State.Shares[v.ID]
		return isExported && !f.isForPeople(v)
	})
}

// isForPeople tells whether a volume is a share with people's files. In doubt it is not, because advice that leaves out
// the guests of a datastore can harm them. Root squash proves nothing: oVirt and libvirt write as users of their own.
func (f Facts) isForPeople(v Volume) bool {
	const (
		everybody = 0o1777 // the mode of share create --for people
		setGID    = 0o2000 // the mark of a folder in which a group works together
	)

	tree := f.State.Trees[v.ID]
	if tree == nil || len(v.Guests) > 0 || v.Owner != "" {
		return false
	}

	top, _ := tree.Inode(filetree.Root)
	_, limitsEachUser := f.State.Volumes[v.ID].UserQuotas[catalog.DefaultQuota]
	if top.Mode == everybody || limitsEachUser {
		return true
	}

	letsRootWrite := func(r catalog.ShareRule) bool { return !r.ReadOnly && r.Squash == catalog.SquashNone }
	if slices.ContainsFunc(f.State.Shares[v.ID].Rules, letsRootWrite) {
		return false
	}

	return top.Mode&setGID != 0 || countPeople(f.State.UserUsages(v.ID)) > 1
}

// countPeople counts the users that are neither system accounts nor the usual anonymous user.
func countPeople(users []catalog.UserUsage) (count int) {
	const firstPerson, nobody = 1000, 65534

	for _, u := range users {
		if u.UID >= firstPerson && u.UID != nobody {
			count++
		}
	}

	return count
}
