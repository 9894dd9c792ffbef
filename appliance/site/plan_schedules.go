package site

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// planSchedule plans a schedule. It is paused, so that it neither makes nor deletes anything until an admin has looked
// at the site. If the new cluster's set-up has made a schedule of the same name, the restored schedule is renamed.
func (p *planner) planSchedule(x Schedule) {
	n := catalog.Schedule{ID: x.ID, Name: x.Name, Volumes: x.Volumes, Times: x.Times, Keep: x.Keep, Paused: true,
		LockDays: x.LockDays}
	formerName := x.Name
	why := reasonIf(x.Paused, "it was paused at the old site, too")
	if there, _ := p.st.ScheduleNamed(x.Name); there.ID != x.ID && settings.IsFirstSchedule(there) {
		if x.BackupTo == "" && settings.IsFirstSchedule(n) {
			p.addStep("schedule", x.Name, api.StepDone, "the set-up has made the same schedule", nil)
			return
		}
		x.Name += "-restored"
		n.Name, why = x.Name, strings.TrimSuffix("the set-up has made another schedule "+there.Name+"; "+why, "; ")
	}
	n.SetRepositories(p.repositoriesOf(x)...)
	n.Freeze = x.Freeze
	_, exists := p.st.Schedules[x.ID]
	switch _, err := p.st.ScheduleNamed(n.Name); {
	case exists:
		p.addStep("schedule", n.Name, api.StepDone, why, nil)
	case err == nil:
		p.addStep("schedule", n.Name, api.StepSkipped, "this cluster has another schedule of that name", nil)
	case x.BackupTo != "" && n.BackupTo.IsZero():
		p.addStep("schedule", formerName, api.StepSkipped,
			fmt.Sprintf("it made backups to %.100s, which this cluster lacks, "+
				"or has only as it was in the past", x.BackupTo), nil)
	default:
		p.addStep("schedule", n.Name, api.StepPlanned, why, n)
	}
}

// repositoriesOf returns those repositories of an old schedule that this cluster has. If the schedule had several
// repositories and does not get them all back, the plan notes the command that adds the missing ones.
func (p *planner) repositoriesOf(x Schedule) (found []ids.ID) {
	here := p.st.RepositoriesByName()
	there, exists := p.st.Schedules[x.ID]
	var all, lacking []string
	further := x.AlsoTo[:min(len(x.AlsoTo), catalog.MaxRepositories)]
	for _, d := range append([]Destination{{x.BackupTo, x.RepositoryID}}, further...) {
		i := slices.IndexFunc(here, func(r catalog.Repository) bool { return r.Unique == d.ID && r.AsOf.IsZero() })
		if i >= 0 {
			found, d.Name = append(found, here[i].ID), here[i].Name
		}
		if all = append(all, truncateName(d.Name)); i < 0 || exists && !there.SendsTo(here[i].ID) {
			lacking = append(lacking, truncateName(d.Name))
		}
	}
	if len(further) > 0 && len(found) > 0 && len(lacking) > 0 {
		text := fmt.Sprintf("Schedule %s also made backups to %s. Add and take over each repository, and run: "+
			"pmsapp schedule set %s", truncateName(x.Name), humanize.Names(lacking),
			humanize.Arguments("--backup-to "+humanize.Word(strings.Join(all, ",")),
				humanize.Word(truncateName(x.Name))))
		p.note("%s", printable(text))
	}
	return found
}
