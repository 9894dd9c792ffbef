package diskencryption

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestRestoredHeaders: each restored header becomes one event, also if at first no leader takes it, and root then fails
// to drop the note. A pool that the catalog lacks is named by its disk.
func TestRestoredHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		m, recorder := w.machines[1], events.NewRecorder(w.Nodes[0])
		pool, failure := w.State().Nodes[m.Self()].Pools[0], errors.New("not now")
		m.notes = []luks.RestoredHeader{{Disk: "/state.luks", At: time.Now()},
			{Pool: pool.ID, Disk: "/dev/sdb1", At: time.Now()}, {Pool: ids.NewPool(), Disk: "/dev/sdc", At: time.Now()}}
		refusals, drops := 4, 0
		m.manager.cfg.EventLog = events.New(func(ctx context.Context, all []catalog.Event) error {
			if refusals--; refusals >= 0 {
				return failure
			}
			return recorder.Record(ctx, all)
		}, m.State, slog.New(slog.DiscardHandler))
		m.beforeDrop = func() error {
			if drops++; drops <= 4 {
				return failure
			}
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		looptest.Run(ctx, m.manager.Loops())
		var got []string
		for _, entry := range w.State().Events {
			if e := events.Decode(entry); e.Kind == event.HeaderRestored && e.Node == m.Self() &&
				e.Args.Node == m.Name {
				got = append(got, string(e.Args.Case)+e.Args.Pool)
			}
		}
		want := []string{string(event.OfState), pool.Path, "/dev/sdc"}
		if !slices.Equal(got, want) || len(m.notes) > 0 {
			t.Errorf("the events are about %q, and these notes are left: %v", got, m.notes)
		}
	})
}
