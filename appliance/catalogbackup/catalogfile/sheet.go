package catalogfile

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

const sheetTitle = "pmsApp: the recovery sheet for the catalog"

const sheetText = sheetTitle + ` of cluster %s

Print this sheet, and keep it away from the machines and from the backups of
the catalog. Its key opens the passwords and keys in these backups.

    Recovery key:  %s
    Key ID:        %s

To prove that you have it:

    pmsapp catalog confirm

To restore the cluster from a backup of its catalog, run this, and type the key:

    pmsapp init --restore FILE

Without the key all volumes come back, too, but you have to set the passwords
of hosts, receivers and repositories again. Keep former sheets as long as you
keep backups from their time.
`

// Sheet returns the text of the recovery sheet with the catalog's key.
func Sheet(st *catalog.State) string {
	key, name := recoverykey.Key(st.CatalogKey.Key), st.ClusterName
	if name == "" {
		name = st.Cluster.String()
	}

	return fmt.Sprintf(sheetText, name, string(key), key.ID())
}

// IsSheet tells whether a text is a sheet for the catalog, whose key must not encrypt disks.
func IsSheet(text string) bool { return strings.Contains(text, sheetTitle) }

// SheetFile returns the path of the sheet with a key in a state directory. The ID may come from a forged backup.
func SheetFile(state string, id recoverykey.ID) string {
	return filepath.Join(state, filepath.Base("sheet-"+string(id)+".txt"))
}

// KeepSheet saves the sheet in a state directory, where it outlasts a corrupt catalog and a change of the key.
func KeepSheet(state string, st *catalog.State) error {
	if !st.SealsSecrets() || st.CatalogKey.Key == "" {
		return nil
	}

	id := recoverykey.Key(st.CatalogKey.Key).ID()
	if _, isKept := keptKey(state, id); isKept {
		return nil
	}

	return ownfile.ReplaceInOwnDir(SheetFile(state, id), []byte(Sheet(st)))
}

// KeyIn looks for a key in the state directory of a node that does not run.
func KeyIn(state string, id recoverykey.ID) (recoverykey.Key, bool) {
	if key, isKept := keptKey(state, id); isKept {
		return key, true
	}

	st, err := cluster.ReadOffline(state) // The node may have made no backup with this key, as a witness never does.
	if err != nil {
		return "", false
	}

	key := recoverykey.Key(st.CatalogKey.Key)

	return key, key.ID() == id
}

func keptKey(state string, id recoverykey.ID) (recoverykey.Key, bool) {
	text, err := ownfile.ReadFile(SheetFile(state, id))
	if err != nil {
		return "", false
	}

	key, err := recoverykey.Confirm(string(text), id)

	return key, err == nil
}
