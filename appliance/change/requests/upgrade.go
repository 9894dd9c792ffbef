package requests

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// MayWrite returns an error if a feature needs a version of the catalog's commands that the cluster may write only
// after its upgrade is finished. The parameter what names the feature. The error tells the admin what to do first.
func MayWrite(st *catalog.State, version int, what string) error {
	if st.MayWrite(version) == nil {
		return nil
	}
	if old := st.NodesOlderThan(version); len(old) > 0 {
		return api.Errorf(api.ErrConflict, "install this release there, then: pmsapp cluster upgrade finish",
			"%s needs the upgrade to be finished, and not every node has this release: %s",
			what, strings.Join(old, ", "))
	}
	return api.Errorf(api.ErrConflict, "pmsapp cluster upgrade finish; no node can be downgraded afterwards",
		"%s needs the upgrade to be finished", what)
}
