package luns

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
)

// Export gives a volume an iSCSI target of its own, or changes that export. The catalog accepts the change only from
// the leader that serves the volume (invariant 17 in docs/dev/INVARIANTS.md).
func (b *Backend) Export(ctx context.Context, request string, w api.NewLUN) (api.LUN, error) {
	return b.changeExport(ctx, request, w.Volume, func(catalog.Export) (api.NewLUN, error) { return w, nil })
}

// changeExport carries out the request that the function ask derives from the present export, under the export's lock.
func (b *Backend) changeExport(ctx context.Context, request, volume string,
	ask func(old catalog.Export) (api.NewLUN, error)) (api.LUN, error) {
	end, err := b.lockExport(ctx, volume)
	if err != nil {
		return api.LUN{}, err
	}
	defer end()
	v, err := b.VolumeNamed(volume)
	if err != nil {
		return api.LUN{}, err
	}
	if v.Share {
		return api.LUN{}, api.Errorf(api.ErrConflict, "pmsapp share export "+v.Name, "%s is a share", v.Name)
	}
	if err := mayExportName(b.Cluster.State(), v); err != nil {
		return api.LUN{}, err
	}
	again, err := b.Requests.Applied(ctx, request)
	if err != nil {
		return api.LUN{}, err
	}
	seen := b.Cluster.State()
	old, exported := seen.Exports[v.ID]
	switch {
	case again && exported: // only the answer was lost; the export may have changed since
		return b.ShowLUN(seen, v, old), b.ApplyExports()
	case again:
		return api.LUN{}, errUndoneSince(v.Name + " was exported")
	}
	w, err := ask(old)
	if err != nil {
		return api.LUN{}, err
	}
	if requests.IsRestoring(ctx) {
		w = w.AsStored()
	}
	e, err := ChangedExport(seen, v.ID, w)
	if err != nil {
		return api.LUN{}, err
	}
	if exported && !sameExport(old, e) && !w.Change {
		return api.LUN{}, api.Errorf(api.ErrConflict, changeHint(v.Name, old, e),
			"%s is exported already, to others or with other credentials", v.Name)
	}
	if err := cmp.Or(b.MayNameHosts(ctx, v, e), MayAddWriters(ctx, seen, v, &e)); err != nil {
		return api.LUN{}, err
	}
	if err := b.setExport(ctx, request, seen, w, e); err != nil {
		return api.LUN{}, err
	}
	b.AwaitReachable(ctx, v.ID)
	st := b.Cluster.State()
	v, ok := st.Volumes[v.ID]
	if !ok {
		return api.LUN{}, api.Errorf(api.ErrConflict, "", "the volume was deleted meanwhile")
	}
	return b.ShowLUN(st, v, e), nil
}

// changeHint says how to change an export that exists. If the new export e names further hosts, it also says how to add
// these to the present ones: a change takes the volume from every host that it does not name.
func changeHint(volume string, old, e catalog.Export) string {
	hint := "use --change (API: \"change\": true) to replace what you name; hosts' sessions end, and they log in " +
		"again"
	if len(e.Hosts) > 0 && !old.AdmitsAnyName() {
		return fmt.Sprintf("%s. To add hosts to the others: pmsapp lun map %s %s", hint, volume,
			strings.Join(e.HostNames(), " "))
	}
	more := ""
	for _, name := range e.Initiators {
		if !old.AdmitsAnyName() && !slices.Contains(old.Initiators, name) {
			more += " --add-initiator " + name
		}
	}
	if more == "" {
		return hint
	}
	return fmt.Sprintf("%s, and hosts that you do not name lose the volume. To add the new host to the others: "+
		"pmsapp lun export %s%s", hint, volume, more)
}

// parseExport validates the paths, initiator names and CHAP credentials in a request for an export, and converts them
// to the catalog's form.
func parseExport(v ids.Volume, w api.NewLUN) (catalog.Export, error) {
	paths, err := settings.StoredPaths(w.Paths)
	e := catalog.Export{Volume: v, LUN: targets.DefaultLUN, CHAPUser: w.CHAPUser, CHAPSecret: []byte(w.CHAPSecret),
		Paths: paths}
	if err != nil {
		return e, err
	}
	for _, s := range w.Initiators {
		name, err := input.Initiator(s)
		if err != nil {
			return e, api.Errorf(api.ErrInvalid.In("initiators"), "", "initiators: %v", err)
		}
		e.Initiators = append(e.Initiators, name)
	}
	if (w.CHAPUser == "") != (w.CHAPSecret == "") || w.CHAPSecret != "" &&
		(len(w.CHAPSecret) < 12 || len(w.CHAPSecret) > 255) {
		return e, api.Errorf(api.ErrInvalid.In("chap_secret"), "",
			"CHAP needs a name and a secret of 12 to 255 characters")
	}
	if len(w.CHAPUser) > 255 {
		return e, api.Errorf(api.ErrInvalid.In("chap_user"), "", "chap_user: longer than 255 characters")
	}
	return e, nil
}

func sameExport(a, b catalog.Export) bool {
	return a.LUN == b.LUN && a.Paths == b.Paths && a.CHAPUser == b.CHAPUser &&
		bytes.Equal(a.CHAPSecret, b.CHAPSecret) && slices.Equal(a.Initiators, b.Initiators) &&
		a.From.Equal(b.From) && a.ReadOnly == b.ReadOnly && slices.Equal(a.Hosts, b.Hosts)
}

// errUndoneSince returns the error for a retried API call whose effect somebody has undone since the first attempt. The
// parameter did describes that effect, as in "vm1 was exported".
func errUndoneSince(did string) error {
	return api.Errorf(api.ErrConflict, "to do it again, repeat the command, or the call with a new Idempotency-Key",
		"%s by this call, and that has been undone since", did)
}

// onlyAdmitsMore tells whether everybody who may log in by the old export may do so by the new one, in the same way.
// Then no session has to end.
func onlyAdmitsMore(old, e catalog.Export) bool {
	for _, name := range old.Initiators {
		if !e.AdmitsAnyName() && !slices.Contains(e.Initiators, name) {
			return false
		}
	}
	for _, h := range old.Hosts {
		if !slices.Contains(e.Hosts, h) {
			return false
		}
	}
	opens := e.AdmitsAnyName() || !old.AdmitsAnyName()
	e.Initiators, e.Hosts = old.Initiators, old.Hosts
	return opens && sameExport(old, e)
}

// Unexport ends the hosts' sessions, and the commands that came through them, before the export ends (invariant 17 in
// docs/dev/INVARIANTS.md).
func (b *Backend) Unexport(ctx context.Context, request, name string) error {
	end, err := b.lockExport(ctx, name)
	if err != nil {
		return err
	}
	defer end()
	again, err := b.Requests.Applied(ctx, request)
	if err != nil {
		return err
	}
	if again { // the call is repeated, because its answer was lost
		return b.ApplyExports()
	}
	v, err := b.ServedVolumeNamed(ctx, name)
	if err != nil {
		return err
	}
	st := b.Cluster.State()
	if _, exported := st.Exports[v.ID]; !exported {
		return errNotExported(st, v)
	}
	if hint := lookup.WithdrawHint(st, v); hint != "" {
		return api.NotServed(hint, v.Name)
	}
	if err := MayFreeTarget(st, v); err != nil {
		return err
	}
	return b.revokeAccess(ctx, request, v.Name, hostSet{Volume: v.ID},
		catalog.RevokeAccess{RemoveExport: &catalog.RemoveExport{Epoch: st.Epoch, Volume: v.ID}})
}

// errNotExported returns the error for a volume without a target of its own. If hosts have the volume as a LUN, the
// error says how to take it from them.
func errNotExported(st *catalog.State, v catalog.Volume) error {
	maps := st.Maps[v.ID]
	if len(maps) == 0 {
		return api.Errorf(api.ErrNotFound, "pmsapp lun list shows what is", "%s is not exported", v.Name)
	}
	var hosts []string
	for _, m := range maps {
		hosts = append(hosts, m.Host)
	}
	return api.Errorf(api.ErrNotFound, fmt.Sprintf("pmsapp lun unmap %s %s takes it from that host", v.Name, hosts[0]),
		"%s is not exported by itself: it is a LUN of %s", v.Name, humanize.Names(hosts))
}

// EndLocalSessions ends the hosts' sessions with a volume, or a snapshot, on this node before its export changes. Hosts
// can log in again once the returned function undo is called.
func (b *Backend) EndLocalSessions(ctx context.Context, v catalog.Volume) (undo func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	if undo, err = b.Targets.Close(ctx, v.ID); err != nil {
		return nil, api.Errorf(api.ErrBusy, "repeat the command in a few seconds", "%s: %v", v.Name, err)
	}
	return undo, nil
}

// ShowLUN describes the export of a volume.
func (b *Backend) ShowLUN(st *catalog.State, v catalog.Volume, e catalog.Export) api.LUN {
	rules := st.ExportRules(e)
	l := api.LUN{Volume: v.Name, Target: targets.TargetName(v.Name), Number: e.LUN, CHAPUser: e.CHAPUser,
		Initiators: append([]string{}, catalog.InitiatorsOf(rules)...), Paths: PathsOf(e.Paths),
		Addresses: AddressesOf(catalog.SourcesOf(rules)), ReadOnly: e.ReadOnly, Portals: b.allPortals(st),
		HostPortals: b.portalsOfRules(st, rules), KnownHosts: hostsToPropose(st, v)}

	for _, rule := range rules {
		if rule.Host != "" {
			l.Hosts, l.HostLUNs = append(l.Hosts, rule.Host), append(l.HostLUNs, b.showExportHost(st, v, e, rule))
		} else if len(e.Hosts) > 0 {
			l.OtherInitiators, l.OtherAddresses = rule.Initiators, AddressesOf(rule.From)
		}
	}

	return l
}

func (b *Backend) showExportHost(st *catalog.State, v catalog.Volume, e catalog.Export, r catalog.LoginRule) api.Map {
	return api.Map{Volume: v.Name, Host: r.Host, LUN: e.LUN, ReadOnly: r.ReadOnly, CHAPUser: r.CHAP.User,
		Target: targets.TargetName(v.Name), Portals: b.allPortals(st), HostPortals: b.hostPortals(st, r.Paths)}
}

// portalsOfRules returns the portals that the initiators of any of some rules use.
func (b *Backend) portalsOfRules(st *catalog.State, rules []catalog.LoginRule) (all []string) {
	for _, rule := range rules {
		for _, portal := range b.hostPortals(st, rule.Paths) {
			if !slices.Contains(all, portal) {
				all = append(all, portal)
			}
		}
	}

	return all
}

// allPortals returns the portals of the cluster, the virtual one first. Programs rely on that order, and an older
// `pmsapp drill` needs the nodes' portals if it cannot reach the virtual one.
func (b *Backend) allPortals(st *catalog.State) []string {
	virtual := st.VirtualPortal(b.FileVirtual)
	if virtual == "" {
		return nodePortals(st)
	}
	return append([]string{virtual}, nodePortals(st)...)
}

// hostPortals returns the portals that discovery reports to a host with the given setting of paths.
func (b *Backend) hostPortals(st *catalog.State, paths string) []string {
	if virtual := st.VirtualPortal(b.FileVirtual); virtual != "" && targets.Paths(paths).PrefersVirtual() {
		return []string{virtual}
	}
	return nodePortals(st)
}

func nodePortals(st *catalog.State) (all []string) {
	for _, c := range st.NodesByName() {
		if !c.Witness && c.Portal != "" {
			all = append(all, c.Portal)
		}
	}
	return all
}

// reachableTimeout is how long a call waits until the leader serves a volume that a new host can reach only there.
const reachableTimeout = 5 * time.Second

// AwaitReachable is called when a volume has a new host. If the host uses only one address and the volume is delegated,
// the leader takes the volume back. AwaitReachable waits for that move, so that the host can use the volume as soon as
// the admin's call returns.
func (b *Backend) AwaitReachable(ctx context.Context, v ids.Volume) {
	st := b.Cluster.State()
	if _, is := b.RemoteServer(v); is && len(health.WithOnePath(st, v, st.VirtualPortal(b.FileVirtual) != "")) > 0 {
		b.AwaitServer(ctx, v, b.Cluster.Self(), reachableTimeout)
	}
}
