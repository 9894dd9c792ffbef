package luns

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
)

// ChangedExport returns the export that a volume has after the call w. What a change does not name stays, and an export
// is opened to every machine only if the call says so (docs/adr/absent-fields.md).
func ChangedExport(st *catalog.State, v ids.Volume, w api.NewLUN) (e catalog.Export, err error) {
	old, exported := st.Exports[v]
	asked := w

	if w.Initiators, err = initiatorsAfter(w, old, exported); err != nil {
		return e, err
	}

	if w.NoCHAP && w.CHAPUser+w.CHAPSecret != "" {
		return e, api.Errorf(api.ErrInvalid.In("no_chap"), "name one of them", "no_chap contradicts chap_user")
	}

	if w.Change {
		w = keepCHAPAndPaths(w, old)
	}

	if e, err = parseExport(v, w); err != nil {
		return e, err
	}

	if e.ReadOnly = old.ReadOnly; w.ReadOnly != nil {
		e.ReadOnly = *w.ReadOnly
	}

	if e.From, err = parseSources(st, w.Addresses, old.From); err != nil {
		return e, err
	}

	if e, err = withHosts(st, asked, old, e); err != nil {
		return e, err
	}

	// Without a change, an existing export stays as it is anyway.
	opens := isOpenToAll(e) && (!exported || w.Change && !isOpenToAll(old))
	if opens && !w.Everybody && !slices.Contains(w.Addresses, api.AnyAddress) {
		return e, api.Errorf(api.ErrInvalid.In("initiators"), "name the hosts with --host, or with --initiator and "+
			"--address (API: hosts, initiators, addresses); if every machine may read and overwrite the volume, say "+
			"--everybody (API: \"everybody\": true)", "the export of %s would name no host", w.Volume)
	}

	return e, nil
}

func isOpenToAll(e catalog.Export) bool {
	return e.AdmitsAnyName() && e.CHAPUser == "" && e.From.IsZero()
}

// initiatorsAfter returns the names that an export lists after the call w.
func initiatorsAfter(w api.NewLUN, old catalog.Export, exported bool) ([]string, error) {
	admitsAny := exported && old.AdmitsAnyName()

	switch {
	case w.Everybody && len(w.Initiators)+len(w.AddInitiators) > 0:
		return nil, api.Errorf(api.ErrInvalid.In("everybody"), "name one of them",
			"everybody takes the place of initiators")
	case w.Everybody:
		return nil, nil
	case w.Initiators.Lost() && !admitsAny:
		return nil, api.Errorf(api.ErrInvalid.In("initiators"), "name at least one, or leave initiators out",
			"initiators: the list is empty")
	case w.AddInitiators == nil && w.Initiators == nil && w.Change:
		return old.Initiators, nil
	case w.AddInitiators == nil:
		return w.Initiators, nil
	case w.Initiators != nil || len(w.AddInitiators) == 0:
		return nil, api.Errorf(api.ErrInvalid.In("add_initiators"), "",
			"add_initiators needs at least one name, and takes the place of initiators")
	case admitsAny:
		return nil, nil
	}

	all := slices.Clone(old.Initiators)
	for _, text := range w.AddInitiators {
		name, err := input.Initiator(text)
		if err != nil {
			return nil, api.Errorf(api.ErrInvalid.In("add_initiators"), "", "add_initiators: %v", err)
		}

		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}

	return all, nil
}

// keepCHAPAndPaths completes a change with what it does not name. Another CHAP user needs its own secret.
func keepCHAPAndPaths(w api.NewLUN, old catalog.Export) api.NewLUN {
	w.Paths = cmp.Or(w.Paths, old.Paths)
	if w.NoCHAP {
		return w
	}

	w.CHAPUser = cmp.Or(w.CHAPUser, old.CHAPUser)
	if w.CHAPUser == old.CHAPUser {
		w.CHAPSecret = cmp.Or(w.CHAPSecret, string(old.CHAPSecret))
	}

	return w
}

// setExport commits the export e, which the call w asks for. The parameter seen is the state of the catalog from which
// the caller has derived e. Hosts that lose access can write nothing afterwards (invariant 17).
func (b *Backend) setExport(ctx context.Context, request string, seen *catalog.State, w api.NewLUN,
	e catalog.Export) error {
	old, exported := seen.Exports[e.Volume]
	name, change := seen.Volumes[e.Volume].Name, catalog.SetExport{Epoch: seen.Epoch, Export: e}
	if exported && w.UnlessInUse {
		if err := mayChangeInUse(seen, old, e, b.ClusterSessions(ctx, seen, 2*time.Second)); err != nil {
			return err
		}
	}
	hasNewAddresses, hasNewHosts := !e.From.Equal(old.From), !slices.Equal(e.Hosts, old.Hosts)
	endsSessions := exported && EndsSessions(old, e)
	if exported && hasNewAddresses && !endsSessions {
		return b.changeSources(ctx, request, catalog.ChangeSources{Epoch: seen.Epoch, Export: &change})
	}
	if exported && (hasNewAddresses || hasNewHosts) { // A lockout of addresses that is under way would miss them.
		end, err := b.lockAddresses(ctx)
		if err != nil {
			return err
		}
		defer end()
	}
	if endsSessions {
		return b.revokeAccess(ctx, request, name, hostSet{Volume: e.Volume}, catalog.RevokeAccess{SetExport: &change})
	}
	if err := b.Requests.Propose(ctx, catalog.Command{Request: request, Body: change}); err != nil {
		return err
	}
	// Make the target available before the call returns, because the admin may point a host at it right afterwards. A
	// host that logs in too early is refused, and may never try again.
	return b.ApplyExports()
}

// EndsSessions tells whether all sessions with an export end when it changes from old to e.
func EndsSessions(old, e catalog.Export) bool {
	rest := e // the change, apart from the addresses
	rest.From = old.From

	return !onlyAdmitsMore(old, rest) || (!e.From.Equal(old.From) && !slices.Equal(e.Hosts, old.Hosts))
}

// mayChangeInUse returns an error if a host that is logged in would lose access or write permission, or would need
// other CHAP credentials, when the export old is replaced by e. It also returns an error if a node has not reported its
// sessions.
func mayChangeInUse(st *catalog.State, old, e catalog.Export, now api.Sessions) error {
	name := st.Volumes[e.Volume].Name
	if len(now.Silent) > 0 {
		// This is no ErrBusy, because the plugins go on without the change, and must not wait for it.
		return api.Errorf(api.ErrConflict.For(api.ReasonInProgress), "repeat the command when all nodes answer",
			"which hosts use %s at %s is not known", name, humanize.Names(now.Silent))
	}
	for _, s := range now.Sessions {
		if !strings.EqualFold(s.Target, targets.TargetName(name)) || targets.IsVerifier(s.Initiator) {
			continue
		}
		was, _ := catalog.RuleFor(st.ExportRules(old), st.HostOf(s.Initiator))
		is, hasRule := catalog.RuleFor(st.ExportRules(e), st.HostOf(s.Initiator))
		named := hasRule && (len(is.Initiators) == 0 || slices.Contains(is.Initiators, s.Initiator))
		needsOtherSecret := is.CHAP.User != was.CHAP.User || string(is.CHAP.Secret) != string(was.CHAP.Secret)
		if !named || !st.Allowed(is.From).Has(s.Address()) || needsOtherSecret || is.ReadOnly && !was.ReadOnly {
			return api.Errorf(api.ErrConflict, "", "%s is in use by %.223s at %s, which would lose by the change", name,
				s.Initiator, s.Address())
		}
	}
	return nil
}
