package luns

import (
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

// ChangedExport returns the export that a volume has after the call w. The export keeps its source addresses and its
// read-only flag unless the call sets them, so that a program which does not know these fields cannot widen access by
// accident.
func ChangedExport(st *catalog.State, v ids.Volume, w api.NewLUN) (e catalog.Export, err error) {
	old, exported := st.Exports[v]
	switch {
	case w.Initiators.Lost() && (!exported || len(old.Initiators) > 0):
		return e, api.Errorf(api.ErrInvalid.In("initiators"),
			"leave initiators out if every host in the network may use the volume", "initiators: the list is empty")
	case w.AddInitiators == nil:
	case w.Initiators != nil || len(w.AddInitiators) == 0:
		return e, api.Errorf(api.ErrInvalid.In("add_initiators"), "",
			"add_initiators needs at least one name, and takes the place of initiators")
	case !exported || len(old.Initiators) > 0:
		w.Initiators = slices.Clone(old.Initiators)
		for _, text := range w.AddInitiators {
			name, err := input.Initiator(text)
			if err != nil {
				return e, api.Errorf(api.ErrInvalid.In("add_initiators"), "", "add_initiators: %v", err)
			}

			if !slices.Contains(w.Initiators, name) {
				w.Initiators = append(w.Initiators, name)
			}
		}
	}
	if e, err = parseExport(v, keepSecret(w, old)); err != nil {
		return e, err
	}
	if e.ReadOnly = old.ReadOnly; w.ReadOnly != nil {
		e.ReadOnly = *w.ReadOnly
	}
	e.From, err = parseSources(st, w.Addresses, old.From)
	return e, err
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
	rest := e // the change, apart from the addresses
	rest.From = old.From
	switch {
	case exported && !onlyAdmitsMore(old, rest):
		if !e.From.Equal(old.From) {
			end, err := b.lockAddresses(ctx)
			if err != nil {
				return err
			}
			defer end()
		}
		return b.revokeAccess(ctx, request, name, hostSet{Volume: e.Volume}, catalog.RevokeAccess{SetExport: &change})
	case exported && !e.From.Equal(old.From):
		return b.changeSources(ctx, request, catalog.ChangeSources{Epoch: seen.Epoch, Export: &change})
	}
	if err := b.Requests.Propose(ctx, catalog.Command{Request: request, Body: change}); err != nil {
		return err
	}
	// Make the target available before the call returns, because the admin may point a host at it right afterwards. A
	// host that logs in too early is refused, and may never try again.
	return b.ApplyExports()
}

// mayChangeInUse returns an error if a host that is logged in would lose access or write permission, or would need
// other CHAP credentials, when the export old is replaced by e. It also returns an error if a node has not reported its
// sessions.
func mayChangeInUse(st *catalog.State, old, e catalog.Export, now api.Sessions) error {
	name, from := st.Volumes[e.Volume].Name, st.Allowed(e.From)
	if len(now.Silent) > 0 {
		return api.Errorf(api.ErrBusy, "repeat the command in a few seconds",
			"which hosts use %s at %s is not known", name, humanize.Names(now.Silent))
	}
	needsOtherSecret := e.CHAPUser != old.CHAPUser || string(e.CHAPSecret) != string(old.CHAPSecret)
	for _, s := range now.Sessions {
		if !strings.EqualFold(s.Target, targets.TargetName(name)) || targets.IsVerifier(s.Initiator) {
			continue
		}
		named := len(e.Initiators) == 0 || slices.Contains(e.Initiators, s.Initiator)
		if !named || !from.Has(s.Address()) || needsOtherSecret || e.ReadOnly && !old.ReadOnly {
			return api.Errorf(api.ErrConflict, "", "%s is in use by %.223s at %s, which would lose by the change", name,
				s.Initiator, s.Address())
		}
	}
	return nil
}
