package luns

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/input"
)

// This file has what is special about exports that name hosts (docs/adr/export-hosts.md).

// hostsAfter returns the hosts that an export names after the call w.
func hostsAfter(st *catalog.State, w api.NewLUN, old catalog.Export) (hosts []catalog.ExportHost, err error) {
	names, err := hostNamesAfter(st, w, old)
	if err != nil {
		return nil, err
	}

	readOnly := grants.ReadOnlyHosts(old)
	if w.ReadOnlyHosts != nil {
		readOnly = *w.ReadOnlyHosts
		if i := slices.IndexFunc(readOnly, func(name string) bool { return !slices.Contains(names, name) }); i >= 0 {
			return nil, api.Errorf(api.ErrInvalid.In("read_only_hosts"), "name it among the hosts, too",
				"read_only_hosts: %.80q is no host of the export", readOnly[i])
		}
	}

	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if _, known := st.Hosts[name]; !known {
			return nil, api.Errorf(api.ErrNotFound.In("hosts"), "pmsapp host add makes one", "there is no host %.80q",
				name)
		}

		hosts = append(hosts, catalog.ExportHost{Name: name, ReadOnly: slices.Contains(readOnly, name)})
	}

	if len(hosts) == 0 {
		return nil, nil
	}

	return hosts, requests.MayWrite(st, catalog.ExportHostsSince, "an export that names hosts")
}

func hostNamesAfter(st *catalog.State, w api.NewLUN, old catalog.Export) ([]string, error) {
	switch {
	case w.Everybody && len(w.Hosts) > 0:
		return nil, api.Errorf(api.ErrInvalid.In("everybody"), "name one of them", "everybody takes the place of hosts")
	case w.NoHosts && (len(w.Hosts) > 0 || len(w.Initiators) == 0):
		return nil, api.Errorf(api.ErrInvalid.In("no_hosts"), "name initiators, and no hosts",
			"no_hosts needs initiators, and takes the place of hosts")
	case w.NoHosts:
		return nil, nil
	case len(w.Hosts) > 0:
		return w.Hosts, nil
	case w.Hosts != nil:
		return nil, api.Errorf(api.ErrInvalid.In("hosts"), "name at least one, or leave hosts out",
			"hosts: the list is empty")
	case w.Everybody || !w.Change && w.AddInitiators == nil:
		return nil, nil
	case w.Initiators == nil:
		return old.HostNames(), nil
	}

	return hostsListedIn(st, w.Initiators, old)
}

// hostsListedIn returns those hosts of an export whose initiators are in a list. A program that does not know hosts
// sends back the list that it has read, without the names that are to lose the volume.
func hostsListedIn(st *catalog.State, typed []string, e catalog.Export) (names []string, _ error) {
	isListed := map[string]bool{}
	for _, text := range typed {
		initiator, _ := input.Initiator(text) // parseExport reports a bad one.
		isListed[initiator] = true
	}

	for _, name := range e.HostNames() {
		own := st.Hosts[name].IQNs
		missing := slices.DeleteFunc(slices.Clone(own), func(initiator string) bool { return isListed[initiator] })

		switch len(missing) {
		case 0:
			names = append(names, name)
		case len(own):
		default:
			return nil, api.Errorf(api.ErrInvalid.In("initiators"), "pmsapp host set "+name+" --iqn changes the host",
				"initiators: the list has only a part of the host %s, and lacks %s", name, missing[0])
		}
	}

	return names, nil
}

// withHosts completes the export e, which the call w makes of the export old, with its hosts. It refuses CHAP or
// addresses that would hold for nobody, because the caller would rely on them.
func withHosts(st *catalog.State, w api.NewLUN, old, e catalog.Export) (_ catalog.Export, err error) {
	if e.Hosts, err = hostsAfter(st, w, old); err != nil {
		return e, err
	}

	if w.OnlyHosts && (len(e.Hosts) == 0 || len(w.Initiators)+len(w.AddInitiators) > 0) {
		return e, api.Errorf(api.ErrInvalid.In("only_hosts"), "name hosts, and no initiators",
			"only_hosts needs an export with hosts, and takes the place of initiators")
	}

	// A program that does not know hosts sends back the addresses that it has read, which include theirs.
	knowsNoHosts := len(old.Hosts) > 0 && len(w.Hosts) == 0 && w.Initiators != nil && !w.NoHosts
	if knowsNoHosts && old.HasOwnRule() == st.WithoutHostsInitiators(e).HasOwnRule() && !e.From.IsZero() &&
		isSameSources(e.From, catalog.SourcesOf(st.ExportRules(old))) {
		e.From = old.From
	}

	next := st.WithoutHostsInitiators(e)
	if w.OnlyHosts {
		next = e.OnlyHosts()
	}

	hasNewRule := e.CHAPUser != "" && w.CHAPSecret != "" || !e.From.IsZero() && !e.From.Equal(old.From)
	if !next.HasOwnRule() && hasNewRule {
		return e, api.Errorf(api.ErrInvalid.In("hosts"), "pmsapp host set "+e.Hosts[0].Name+" changes those of a host",
			"hosts log in by their own CHAP and addresses, and the export would admit no other initiator")
	}

	return next, nil
}

func isSameSources(a, b catalog.SourceAddresses) bool {
	return slices.Equal(slices.Sorted(slices.Values(AddressesOf(a))), slices.Sorted(slices.Values(AddressesOf(b))))
}

// hostsToPropose returns the hosts that the export of a volume could name in place of their initiators.
func hostsToPropose(st *catalog.State, v catalog.Volume) []string {
	isPlugins := api.OwnerOf(v.Name, v.Labels).System != ""
	if len(st.Hosts) == 0 || isPlugins || st.MayWrite(catalog.ExportHostsSince) != nil {
		return nil
	}

	return health.KnownHosts(st, v.ID)
}

// MayNameHosts refuses further hosts in the export of a plugin, which decides by itself who may log in.
func (b *Backend) MayNameHosts(ctx context.Context, v catalog.Volume, e catalog.Export) error {
	old := b.Cluster.State().Exports[v.ID]
	hasNewHost := slices.ContainsFunc(e.HostNames(), func(name string) bool { return !old.NamesHost(name) })
	isPlugins := api.CallerOf(ctx).IsPlugin() || api.OwnerOf(v.Name, v.Labels).System != ""
	if !hasNewHost || !isPlugins || requests.IsRestoring(ctx) {
		return nil
	}

	return api.Errorf(api.ErrConflict.In("hosts"), "name initiators and addresses instead",
		"%s is a plugin's volume, whose export cannot name hosts", v.Name)
}

// exportToHosts adds hosts to the export of a volume, or changes whether one of them may write.
func (b *Backend) exportToHosts(ctx context.Context, request string, v catalog.Volume, w api.NewMap,
	hosts []string) (api.Map, error) {
	lun, err := b.changeExport(ctx, request, v.ID.String(), func(old catalog.Export) (api.NewLUN, error) {
		readOnly := grants.ReadOnlyHosts(old)
		change := api.NewLUN{Volume: v.Name, Change: true, Hosts: slices.Concat(old.HostNames(), hosts),
			ReadOnlyHosts: &readOnly}

		switch {
		case old.AdmitsAnyName():
			return change, api.Errorf(api.ErrConflict, "pmsapp lun export "+v.Name+" --change --host "+hosts[0]+
				" takes it from all others", "%s is exported to any initiator name", v.Name)
		case w.LUN != nil && *w.LUN != old.LUN:
			return change, api.Errorf(api.ErrConflict.In("lun"), "leave the number out",
				"%s is exported as LUN %d of a target of its own", v.Name, old.LUN)
		case w.Change && !w.ReadOnly && old.ReadOnly:
			return change, api.Errorf(api.ErrConflict, "pmsapp lun export "+v.Name+" --change --writable ends that",
				"the export of %s is read-only for all hosts", v.Name)
		}

		for _, name := range hosts {
			if err := mayKeepOrChange(v, w, name, old.NamesHost(name), slices.Contains(readOnly, name)); err != nil {
				return change, err
			}

			readOnly = slices.DeleteFunc(readOnly, func(other string) bool { return other == name })
			if w.ReadOnly {
				readOnly = append(readOnly, name)
			}
		}

		return change, nil
	})
	if err != nil {
		return api.Map{}, err
	}

	i := slices.Index(lun.Hosts, hosts[0])
	if i < 0 {
		return api.Map{}, errUndoneSince(v.Name + " was exported to " + hosts[0])
	}

	return lun.HostLUNs[i], nil
}

// unexportFromHost takes a host out of the export of a volume. With the last one who may log in, the export ends.
func (b *Backend) unexportFromHost(ctx context.Context, request string, v catalog.Volume, host string) error {
	if e := b.Cluster.State().Exports[v.ID]; len(e.Hosts) == 1 && !e.HasOwnRule() {
		return b.Unexport(ctx, request, v.ID.String())
	}

	_, err := b.changeExport(ctx, request, v.ID.String(), func(old catalog.Export) (api.NewLUN, error) {
		others := slices.DeleteFunc(old.HostNames(), func(name string) bool { return name == host })
		if len(others)+len(old.Initiators) == 0 {
			return api.NewLUN{}, api.Errorf(api.ErrBusy, "repeat the command", "the export of %s has changed", v.Name)
		}

		if len(others) == 0 {
			others = nil // The list of initiators then takes the place of the hosts.
		}

		return api.NewLUN{Volume: v.Name, Change: true, Hosts: others, Initiators: old.Initiators}, nil
	})

	return err
}
