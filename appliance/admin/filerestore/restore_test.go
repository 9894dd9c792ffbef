package filerestore

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// TestRestoreRefused: a restore that would harm clients, or has too little space, is refused with a hint.
func TestRestoreRefused(t *testing.T) {
	for want, plan := range map[string]restore.Report{
		"": {Files: 9, Needs: 1 << 20},
		"clients have locked files that would be replaced: /a, /b and 3 more (stop": {
			Locked: restore.Names{Count: 5, First: []string{"/a", "/b"}}},
		"directories now: /d (have them removed: --delete": {
			InTheWay: restore.Names{Count: 1, First: []string{"/d"}}},
		"need 2 MiB, and data has 1 MiB free (delete files, or make the share larger": {Needs: 2 << 20},
		"pmsapp share resize data +2M":                               {Needs: 2<<20 + 1},
		"for 10 more (delete files, or restore fewer":                {Files: 12},
		"11 files would be restored, and data has space for 10 more": {Files: 11},
	} {
		err := checkConflicts(plan)
		if err == nil {
			err = checkShareSpace(catalog.Volume{Name: "data"}, plan, nfs.Statfs{Free: 1 << 20, FilesAvail: 10})
		}
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(private.Reveal(err), want) ||
			!errors.Is(err, api.ErrConflict)) {
			t.Errorf("%v, not %s", err, want)
		}
	}
}

// TestParsePaths: nothing is restored to a place that would hide the share or its snapshots. At a new place there is
// nothing to delete.
func TestParsePaths(t *testing.T) {
	for to, ok := range map[string]bool{"": true, "a/.snapshots": true, ".snapshots2": true, "/": false, "..": false,
		".snapshots": false, "/.snapshots/x": false, "./.snapshots//x/y": false} {
		if cfg, err := parsePaths(api.RollbackRequest{To: to}); (err == nil) != ok || err != nil &&
			!errors.Is(err, api.ErrInvalid) {
			t.Errorf("%q: %+v %v", to, cfg, err)
		}
	}
	if _, err := parsePaths(api.RollbackRequest{To: "beside", Delete: true}); !errors.Is(err, api.ErrInvalid) {
		t.Error(err)
	}
}

// TestRestoredText: the event says how many files a restore has changed, and how many it left as they were.
func TestRestoredText(t *testing.T) {
	v, x := catalog.Volume{Name: "files"}, catalog.Snapshot{Name: "monday"}
	for want, n := range map[string]api.RestoredFiles{
		"the restore of snapshot monday in share files brought back 1 file": {Restored: 1},
		"the restore of snapshot monday in share files brought back 3 files, and deleted 1 file that the snapshot " +
			"does not have; clients were using 1 file, which did not change": {Restored: 2, Attributes: 1,
			Deleted: 1, Stayed: 1, Names: []string{"/a"}},
	} {
		if got := restoredEvent(v, x, &n).Text(); got != want {
			t.Errorf("%q, not %q", got, want)
		}
	}
}

// TestSafetySnapshot: a restore that can change present files always begins with a snapshot of them, and keeps what is
// newer.
func TestSafetySnapshot(t *testing.T) {
	clock := time.Unix(1.8e9, 5)
	for to, want := range map[string]string{"": "before", "beside": ""} {
		cfg, name, err := withSafetySnapshot(restore.Config{To: to}, func() (catalog.Snapshot, error) {
			return catalog.Snapshot{Name: "before", Files: &catalog.TreeImageLocation{Clock: clock.UnixNano()}}, nil
		})
		if err != nil || name != want || (cfg.Until == nfs3.TimeOf(clock)) != (want != "") {
			t.Errorf("to %q: %q %+v %v", to, name, cfg.Until, err)
		}
	}
}

// TestRestores: a call that is repeated waits for the restore that it has begun. Another one is refused until that has
// ended. If this node does not serve the share any more, the repeated call begins again.
func TestRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, v, ctx := newRestoreTracker(), catalog.Volume{ID: ids.NewVolume(), Name: "data"}, t.Context()
		join := func(request string, want bool) *restoreJob {
			t.Helper()
			r, mine, err := all.findOrStart(ctx, v, request, api.RollbackResult{Volume: v.Name, Snapshot: "monday"})
			if err != nil || mine != want {
				t.Fatal(mine, err)
			}
			return r
		}
		first := join("first", true)
		if join("first", false) != first {
			t.Fatal("the repeated call does not find its restore")
		}
		if _, _, err := all.findOrStart(ctx, v, "second", api.RollbackResult{}); err == nil ||
			!strings.Contains(err.Error(), "monday") {
			t.Fatal(err)
		}
		first.out.Bytes = 100
		close(first.ready)
		first.copied.Add(50)
		if out, err := first.awaitResult(ctx); err != nil || out.Done || out.Bytes != 100 || out.Files.Copied != 50 {
			t.Fatal("it does not tell how far it is:", out, err)
		}
		if tasks := all.tasks(v.ID); len(tasks) != 1 || tasks[0].Done != 50 || tasks[0].Total != 100 ||
			tasks[0].Seconds != responseTimeout.Seconds() {
			t.Errorf("%+v", tasks)
		}
		first.out.Done = true
		all.end(first, nil)
		if out, err := join("first", false).awaitResult(ctx); err != nil || !out.Done {
			t.Fatal(out, err)
		}
		second := join("second", true)
		all.end(second, api.Errorf(api.ErrNoLeader, "", "it is not served here"))
		if _, err := second.awaitResult(ctx); !errors.Is(err, api.ErrNoLeader) {
			t.Fatal(err)
		}
		join("second", true)

		quiet := slog.New(slog.DiscardHandler)
		all.run(ctx, quiet, func(context.Context) { panic("a bug, which must not end the node") })
		if all.end(second, panicguard.ErrPanic); !errors.Is(second.err, api.ErrNoLeader) {
			t.Error("a restore has ended twice:", second.err)
		}

		ended := false
		all.run(ctx, quiet, func(ctx context.Context) {
			<-ctx.Done()
			ended = true
		})
		if all.close(); !ended {
			t.Error("a restore goes on after the end of the node")
		}
	})
}
