package appliance

import (
	"context"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// newCatalogBackups makes the object that saves backups of the catalog on this node. It returns nil on a witness, which
// keeps no backups.
func (n *node) newCatalogBackups() *catalogbackup.Manager {
	if n.id.witness {
		return nil
	}
	c := catalogbackup.Config{Dir: filepath.Join(n.cfg.State, "backups"), Log: n.log,
		Copies:  func() catalog.BackupCopies { return catalogbackup.InEffect(n.cfg.Backup, n.cluster.State()) },
		Owner:   n.cluster.ID().String()[:8] + "-" + n.cfg.Name,
		Leads:   n.cluster.IsLeader,
		Catalog: dailyCatalog{file: n.cfg.Backup, cluster: n.cluster, admin: n.admin},
		NodeDirs: func() []string {
			own := []string{n.cfg.State}
			for _, p := range n.cluster.State().Nodes[n.cluster.Self()].Pools {
				own = append(own, p.Path)
			}
			return own
		},
		Disk: func() (size, free int64) {
			h := n.replicas.StateDisk()
			return h.Size, h.Free
		},
		Save: func(file string, b []byte) error {
			_, err := catalogfile.Save(file, b)
			return err
		}}
	return catalogbackup.New(c)
}

func (n *node) catalogCopies() catalogbackup.Calls {
	return catalogbackup.Calls{Manager: n.catalogBackups, File: n.cfg.Backup, Requests: n.requests}
}

func (n *node) catalogKeys() catalogbackup.Keys {
	return catalogbackup.Keys{Requests: n.requests, Leads: base.Leading(n.cluster)}
}

// dailyCatalog is the source of a node's own backups, which leave the node only if they are copied.
type dailyCatalog struct {
	file    config.Backup
	cluster *cluster.Cluster
	admin   *admin.Backend
}

func (d dailyCatalog) BackupCatalog(ctx context.Context) ([]byte, error) {
	copies := catalogbackup.InEffect(d.file, d.cluster.State())

	return d.admin.EncodeCatalog(ctx, copies.Directory != "" || copies.URL != "")
}
