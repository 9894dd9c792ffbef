package health

import (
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
			if u.Used >= u.Limit {
				levels.Full++
			}
			if levels.Count <= maxNamedUsers {
				level := warning.QuotaLevel{UID: u.UID, Percent: u.Percent(), Limit: u.Limit}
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

// isForPeople tells whether a volume is a share with people's files. Either it was set up for them, or others than root
// are meant to write to it, while root may not, as hypervisors do.
func (f Facts) isForPeople(v Volume) bool {
	const everybody = 0o1777 // the mode of share create --for people

	tree := f.State.Trees[v.ID]
	if tree == nil {
		return false
	}

	top, _ := tree.Inode(filetree.Root)
	if top.Mode == everybody || len(f.State.Volumes[v.ID].UserQuotas) > 0 {
		return true
	}

	othersWrite := top.UID != 0 || top.GID != 0
	for _, r := range f.State.Shares[v.ID].Rules {
		if !r.ReadOnly && r.Squash == catalog.SquashNone {
			return false
		}
		othersWrite = othersWrite || !r.ReadOnly
	}

	return othersWrite && len(v.Guests) == 0
}
