package bootstrap

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// OfflineBackup makes a backup of the catalog from the state directory of a node that is not running.
func OfflineBackup(cfg config.Config) ([]byte, error) {
	s, err := cluster.ReadOffline(cfg.State)
	if errors.Is(err, cluster.ErrInUse) {
		return nil, fmt.Errorf("%w: stop pmsapp here first, or leave --offline out", err)
	}
	if err != nil {
		return nil, err
	}
	local := diskencryption.NewLocal(cfg.State)
	if err := local.Ring.Attach(cfg.State); err != nil {
		return nil, err
	}
	if keys := local.Ring.All(); len(keys) == 0 { // the node was not converted, so its catalog is unencrypted anyway
		s.DiskEncryption = catalog.DiskEncryption{}
	} else if _, has := local.Ring.Find(s.DiskEncryption.Key); !has {
		s.DiskEncryption.Key = string(keys[0].ID())
	}

	_ = catalogfile.KeepSheet(cfg.State, s) // A failing disk must stop no backup, and its catalog has the key, too.

	return catalogfile.Encode(s.WithLineageKeys(cluster.LineageKeysIn(cfg.State, s.Cluster)), local.Key)
}

// checkPoolsMounted checks that the pools which this machine had according to the backup are still in their
// directories. An empty directory means that its disk is not mounted; the node would make a new pool in it.
func checkPoolsMounted(cfg config.Config, old *catalog.State) error {
	me, _ := old.NodeNamed(cfg.Name)
	for _, p := range me.Pools {
		for _, path := range cfg.Pools {
			if filepath.Clean(path) != filepath.Clean(p.Path) {
				continue
			}
			if names, err := os.ReadDir(path); errors.Is(err, os.ErrNotExist) || err == nil && len(names) == 0 {
				return fmt.Errorf("pools: %s was a pool of %s, and there is nothing in it: mount its disk first, or, "+
					"if that is lost, take it out of the configuration", path, cfg.Name)
			}
		}
	}
	return nil
}
