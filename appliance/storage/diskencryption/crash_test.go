package diskencryption

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// TestEveryCrash makes each kind of change, and injects each kind of fault before and after each request to root.
func TestEveryCrash(t *testing.T) {
	changes := map[string]func(*world){
		"a new sheet": (*world).newSheet,
		"a removal":   func(w *world) { w.Do(catalog.RemoveNode{Node: w.Nodes[2].Self()}) },
		"a key server": func(w *world) {
			w.Do(catalog.SetDiskEncryption{Key: w.State().DiskEncryption.Key,
				Server: catalog.KeyServer{Node: "witness"}})
		},
		"a new address": func(w *world) {
			n := w.State().Nodes[w.Nodes[1].Self()]
			n.Address = "192.0.2.99:7460"
			w.Do(catalog.PutNode{Node: n})
		},
	}
	failure := errors.New("the disk fails")
	mishaps := map[string]func(*machine) error{
		"a crash":       func(m *machine) error { m.crash(); return failure },
		"an error":      func(*machine) error { return failure },
		"a long outage": func(m *machine) error { m.crash(); m.isOff = true; return failure },
		"another sheet": func(m *machine) error { m.w.newSheet(); return nil },
	}
	for name, change := range changes {
		for what, mishap := range mishaps {
			point := 0
			for isReached := true; isReached && !t.Failed(); {
				point, isReached = point+1, false
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 2)
					w.at = func(m *machine) error {
						if w.points != point {
							return nil
						}
						isReached = true
						return mishap(m)
					}
					change(w)
					w.run()
					for _, m := range w.machines {
						m.isOff = false
					}
					w.finish()
				})
			}
			if t.Logf("%s with %s: %d points", name, what, point-1); t.Failed() || point < 4 {
				t.FailNow()
			}
		}
	}
}

// TestAbsentNode: of five nodes each needs two others. No key is deleted, and no sheet is changed, while one is
// offline.
func TestAbsentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		if p := w.machines[0].bound.Policy; p.Need != 2 || len(p.Servers) != 4 {
			t.Errorf("%+v", p)
		}
		w.Nodes[1].Kill()
		w.Do(catalog.RemoveNode{Node: w.Nodes[4].Self()})
		w.run()
		tasks := w.machines[0].manager.Tasks(w.State())
		if len(tasks) != 1 || !strings.HasSuffix(tasks[0].Why, " node2") {
			t.Errorf("%+v", tasks)
		}
		if err := w.call(api.EncryptDisks{}); !errors.Is(err, api.ErrConflict) {
			t.Error(err)
		}
		if _, err := cluster.Call(t.Context(), w.Nodes[4], w.Nodes[0].Self(), callGetKeys, catalog.Node{}); err == nil {
			t.Error("a removed node gets the keys")
		}
		w.Nodes[1].Revive()
		w.finish()
	})
}

// replaying is a node that has not applied its whole log yet.
type replaying struct {
	Cluster
	st *catalog.State
}

func (r replaying) State() *catalog.State { return r.st }

func TestOldCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		old, m := w.State(), w.machines[1]
		w.newSheet()
		w.finish()
		m.Kill()
		m.manager.cfg.Cluster = replaying{m.Node, old}
		w.finish()
	})
}

// TestWrongSheets: neither a mistyped key nor a former sheet changes anything.
func TestWrongSheets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		former := w.sheets[0]
		w.newSheet()
		was := w.State()
		for _, e := range []api.EncryptDisks{
			{Key: string(former), ID: string(former.ID())},
			{Key: string(recoverykey.New()), ID: string(recoverykey.New().ID()), Replaces: was.DiskEncryption.Key},
			{Replaces: was.DiskEncryption.Key},
			{KeyServer: "nobody"},
		} {
			if err := w.call(e); err == nil || w.State() != was {
				t.Errorf("%+v: %v", e, err)
			}
		}
	})
}

// TestTurns: the leader is converted last, a node restarts only when it may, and a fault ends its maintenance.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		f := health.Facts{Leading: true, Leader: w.Nodes[0].Self(), Self: w.Nodes[0].Self(), Votes: 3}
		for _, n := range w.Nodes {
			lock := w.State().DiskEncryption.NodeStatus[n.Self()]
			lock.StateEncrypted = false
			w.Do(catalog.SetNodeEncryption{Node: n.Self(), Lock: lock})
			f.Nodes = append(f.Nodes, health.Node{ID: n.Self(), Name: n.Name, State: health.Alive, Votes: true,
				Machine: &health.Machine{}, Virtual: &health.VirtualView{}})
		}
		second := f.Nodes[1]
		expect := func(m api.Maintenance, want conversionStep) {
			t.Helper()
			f.State = w.State()
			if got := nextStep(f, &m); !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v", got)
			} else if got.turn != nil {
				w.Do(*got.turn)
			}
		}
		expect(api.Maintenance{}, conversionStep{turn: &catalog.SetConversion{Node: second.ID, On: true}})
		expect(api.Maintenance{StopWaits: "it serves"}, conversionStep{heldUp: "it serves"})
		expect(api.Maintenance{MayStop: true}, conversionStep{restart: second.ID})
		second.Machine.Locks = []warning.LockFault{{Problem: warning.NotConverted}}
		expect(api.Maintenance{MayStop: true}, conversionStep{turn: &catalog.SetConversion{Node: second.ID}})
		expect(api.Maintenance{}, conversionStep{heldUp: faultOf(second), needsAdmin: true})
		if !w.State().Maintenance.IsZero() {
			t.Error("the maintenance goes on")
		}
	})
}
