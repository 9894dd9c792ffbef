package bootstrap

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// This file makes the nodes of encrypted clusters.

// NewSheet returns a recovery sheet for a cluster that does not exist yet.
func NewSheet(node string) api.ClusterSheet {
	key := recoverykey.New()
	return diskencryption.Sheet(key, []string{node}, backup.OnClusterSheet(catalog.Empty(), key))
}

// InitEncrypted prepares this machine as the first node of a new encrypted cluster, whose recovery key is keys[0]. If
// restored is not nil, the cluster begins with its catalog. The machine is a node only after Made.Install.
func InitEncrypted(ctx context.Context, cfg config.Config, restored *Backup, keys []recoverykey.Key,
	more ...catalog.Body) (Made, error) {
	pending, err := diskencryption.BeginNode(ctx, cfg.State, cfg.Pools, keys...)
	if err != nil {
		return Made{}, err
	}
	cfg.State = pending.Dir
	made, err := initWith(ctx, cfg, restored, keys, append(more, catalog.SetDiskEncryption{Key: string(keys[0].ID())}))
	return made.orDiscard(pending, err)
}

// JoinEncrypted joins this machine to an encrypted cluster. Call it after Join has failed with an error for which
// cluster.MustEncrypt is true. The machine is a node only after Made.Install.
func JoinEncrypted(ctx context.Context, cfg config.Config, how cluster.JoinOptions) (Made, error) {
	pending, err := diskencryption.BeginNode(ctx, cfg.State, cfg.Pools)
	if err != nil {
		return Made{}, fault.In("encrypt",
			fmt.Errorf("the cluster is encrypted, and the token is still valid: %w", err))
	}
	cfg.State, how.Encrypts = pending.Dir, true
	made, err := Join(ctx, cfg, how)
	if err == nil {
		err = pending.Fetch(ctx, catalog.Node{Name: cfg.Name, Links: cfg.Address.Links})
	}
	return made.orDiscard(pending, err)
}

func (m Made) orDiscard(pending *diskencryption.NewNode, err error) (Made, error) {
	if m.Pending = pending; err != nil {
		pending.Discard()
		return Made{}, err
	}
	return m, nil
}

// Install moves a pending node into the encrypted state directory. It does nothing for an unencrypted one.
func (m *Made) Install(ctx context.Context, state string) error {
	if m.Pending == nil {
		return nil
	}
	defer m.Pending.Discard()
	if m.TokenFile != "" {
		m.TokenFile = filepath.Join(state, admintoken.FileName)
	}
	return m.Pending.Install(ctx)
}

// setRestoreKey gives the catalog of a backup the recovery key that the restored cluster will use.
func setRestoreKey(ctx context.Context, cfg config.Config, old *catalog.State, keys []recoverykey.Key) error {
	paths := slices.Clone(cfg.Pools)
	was, _ := old.NodeNamed(cfg.Name)
	for _, p := range was.Pools {
		paths = append(paths, p.Path)
	}
	if err := diskencryption.MayRestore(ctx, old.Cluster, paths, keys); err != nil {
		return err
	}
	if len(keys) == 0 {
		if old.DiskEncryption.IsOn() {
			return fmt.Errorf("this cluster needs --sheet FILE, with the key ID %s", old.DiskEncryption.Key)
		}
		return nil
	}
	if err := old.MayWrite(catalog.DiskEncryptionSince); err != nil {
		return fmt.Errorf("restore this backup without a sheet, and use pmsapp encryption on --sheet later: %w", err)
	}
	old.DiskEncryption.Key = string(keys[0].ID())
	return nil
}
