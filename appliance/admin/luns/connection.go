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
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// access is how one host, or the other initiators of an export, reach a LUN. Its portals still have to be looked up.
type access struct {
	host  string // empty for an export's own rule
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

		a.lun.IsCopy, a.lun.Replaced = originOf(st, v)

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

func ruleAccess(rule catalog.LoginRule, target string, number uint16) access {
	return access{host: rule.Host, paths: PathsOf(rule.Paths), lun: hostscript.LUN{Target: target, Number: number,
		Initiators: rule.Initiators, CHAPUser: rule.CHAP.User, MutualUser: rule.Mutual.User, ReadOnly: rule.ReadOnly,
		LongSecret: max(len(rule.CHAP.Secret), len(rule.Mutual.Secret)) > hostscript.MaxWindowsSecret}}
}

// volumeAccesses returns the access of each host of a volume, and then that of its export's own rule. The parameter
// common is the target of mapped volumes.
func volumeAccesses(st *catalog.State, v catalog.Volume, common string) (all []access) {
	granted := grants.VolumeOf(st, v.ID)

	for _, rule := range granted.LoginRules(st) {
		if m, isMapped := granted.MapTo(rule.Host); isMapped {
			all = append(all, ruleAccess(rule, common, m.LUN))
		} else {
			all = append(all, ruleAccess(rule, targets.TargetName(v.Name), granted.Export.LUN))
		}
	}

	for i, a := range all {
		isOtherWriter := func(o access) bool { return o.host != a.host && !o.lun.ReadOnly }
		isForSeveral := a.host == "" && len(a.lun.Initiators) != 1
		all[i].lun.SeveralWriters = !a.lun.ReadOnly && (isForSeveral || slices.ContainsFunc(all, isOtherWriter))
		all[i].lun.SoleInitiator = soleInitiator(all)
	}

	return all
}

// soleInitiator returns the only initiator that the accesses admit, or else "".
func soleInitiator(all []access) string {
	if len(all) != 1 || len(all[0].lun.Initiators) != 1 {
		return ""
	}

	return all[0].lun.Initiators[0]
}

// volumeAccess returns the access of the named host or initiator.
func volumeAccess(st *catalog.State, v catalog.Volume, host, common string) (access, error) {
	all := volumeAccesses(st, v, common)
	if len(all) == 0 && host == "" {
		return access{}, api.Errorf(api.ErrConflict,
			fmt.Sprintf("pmsapp lun map %s HOST first", v.Name), "no host may use %s",
			v.Name)
	}

	return accessOfHost(all, v, host)
}

// accessOfHost chooses the access of a host, or else that of an export's own rule. Without a name, all must have the
// same settings.
func accessOfHost(all []access, v catalog.Volume, host string) (access, error) {
	if host != "" {
		i := slices.IndexFunc(all, func(a access) bool { return a.host == host || a.host == "" })
		if i < 0 {
			return access{}, api.Errorf(api.ErrNotFound, fmt.Sprintf("pmsapp lun map %s %s first", v.Name, host),
				"%s is not mapped to %s", v.Name, host)
		}
		return all[i], nil
	}

	var shared access
	var hosts, initiators []string
	for i, a := range all {
		hosts, initiators = append(hosts, cmp.Or(a.host, "other initiators")), append(initiators, a.lun.Initiators...)
		a.host, a.lun.Initiators = "", nil
		if i > 0 && !reflect.DeepEqual(a, shared) {
			return access{}, api.Errorf(api.ErrInvalid.In("host"), "name one of them with --host",
				"%s have different settings for %s", humanize.Names(hosts), v.Name)
		}
		shared = a
	}
	shared.lun.Initiators = initiators

	return shared, nil
}

func snapshotAccesses(st *catalog.State, x catalog.Snapshot) (all []access) {
	for _, rule := range st.SnapshotRules(x) {
		a := ruleAccess(rule, x.Export.Target, targets.DefaultLUN)
		a.host, a.lun.Snapshot = cmp.Or(a.host, x.Export.Host), true
		all = append(all, a)
	}

	return all
}

func snapshotAccess(st *catalog.State, v catalog.Volume, x catalog.Snapshot, host string) (access, error) {
	if !st.IsReadable(x) || host != "" && x.Export.Host != "" && host != x.Export.Host {
		options := ""
		if host != "" {
			options = "--host " + host
		}
		hint := "pmsapp snapshot export " + humanize.Arguments(options, v.Name, x.Name)
		return access{}, api.Errorf(api.ErrConflict, hint+" first", "the host may not read snapshot %s of %s", x.Name,
			v.Name)
	}
	return accessOfHost(snapshotAccesses(st, x), v, host)
}
