package luns

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/admin/hostscript"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/exports"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// access is how one host, or all hosts of an export, reach a LUN. Its portals still have to be looked up.
type access struct {
	lun   hostscript.LUN
	paths string
}

// Connection says how a host reaches a volume, or the exported snapshot that the query names.
func (b *Backend) Connection(st *catalog.State, v catalog.Volume, q api.HostScriptQuery) (*hostscript.LUN, error) {
	host := cmp.Or(st.HostOf(q.Host), q.Host)
	if q.Snapshot == "" {
		a, err := volumeAccess(st, v, host, targets.CommonName(b.Cluster.ID()))
		if err != nil {
			return nil, err
		}
		return b.connection(st, a, v, v.ID, q.Host)
	}
	_, x, err := b.DiskSnapshotNamed(v.Name, q.Snapshot)
	if err != nil {
		return nil, err
	}
	a, err := snapshotAccess(st, v, x, host)
	if err != nil {
		return nil, err
	}
	return b.connection(st, a, v, exports.SnapshotUnit(x), q.Host)
}

// connection completes an access with its portals, and with the identity that the target reports for the unit. If
// asked names a host or an initiator, only its initiators are kept.
func (b *Backend) connection(st *catalog.State, a access, v catalog.Volume, unit ids.Volume, asked string) (
	_ *hostscript.LUN, err error) {
	l := &a.lun
	if asked != "" {
		if l.Initiators, err = initiatorsOf(st, asked, l.Initiators); err != nil {
			return nil, err
		}
	}
	l.Block, l.Redirect = v.Logical, a.paths == catalog.PathsRedirect
	for _, p := range b.hostPortals(st, a.paths) {
		if at, err := netip.ParseAddrPort(p); err == nil {
			l.Portals = append(l.Portals, at)
		}
	}
	if err := b.ApplyExports(); err != nil {
		return nil, err
	}
	for _, id := range b.Targets.Identities() {
		if id.Volume == unit && len(l.Portals) > 0 {
			l.Serial, l.NAA = id.Serial, id.NAA
			return l, nil
		}
	}
	return nil, api.Errorf(api.ErrConflict.For(api.ReasonNotServed), "repeat the command in a few seconds",
		"no portal offers %s now", v.Name)
}

// initiatorsOf returns those initiators of a host that an allowlist admits. The name may also be that of an initiator.
func initiatorsOf(st *catalog.State, name string, allowed []string) ([]string, error) {
	own := slices.Clone(st.Hosts[name].IQNs)
	if tune.IsInitiator(name) {
		own = []string{name}
	}

	own = slices.DeleteFunc(own, func(iqn string) bool { return len(allowed) > 0 && !slices.Contains(allowed, iqn) })
	if len(own) == 0 {
		return nil, api.Errorf(api.ErrNotFound.In("host"), "pmsapp lun list shows who may use it",
			"the export admits no host or initiator %.223q", name)
	}

	return own, nil
}

func exportAccess(e catalog.Export) access {
	return access{paths: PathsOf(e.Paths), lun: hostscript.LUN{Initiators: e.Initiators, CHAPUser: e.CHAPUser,
		LongSecret: len(e.CHAPSecret) > hostscript.MaxWindowsSecret}}
}

func hostAccess(h catalog.Host) access {
	return access{paths: PathsOf(h.Paths), lun: hostscript.LUN{Initiators: h.IQNs, CHAPUser: h.CHAPUser,
		MutualUser: h.MutualUser, LongSecret: max(len(h.CHAPSecret),
			len(h.MutualSecret)) > hostscript.MaxWindowsSecret}}
}

// volumeAccess returns the access of the export, or of the named host. Without a name, the hosts that the volume is
// mapped to must have the same settings. The parameter common is the target of mapped volumes.
func volumeAccess(st *catalog.State, v catalog.Volume, host, common string) (access, error) {
	if e, ok := st.Exports[v.ID]; ok {
		a := exportAccess(e)
		a.lun.Target, a.lun.Number, a.lun.ReadOnly = targets.TargetName(v.Name), e.LUN, e.ReadOnly
		a.lun.SeveralWriters = !e.ReadOnly && len(e.Initiators) != 1
		return a, nil
	}
	maps := st.Maps[v.ID]
	var all access
	var hosts, initiators []string
	for _, m := range maps {
		if host != "" && m.Host != host {
			continue
		}
		a := hostAccess(st.Hosts[m.Host])
		initiators, a.lun.Initiators = append(initiators, a.lun.Initiators...), nil
		a.lun.Target, a.lun.Number, a.lun.ReadOnly = common, m.LUN, m.ReadOnly
		a.lun.SeveralWriters = !m.ReadOnly && slices.ContainsFunc(maps, func(o catalog.Mapping) bool {
			return o.Host != m.Host && !o.ReadOnly
		})
		if hosts = append(hosts, m.Host); len(hosts) > 1 && !reflect.DeepEqual(a, all) {
			return access{}, api.Errorf(api.ErrInvalid.In("host"), "name one of them with --host",
				"%s have different settings for %s", humanize.Names(hosts), v.Name)
		}
		all = a
	}
	switch {
	case len(hosts) > 0:
		all.lun.Initiators = initiators
		return all, nil
	case host != "":
		return all, api.Errorf(api.ErrNotFound, fmt.Sprintf("pmsapp lun map %s %s first", v.Name, host),
			"%s is not mapped to %s", v.Name, host)
	}
	return all, api.Errorf(api.ErrConflict,
		fmt.Sprintf("pmsapp lun export %s --initiator IQN --address ADDRESS first", v.Name),
		"no host may use %s", v.Name)
}

func snapshotAccess(st *catalog.State, v catalog.Volume, x catalog.Snapshot, host string) (access, error) {
	if x.Export == nil || host != "" && x.Export.Host != "" && host != x.Export.Host {
		options := ""
		if host != "" {
			options = "--host " + host
		}
		hint := "pmsapp snapshot export " + humanize.Arguments(options, v.Name, x.Name)
		return access{}, api.Errorf(api.ErrConflict, hint+" first", "the host may not read snapshot %s of %s", x.Name,
			v.Name)
	}
	a := exportAccess(st.Exports[v.ID])
	if x.Export.Host != "" {
		a = hostAccess(st.Hosts[x.Export.Host])
	}
	a.lun.Target, a.lun.Number, a.lun.ReadOnly, a.lun.Snapshot = x.Export.Target, targets.DefaultLUN, true, true
	return a, nil
}
