package catalogfile

import (
	"bytes"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

var (
	repositoryID = ids.New()
	secrets      = catalog.Secrets{Passphrase: "the-passphrase", KeyID: "the-key-id", Key: "the-secret-key"}
)

func stateWithSecrets() *catalog.State {
	s := catalog.Empty()
	s.Cluster, s.Index = ids.NewCluster(), 7
	s.Repositories = map[ids.ID]catalog.Repository{repositoryID: {ID: repositoryID,
		RepositorySettings: catalog.RepositorySettings{Name: "offsite", Secrets: secrets}}}
	s.Users = map[string]catalog.User{"anna": {Name: "anna", Password: "the-hash"}}
	s.Overrides.Backup = &catalog.BackupCopies{URL: "https://user:the-password@nas.lan/"}

	return s
}

func TestUnsealedBackupHasNothingThatLeadsToTheBackupsOfVolumes(t *testing.T) {
	s := stateWithSecrets()

	file, err := Encode(s, nil)
	if err != nil {
		t.Fatal(err)
	}

	for _, secret := range []string{"the-passphrase", "the-key-id", "the-secret-key", "the-hash", "the-password"} {
		if bytes.Contains(file, []byte(secret)) {
			t.Errorf("expected a backup without %s, but it is there", secret)
		}
	}

	if s.Repositories[repositoryID].Secrets != secrets || s.Users["anna"].Password == "" ||
		s.Overrides.Backup.URL == "" {
		t.Errorf("expected the running catalog to keep its secrets, got %+v", s)
	}
}

func TestRestoreKeepsTheSecretsThatABackupHas(t *testing.T) {
	var formerRelease bytes.Buffer
	if err := catalog.WriteBackup(&formerRelease, stateWithSecrets()); err != nil {
		t.Fatal(err)
	}

	key, encrypted := recoverykey.New(), stateWithSecrets()
	encrypted.DiskEncryption.Key = string(key.ID())

	sealed, err := Encode(encrypted, func(*catalog.State) (recoverykey.Key, error) { return key, nil })
	if err != nil {
		t.Fatal(err)
	}

	for name, file := range map[string][]byte{"of 0.6.0": formerRelease.Bytes(), "that is sealed": sealed} {
		old, err := openBackup(file, []recoverykey.Key{key})
		if err != nil {
			t.Fatal(err)
		}

		restored := catalog.RestoredState(old, ids.Lineage{1}, nil, time.Now())
		if restored.Repositories[repositoryID].Secrets != secrets {
			t.Errorf("expected the secrets of the repository from a backup %s, got others", name)
		}
	}
}
