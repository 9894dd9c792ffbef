package backup

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A trial cluster of release 0.8.0 could write to production's repository, and so can one whose admin has wrongly said
// that production is off. This file keeps such runs from being taken for production's (docs/adr/trial-restores.md).

// withDistinctNames appends the cluster to the name of each run that another cluster's run has, too. The runs of the
// cluster own keep their names.
func withDistinctNames(runs []repository.Run, own string) []repository.Run {
	first, isShared := map[string]string{}, map[string]bool{}
	for _, run := range runs {
		cluster, isKnown := first[run.Name]
		if !isKnown {
			first[run.Name] = run.Cluster
		} else if cluster != run.Cluster {
			isShared[run.Name] = true
		}
	}

	for i, run := range runs {
		if isShared[run.Name] && run.Cluster != own {
			runs[i].Name = fmt.Sprintf("%.150s@%.40s", run.Name, run.Cluster)
		}
	}

	return runs
}

// refuseRunOfTrial returns an error if another cluster has made the chosen run, and had its volumes from a trial
// restore. That cluster may have become production since, so only an admin can choose.
func (w runContents) refuseRunOfTrial(own string) error {
	has := map[ids.Volume]bool{}
	for _, b := range w.run.Of {
		has[b.Volume] = true
	}

	var original *repository.Run

	for _, run := range w.runs {
		isKept := func(b repository.BackupOf) bool { return has[b.Volume] }
		isCopied := func(b repository.BackupOf) bool { return has[catalog.DerivedID(w.site.Cluster, b.Volume)] }

		switch {
		case run.Cluster == w.run.Cluster:
		case slices.ContainsFunc(run.Of, isKept): // Only a real restore keeps ids.
			return nil
		case slices.ContainsFunc(run.Of, isCopied):
			original = &run
		}
	}

	if original == nil || w.run.Cluster == own {
		return nil
	}

	return api.Errorf(api.ErrConflict.In("run"), fmt.Sprintf("add --run %s for the original site's newest run, or "+
		"--run %s for the trial's", humanize.Word(showRun(*original).Name), humanize.Word(showRun(w.run).Name)),
		"the newest run is of a cluster that began as a trial restore, so its data may be stale")
}
