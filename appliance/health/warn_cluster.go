package health

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

// This file has the rules for warnings about the catalog, the keys and upgrades.

// maxBackupAge is the age at which a backup of the catalog counts as too old. It is three times the interval between
// two backups.
const maxBackupAge = 72 * time.Hour

// clusterWarnings applies the rules of this file.
func clusterWarnings(f Facts) []warning.Warning {
	return f.applyRules(catalogsDiffering, backupsAtRisk, catalogFilling, keysExposed, mixedReleases, upgradeReady,
		sheetUnconfirmed, secretsMissing)
}

func catalogsDiffering(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		if n.State != NotJoined && warning.HasOddCatalog(f.State, n.ID) {
			out = append(out, warning.CatalogDiffers.About(warning.Node(n.Name), warning.None{}))
		}
	}
	return out
}

// backupsAtRisk finds nodes that could not make a backup of the catalog, or whose newest backup is old. It also warns
// if a node stores the backups inside a pool or its state directory, or if they are sent to a server without
// encryption.
func backupsAtRisk(f Facts) (out []warning.Warning) {
	for _, n := range f.nodesThatReported() {
		m := n.Machine
		b := warning.Backup{Error: private.HideStored(m.BackupError), Inside: m.BackupsIn}
		if age := m.Clock.Sub(m.Backup); !m.Backup.IsZero() && age > maxBackupAge {
			b.DaysOld = int(age.Hours() / 24)
		}
		if b != (warning.Backup{}) {
			out = append(out, warning.CatalogBackup.About(warning.Node(n.Name), b))
		}
	}
	if f.UnencryptedBackupServer != "" {
		out = append(out, warning.CatalogBackup.About(warning.Cluster(),
			warning.Backup{UnencryptedServer: f.UnencryptedBackupServer}))
	}
	return out
}

// sheetUnconfirmed warns only once a backup has left a node. Until then each one lies beside its key.
func sheetUnconfirmed(f Facts) []warning.Warning {
	key, copies := f.State.CatalogKey, f.State.Overrides.Backup
	isCopied := copies != nil && (copies.Directory != "" || copies.URL != "")

	if !f.State.SealsSecrets() || key.Confirmed || (!key.Needed && !isCopied) {
		return nil
	}

	return singleWarning(warning.CatalogSheet.About(warning.Cluster(), warning.None{}))
}

func secretsMissing(f Facts) (out []warning.Warning) {
	for _, missing := range f.State.MissingSecrets() {
		out = append(out, warning.SecretMissing.About(warning.Cluster(), warning.LostSecretOf(missing)))
	}

	return out
}

func catalogFilling(f Facts) []warning.Warning {
	if f.CatalogFilled < 0.75 {
		return nil
	}
	return singleWarning(warning.CatalogFull.About(warning.Cluster(),
		warning.CatalogUsage{Percent: int(math.Round(f.CatalogFilled * 100))}))
}

// keysExposed warns while a removed machine may still hold valid cluster keys. The warning lasts until all nodes have
// new keys.
func keysExposed(f Facts) []warning.Warning {
	var k warning.KeyState
	switch keys := f.State.Keys; {
	case keys.Change != nil:
		k.WaitsFor = f.KeysWaitFor
	case len(keys.Exposed) == 0:
		return nil
	default:
		k.Exposed = keys.Exposed
	}
	for _, name := range k.Exposed {
		if slices.ContainsFunc(f.Nodes, func(n Node) bool { return strings.EqualFold(n.Name, name) }) {
			k.Reused = append(k.Reused, name)
		}
	}
	return singleWarning(warning.Keys.About(warning.Cluster(), k))
}

// mixedReleases warns while the nodes run different releases. Build metadata (the part of a version after "+") is
// ignored.
func mixedReleases(f Facts) []warning.Warning {
	by := warning.NodesBy{}
	for _, n := range f.Nodes {
		if release, _, _ := strings.Cut(n.Release, "+"); release != "" && n.State != NotJoined {
			by[release] = append(by[release], n.Name)
		}
	}
	if len(by) < 2 {
		return nil
	}
	return singleWarning(warning.Releases.About(warning.Cluster(), warning.InstalledReleases{Releases: by}))
}

// upgradeReady returns a warning if all nodes run the new release, but the admin has not yet finished the upgrade.
func upgradeReady(f Facts) []warning.Warning {
	st := f.State
	if len(st.Nodes) == 0 || st.Upgraded >= catalog.Version || len(st.NodesOlderThan(catalog.Version)) > 0 {
		return nil
	}
	return singleWarning(warning.Upgrade.About(warning.Cluster(), warning.Upgraded{Nodes: len(st.Nodes)}))
}
