package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// A checkpoint is the saved state of a run. It is written whenever a package ends or a test fails.
type checkpoint struct {
	Settings string // those that decide which cases run
	Record   record
	HasEnded bool
	// Failures has the failed tests of packages that are still running. Without it an interruption would give such a
	// test a second chance.
	Failures []result
}

// resume makes the run write checkpoints, and continues the last run of this plan with those of its results that still
// hold. A run that has ended is continued only after a change, such as the correction of a test.
func (r *run) resume(plan, settings string) {
	r.checkpointFile = filepath.Join(r.dir, plan+".checkpoint")
	r.settings = settings

	var saved checkpoint
	content, err := os.ReadFile(r.checkpointFile)
	if err != nil || json.Unmarshal(content, &saved) != nil || saved.Settings != settings {
		return
	}

	now, former := r.record.Inputs, saved.Record.Inputs
	followsAnotherPlan := len(r.record.Results) > 0
	if now.Shared != former.Shared || (saved.HasEnded && (now.equal(former) || followsAnotherPlan)) {
		return
	}

	r.record = record{Inputs: now, Times: saved.Record.Times, Wall: saved.Record.Wall}
	r.isResumed = true

	// The results that name forgotten tests belong to no stage, and are found again.
	for _, s := range stages {
		isOutdated := func(res result) bool { return res.Stage != s.name || !now.keepsVerdict(former, res) }
		r.record.add(s, r.packages, slices.DeleteFunc(slices.Concat(saved.Record.Results, saved.Failures), isOutdated))
	}

	fmt.Fprintf(r.out, "Continuing the run that has taken %s so far. To begin again, delete %s.\n",
		clock(r.record.Wall), r.checkpointFile)
}

// noteFailure saves the failure of a test whose package is still running.
func (r *run) noteFailure(failure result) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.openFailures = append(r.openFailures, failure)
	r.writeCheckpoint()
}

// noteResults records the results of a package that has ended, or those of a stage itself.
func (r *run) noteResults(s stage, results []result) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.record.add(s, r.packages, results)
	r.openFailures = slices.DeleteFunc(r.openFailures, func(failure result) bool {
		return failure.Stage == s.name && failure.Package == results[0].Package
	})
	r.writeCheckpoint()
}

// writeCheckpoint needs r.mu. An error does not stop the tests.
func (r *run) writeCheckpoint() {
	if r.checkpointFile == "" {
		return
	}

	saved := checkpoint{Settings: r.settings, Record: r.record, HasEnded: r.hasEnded, Failures: r.openFailures}
	if !r.hasEnded {
		saved.Record.Wall += time.Since(r.began)
	}

	content, err := json.Marshal(saved)
	err = errors.Join(err, os.WriteFile(r.checkpointFile+".new", content, 0o644))
	if err == nil {
		err = os.Rename(r.checkpointFile+".new", r.checkpointFile)
	}

	if err != nil {
		fmt.Fprintln(r.out, "The checkpoint could not be written:", err)
	}
}
