package updates

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// site simulates the storage nodes a and b and the witness w, in ticks of a minute. Node a leads at first. Each machine
// has two pending updates, which need a reboot.
type site struct {
	t        *testing.T
	now      time.Time
	state    *catalog.State
	machines []*machine
	leader   *machine // nil: there is none
	service  *Service // of the leader

	jobs         []string // the installations that have ended and the restarts, as in "install w"
	losesAnswers bool     // orders take effect, but the leader gets an error

	hostPaths []whatif.Path
}

// machine is a simulated machine with a node.
type machine struct {
	site *site
	name string
	role health.Role

	lockFaults []warning.LockFault

	isForeign bool // it is no appliance
	packages  health.Updates
	stored    Stored
	boot      int
	failingAt Job

	keepsOldKernel bool // a new kernel does not start, so that an admin chooses the previous one

	agent       *Agent // nil: the node does not run
	started     time.Time
	offTicks    int // until the node starts
	resyncTicks int // until its replica is in sync
}

const brokenPackage = "dpkg: error processing package tzdata"

var errNoAnswer = errors.New("no answer")

func newSite(t *testing.T) *site {
	s := &site{t: t, now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), state: catalog.Empty()}
	s.state.Epoch, s.state.Upgraded = 1, catalog.Version
	for _, name := range []string{"a", "b", "w"} {
		m := &machine{site: s, name: name, packages: health.Updates{Pending: 2, Security: 1}}
		if name == "w" {
			m.role = health.Witness
		}
		s.state.Nodes[m.id()] = catalog.Node{ID: m.id(), Name: name, Version: catalog.Version}
		s.machines = append(s.machines, m)
		m.start()
	}
	s.elect()

	return s
}

func (s *site) machine(name string) *machine {
	return s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == name })]
}

// loseKeyServer encrypts the disks of a node, and makes the key server that unlocks them unreachable.
func (s *site) loseKeyServer(name string) {
	const url = "http://tang.example"
	m := s.machine(name)
	s.state.DiskEncryption = catalog.DiskEncryption{Key: "key", Server: catalog.KeyServer{URL: url},
		NodeStatus: map[ids.Node]catalog.NodeEncryption{m.id(): {StateEncrypted: true}}}
	m.lockFaults = []warning.LockFault{{Problem: warning.ServerFails, About: url}}
}

// tick lets a minute pass, in which the leader and each agent take a step.
func (s *site) tick() {
	s.now = s.now.Add(time.Minute)
	for _, m := range s.machines {
		if m.agent != nil {
			m.resyncTicks = max(0, m.resyncTicks-1)
			continue
		}
		m.offTicks--
		if m.offTicks <= 0 {
			m.start()
		}
	}

	// The errors of steps are those of simulated faults. The tests look at the outcome.
	s.elect()
	if s.leader != nil {
		_ = s.service.Loop().Step(s.t.Context())
	}
	for _, m := range s.machines {
		if m.agent != nil {
			_ = m.agent.step(s.t.Context())
		}
	}
}

// elect replaces a leader that is off or in maintenance. A new leader knows nothing of the former one.
func (s *site) elect() {
	if s.leader != nil && s.leader.agent != nil && !s.state.InMaintenance(s.leader.id()) {
		return
	}

	var next *machine
	for _, m := range s.machines[:2] {
		if m.agent != nil && (next == nil || s.state.InMaintenance(next.id())) {
			next = m
		}
	}
	s.leader = next
	if next == nil {
		return
	}

	s.state.Leader = next.id()
	s.service = New(Config{Status: s, Send: s.send, Maintenance: s, Judge: requests.Proposer{}.Judge})
}

func (s *site) FreshFacts(context.Context) health.Facts { return s.facts() }

func (s *site) LatestFacts() *health.Facts { return new(s.facts()) }

func (s *site) ShowMaintenance(f health.Facts) *api.Maintenance { return showMaintenance(f) }

func showMaintenance(f health.Facts) *api.Maintenance {
	return maintenance.Show(f, func(ids.Node) bool { return true })
}

func (s *site) send(ctx context.Context, to ids.Node, o Order) error {
	_, err := s.machine(string(to[:1])).agent.HandleOrder(ctx, o)
	if s.losesAnswers {
		return errNoAnswer
	}

	return err
}

func (s *site) BeginMaintenance(_ context.Context, _, name string, _ api.NewMaintenance) error {
	if !s.state.Maintenance.IsZero() {
		s.t.Errorf("the maintenance of %s begins during another one", name)
	}
	m := s.machine(name)
	s.state.Maintenance, s.state.Window.Started = m.id(), m.started

	return nil
}

func (s *site) EndMaintenance(_ context.Context, _, name string) error {
	if s.state.InMaintenance(s.machine(name).id()) {
		s.state.Maintenance = ids.Node{}
	}

	return nil
}

// facts returns what the leader knows. There is one volume, with a replica on each storage node.
func (s *site) facts() health.Facts {
	f := health.Facts{Now: s.now, State: s.state, Leader: s.state.Leader, Leading: s.leader != nil, Votes: 3}
	f.HostPaths = s.hostPaths
	stored := catalog.Volume{ID: ids.Volume{1}, Name: "vm1", LastServed: 1}
	volume := health.Volume{ID: stored.ID, Name: stored.Name, State: controller.Serving}

	for _, m := range s.machines {
		n := health.Node{ID: m.id(), Name: m.name, Role: m.role, State: health.Dead, Votes: true}
		if m.agent != nil {
			n.State, n.Virtual = health.Alive, &health.VirtualView{}
			n.Machine = &health.Machine{Started: m.started, Clock: s.now, Updates: m.agent.Report(),
				Locks: m.lockFaults}
		}
		if m.role == health.Storage {
			replica := health.Replica{Node: n.ID, Pool: ids.Pool(n.ID), State: health.Stale}
			n.Pools = []health.Pool{{ID: replica.Pool, Node: n.ID, Size: 1 << 40, Free: 1 << 39, State: health.PoolOK}}
			if m.isInSync() {
				replica.State, stored.InSync = health.InSync, append(stored.InSync, replica.Place)
			}
			volume.Replicas, stored.Replicas = append(volume.Replicas, replica), append(stored.Replicas, replica.Place)
		}
		f.Nodes = append(f.Nodes, n)
	}

	f.Volumes, s.state.Volumes[stored.ID] = []health.Volume{volume}, stored
	return f
}

func (s *site) status() *api.Updates { return Show(s.facts(), showMaintenance(s.facts())) }

func (s *site) apply() {
	s.t.Helper()
	if err := s.service.ApplyUpdates(s.t.Context(), ""); err != nil {
		s.t.Fatal(err)
	}
}

// settle ticks until all nodes run and no update is under way, and returns how many ticks that took.
func (s *site) settle() (ticks int) {
	s.t.Helper()
	for ; ticks < 500; ticks++ {
		isWhole := !slices.ContainsFunc(s.machines, func(m *machine) bool { return !m.isInSync() })
		if isWhole && s.facts().RunningUpdate() == "" {
			return ticks
		}
		s.tick()
	}

	s.t.Fatalf("the update should have ended, but its state is %+v after the jobs %q", s.status(), s.jobs)
	return ticks
}

// tickUntil ticks until a machine is at a step.
func (s *site) tickUntil(name string, step health.UpdateStep) {
	s.t.Helper()
	for range 500 {
		if s.machine(name).stored.Record.Step == step {
			return
		}
		s.tick()
	}

	s.t.Fatalf("%s should have reached the step %q, but the update is at %+v", name, step, s.status())
}

func (s *site) expectJobs(want ...string) {
	s.t.Helper()
	if !slices.Equal(s.jobs, want) {
		s.t.Errorf("the jobs should be %q, but are %q", want, s.jobs)
	}
}

func (m *machine) id() ids.Node { return ids.Node{m.name[0]} }

func (m *machine) isInSync() bool { return m.agent != nil && m.resyncTicks == 0 }

func (m *machine) start() {
	s := m.site
	m.started, m.packages.NeedsRestart = s.now, false
	m.agent = NewAgent(AgentConfig{Name: m.name, Machine: m, Log: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return s.now }, InMaintenance: func() bool { return s.state.InMaintenance(m.id()) }})
}

// crash ends the node's process for some ticks.
func (m *machine) crash(ticks int) { m.agent, m.offTicks, m.resyncTicks = nil, ticks, 2 }

// cutPower switches the machine off for some ticks.
func (m *machine) cutPower(ticks int) {
	m.crash(ticks)
	m.boot++
	m.packages.NeedsReboot = false
}

func (m *machine) Packages() (health.Updates, bool) { return m.packages, !m.isForeign }

func (m *machine) BootID() string { return string(rune('0' + m.boot)) }

func (m *machine) Kernels() (running, newest string) {
	if m.keepsOldKernel {
		return "6.1", "6.2"
	}

	return "6.2", "6.2"
}

func (m *machine) Load() (Stored, error) { return m.stored, nil }

func (m *machine) Save(s Stored) error {
	m.stored = s
	return nil
}

// Run checks the rules of DESIGN.md, and simulates a job. An installation takes two calls, so that faults can hit its
// middle.
func (m *machine) Run(_ context.Context, job Job) (failure string, err error) {
	s := m.site
	if job != Check && !s.state.InMaintenance(m.id()) {
		s.t.Errorf("%s should be in maintenance for the job %s", m.name, job)
	}
	for _, other := range s.machines {
		isNeeded := other.role == health.Storage && m.role == health.Storage
		if job == Restart && other != m && (other.agent == nil || isNeeded && !other.isInSync()) {
			s.t.Errorf("%s should not restart while %s is offline or not in sync", m.name, other.name)
		}
	}

	switch {
	case job == Install && !m.packages.Interrupted:
		m.packages.Interrupted = true
		return "", errNoAnswer
	case job == m.failingAt:
		s.jobs = append(s.jobs, "fail "+m.name)
		return brokenPackage, nil
	case job == Check:
		return "", nil
	case job == Install:
		m.packages = health.Updates{NeedsReboot: m.packages.Security > 0, NeedsRestart: true}
	case m.packages.NeedsReboot:
		m.cutPower(3)
	default:
		m.crash(1)
	}

	s.jobs = append(s.jobs, string(job)+" "+m.name)
	return "", nil
}
