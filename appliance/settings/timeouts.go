package settings

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/input"
)

// All timeouts of the cluster form a single setting, and so do all timeouts for one host. Some timeouts must be longer
// than others, so they are checked and set together. A value is a list such as "hold=20s hosts.noop_interval=17s".

// tunedHosts returns the hosts and the initiators that have timeouts of their own.
func tunedHosts(st *catalog.State) (names []string) {
	for _, t := range st.Tunables.Set {
		if t.Host != "" {
			names = append(names, t.Host)
		}
	}
	return slices.Compact(names)
}

func timeoutsOf(o Owner) string {
	var all []string
	for _, t := range o.State.Tunables.Of(o.Name) {
		all = append(all, t.Key+"="+config.FormatDuration(t.Value))
	}
	return strings.Join(all, " ")
}

func timeoutsLine(o Owner, value string) string {
	return commandLine("tune set", strings.Fields(value)...) + boolValue(o.Name != "", quotedFlag("host", o.Name), "")
}

func setTimeouts(ctx context.Context, c Change) (catalog.Body, error) {
	asked := api.SetTunables{Host: c.Name, Set: map[string]string{}}
	// MayTune is given the initiator name, which it accepts even if the host has not been added yet.
	if iqns := c.State.Hosts[c.Name].IQNs; len(iqns) > 0 {
		asked.Host = iqns[0]
	}
	change := catalog.SetTunables{By: api.Who(ctx)}
	for word := range strings.FieldsSeq(c.Value) {
		key, text, _ := strings.Cut(word, "=")
		value, err := input.Duration(text)
		if err != nil || !slices.ContainsFunc(config.Tunable(), func(t config.Timeout) bool { return t.Key == key }) {
			return nil, api.Errorf(api.ErrInvalid, "", "%.80q is no timeout that can be set here", word)
		}
		asked.Set[key] = text
		change.Set = append(change.Set, catalog.Tunable{Host: c.Name, Key: key, Value: value})
	}
	did := c.Value + boolValue(c.Name != "", ", all towards "+c.Name, "")
	change.EventText = event.Event{Kind: event.TimeoutsChanged, Args: event.Args{By: change.By, Did: did}}.Text()
	return change, c.Checks.MayTune(ctx, asked)
}

// setProfile records only the name of the hosts' profile, such as proxmox. It changes no timeout: the timeouts that a
// profile has set are a separate setting.
func setProfile(ctx context.Context, c Change) (catalog.Body, error) {
	return catalog.SetTunables{Profile: c.Value, By: api.Who(ctx)},
		c.Checks.MayTune(ctx, api.SetTunables{Profile: c.Value})
}
