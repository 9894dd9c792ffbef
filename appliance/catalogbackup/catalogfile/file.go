// Package catalogfile writes and reads the file that holds a backup of the catalog. The backup of an encrypted cluster
// is sealed with its recovery key. Other backups have their secrets sealed (docs/adr/secrets.md).
package catalogfile

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Info describes a backup of the catalog.
type Info struct {
	File    string    `json:"file,omitempty"`
	Cluster string    `json:"cluster"`
	Index   uint64    `json:"index"`           // the index of the catalog's state that was saved
	Newest  time.Time `json:"newest,omitzero"` // the time of its newest event, by the clock of the leader at that time
	Nodes   int       `json:"nodes"`
	Volumes int       `json:"volumes"` // includes shares
	Trash   int       `json:"trash"`
	KeyID   string    `json:"key_id,omitempty"` // names the recovery key that has sealed it; empty: it is unencrypted

	// SecretsKeyID names the key that has sealed only its secrets.
	SecretsKeyID string `json:"secrets_key_id,omitempty"`
	// LacksSecrets says that they were left out, because the cluster had no key yet.
	LacksSecrets bool `json:"lacks_secrets,omitempty"`
}

// Describe describes the state that a backup contains.
func Describe(s *catalog.State) Info {
	return Info{Cluster: s.Cluster.String(), Index: s.Index, Newest: s.NewestEventTime(), Nodes: len(s.Nodes),
		Volumes: len(s.Volumes), Trash: len(s.Trash), KeyID: s.DiskEncryption.Key,
		SecretsKeyID: string(SecretsKey(s)), LacksSecrets: s.SealedSecrets != nil && SecretsKey(s) == ""}
}

// Save checks that a backup can be restored, and writes it to a file that only its owner may read. The file is
// either complete or not there. The error is cluster.ErrBackup if b cannot be restored.
func Save(file string, b []byte) (Info, error) {
	out, err := describeBackup(b)
	if err == nil {
		if err = ownfile.Replace(file, b); err != nil {
			err = fmt.Errorf("writing the backup %s: %w", file, err)
		}
	}
	if err != nil {
		return Info{}, err
	}
	out.File = file
	return out, nil
}

// Read reads a backup from a file, and leaves its SealedSecrets sealed. The error is cluster.ErrBackup if the file is
// not a valid backup.
func Read(file string, keys ...recoverykey.Key) (*catalog.State, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("the backup: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, catalog.MaxSnapshot+1))
	if err != nil {
		return nil, fmt.Errorf("reading the backup %s: %w", file, err)
	}
	s, err := openBackup(b, keys)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return s, nil
}
