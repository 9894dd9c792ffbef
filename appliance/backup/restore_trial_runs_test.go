package backup

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func runWith(cluster, name string, volumes ...ids.Volume) repository.Run {
	run := repository.Run{Cluster: cluster, Name: name}
	for _, v := range volumes {
		run.Of = append(run.Of, repository.BackupOf{Volume: v})
	}

	return run
}

func TestOnlyTheNewestRunOfATrialNeedsAChoice(t *testing.T) {
	second, erp, mail := ids.Cluster{2}, ids.Volume{1}, ids.Volume{2}
	copyOfERP := catalog.DerivedID(second, erp)
	monday, tuesday := runWith("first", "monday", erp, mail), runWith("first", "tuesday", erp, mail)

	for name, c := range map[string]struct {
		newest    repository.Run
		own       string
		isRefused bool
	}{
		"a trial's run, at a new cluster": {runWith("second", "friday", copyOfERP), "third", true},
		"a trial's run, at production":    {runWith("second", "friday", copyOfERP), "first", true},
		"a trial's run, at that trial":    {runWith("second", "friday", copyOfERP), "second", false},
		"production's own run":            {runWith("first", "friday", erp, mail), "third", false},
		"the run of a real restore":       {runWith("second", "friday", erp, mail), "third", false},
		"one that restored erp twice":     {runWith("second", "friday", copyOfERP, mail), "third", false},
		"an unrelated cluster's run":      {runWith("second", "friday", ids.Volume{3}), "third", false},
	} {
		w := runContents{run: c.newest, runs: []repository.Run{monday, tuesday, c.newest},
			site: site.Site{Cluster: second}}

		err := w.refuseRunOfTrial(c.own)
		if (err != nil) != c.isRefused {
			t.Errorf("%s: expected a refusal to be %v, got %v", name, c.isRefused, err)
		}

		var refusal *api.Error
		if errors.As(err, &refusal) && !strings.Contains(refusal.Hint, "--run tuesday") {
			t.Errorf("%s: expected the advice to name production's newest run, got %q", name, refusal.Hint)
		}
	}
}

func TestRunsOfTwoClustersNeverShareAName(t *testing.T) {
	runs := []repository.Run{runWith("first", "monday"), runWith("first", "monday"), runWith("first", "tuesday"),
		runWith("second", "tuesday"), runWith("second", "friday")}

	var got []string
	for _, run := range withDistinctNames(runs, "first") {
		got = append(got, run.Name)
	}

	if diff := cmp.Diff([]string{"monday", "monday", "tuesday", "tuesday@second", "friday"}, got); diff != "" {
		t.Errorf("expected only the other cluster's namesake to change (-want +got):\n%s", diff)
	}
}
