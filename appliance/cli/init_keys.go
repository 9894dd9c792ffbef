package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

var errCatalogSheet = errors.New("this is a recovery sheet for the catalog, whose key cannot encrypt disks")

// readBackupAndKeys returns the backup to restore, or nil. The keys are the recovery key of the new cluster and, if the
// backup is encrypted with a different key, that key as well. There are none if nothing is encrypted.
func (cmd initCmd) readBackupAndKeys(e *env, c config.Config) (backup *bootstrap.Backup, keys []recoverykey.Key,
	err error) {
	isForCatalog := false
	if cmd.Sheet != "" {
		text, err := e.keyText(cmd.Sheet)
		if err != nil {
			return nil, nil, err
		}

		key, err := recoverykey.FromSheet(text)
		if err != nil {
			return nil, nil, err
		}

		keys, isForCatalog = append(keys, key), catalogfile.IsSheet(text)
	}

	sheetKeys := len(keys)

	if cmd.Restore != "" {
		backup, keys, err = cmd.readBackup(e, c, keys)
		if err != nil {
			return nil, nil, err
		}
	}

	// The ID also finds a sheet that somebody has copied by hand.
	opensSecrets := sheetKeys > 0 && backup != nil && string(keys[0].ID()) == backup.Info.SecretsKeyID

	switch {
	case opensSecrets:
		keys, sheetKeys = keys[1:], 0
	case isForCatalog && backup != nil && backup.Info.SecretsKeyID != "":
		return nil, nil, fmt.Errorf(
			"this sheet has the key ID %s: use the one with the key ID %s, or leave --sheet out",
			keys[0].ID(), escapeControls(backup.Info.SecretsKeyID))
	case isForCatalog:
		return nil, nil, fmt.Errorf("%w, and no backup needs it: leave --sheet out", errCatalogSheet)
	}

	if cmd.Encrypt && sheetKeys == 0 {
		key, err := newClusterKey(e, c)
		if err != nil {
			return nil, nil, err
		}

		keys = slices.Insert(keys, 0, key)
	}

	return backup, keys, e.offerToOpenSecrets(backup)
}

// readBackup asks for the key of a sealed file unless it is among the keys, to which it then adds it.
func (cmd initCmd) readBackup(e *env, c config.Config, keys []recoverykey.Key) (*bootstrap.Backup, []recoverykey.Key,
	error) {
	backup, err := bootstrap.ReadBackup(c, cmd.Restore, keys...)

	needs, isSealed := errors.AsType[catalogfile.NeedsKey](err)
	info, statErr := os.Stat(cmd.Restore)
	if !isSealed || statErr != nil || !info.Mode().IsRegular() { // A pipe cannot be read again.
		return backup, keys, err
	}

	key, err := e.askKey(needs.ID)
	if err != nil {
		return nil, nil, err
	}

	keys = append(keys, key)
	backup, err = bootstrap.ReadBackup(c, cmd.Restore, keys...)

	return backup, keys, err
}

func newClusterKey(e *env, c config.Config) (recoverykey.Key, error) {
	return e.confirmedKey("", func() (api.ClusterSheet, error) {
		fmt.Fprint(e.Err, aboutEncryption+"\n")

		return bootstrap.NewSheet(c.Name),
			cmp.Or(cluster.CheckVacant(c.State), diskencryption.MayEncrypt(e.ctx, c.State, c.Pools))
	})
}

// offerToOpenSecrets lets a person type the key of a backup's secrets, or go on without it. backup may be nil.
func (e *env) offerToOpenSecrets(backup *bootstrap.Backup) error {
	if backup == nil || !backup.LacksSecrets() || backup.Info.SecretsKeyID == "" || e.promptTerminal() == nil {
		return nil
	}

	id := backup.Info.SecretsKeyID
	fmt.Fprintf(e.Err, "The recovery sheet with the key ID %s opens the secrets in this backup. Type its key, or "+
		"nothing to restore all but the secrets.\n", escapeControls(id))

	for {
		text, err := e.keyText("")
		if err != nil || text == "" {
			return err
		}

		key, err := recoverykey.Confirm(text, recoverykey.ID(id))
		if err == nil {
			return backup.OpenSecrets(key)
		}

		fmt.Fprintln(e.Err, humanize.Capital(escapeControls(err.Error()))+".")
	}
}
