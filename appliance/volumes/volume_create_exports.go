package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/volumes/reexport"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// One call creates a volume with everything that its hosts need. It commits several catalog commands, whose request ids
// are derived from the id of the call. So a call that is retried after an interruption finds the steps that are already
// done, and resumes after them.

// exportCommandsOf returns the CLI commands that would give a new volume to the hosts that its request names.
func exportCommandsOf(w api.NewVolume) string {
	var maps []api.NewMap
	for _, h := range w.Hosts {
		maps = append(maps, api.NewMap{Host: h})
	}
	return exportCommands(w.Name, w.Export, maps)
}

// errCreatedButNotExported adds to an error that the volume was created all the same. The parameter next contains the
// CLI commands that export the volume to its hosts, or is empty.
func errCreatedButNotExported(volume, next string, err error) error {
	const text = "volume %s was created, but giving it to the hosts failed: "
	var explained *api.Error
	switch {
	case !errors.As(err, &explained) && next == "":
		return fmt.Errorf(text+"%w", volume, err)
	case explained == nil:
		return fmt.Errorf(text+"%w; then %s gives it to them", volume, err, next)
	case next == "":
		return api.Errorf(explained, explained.Hint, text+"%s", volume, explained.Message)
	}
	hint := "then " + next + " gives it to them"
	if explained.Hint != "" {
		hint = explained.Hint + "; " + hint
	}
	return api.Errorf(explained, hint, text+"%s", volume, explained.Message)
}

// exportCommands returns the CLI commands that would create the export e and the given LUN mappings for a volume.
func exportCommands(volume string, e *api.NewExport, maps []api.NewMap) string {
	var all []string
	if e != nil {
		command := "pmsapp lun export " + volume + reexport.HostFlags(e.Hosts, api.HostNames(e.ReadOnlyHosts))
		for _, name := range e.Initiators {
			command += " --initiator " + humanize.Word(name)
		}
		if e.Everybody {
			command += " --everybody"
		}
		if e.CHAPUser != "" {
			command += " --chap-user " + humanize.Word(e.CHAPUser)
		}
		if e.Paths != "" {
			command += " --paths " + e.Paths
		}
		all = append(all, command+reexport.AccessFlags(e.Addresses, e.ReadOnly != nil && *e.ReadOnly))
	}
	for _, m := range maps {
		all = append(all, fmt.Sprintf("pmsapp lun map %s %s", volume, m.Host))
	}
	return strings.Join(all, ", then ")
}

// checkSettingsAndExports checks the settings, and the export or the hosts, that the new volume v is to have.
func (b *Backend) checkSettingsAndExports(ctx context.Context, v catalog.Volume, w api.NewVolume,
	values settings.Values) error {
	st := b.Cluster.State()
	if err := b.Settings.Check(ctx, settings.OwnerOf(st, v), values); err != nil {
		return err
	}
	v.Use = catalog.UseMode(values["use"])
	if w.Export != nil {
		if len(w.Hosts) > 0 {
			return api.Errorf(api.ErrInvalid, "name one of them", "a volume is exported by itself, or a LUN of hosts")
		}
		e, err := b.LUNs.ChangedExport(st, ids.Volume{}, w.Export.LUN(w.Name))
		if err != nil {
			return err
		}
		return cmp.Or(b.LUNs.MayNameHosts(ctx, v, e), b.LUNs.MayAddWriters(ctx, st, v, &e),
			api.RefuseHarms(ctx, b.LUNs.HarmsOfNewExport(ctx, w.Name, e)...))
	}
	for _, h := range w.Hosts {
		if err := b.LUNs.MayMap(st, v, api.NewMap{Host: h}); err != nil {
			return err
		}
	}
	return b.LUNs.MayAddWriters(ctx, st, v, nil, w.Hosts...)
}

// applyExports exports the new volume with this id, or maps it to its hosts.
func (b *Backend) applyExports(ctx context.Context, request, id string, w api.NewVolume) error {
	if w.Export != nil {
		if _, err := b.LUNs.Export(ctx, step(request, "export"), w.Export.LUN(id)); err != nil {
			return err
		}
	}
	for i, h := range w.Hosts {
		m := api.NewMap{Volume: id, Host: h}
		if _, err := b.LUNs.MapLUNSameNumber(ctx, step(request, "map "+h), m, w.Hosts[i+1:]); err != nil {
			return err
		}
	}
	return nil
}

// ExportImported gives a volume whose import is complete to the hosts that w names, and describes it.
func (b *Backend) ExportImported(ctx context.Context, request string, id ids.Volume, w api.NewVolume) (api.Volume,
	error) {
	if err := b.applyExports(ctx, request, id.String(), w); err != nil {
		return api.Volume{}, errCreatedButNotExported(w.Name, exportCommandsOf(w), err)
	}

	return b.Volume(ctx, id.String())
}
