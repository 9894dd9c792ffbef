package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

func (b *Backend) harmsOfScheduleChange(ctx context.Context, in api.Input[api.None, api.SetSchedule]) []api.Harm {
	unscheduled := b.harmsOfUnscheduling(in.Name, func(x *catalog.Schedule) {
		if in.Body.Paused != nil {
			x.Paused = *in.Body.Paused
		}
		if in.Body.Volumes != nil {
			x.Volumes = in.Body.Volumes
		}
	})

	return append(b.harmsOfRetention(ctx, in), unscheduled...)
}

// harmsOfNewSchedule judges a schedule that takes the place of a cluster's first one as a change of that.
func (b *Backend) harmsOfNewSchedule(ctx context.Context, in api.Input[api.None, api.NewSchedule]) []api.Harm {
	first, err := b.Cluster.State().ScheduleNamed(in.Body.Name)
	if err != nil || !settings.IsFirstSchedule(first) {
		return nil
	}

	// A change would keep the rules that it omits.
	rules := in.Body.ScheduleRules
	rules.KeepHourly = cmp.Or(rules.KeepHourly, new(uint64))
	rules.KeepDaily = cmp.Or(rules.KeepDaily, new(uint64))

	change := api.SetSchedule{Volumes: in.Body.Volumes, ScheduleRules: rules}

	return b.harmsOfScheduleChange(ctx, api.Input[api.None, api.SetSchedule]{Name: first.Name, Body: change})
}

func (b *Backend) harmsOfScheduleDeletion(_ context.Context, in api.Input[api.None, api.None]) []api.Harm {
	return b.harmsOfUnscheduling(in.Name, func(x *catalog.Schedule) { x.Paused = true })
}

// harmsOfUnscheduling objects if a change of a schedule leaves volumes without any scheduled snapshots.
func (b *Backend) harmsOfUnscheduling(name string, change func(*catalog.Schedule)) []api.Harm {
	st := b.Cluster.State()
	was, err := st.ScheduleNamed(name)
	if err != nil {
		return nil
	}

	is := was
	change(&is)
	others := slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool { return x.ID == was.ID })

	var volumes []string
	for _, v := range st.VolumesByName() {
		protects := func(x catalog.Schedule) bool { return !x.Paused && x.Covers(v) }
		if protects(was) && !protects(is) && !slices.ContainsFunc(others, protects) {
			volumes = append(volumes, v.Name)
		}
	}

	if len(volumes) == 0 {
		return nil
	}

	text := "no schedule would make snapshots of " + humanize.Names(volumes)

	return []api.Harm{{Kind: api.ReducesProtection, Text: text, Volumes: volumes}}
}

// harmsOfRetention objects if a schedule's new rules delete snapshots that its present ones keep.
func (b *Backend) harmsOfRetention(ctx context.Context, in api.Input[api.None, api.SetSchedule]) []api.Harm {
	p, err := b.Schedules.PreviewSchedule(ctx, in.Name, in.Body.ScheduleRules)
	text := fmt.Sprintf("at its next run, schedule %s would delete %d more of its snapshots, back to that of %s",
		in.Name, p.Deletes, p.Oldest.UTC().Format("2006-01-02 15:04 MST"))

	return harmIf(err == nil && p.Deletes > 0, api.ReducesProtection, text)
}
