package replace

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file formats the refusals that concern the unencrypted pools of an encrypted cluster.

// UnencryptedTargetError returns the refusal of a move for which there are only unencrypted pools.
func UnencryptedTargetError(v catalog.Volume) error {
	return api.Errorf(api.ErrConflict, placement.UnencryptedHint,
		"the replica of %s is encrypted, and does not move back to an unencrypted pool", v.Name)
}

// hasOnlyUnencryptedSpace reports whether a replica cannot leave the scope, but could if it were allowed into
// unencrypted pools.
func (g decommission) hasOnlyUnencryptedSpace(st *catalog.State, v catalog.Volume) bool {
	takers := g.candidateNodes(st, v)
	return len(takers.Eligible)+len(takers.Unavailable) == 0 && takers.HasUnencrypted
}

// checkStaysEncrypted refuses to replace a working pool by a pool that is or would become unencrypted, if that undoes
// or wastes the conversion to encrypted pools. If the old pool is dead, an admin may replace it by any pool. The
// automatic replacement by a spare disk, however, is refused for a dead pool.
func (s poolReplacement) checkStaysEncrypted(st *catalog.State) error {
	switch n := s.to.node; {
	case s.spare != nil && !s.needsPool() &&
		(!st.DiskEncryption.IsOn() || st.NeedsEncryption(catalog.Place{Node: n.ID, Pool: s.to.pool})):
		return api.Errorf(api.ErrConflict, "name a blank disk", "%s of %s is an unencrypted pool", s.path, n.Name)
	case s.spare != nil && s.broken[s.pool]:
		return api.Errorf(api.ErrConflict, "if it never comes back: pmsapp pool replace "+n.Name+" "+
			humanize.Word(pathOf(s.scope))+" "+humanize.Word(s.path), "%s of %s does not work", pathOf(s.scope), n.Name)
	case s.spare != nil || s.isGone() || s.broken[s.pool]:
	case placement.Unencrypts(st.UnencryptedPools(), s.pool, s.to.pool):
		return api.Errorf(api.ErrConflict.In("by"), placement.UnencryptedHint,
			"%s is encrypted, and %s is an unencrypted pool",
			pathOf(s.scope), s.path)
	case s.needsPool() && !s.hasBegun && slices.Contains(st.UnencryptedNodes(), n.Name) && st.DiskEncryption.IsOn():
		return api.Errorf(api.ErrConflict.In("by"), "have the disk taken afterwards: "+
			SpareCommand(n.Name, pathOf(s.scope), s.path)+"; if that cannot wait, use pmsapp pool add first",
			"%s has not encrypted its state yet, so %s would become an unencrypted pool", n.Name, s.path)
	}
	return nil
}

// wouldReopen reports whether the new disk still contains a former pool that blocks the replacement. The node would
// reopen that pool as it is, and not format the disk as a new encrypted pool.
func (s poolReplacement) wouldReopen(found replica.PathInfo) bool {
	if s.spare != nil {
		return !found.Pool.IsZero()
	}
	return found.IsUnencrypted && !s.isGone() && !s.broken[s.pool]
}
