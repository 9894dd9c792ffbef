package jobs

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestCancelledCheckpoint: a full garbage collection deletes the checkpoint of a first backup that was cancelled.
func TestCancelledCheckpoint(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil, func(c *Config) {
		c.timeSlice = time.Nanosecond
		c.OpenSnapshot = func(catalog.Snapshot) (Snapshot, error) { return sparse{reads: new(atomic.Int64)}, nil }
	})
	w.volume = w.create("large", 2<<30, nil)
	w.step.Store(new(func(string) {
		if r := w.repository(); len(r.Wanted) > 0 && r.Wanted[0].Offset > 0 {
			w.do(catalog.CancelBackups{Repository: w.id, Run: r.Wanted[0].Run})
		}
	}))
	w.want()
	for i, want := range []int{1, 0} {
		w.settle()
		cleaner := &worker{Jobs: w.jobs, task: newTask(w.State(), w.repository())}
		defer cleaner.closeChild()
		if err := cleaner.runJob(t.Context(), plan.Job{Kind: catalog.JobClean, Full: i > 0}); err != nil {
			t.Fatal(err)
		}
		if all, err := cleaner.child.Checkpoints(); err != nil || len(all) != want {
			t.Fatalf("cleaning %d has left %d checkpoints: %v", i, len(all), err)
		}
	}
}
