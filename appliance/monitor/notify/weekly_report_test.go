package notify

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const day = 24 * time.Hour

// reported is a world whose receiver gets weekly reports. The test takes the leader's steps itself, one in each minute,
// because weeks of single seconds would take too long.
type reported struct {
	*world
	reporter reporter
	clock    *clustertime.Time
	off      time.Duration // by how much the clocks are wrong
}

// weeklyOps returns the receiver of a world with weekly reports.
func weeklyOps() catalog.Receiver {
	return catalog.Receiver{Name: "ops", Form: "webhook", URL: "https://x", MinLevel: "critical", Weekly: true}
}

// newReported begins on a Saturday at midnight, as the virtual clock does.
func newReported(t *testing.T) *reported {
	w := &reported{world: &world{t: t, st: catalog.Empty(), leads: "a"}}
	w.must(catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, 32)})
	w.must(catalog.PutNode{Node: catalog.Node{ID: ids.NewNode(), Name: "node1", Version: catalog.Version}})
	w.must(catalog.FinishUpgrade{To: catalog.Version})
	w.must(catalog.PutReceiver{Receiver: weeklyOps()})
	w.restart()
	return w
}

// failover lets a node lead that knows only the catalog, and how the clocks have run.
func (w *reported) failover() {
	w.leads = "a"
	w.reporter = newReporter(New(Config{Cluster: node{w.world, "a"}, Log: slog.New(slog.DiscardHandler), Send: w.send,
		Now: w.clock.Now}))
}

// restart lets a node lead that knows only the catalog.
func (w *reported) restart() {
	w.clock = clustertime.New(func() time.Time { return time.Now().Add(w.off).Round(0) })
	w.failover()
}

// run lets time pass, and checks how many messages arrive in it.
func (w *reported) run(d time.Duration, want int) {
	w.t.Helper()
	had := len(w.inbox)
	for range d / time.Minute {
		time.Sleep(time.Minute) // passes only on the test's virtual clock
		w.clock.Read()
		w.reporter.step(w.t.Context(), w.st.Receivers["ops"])
	}
	if got := len(w.inbox) - had; got != want {
		w.t.Fatalf("%d messages until %v, not %d", got, time.Now().UTC(), want)
	}
}

func (w *reported) last() Message { return w.inbox[len(w.inbox)-1] }

// TestWeekly: the first report comes at once, and the others on Monday mornings, however often the leader changes.
func TestWeekly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReported(t)
		w.run(5*time.Minute, 1)
		w.run(2*day, 0)
		for range 3 {
			w.restart()
			w.run(day, 1)
			if m := w.last(); m.Title != "Weekly report: the cluster is healthy" || m.Level != Info ||
				m.Time.UTC().Format("Mon 15") != "Mon 06" || m.ID == w.inbox[len(w.inbox)-2].ID {
				t.Fatalf("%+v", m)
			}
			for range 3 {
				w.failover()
				w.run(day, 0)
				w.restart()
				w.run(day, 0)
			}
		}
		if w.written != 3*len(w.inbox) { // The third one records that the receiver was reached.
			t.Errorf("%d commands for %d reports", w.written, len(w.inbox))
		}
		ops := weeklyOps()
		ops.Weekly = false
		w.must(catalog.PutReceiver{Receiver: ops, Change: true})
		w.run(week, 0)
	})
}

// TestWeeklyFailures: no failure loses a report. One that may have arrived is repeated only under the same name.
func TestWeeklyFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReported(t)
		w.leads = "" // The node believes that it leads, but cannot commit anything.
		w.run(3*day, 0)

		w.leads, w.down = "a", errors.New("connection refused")
		w.run(3*week, 0)
		w.down = nil
		w.failover()
		w.run(time.Hour, 1)

		w.hook = func() { w.leads = "" } // The leader loses its quorum while the report arrives.
		w.run(week, 1)
		id := w.last().ID
		w.hook = nil
		w.failover()
		if w.run(day, 1); w.last().ID != id {
			t.Errorf("%s is repeated as %s", id, w.last().ID)
		}

		w.hook = func() { w.leads = "" } // This time the same leader regains its quorum.
		w.run(week, 1)
		w.leads, w.hook = "a", nil
		w.run(time.Minute, 0)
		w.failover()
		w.run(day, 0)

		w.down = unconfirmedError{errors.New("no answer")}
		if w.run(week, maxResends); w.last().ID != w.inbox[len(w.inbox)-maxResends].ID {
			t.Error("a report without an answer is repeated under another name")
		}
	})
}

// TestWeeklyClocks: clocks that jump cause few reports, and do not stop them.
func TestWeeklyClocks(t *testing.T) {
	const year = 52 * week
	synctest.Test(t, func(t *testing.T) {
		w := newReported(t)
		w.run(4*day, 2) // Now it is Wednesday.
		for range 50 {
			w.off += week
			w.run(10*time.Minute, 0)
		}
		w.off = 0
		w.run(2*time.Hour, 0)

		w.off = year
		w.run(2*time.Hour, 1)
		for range 10 {
			w.off += year
			w.run(2*time.Hour, 0)
		}
		w.off = 0
		w.run(3*day, 0)
		w.run(week, 1)
		w.off = -2 * week
		w.run(week, 1)
	})
}

// TestWeeklyWarns: a report does not call the cluster healthy while there is a warning, or an alarm that has not ended.
func TestWeeklyWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReported(t)
		away := warning.NodeOffline.About(warning.Node("node1"), warning.Absence{})
		upgrade := warning.Upgrade.About(warning.Subject{}, warning.Upgraded{Nodes: 3})
		w.troubles = []warning.Warning{upgrade, away}
		w.run(time.Hour, 1)
		if m := w.last(); strings.Contains(m.Title+m.Text(), "the cluster is healthy") || !strings.Contains(m.Title,
			away.Text) ||
			!strings.Contains(m.Text(), upgrade.Text) || m.Level != Warning {
			t.Errorf("%+v", m)
		}
		alarm := catalog.Alarm{Kind: string(away.Kind), Text: away.Text, Since: time.Now()}
		w.must(catalog.SetAlarms{Begin: []catalog.Alarm{alarm}})
		w.troubles = nil
		w.run(3*day, 0)
		w.must(catalog.SetAlarms{End: []string{alarm.Key()}})
		if w.run(time.Hour, 1); !strings.Contains(w.last().Title, "the cluster is healthy") {
			t.Errorf("%+v", w.last())
		}
	})
}

// TestWeeklyRuns: the notifiers of a cluster send the first report once, although the leader changes.
func TestWeeklyRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "critical")
		w.set(func() { w.leads = "c" })
		wait(10 * time.Second)
		w.must(catalog.PutReceiver{Receiver: weeklyOps(), Change: true})
		var work sync.WaitGroup
		t.Cleanup(work.Wait)
		for _, name := range []string{"c", "d"} {
			n := New(Config{Cluster: node{w, name}, Log: slog.New(slog.DiscardHandler), Send: w.send,
				Now: func() (time.Time, bool) { return time.Now(), true }})
			work.Go(func() { looptest.Run(t.Context(), n.Loops()) })
		}
		for _, leader := range []string{"c", "d", "c"} {
			w.set(func() { w.leads = leader })
			if wait(5 * time.Minute); len(w.inbox) != 1 || w.inbox[0].Items[0].Kind != weekly {
				t.Fatalf("%s: %+v", leader, w.inbox)
			}
		}
	})
}
