package standby

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// rehearsal collects the commands of one batch, and tries each on the state that the earlier ones lead to. So one
// export that the catalog refuses does not keep all volumes from being served.
type rehearsal struct {
	st       *catalog.State
	commands catalog.Batch
	refused  []string // notes for the admin
}

// require adds commands without which the batch must not be committed.
func (r *rehearsal) require(commands ...catalog.Body) error {
	then, err := r.st.After(time.Now(), commands...)
	if err == nil {
		r.st, r.commands = then, append(r.commands, commands...)
	}

	return err
}

// grant adds a command that only admits somebody, unless the catalog refuses it.
func (r *rehearsal) grant(what string, command catalog.Body) {
	if err := r.require(command); err != nil {
		r.refused = append(r.refused, fmt.Sprintf("Not added: %s: %v.", what, err))
	}
}

// replaceHosts changes the hosts and address groups that exist. No active volume uses them.
func (r *rehearsal) replaceHosts(merged grants.Site) error {
	replace := catalog.ReplaceHosts{Groups: map[string][]catalog.GroupMember{}}

	for name, members := range r.st.AddressGroups {
		if !slices.EqualFunc(members, merged.Groups[name], catalog.GroupMember.Equal) {
			replace.Groups[name] = merged.Groups[name]
		}
	}

	for _, name := range slices.Sorted(maps.Keys(r.st.Hosts)) {
		if !reflect.DeepEqual(r.st.Hosts[name], merged.Hosts[name]) {
			replace.Hosts = append(replace.Hosts, merged.Hosts[name])
		}
	}

	if len(replace.Hosts)+len(replace.Groups) == 0 {
		return nil
	}

	return r.require(replace)
}

// addHosts adds the hosts and address groups that are new.
func (r *rehearsal) addHosts(merged grants.Site) {
	existing := r.st

	for _, name := range slices.Sorted(maps.Keys(merged.Groups)) {
		if existing.AddressGroups[name] != nil {
			continue
		}

		for _, m := range merged.Groups[name] {
			r.grant("address-group "+name, catalog.ChangeSources{Epoch: r.st.Epoch,
				Member: &catalog.SetGroupMember{Group: name, Member: m}})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(merged.Hosts)) {
		if _, exists := existing.Hosts[name]; !exists {
			r.grant("host "+name, catalog.PutHost{Host: merged.Hosts[name]})
		}
	}
}

// revoke removes what is not to stay as it is. If its replacement is refused, nobody is admitted.
func (r *rehearsal) revoke(id ids.Volume, wanted grants.Volume) error {
	here, epoch := grants.VolumeOf(r.st, id), r.st.Epoch
	var commands []catalog.Body

	if here.Export != nil && !reflect.DeepEqual(here.Export, wanted.Export) {
		commands = append(commands, catalog.RemoveExport{Epoch: epoch, Volume: id})
	}
	if len(here.Rules) > 0 && !slices.Equal(here.Rules, wanted.Rules) {
		commands = append(commands, catalog.UnexportShare{Epoch: epoch, Volume: id})
	}
	for _, m := range here.Maps {
		if !slices.Contains(wanted.Maps, m) {
			commands = append(commands, catalog.UnmapLUN{Epoch: epoch, Volume: id, Host: m.Host})
		}
	}

	return r.require(commands...)
}

// export adds what an active volume lacks of the wanted access.
func (r *rehearsal) export(id ids.Volume, wanted grants.Volume) {
	here, epoch, name := grants.VolumeOf(r.st, id), r.st.Epoch, r.st.Volumes[id].Name

	if wanted.Export != nil && here.Export == nil {
		r.grant("export "+name, catalog.SetExport{Epoch: epoch, Export: *wanted.Export})
	}
	if len(wanted.Rules) > 0 && len(here.Rules) == 0 {
		r.grant("share-rule "+name, catalog.ExportShare{Epoch: epoch,
			Export: catalog.ShareExport{Volume: id, Rules: wanted.Rules}})
	}

	for _, m := range wanted.Maps {
		if slices.Contains(here.Maps, m) {
			continue
		}

		if !r.st.LUNsOf(m.Host, id).IsSafe(m.LUN) {
			m.LUN = r.st.ChooseLUN(m.Host, id)
		}
		r.grant("map "+name+" to "+m.Host, catalog.MapLUN{Epoch: epoch, Volume: id, Map: m})
	}
}
