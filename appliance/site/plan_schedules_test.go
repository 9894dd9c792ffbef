package site

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestScheduleOfSetUp: an old schedule with the name of the set-up's comes back beside that, unless they are the same.
func TestScheduleOfSetUp(t *testing.T) {
	for differs, change := range map[string]func(*catalog.Schedule){
		"":           func(*catalog.Schedule) {},
		"volumes":    func(x *catalog.Schedule) { x.Volumes = []string{"db"} },
		"times":      func(x *catalog.Schedule) { x.Times.Every /= 2 },
		"rules":      func(x *catalog.Schedule) { x.Keep.Weekly = 4 },
		"repository": func(x *catalog.Schedule) { x.BackupTo = ids.ID{9} },
	} {
		p, old, x := newPlace(t, 1), blank(), settings.FirstSchedule("")
		x.ID, x.Done = ids.New(), night
		p.Do(catalog.PutSchedule{Schedule: x})
		want := p.State().SchedulesByName()
		x.ID = ids.New()
		change(&x)
		old.Schedules = map[ids.ID]catalog.Schedule{x.ID: x}
		p.restore(runOf(t, Encode(old)))
		if got := p.State().Schedules[x.ID]; differs != "" {
			x.Name, x.Paused, x.Done, x.Changed = "hourly-restored", true, got.Done, got.Changed
			want = append(want, x)
		}
		if diff := cmp.Diff(want, p.State().SchedulesByName()); diff != "" {
			t.Errorf("%q: %s", differs, diff)
		}
	}
}

func TestScheduleThatIsLeftOutKeepsItsName(t *testing.T) {
	first := settings.FirstSchedule("")
	first.ID = ids.New()
	p := planner{st: &catalog.State{Schedules: map[ids.ID]catalog.Schedule{first.ID: first}}}

	p.planSchedule(Schedule{ID: ids.New(), Name: first.Name, BackupTo: "nas"})

	if got := p.steps[0].SiteStep; got.Name != first.Name {
		t.Errorf("expected that the step names %s, got %+v", first.Name, got)
	}
}
