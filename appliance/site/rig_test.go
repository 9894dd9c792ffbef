package site

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/settings/settingstest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// place is a cluster in memory to which a site can be restored. It stands in for package admin where that adds hosts
// and creates volumes.
type place struct {
	*memcluster.Cluster
	Settings
	t *testing.T
}

// newPlace returns a new cluster that has nothing but the repository.
func newPlace(t *testing.T, storage int) place {
	p := place{Cluster: memcluster.New(t, memcluster.Shape{Storage: storage}), t: t}
	p.Do(catalog.NewRules(), catalog.AddRepository{ID: ids.ID{9}, Unique: "kopia", Settings: catalog.RepositorySettings{
		Name: "nas", Address: "/backups", Secrets: catalog.Secrets{Passphrase: "SECRET"}}})
	p.Do(catalog.SetRestoreMode{Repository: ids.ID{9}, Mode: catalog.RestoreReal})
	return p
}

func (p place) site() Cluster {
	return Cluster{Settings: p, Requests: p.Nodes[0].Requests(), Checks: settingstest.Checks{State: p.State},
		Fill: p.fill, RestoreJobOf: running, Fit: func(v Volume) Volume {
			v.Replicas = min(v.Replicas, len(p.Nodes))
			return v
		}}
}

func sourcesOf(addresses []string) (from catalog.SourceAddresses) {
	for _, a := range addresses {
		if group, is := strings.CutPrefix(a, api.GroupMark); is {
			from.Groups = append(from.Groups, group)
		} else {
			from.Networks = append(from.Networks, netip.MustParsePrefix(a))
		}
	}
	return from
}

func (p place) SetGroupMember(_ context.Context, _, group, name string, m api.NewGroupMember) (api.AddressGroup,
	error) {
	p.Do(catalog.ChangeSources{Epoch: p.State().Epoch, Member: &catalog.SetGroupMember{Group: group,
		Member: catalog.GroupMember{Name: name, Initiator: m.Initiator, Networks: sourcesOf(m.Addresses).Networks}}})
	return api.AddressGroup{}, nil
}

func (p place) AddHost(ctx context.Context, request string, h api.NewHost) (api.Host, error) {
	return api.Host{}, p.Nodes[0].Requests().Commit(ctx, request, catalog.PutHost{Host: catalog.Host{Name: h.Name,
		IQNs: h.IQNs, CHAPUser: h.CHAPUser,
		CHAPSecret: []byte(h.CHAPSecret), MutualUser: h.MutualUser, MutualSecret: []byte(h.MutualSecret),
		Paths: h.Paths, From: sourcesOf(h.Addresses)}})
}

func (p place) fill(_ context.Context, _ string, f Fill) error {
	v, g := f.record(), &catalog.RestoreState{Repository: ids.ID{9}, Backup: catalog.BackupID{Snapshot: ids.ID{1}}}
	g.HasForeignID = f.HasForeignID
	v.Lineage, v.Size, v.Region, v.Logical, v.Share, v.Restoring = ids.NewLineage(), 1<<30, 1<<20, 4096,
		f.Backup.Share, g
	for _, n := range p.State().NodesByName()[:v.Wanted] {
		v.Replicas = append(v.Replicas, catalog.Place{Node: n.ID, Pool: n.Pools[0].ID})
	}
	if e := f.ExportIn(p.State()); e != nil {
		g.Export = &catalog.Export{Initiators: e.Initiators, CHAPUser: e.CHAPUser, CHAPSecret: []byte(e.CHAPSecret),
			Paths: e.Paths, From: sourcesOf(e.Addresses), ReadOnly: *e.ReadOnly}
		for _, name := range e.Hosts {
			g.Export.Hosts = append(g.Export.Hosts,
				catalog.ExportHost{Name: name, ReadOnly: slices.Contains(api.HostNames(e.ReadOnlyHosts), name)})
		}
	}
	for _, m := range f.Maps {
		g.Maps = append(g.Maps, catalog.Mapping{Host: m.Host, LUN: *m.LUN, ReadOnly: m.ReadOnly})
	}
	for _, r := range f.Rules {
		g.Share = &catalog.ShareExport{Rules: []catalog.ShareRule{{Clients: netip.MustParsePrefix(r.Client),
			ReadOnly: r.ReadOnly, Squash: catalog.Squash(r.Squash), AnonUID: r.AnonUID, AnonGID: r.AnonGID,
			Secure: r.Secure, ManageGIDs: r.ManageGIDs}}}
	}
	p.Do(catalog.CreateVolume{Epoch: p.State().Epoch, Volume: v})
	return nil
}

// finish ends the restores of all volumes, under a new leader.
func (p place) finish() {
	p.Elect(p.Nodes[0])
	st := p.State()
	for _, v := range st.Volumes {
		p.Do(catalog.RestoreDone{Epoch: st.Epoch, Volume: v.ID, Lineage: v.Lineage})
	}
}

// restore does what the command line does: it repeats the call when the volumes are whole.
func (p place) restore(r Run) (out Outcome) {
	p.t.Helper()
	for range 2 {
		var err error
		if out, err = p.site().Restore(p.t.Context(), api.NewRequest(), r, Options{}); err != nil {
			p.t.Fatal(err)
		}
		p.finish()
	}
	return out
}

// owner returns the volume or the host with a name, or the cluster.
func (p place) owner(name string) settings.Owner {
	v, _ := p.State().VolumeNamed(name)
	return settings.Owner{State: p.State(), Name: name, Volume: v}
}

// set changes a setting as an admin does.
func (p place) set(of, name, value string) {
	p.t.Helper()
	commands, err := settings.Commands(p.t.Context(), p.site().Checks, p.owner(of), settings.Values{name: value})
	if err != nil {
		p.t.Fatalf("%s of %q: %v", name, of, err)
	}
	p.Do(commands...)
}

func (p place) value(of, name string) string {
	row, _ := settings.Named(name)
	return row.Read(p.owner(of))
}

// plan returns what a restore would do now.
func (c Cluster) plan(ctx context.Context, r Run, o Options) Outcome {
	return c.PlanFor(ctx, c.state(), r, o)
}
