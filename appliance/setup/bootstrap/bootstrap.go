// Package bootstrap works on the state directory of a node that is not running. It makes the machine the first node of
// a new or restored cluster, joins it to an existing one, or backs up its catalog.
package bootstrap

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/access/webcert"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Made describes the node that Init or Join has made.
type Made struct {
	Cluster   string `json:"cluster"`
	Node      string `json:"node"`
	TokenFile string `json:"token_file,omitempty"` // the file with the admin token; only set by Init
	// Backup describes the backup from which the catalog was restored. Absent lists the names of the other nodes in
	// it, which have to join again.
	Backup *catalogfile.Info `json:"backup,omitempty"`
	Absent []string          `json:"absent,omitempty"`
	// WithoutSecrets says that the key of the backup's secrets was missing. SetAgain says what to set again.
	WithoutSecrets bool     `json:"without_secrets,omitempty"`
	SetAgain       []string `json:"set_again,omitempty"`
	// Dropped has the overrides of the backup, of which the restored cluster keeps only the UPS.
	Dropped catalog.Overrides `json:"-"`
	// Blocked is for the result of ProbeJoin.
	Blocked []cluster.BlockedPort `json:"blocked,omitempty"`
	// Former is the node that this machine replaces, or zero. Kept lists the pools of that node which the machine still
	// has, and Lost lists the other pools.
	Former     catalog.Node   `json:"-"`
	Kept, Lost []catalog.Pool `json:"-"`
	// Pending is the state of a new encrypted node, until Install moves it into the encrypted state directory. It is
	// nil if the cluster is unencrypted.
	Pending *diskencryption.NewNode `json:"-"`

	reinstalled bool
}

// InheritPools gives a reinstalled machine, before its first start, the list of pools of the node that it replaces. The
// node then searches for these pools, even for those that its configuration does not name. It can be called again with
// another configuration.
func (m *Made) InheritPools(cfg config.Config) error {
	m.Kept, m.Lost = pools.Surviving(m.Former.Pools, cfg.Pools)
	wanted := m.Kept // after a restore, the paths of lost pools are free for new pools
	if m.reinstalled {
		wanted = m.Former.Pools
	}
	if len(wanted) == 0 {
		return nil
	}
	if err := pools.Inherit(cfg.State, wanted, cfg.Pools); err != nil {
		return fmt.Errorf("this machine is a node now, but you have to name its pools with pmsapp pool add: %w", err)
	}
	return nil
}

// Init makes this machine the first node of a new cluster. If backup is not nil, the cluster begins with its catalog.
// Otherwise the catalog begins with the catalog commands in the parameter more. The error is cluster.ErrMember if this
// machine is a node already.
func Init(ctx context.Context, cfg config.Config, backup *Backup, more ...catalog.Body) (Made, error) {
	return initWith(ctx, cfg, backup, nil, more)
}

func initWith(ctx context.Context, cfg config.Config, backup *Backup, keys []recoverykey.Key,
	more []catalog.Body) (Made, error) {
	a, err := ownaddress.Advertise(cfg)
	if err != nil {
		return Made{}, err
	}
	var old *catalog.State
	var dropped catalogfile.Dropped
	if backup != nil {
		old, dropped = backup.State, backup.complete()
		if err := cmp.Or(checkPoolsMounted(cfg, old), setRestoreKey(ctx, cfg, old, keys)); err != nil {
			return Made{}, err
		}
	}
	token := filepath.Join(cfg.State, admintoken.FileName)
	m, err := cluster.Init(cfg.State, cfg.Name, a.Cluster, old, func(ca *x509.Certificate) (string, error) {
		t := api.MakeToken(ca)
		return t, ownfile.ReplaceInOwnDir(token, []byte(t+"\n"))
	}, more...)
	if err != nil {
		return Made{}, err
	}
	made := Made{Cluster: m.Cluster.String(), Node: m.Node.String(), TokenFile: token, Former: m.Former}
	if old != nil {
		b := catalogfile.Describe(old)
		made.Backup, made.Dropped = &b, old.Overrides
		made.Absent, made.WithoutSecrets = backup.OtherNodes(cfg.Name), backup.LacksSecrets()
		made.SetAgain = secretsToSetAgain(old, dropped)
	}
	err = made.InheritPools(cfg)
	return made, err
}

// Join makes this machine a node of the cluster that has issued the token. The cluster learns of the node only when the
// node first starts. The error is cluster.ErrMember if this machine is a node already, and cluster.ErrToken if the
// token is not valid.
func Join(ctx context.Context, cfg config.Config, how cluster.JoinOptions) (Made, error) {
	if how.Witness && len(cfg.Pools) > 0 {
		return Made{}, errors.New("pools: a witness has none: take them out of the configuration, or join without " +
			"--witness")
	}
	if _, err := ownaddress.Advertise(cfg); err != nil {
		return Made{}, err
	}
	m, err := cluster.Join(ctx, cfg.State, cfg.Name, how)
	if err != nil {
		return Made{}, err
	}
	made := Made{Cluster: m.Cluster.String(), Node: m.Node.String(), Former: m.Former, reinstalled: how.Reinstalled}
	err = made.InheritPools(cfg)
	return made, err
}

// PrepareCertificate makes the certificate that browsers will get from the node that this machine becomes, and returns
// its fingerprint. dir is where Init or Join has made the identity; cfg is the node's configuration.
func PrepareCertificate(ctx context.Context, cfg config.Config, dir string) (string, error) {
	cfg, _, err := cfg.Resolve(ctx, net.DefaultResolver)
	if err != nil {
		return "", err
	}
	a, err := ownaddress.Advertise(cfg)
	if err != nil {
		return "", err
	}
	return cluster.PrepareWebCertificate(ctx, dir, webcert.Names(cfg, a.API))
}
