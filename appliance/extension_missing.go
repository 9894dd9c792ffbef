package appliance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// errMissingExtension stops a node that lacks an extension which the catalog uses. As the leader it would silently make
// no backups, or serve volumes without asking whether the standby has taken them over.
var errMissingExtension = errors.New("the cluster uses an extension that this program lacks")

// checkCatalog returns errMissingExtension if a catalog uses an extension that is nil.
func (e Extensions) checkCatalog(st *catalog.State) error {
	var missing string

	switch {
	case e.Backups == nil && usesBackups(st):
		missing = "backups"
	case e.Standby == nil && usesStandby(st):
		missing = "the standby site"
	case e.Imports == nil && usesImports(st):
		missing = "imports"
	default:
		return nil
	}

	return fmt.Errorf("%w (%s): run this node with a released pmsapp", errMissingExtension, missing)
}

func usesBackups(st *catalog.State) bool {
	return len(st.Repositories) > 0 || hasVolume(st, func(v catalog.Volume) bool { return v.Restoring.IsFromBackup() })
}

func usesStandby(st *catalog.State) bool {
	p := &st.Pairing
	isPaired := p.Invitation != nil || p.Primary != nil || p.Promotion != nil || p.Former != nil || p.Unconfirmed

	return isPaired || len(p.Points) > 0 || hasVolume(st, func(v catalog.Volume) bool { return v.IsSuspended() })
}

func usesImports(st *catalog.State) bool {
	return hasVolume(st, func(v catalog.Volume) bool { return v.Restoring.IsImport() })
}

func hasVolume(st *catalog.State, is func(catalog.Volume) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(st.Volumes)), is)
}

// checkExtensions is the last phase of the start. A catalog that arrives later is checked by refusesCatalog.
func (n *node) checkExtensions(context.Context) error {
	return n.extensions.checkCatalog(n.cluster.State())
}

// refusesCatalog stops the node if the catalog uses an extension that it lacks, and reports whether it has done so.
func (n *node) refusesCatalog() bool {
	err := n.extensions.checkCatalog(n.cluster.State())
	if err != nil {
		n.fail(err)
	}

	return err != nil
}
