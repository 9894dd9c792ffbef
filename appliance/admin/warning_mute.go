package admin

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

func (b *Backend) registerWarningMute(r *subject.Registry) {
	r.AddCalls(api.Bind(api.MuteWarningEndpoint, b.MuteWarning))
}

// MuteWarning puts the present warnings of one kind about one subject aside, or ends that.
func (b *Backend) MuteWarning(ctx context.Context, request, kind string, m api.Mute) (api.Muted, error) {
	if m.End != (m.Seconds == 0) || m.Seconds < 0 || m.Seconds > int64(catalog.MaxMute/time.Second) {
		return api.Muted{}, api.Errorf(api.ErrInvalid.In("seconds"), "say for how long, or end the mute",
			"seconds: a mute lasts from a second to 30 days")
	}
	if err := requests.MayWrite(b.Cluster.State(), catalog.MutesSince, "muting a warning"); err != nil {
		return api.Muted{}, err
	}

	found, err := warningsToMute(b.Health(ctx).Warnings, warning.Kind(kind), m)
	if err != nil {
		return api.Muted{}, err
	}

	now, first := time.Now().UTC(), found[0]
	out := api.Muted{Subject: first.Alert().Subject}
	if !m.End {
		out.Until = now.Add(time.Duration(m.Seconds) * time.Second)
	}

	mutes := map[string]catalog.Mute{}
	for _, w := range found {
		mutes[w.MuteKey()] = catalog.Mute{Severity: max(w.Severity, mutes[w.MuteKey()].Severity), Until: out.Until}
	}

	commands := catalog.Batch{catalog.SetMutes{Mutes: mutes}}
	if !m.End {
		harms := requests.HarmIf(first.Kind.IsAboutBackups(), api.ReducesProtection,
			"monitoring would no longer fail for this: "+first.Text)
		if err := api.RefuseHarms(ctx, harms...); err != nil {
			return api.Muted{}, err
		}

		args := event.Args{By: api.Who(ctx), Name: kind, Until: out.Until, Why: first.Text}
		entry := events.Entry(event.Event{Kind: event.WarningMuted, Args: args}, now)
		commands = append(commands, catalog.AddEvents{Events: []catalog.Event{entry}})
	}

	return out, b.Requests.Propose(ctx, catalog.Command{Request: request, Time: now, Body: commands})
}

// warningsToMute returns the warnings that a call names. There is at least one, and all have the same subject.
func warningsToMute(all []warning.Warning, kind warning.Kind, m api.Mute) (found []warning.Warning, _ error) {
	var subjects []string

	for _, w := range all {
		s := w.Subject
		isOnNode := m.Node == "" || m.Node == s.Node || s == warning.Node(m.Node)
		if w.Kind != kind || !isOnNode || (m.Name != "" && m.Name != s.Name) {
			continue
		}

		if !slices.ContainsFunc(found, func(other warning.Warning) bool { return other.Subject == s }) {
			subjects = append(subjects, s.String())
		}
		found = append(found, w)
	}

	switch {
	case !kind.MayBeMuted() || slices.ContainsFunc(found, func(w warning.Warning) bool { return w.HasStoppedIO }):
		return nil, api.Errorf(api.ErrConflict, "remove its cause", "the warning %s is too serious to be muted", kind)
	case len(found) == 0:
		return nil, api.Errorf(api.ErrNotFound, "pmsapp status --json has the kinds and subjects of the warnings",
			"there is no such warning %.40q now", string(kind))
	case len(subjects) > 1:
		return nil, api.Errorf(api.ErrInvalid.In("name"), "name one with --name and --node",
			"name: the warning %s is about %s", kind, humanize.Names(subjects))
	}

	return found, nil
}
