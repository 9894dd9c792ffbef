package extensions

import (
	"cmp"
	"context"
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/reexport"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// backupNode implements backup.Node. It lets package backup take snapshots, and create the volumes into which backups
// are restored.
type backupNode struct {
	*luns.Backend // brings back the hosts, exports and mappings of a site

	shareAdmin *shareadmin.Backend
	volumes    *volumes.Backend
	virtual    *virtualaddress.Manager
}

func (a backupNode) ExportShare(ctx context.Context, request, name string, r api.ShareRule) (api.Share, error) {
	return a.shareAdmin.ExportShare(ctx, request, name, r)
}

func (a backupNode) SnapshotFor(ctx context.Context, request string, w api.NewSnapshot, to ids.ID) (ids.ID, error) {
	_, err := a.volumes.TakeSnapshots(ctx, request, w, to)
	return a.volumes.SnapshotGroup(request), err
}

func (a backupNode) DeleteVolume(ctx context.Context, request, name string, purge bool) error {
	return a.volumes.DeleteVolume(ctx, request, name, purge)
}

func (a backupNode) VirtualPortals() []netip.AddrPort { return a.virtual.Portals() }

func (backupNode) ExportCommands(v backup.NewVolume) []string {
	shown := api.Volume{Name: v.Name}
	if e := cmp.Or(v.HostExport, v.Export); e != nil {
		shown.LUN = &api.LUN{Initiators: e.Initiators, CHAPUser: e.CHAPUser, Paths: e.Paths, Addresses: e.Addresses,
			ReadOnly: e.ReadOnly != nil && *e.ReadOnly, Hosts: e.Hosts, OtherInitiators: e.Initiators,
			OtherAddresses: e.Addresses}
		for _, name := range api.HostNames(e.ReadOnlyHosts) {
			shown.LUN.HostLUNs = append(shown.LUN.HostLUNs, api.Map{Host: name, ReadOnly: true})
		}
	}
	for _, m := range v.Maps {
		if m.LUN != nil {
			shown.Maps = append(shown.Maps, api.Map{Host: m.Host, LUN: *m.LUN, ReadOnly: m.ReadOnly})
		}
	}
	return reexport.Commands(shown, v.Rules)
}

// CreateRestoring creates the volume into which a backup is restored. It may exceed the over-subscription limit of the
// pools, since the old cluster may have done so. An invalid export is left out, so that the data is still restored. For
// the same reason, all rules of a share are left out if one of them is invalid.
func (a backupNode) CreateRestoring(ctx context.Context, request string, w backup.NewVolume) error {
	g := w.Restoring
	if stored := w.ExportIn(a.Cluster.State()); stored != nil {
		if e, err := luns.ChangedExport(a.Cluster.State(), w.ID, stored.LUN(w.Name).AsStored()); err == nil {
			g.Export = &e
		}
	}
	for _, m := range w.Maps {
		if m.LUN != nil {
			g.Maps = append(g.Maps, catalog.Mapping{Host: m.Host, LUN: *m.LUN, ReadOnly: m.ReadOnly})
		}
	}
	var rules []catalog.ShareRule
	for _, r := range w.Rules {
		rule, err := shareadmin.RuleFor(r.Client, r)
		if err != nil { // Drop all rules: without this one, a wider rule would apply to its clients.
			rules = nil
			break
		}
		rules = append(rules, rule)
	}
	if len(rules) > 0 {
		g.Share = &catalog.ShareExport{Rules: rules}
	}
	if w.Share {
		w.Logical = filetree.Block
	}
	_, err := a.volumes.CreateUnexported(ctx, request, api.NewVolume{Name: w.Name, Size: w.Size, Replicas: w.Replicas,
		Logical: w.Logical, OverSubscribe: true, Scratch: w.Scratch, Class: w.Class, Durability: w.Durability},
		catalog.Volume{ID: w.ID, Share: w.Share, Restoring: &g, Note: w.Note, Labels: w.Labels})
	return err
}
