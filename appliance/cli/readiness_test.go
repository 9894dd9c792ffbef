package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/hosts/leaderaffinity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

type facts = health.Facts

func dies(n *health.Node) { n.State, n.Machine, n.Virtual = health.Dead, nil, nil }

// readinessStates has a letter for each command of readinessCommands: "." it goes on, "w" it warns or names a harm,
// "R" it is refused or waits. shows is a part of what each command with an R prints, if they all have the same first
// reason.
var readinessStates = []struct {
	name, want, shows string
	change            func(*facts)
}{
	// The columns are: maintenance; transfer to node2, and to any node; drill, and its hand-over; beside; wait; check.
	{"all is well", ". .. .. . . .", "", func(*facts) {}},
	{"node2 is dead", "R R. RR R R R", "node2", func(f *facts) { dies(&f.Nodes[1]) }},
	{"the witness is dead", "R .. RR R R R", "witness", func(f *facts) { dies(&f.Nodes[2]) }},
	{"the witness is suspect", "R .. RR R R R", "witness", func(f *facts) { f.Nodes[2].State = health.Suspect }},
	{"the witness is silent", "R .. RR R R R", "witness", func(f *facts) { f.Nodes[2].Machine = nil }},
	{"node2's address is not known", "R R. RR R R R", "node2", func(f *facts) { f.Nodes[1].Virtual = nil }},
	{"node2 has a fault", "R .. RR R R R", "node2", func(f *facts) { f.Nodes[1].Machine.Full = true }},
	{"node1 has a fault", ". .. RR R R R", "cannot count on node node1: its state directory",
		func(f *facts) { f.Nodes[0].Machine.Gone = true }},
	{"there is no witness", ". .. R. . w w", "add a witness", func(f *facts) { f.Nodes = f.Nodes[:2] }},
	{"the witness is joining", ". .. R. R R R", "witness", func(f *facts) { f.Nodes[2].Votes = false }},
	{"node2 is a witness, too", "R R. RR R w w", "", func(f *facts) {
		f.Nodes[1].Role, f.Volumes = health.Witness, nil
	}},
	{"node2 is in maintenance", "R R. RR R w w", "", func(f *facts) { f.State.Maintenance = ids.Node{2} }},
	{"the witness is in maintenance", "R .. R. R w w", "witness is in maintenance",
		func(f *facts) { f.State.Maintenance = ids.Node{3} }},
	{"a node has the turn to restart", "R .. RR R . .", "a node is being restarted", func(f *facts) {
		f.State.APITokens = []catalog.APIToken{{Name: turnName, Made: f.Now, Expires: f.Now.Add(turnLasts)}}
	}},
	{"that turn has expired", ". .. .. . . .", "", func(f *facts) {
		f.State.APITokens = []catalog.APIToken{{Name: turnName, Made: f.Now.Add(-turnLasts), Expires: f.Now}}
	}},
	{"node2 is being drained", ". R. .R R . .", "", func(f *facts) { f.Nodes[1].Draining = true }},
	{"a pool is being drained", ". .. .. R . .", "node1 is being emptied",
		func(f *facts) { f.Nodes[0].Pools[0].Draining = true }},
	{"an upgrade is under way", ". .. .. R . .", "different releases", func(f *facts) { f.Nodes[2].Release = "0.2" }},

	{"virtual.portal differs", "R Rw RR R w w", "hosts would lose their storage if node2 led: virtual.portal is",
		func(f *facts) { f.Nodes[1].Virtual.Portal = "192.0.2.200:3260" }},
	{"node2 cannot take the address", "R Rw RR R w w", "node2 cannot take over the virtual address",
		func(f *facts) { f.Nodes[1].Virtual.Fault = "no such interface" }},
	{"the address is being changed", ". .. .. . . .", "", func(f *facts) {
		*f.Nodes[1].Virtual = health.VirtualView{Portal: "192.0.2.200:3260", Former: frozenPortal}
	}},
	{"there is no virtual address", ". .. .. . . .", "", func(f *facts) {
		f.Virtual, f.Bound, f.Nodes[0].Virtual.Portal, f.Nodes[1].Virtual.Portal = "", false, "", ""
	}},
	{"node2 serves no shares", "R Rw RR R w w", "node2 does not serve shares", func(f *facts) {
		f.Nodes[0].NFS, f.State.Shares = "192.0.2.1:2049", map[ids.Volume]catalog.ShareExport{{1}: {}}
	}},
	{"one of several links is down", ". .. .. . . .", "", func(f *facts) {
		f.DownLinks = []warning.LinkEnds{{From: "node1", To: "node2"}}
	}},
	{"the storage nodes are separated", ". .. .. . w .", "", func(f *facts) {
		f.Partitions = [][2]string{{"node1", "node2"}}
	}},
	{"node2 steps down", ". .. RR R . .", "node2 steps down", func(f *facts) { f.Nodes[1].Machine.StepsDown = true }},

	{"node2's replica is stale", "R .. RR R R R", "vm1",
		func(f *facts) { f.Volumes[0].Replicas[1].State = health.Stale }},
	{"node1's replica is being resynced", ". .. RR R R R", "the replica of vm1 on node1 is not in sync",
		func(f *facts) { f.Volumes[0].Replicas[0].State = health.Resyncing }},
	{"node2's pool is gone", "R .. RR R R R", "vm1", func(f *facts) { f.Nodes[1].Pools[0].State = health.PoolAbsent }},
	{"node2's pool is full", ". .. .. . . .", "", func(f *facts) { f.Nodes[1].Pools[0].Free = 0 }},
	{"snapshots are being copied", ". .. .. R R R", "has yet to get 2 of its snapshots",
		func(f *facts) { f.Volumes[0].Replicas[0].Missed = 2 }},
	{"a replica is missing", ". .. RR . . .", "vm1 has 2 of 3 replicas", func(f *facts) { f.Volumes[0].Wanted = 3 }},
	{"vm1 has one replica", "w .. R. . w w", "node1 has the only good copy of vm1", func(f *facts) {
		f.Volumes[0].Wanted, f.Volumes[0].Replicas = 1, f.Volumes[0].Replicas[:1]
	}},
	{"vm1 is unavailable", ". .. RR R R R", "vm1 is unavailable",
		func(f *facts) { f.Volumes[0].State = controller.Waits }},
	{"the I/O of vm1 waits", ". .. .. R . .", "hosts cannot use vm1",
		func(f *facts) { f.Volumes[0].PauseReason = "x" }},

	{"a backup runs", ". .. .. R . .", "the backup of vm1 is under way",
		func(f *facts) { f.Work.Titles = []string{"backup of vm1"} }},
	{"the tasks are not known", ". .. .. R . .", "not known", func(f *facts) { f.Work = nil }},
	{"node1 has lost the leadership", "R R. RR R R R", "leader", func(f *facts) { f.Leading = false }},
}

// attempt is one command in one state.
type attempt struct {
	t     *testing.T
	z     *frozen
	c     *api.Client
	flags []string
}

// readinessCommands has the six commands, each with the question of GET /v1/what-if that has to predict its outcome.
var readinessCommands = []struct {
	name   string
	whatIf api.WhatIf
	run    func(attempt) (output string, ok bool)
}{
	{"node maintenance", api.WhatIf{Command: api.IfMaintenance, Node: "node1"}, func(a attempt) (string, bool) {
		return outcome(a.c.BeginMaintenance(a.t.Context(), "node1", api.NewMaintenance{}))
	}},
	{"leader transfer node2", api.WhatIf{Command: api.IfTransfer, Node: "node2"}, func(a attempt) (string, bool) {
		output, _ := outcome(a.c.Transfer(a.t.Context(), "node2"))
		return output, a.z.handOvers.Load() == 1
	}},
	{"leader transfer", api.WhatIf{Command: api.IfTransfer}, func(a attempt) (string, bool) {
		return typedLine(a.t, "leader transfer", a.flags)
	}},
	{"drill", api.WhatIf{Command: api.IfDrill}, func(a attempt) (string, bool) {
		output, ok := a.planDrill("hang")
		if _, err := a.c.Drill(a.t.Context(), api.Drill{Kind: "hang", Leader: "node1"}); (err == nil) != ok {
			a.t.Errorf("the plan says %q, and the call: %v", output, err)
		}
		return output, ok
	}},
	{"drill --kind hand-over", api.WhatIf{Command: api.IfDrillHandOver}, func(a attempt) (string, bool) {
		return a.planDrill("hand-over")
	}},
	{"leader affinity", api.WhatIf{Command: api.IfBeside, Node: "node2"}, attempt.beside},
	{"cluster wait", api.WhatIf{Command: api.IfRestart}, func(a attempt) (string, bool) {
		waitsFor, err := new(waitAnswer).poll(a.t.Context(), a.c)
		if err != nil || waitsFor != "" {
			return fmt.Sprint(waitsFor, err), false
		}
		return typedLine(a.t, "cluster wait", a.flags)
	}},
	{"upgrade check", api.WhatIf{Command: api.IfRestart, Node: "node1"}, func(a attempt) (string, bool) {
		return typedLine(a.t, "cluster upgrade check node1", a.flags)
	}},
}

func outcome(err error) (output string, ok bool) { return fmt.Sprint(err), err == nil }

func (a attempt) planDrill(kind string) (string, bool) {
	output, _ := typedLine(a.t, "drill --dry-run --kind "+kind, a.flags)
	return output, strings.Contains(output, "node1 may fail now")
}

// beside lets the mover observe a busy host on node2's machine, and then asks it as the command does.
func (a attempt) beside() (output string, ok bool) {
	synctest.Test(a.t, func(t *testing.T) {
		m := a.z.mover()
		ctx, cancel := context.WithTimeout(t.Context(), (leaderaffinity.Window+1)*leaderaffinity.Period+time.Second)
		defer cancel()
		looptest.Run(ctx, m.Loops())
		printed, err := m.Beside(t.Context())
		if output, ok = printed.Why, a.z.handOvers.Load() == 1; err != nil || (printed.To == "node2") != ok {
			t.Errorf("the leadership has moved: %t, but the command says %+v, %v", ok, printed, err)
		}
	})
	return output, ok
}

// TestReadiness: the commands by which a node fails, restarts or hands over judge each state as the table says, and GET
// /v1/what-if predicts it. They run through the real command line, REST server and subjects.
func TestReadiness(t *testing.T) {
	for _, state := range readinessStates {
		t.Run(state.name, func(t *testing.T) {
			a := attempt{t: t, z: newFrozen()}
			state.change(&a.z.f)
			a.z.freeze()
			a.c, a.flags = connect(t, a.z.server)
			want := strings.ReplaceAll(state.want, " ", "")
			for i, command := range readinessCommands {
				a.z.handOvers.Store(0)
				output, ok := command.run(a)
				got := "."
				if strings.Contains(output, "use --accept ") || strings.Contains(output, api.AcceptHeader) {
					got, ok = "w", true
				} else if !ok {
					got = "R"
				} else if strings.Contains(output, "While ") || strings.Contains(output, "Warning: ") ||
					strings.Contains(output, "restart no other") {
					got = "w"
				}
				if got != want[i:i+1] || !ok && !strings.Contains(output, state.shows) {
					t.Errorf("%s: %s instead of %c: %s", command.name, got, want[i], output)
				}
				// The leader does not ask itself about a transfer without a name. It finds out by trying.
				e, err := a.c.WhatIf(t.Context(), command.whatIf)
				if err != nil || e.Readiness.Ready != ok && a.z.f.Leading {
					t.Errorf("%s: what-if says %+v, %v", command.name, e.Readiness, err)
				}
			}
		})
	}
}
