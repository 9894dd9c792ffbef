package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file plans the restore of the settings in the table of package settings. For each value of the old site, one of
// three things holds: the cluster has the value already, a step sets it, or a note tells the admin about it. A step
// overwrites only a default value.

// settingTarget is a volume, a host or the cluster, as it is or as it will be when its own step is done.
type settingTarget struct {
	settings.Owner
	isComing bool // its step is planned, so the catalog does not have it yet
	// skipReason is why the target gets no settings. It is empty if the target may get them.
	skipReason string
}

// settingStep describes a step of the plan that sets one setting to its old value.
type settingStep struct {
	row    settings.Row
	name   string     // of the owner
	volume ids.Volume // if that is a volume
	value  string
}

// changedSince is the reason why settings are not restored into the same cluster that made the backup run. If such a
// setting has its default now, an admin must have reset it since the run.
const changedSince = "an admin has changed it in this cluster since the run"

// skipReasonForOwnRun returns changedSince if this cluster made the backup run, and the setting's owner (such as a
// volume or a host) has existed here ever since (hasHad).
func (p *planner) skipReasonForOwnRun(hasHad bool) string {
	return reasonIf(hasHad && p.Site.Cluster == p.st.Cluster && !p.st.Cluster.IsZero(), changedSince)
}

// planVolumeSettings plans the settings of the volume v. The parameter old is its id in the old site, and s is the step
// that restores the volume itself.
func (p *planner) planVolumeSettings(v Volume, old ids.Volume, s api.SiteStep) {
	record, exists := p.st.Volumes[v.ID]
	switch {
	case s.State == api.StepSkipped || s.State == api.StepFailed:
		return // its step says that nothing of it is restored
	case !exists:
		record = p.Fit(v).record()
		record.Share, record.Restoring = s.Kind == "share", &catalog.RestoreState{}
	}
	t := settingTarget{settings.OwnerOf(p.st, record), !exists, p.skipReasonForOwnRun(v.ID == old &&
		record.Restoring == nil)}
	p.planValues(t, v.values(p.st))
}

// planValues plans the settings of a volume, in the order of the table in package settings.
func (p *planner) planValues(t settingTarget, values settings.Values) {
	for _, row := range settings.Rows(settings.OfVolume) {
		if value, had := values[row.Name]; had {
			p.planSetting(t, row, value)
			delete(values, row.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		p.noteUnknown(Setting{Name: name, Of: t.Name, Value: values[name]})
	}
}

// planSiteSettings plans the settings of the hosts and of the cluster, in the order of the table in package settings.
func (p *planner) planSiteSettings() {
	byRow, seen := map[string][]Setting{}, map[Setting]bool{}
	for _, x := range p.Site.Settings {
		row, known := settings.Named(x.Name)
		switch key := (Setting{Name: x.Name, Of: x.Of}); {
		case !known || row.Scope == settings.OfVolume || (row.Names == nil) != (x.Of == ""):
			p.noteUnknown(x)
		case !seen[key]:
			seen[key], byRow[x.Name] = true, append(byRow[x.Name], x)
		}
	}
	if byRow[settings.NFSPort] == nil && p.lacksNFS() {
		p.note("No client can mount the shares until you switch NFS on: pmsapp share enable")
	}
	for _, row := range settings.Table() {
		for _, x := range byRow[row.Name] {
			t := settingTarget{State: p.st, Name: x.Of, skipReason: p.skipReasonForOwnRun(true)}
			if row.Scope == settings.OfHost {
				t = p.hostTarget(x.Of)
			}
			if row.Restore != settings.AtCreation || !t.isComing && !p.refusedHosts[x.Of] {
				p.planSetting(t, row, x.Value)
			}
		}
	}
}

// lacksNFS reports whether the plan exports shares to NFS clients, although no node of this cluster listens for NFS.
// The restore does not enable NFS by itself, because it would have to guess: a backup run does not record whether the
// old nodes' configuration files enabled NFS, nor at which addresses.
func (p *planner) lacksNFS() bool {
	listens := slices.ContainsFunc(p.st.NodesByName(), func(n catalog.Node) bool { return n.NFS != "" })
	return !listens && p.st.Listening.NFS == 0 &&
		slices.ContainsFunc(p.steps, func(s step) bool { return s.Kind == "share-rule" && s.State != api.StepSkipped })
}

// hostTarget returns the settingTarget for a name. The name is that of a host, or of an initiator that has timeouts of
// its own.
func (p *planner) hostTarget(name string) settingTarget {
	key := step{Kind: "host", Name: truncateName(name)}.key()
	_, isAdded := p.tried[key]
	isAdded = isAdded || p.Record.Owes(stepID(key))

	t := settingTarget{State: p.st, Name: name, skipReason: p.skipReasonForOwnRun(!isAdded)}
	i := slices.IndexFunc(p.Site.Hosts, func(h api.NewHost) bool { return h.Name == name })
	switch _, exists := p.st.Hosts[name]; {
	case p.refusedHosts[name]:
		t.skipReason = "its host is not restored"
	case !exists && i >= 0:
		then := *p.st
		then.Hosts = map[string]catalog.Host{name: {Name: name, IQNs: p.Site.Hosts[i].IQNs}}
		t.State, t.isComing, t.skipReason = &then, true, ""
	}
	return t
}

// planSetting plans the restore of one setting. Unless the target has the value already, it adds a step that sets the
// value, or a note that says why it is not restored.
func (p *planner) planSetting(t settingTarget, row settings.Row, value string) {
	name := strings.TrimPrefix(settingTitle(row, t.Name), "the ")
	holds, obstacle := row.HasValue(t.Owner, value), ""
	switch {
	case holds && row.Restore != settings.ByCommand:
		return
	case holds:
		p.addStep("setting", name, api.StepDone, printable(truncateName(value)), nil)
		p.noteWeakerProtection(t, row)
		return
	case row.Restore == settings.LeftOut:
		obstacle = row.Why
	case row.Restore == settings.AtCreation && (t.isComing || t.Volume.Restoring != nil):
		obstacle = cmp.Or(t.skipReason, row.Why, "the volume was created without it")
	case row.Restore == settings.AtCreation || row.IsSet(t.Owner):
		obstacle = cmp.Or(t.skipReason, describeOtherValue(row, t.Owner))
	default:
		obstacle = t.skipReason
	}
	if obstacle == "" {
		obstacle = p.planCommand(t, row, name, value)
	} else if row.Restore == settings.ByCommand {
		p.addStep("setting", name, api.StepSkipped, printable(obstacle), nil)
	}
	if obstacle != "" {
		p.noteLeftOut(t, row, value, obstacle)
	}
}

// describeOtherValue describes the value that a setting has in this cluster, as the reason why the old value is not
// restored.
func describeOtherValue(row settings.Row, o settings.Owner) string {
	if row.Command == nil || !row.IsSet(o) {
		return cmp.Or(row.Why, "this cluster has another value, which stays")
	}
	return fmt.Sprintf("this cluster has %s, which stays", truncateName(row.Read(o)))
}

// planCommand adds the step that sets a value. If validation refuses the value, or an earlier attempt to set it has
// failed, it returns the reason.
func (p *planner) planCommand(t settingTarget, row settings.Row, name, value string) (obstacle string) {
	try := func(o settings.Owner) error {
		_, err := settings.Commands(requests.Rehearsing(p.ctx), p.Checks, o, settings.Values{row.Name: value})
		return err
	}
	var do any = settingStep{row, t.Name, t.Volume.ID, value}
	err := try(t.Owner)
	if errors.Is(err, catalog.ErrRestoring) {
		err, do = nil, nil
		if p.st.MayWrite(catalog.RestoreModesSince) != nil { // The leader cannot go on by itself.
			p.note("%s is set when the volume is whole, by the next call of this restore. If none follows: %s",
				settingTitle(row, t.Name), row.Line(t.Owner, value))
		}
	}
	if err != nil {
		obstacle = textWithoutHint(err)
		p.addStep("setting", name, api.StepSkipped, printable(obstacle), nil)
		return obstacle
	}

	var s *step
	if row.Name == settings.NFSPort && len(p.st.Shares) > 0 { // It opens the shares that the cluster has.
		s = p.addWidening("setting", name, do)
	} else {
		s = p.addStep("setting", name, api.StepPlanned, printable(truncateName(value)), do)
	}
	if s.State != api.StepPlanned {
		return s.Why
	}

	p.noteWeakerProtection(t, row)
	return ""
}

// applySetting commits the value of a settingStep to the catalog. It does nothing if the setting is no longer at its
// default, because an admin may have changed it since the step was planned.
func (c Cluster) applySetting(ctx context.Context, request string, s settingStep) error {
	st := c.state()
	o := settings.Owner{State: st, Name: s.name, Volume: st.Volumes[s.volume]}
	if s.row.IsSet(o) {
		return nil
	}
	commands, err := settings.Commands(ctx, c.Checks, o, settings.Values{s.row.Name: s.value})
	if err != nil {
		return err
	}
	return c.Requests.Commit(ctx, request, commands...)
}
