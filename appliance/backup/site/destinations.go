package site

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
)

// repositoriesOf returns those repositories of an old schedule that this cluster has. If the restored schedule lacks
// some of several, a note has the command that adds them.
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
		if all = append(all, short(d.Name)); i < 0 || exists && !there.SendsTo(here[i].ID) {
			lacking = append(lacking, short(d.Name))
		}
	}
	if len(further) > 0 && len(found) > 0 && len(lacking) > 0 {
		text := fmt.Sprintf("Schedule %s also made backups to %s. Add and take over each repository, and run: "+
			"pmsapp schedule set %s --backup-to %s", short(x.Name), say.Names(lacking), say.Word(short(x.Name)),
			say.Word(strings.Join(all, ",")))
		p.note("%s", plain(text))
	}
	return found
}
