package site

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// SingleVolume is a volume that is restored by itself.
type SingleVolume struct {
	Old     Volume   // its id is zero if its settings are not known
	New     Volume   // as it is created
	Exports []string // the command lines that export the new volume as the old one was
	IsShare bool
	IsCopy  bool // the admin has given it a name. Other hosts may use it, so it gets only what a clone would
	DryRun  bool // the new volume need not exist, and nothing is changed
}

// ApplyVolumeSettings gives a new volume the settings of the old one, and returns notes about those that it does not
// get.
func (c Cluster) ApplyVolumeSettings(ctx context.Context, request string, s SingleVolume) ([]string, error) {
	p := c.planner(ctx, Run{}, Options{}, nil)
	record, exists := p.st.Volumes[s.New.ID]
	if !exists {
		record = s.New.record()
		record.Share, record.Restoring = s.IsShare, &catalog.RestoreState{}
	}
	t := settingTarget{Owner: settings.OwnerOf(p.st, record), isComing: true}
	values := s.Old.values(p.st)
	for _, row := range settings.Rows(settings.OfVolume) {
		value, had := values[row.Name]
		if !had || row.HasValue(t.Owner, value) {
			continue
		}
		why := cmp.Or(row.Why, reasonIf(s.IsCopy, "the volume has another name"), "the volume was created without it")
		if row.Restore == settings.ByCommand && (row.Cloned || !s.IsCopy) {
			var err error
			if why, err = c.setNow(ctx, requests.Step(request, row.Name), t, row, value, s.DryRun); err != nil {
				return nil, err
			}
		}
		if why != "" {
			p.noteLeftOut(t, row, value, why)
		}
	}
	if s.Old.ID.IsZero() {
		p.note("The settings of the old volume are not known: no complete run with this backup could be read.")
	}
	if len(s.Exports) > 0 && !s.IsCopy {
		p.note("Not restored: the exports of %s, because an admin decides who gets it. When it is whole: %.32000s",
			t.Name, strings.Join(s.Exports, " && "))
	}
	return p.notes, nil
}

// setNow applies one setting to a volume that is still being restored. If the setting cannot be applied now, the result
// obstacle says why.
func (c Cluster) setNow(ctx context.Context, request string, t settingTarget, row settings.Row, value string,
	dryRun bool) (obstacle string, err error) {
	if row.IsSet(t.Owner) {
		return describeOtherValue(row, t.Owner), nil
	}
	switch _, err := settings.Commands(ctx, c.Checks, t.Owner, settings.Values{row.Name: value}); {
	case errors.Is(err, catalog.ErrRestoring):
		return "it can be set only when the volume is whole", nil
	case err != nil:
		return textWithoutHint(err), nil
	case dryRun:
		return "", nil
	}
	return "", c.applySetting(ctx, request, settingStep{row, t.Name, t.Volume.ID, value})
}
