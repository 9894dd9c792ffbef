package bootstrap

import (
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Backup is a backup of the catalog on its way to a restore.
type Backup struct {
	State *catalog.State
	Info  catalogfile.Info

	// formerStates has the directories that may be state directories of the backup's cluster.
	formerStates []string
}

// ReadBackup reads a backup of the catalog. The keys are tried on a sealed file, and on sealed secrets. If none opens
// these, it looks for their key in the state directories that have survived.
func ReadBackup(cfg config.Config, file string, keys ...recoverykey.Key) (*Backup, error) {
	st, err := catalogfile.Read(file, keys...)
	if err != nil {
		return nil, err
	}

	b := &Backup{State: st, Info: catalogfile.Describe(st), formerStates: formerStates(cfg.State, file)}

	id := catalogfile.SecretsKey(st)
	if id == "" {
		return b, nil
	}

	if i := slices.IndexFunc(keys, func(k recoverykey.Key) bool { return k.ID() == id }); i >= 0 {
		return b, b.OpenSecrets(keys[i])
	}

	for _, dir := range b.formerStates {
		if key, isThere := catalogfile.KeyIn(dir, id); isThere {
			return b, b.OpenSecrets(key)
		}
	}

	return b, nil
}

// formerStates returns the state directory, those that an admin has renamed to a path such as /var/lib/pmsapp.old, and
// the one that has the file among its daily backups.
func formerStates(state, file string) []string {
	all, _ := filepath.Glob(filepath.Clean(state) + "*") // A pattern that is wrong matches nothing.

	if dir := filepath.Dir(file); filepath.Base(dir) == "backups" && !slices.Contains(all, filepath.Dir(dir)) {
		all = append(all, filepath.Dir(dir))
	}

	return all
}

// OpenSecrets opens the secrets with the key whose ID is Info.SecretsKeyID.
func (b *Backup) OpenSecrets(key recoverykey.Key) error {
	st, err := catalogfile.OpenSecrets(b.State, key)
	if err == nil {
		b.State = st
	}

	return err
}

// LacksSecrets tells whether the restore would go on without the secrets.
func (b *Backup) LacksSecrets() bool { return b.State.SealedSecrets != nil }

// OtherNodes returns the names of the backup's nodes, except for one.
func (b *Backup) OtherNodes(self string) (names []string) {
	for _, n := range b.State.NodesByName() {
		if n.Name != self {
			names = append(names, n.Name)
		}
	}

	return names
}

// LacksLineageKeys tells whether these are sealed, and nowhere else. The restored cluster then cannot supersede the
// former nodes (invariant 41).
func (b *Backup) LacksLineageKeys() bool { return b.LacksSecrets() && len(b.formerLineageKeys()) == 0 }

// formerLineageKeys returns those in the state directories. They may be newer than the backup's own, and a backup of an
// older release has none.
func (b *Backup) formerLineageKeys() (keys []catalog.SecretBytes) {
	for _, dir := range b.formerStates {
		keys = append(cluster.LineageKeysIn(dir, b.State.Cluster), keys...)
	}

	return keys
}

// complete makes the state ready for the restore.
func (b *Backup) complete() (dropped catalogfile.Dropped) {
	if b.LacksSecrets() {
		dropped = catalogfile.CloseWithoutSecrets(b.State)
	}

	b.State.LineageKeys = append(b.formerLineageKeys(), b.State.LineageKeys...)

	return dropped
}

// secretsToSetAgain says, for people, what a restored catalog lacks, and how to set it.
func secretsToSetAgain(st *catalog.State, dropped catalogfile.Dropped) (lines []string) {
	for _, missing := range st.MissingSecrets() {
		lines = append(lines, humanize.Capital(warning.LostSecretOf(missing).Text()))
	}

	for _, r := range st.RepositoriesByName() {
		if r.Secrets.AreMissing() {
			lines = append(lines, "Repository "+r.Name+": "+warning.MissingSecrets(r).Describe())
		}
	}

	if dropped.Certificate {
		lines = append(lines, "The uploaded certificate is gone with its key: pmsapp certificate upload FILE")
	}

	if dropped.Guests > 0 {
		lines = append(lines, "Backups lack the configurations of guests until their hosts have reported them again")
	}

	return lines
}
