package share

import (
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/nfs"
)

// This file limits the files that a user with a quota creates, and shows that user the space that is left.

// metaForLimitedUsers is the size of all trees from which only users without a quota can add names.
const metaForLimitedUsers = filetree.MetaForNames / 10 * 9

func (s *Share) quotaOf(uid uint32) int64 {
	if s.cfg.Quota == nil {
		return 0
	}

	return s.cfg.Quota(uid)
}

// mayAddNames tells whether a user's quota allows a new file, folder or link.
func (s *Share) mayAddNames(t *filetree.Tree, uid uint32) bool {
	limit := s.quotaOf(uid)

	return limit == 0 || (t.UsedBy(uid)+filetree.Block <= limit && s.totalMeta(t) < metaForLimitedUsers)
}

// WithinQuota implements nfs.QuotaLimiter.
func (s *Share) WithinQuota(all nfs.Statfs, uid uint32) nfs.Statfs {
	t, limit := s.cfg.Catalog.Tree(), s.quotaOf(uid)
	if t == nil || limit == 0 {
		return all
	}

	used := t.UsedBy(uid)
	left := uint64(max(limit-used, 0) / filetree.Block * filetree.Block)
	if left < all.Avail {
		all.Total, all.Free, all.Avail = uint64(used)+left, left, left
	}

	all.FilesAvail = 0
	if s.mayAddNames(t, uid) {
		all.FilesAvail = uint64(max(metaForLimitedUsers-s.totalMeta(t), 0) / fileCost)
	}

	return all
}
