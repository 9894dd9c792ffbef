package updates

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// expectUpdated checks that the update has ended well on all machines.
func (s *site) expectUpdated() {
	s.t.Helper()
	for _, m := range s.machines {
		if m.packages.IsOutdated() {
			s.t.Errorf("%s should be up to date, but has %+v after the jobs %q", m.name, m.packages, s.jobs)
		}
	}
	if u := s.status(); len(u.Failure) > 0 || !s.state.Maintenance.IsZero() {
		s.t.Errorf("no failure and no maintenance should be left, but there are %+v and %v", u, s.state.Maintenance)
	}
}

func TestWitnessComesFirstAndLeaderLast(t *testing.T) {
	s := newSite(t)
	s.apply()
	s.settle()

	s.expectJobs("install w", "restart w", "install b", "restart b", "install a", "restart a")
	s.expectUpdated()
	if s.leader.name != "b" {
		t.Errorf("b should have finished the update for a, but %s leads", s.leader.name)
	}
}

func TestOnlyOutdatedAppliancesAreTouched(t *testing.T) {
	s := newSite(t)
	s.machine("w").packages = health.Updates{}
	s.machine("a").isForeign = true
	s.machine("b").packages.Security = 0 // so it needs no reboot
	s.tick()
	s.apply()
	s.settle()

	s.expectJobs("install b", "restart b")
	if got := s.machine("a").stored; got != (Stored{}) {
		t.Errorf("a machine that is no appliance should get no record, but has %+v", got)
	}
	if got := s.machine("b").boot; got != 0 {
		t.Errorf("b should only restart its node, but has rebooted %d times", got)
	}
}

// TestEachFaultAtEachStep: after a short fault the update goes on to its end. After a long one no node is restarted any
// more, unless an admin repeats the command.
func TestEachFaultAtEachStep(t *testing.T) {
	clean := newSite(t)
	clean.apply()
	length := clean.settle()

	faults := map[string]func(*site, *machine){
		"a power cut":  func(_ *site, m *machine) { m.cutPower(5) },
		"a crash":      func(_ *site, m *machine) { m.crash(1) },
		"lost answers": func(s *site, _ *machine) { s.losesAnswers = true },
		"a power cut of all": func(s *site, first *machine) {
			for _, m := range s.machines {
				m.cutPower(6)
			}
			first.offTicks = 2
		},
		"a long outage": func(_ *site, m *machine) { m.cutPower(100) },
	}
	for fault, inject := range faults {
		for _, name := range []string{"a", "b", "w"} {
			for at := range length {
				t.Run(fmt.Sprint(fault, "/", name, "/", at), func(t *testing.T) {
					s := newSite(t)
					s.apply()
					for range at {
						s.tick()
					}
					inject(s, s.machine(name))
					if fault == "a long outage" {
						s.sitOutOutage()
					}

					s.settle()
					s.expectUpdated()
				})
			}
		}
	}
}

// sitOutOutage checks that nothing is restarted when a node is back after a long time. Then it does what an admin does.
func (s *site) sitOutOutage() {
	for range 90 {
		s.tick()
	}
	before := slices.Clone(s.jobs)
	s.settle()

	if slices.ContainsFunc(s.jobs[len(before):], func(job string) bool { return strings.HasPrefix(job, "restart") }) {
		s.t.Errorf("nothing should restart after the jobs %q, but they are %q", before, s.jobs)
	}
	isOutdated := slices.ContainsFunc(s.machines, func(m *machine) bool { return m.packages.IsOutdated() })
	if u := s.status(); isOutdated && !strings.Contains(fmt.Sprint(u.Failure), "no step has ended for an hour") {
		s.t.Errorf("the update should have failed for lack of progress, but is %+v", u)
	}

	s.state.Maintenance = ids.Node{}
	s.apply()
}

// TestFailureStopsTheUpdate: whichever job fails on whichever node, it is the last job, also if that node loses its
// power before the leader has heard of it. The repeated update begins where an installation has failed.
func TestFailureStopsTheUpdate(t *testing.T) {
	for _, job := range []Job{Check, Install, Restart} {
		for _, name := range []string{"a", "b", "w"} {
			for _, isCut := range []bool{false, true} {
				t.Run(fmt.Sprint(job, "/", name, "/", isCut), func(t *testing.T) { failJob(t, job, name, isCut) })
			}
		}
	}
}

func failJob(t *testing.T, job Job, name string, isCut bool) {
	s := newSite(t)
	m := s.machine(name)
	m.failingAt = job
	s.apply()
	for i := 0; i < 500 && !slices.Contains(s.jobs, "fail "+name); i++ {
		s.tick()
	}
	if isCut {
		m.cutPower(5)
	}
	s.settle()

	if slices.Index(s.jobs, "fail "+name) != len(s.jobs)-1 {
		t.Errorf("the failure should be the last job, but the jobs are %q", s.jobs)
	}
	if u := s.status(); !slices.Equal(u.Failure, []string{brokenPackage}) || u.FailedNode != name {
		t.Errorf("the status should have apt's message from %s, but is %+v", name, u)
	}
	if !s.state.Maintenance.IsZero() {
		t.Errorf("the maintenance should have ended, but %v is in it", s.state.Maintenance)
	}

	m.failingAt, s.jobs = "", nil
	s.machine("w").packages.Pending++
	s.apply()
	s.settle()
	s.expectUpdated()
	if job == Install && s.jobs[0] != "install "+name {
		t.Errorf("the repeated update should begin at %s, but its jobs are %q", name, s.jobs)
	}
}

func TestCancelLetsThePresentNodeFinish(t *testing.T) {
	s := newSite(t)
	s.apply()
	s.tickUntil("b", health.UpdateInstalling)
	if err := s.service.CancelUpdates(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.settle()

	s.expectJobs("install w", "restart w", "install b", "restart b")
	if u := s.status(); len(u.Failure) > 0 || !s.state.Maintenance.IsZero() {
		t.Errorf("no failure and no maintenance should be left, but there are %+v and %v", u, s.state.Maintenance)
	}
}

func TestEndedMaintenancePreventsTheRestart(t *testing.T) {
	s := newSite(t)
	s.apply()
	s.tickUntil("w", health.UpdateInstalled)
	s.state.Maintenance = ids.Node{}
	s.settle()

	s.expectJobs("install w")
	if u := s.status(); !strings.Contains(fmt.Sprint(u.Failure), "ended its maintenance") {
		t.Errorf("the update should have failed for the ended maintenance, but is %+v", u)
	}

	if err := s.service.CancelUpdates(t.Context()); err != nil {
		t.Fatal(err)
	}
	if u := s.status(); len(u.Failure) > 0 {
		t.Errorf("a cancelled update should have no error, but is %+v", u)
	}
}

func TestNodeThatWouldStayLockedIsNotRestarted(t *testing.T) {
	for step, jobs := range map[health.UpdateStep][]string{
		health.UpdateWaiting:   nil,
		health.UpdateInstalled: {"install w"},
	} {
		s := newSite(t)
		s.apply()
		s.tickUntil("w", step)
		s.loseKeyServer("w")
		s.settle()

		s.expectJobs(jobs...)
		if u := s.status(); !strings.Contains(fmt.Sprint(u.Failure), "w needs the recovery sheet") {
			t.Errorf("%s: the update should have failed because w would stay locked, but is %+v", step, u)
		}
	}
}

func TestServerIsNotRestartedWhileTheNextPathLacksAKey(t *testing.T) {
	s := newSite(t)
	s.apply()

	s.hostPaths = []whatif.Path{{Host: "kvm", Volume: "vm1", Server: "a", Kind: whatif.PathSessions,
		Nodes: []string{"a", "b"}, Refusing: []string{"b"}}}
	s.settle()

	s.expectJobs("install w", "restart w", "install b", "restart b")
	if u := s.status(); !strings.Contains(fmt.Sprint(u.Failure), "kvm loses vm1") {
		t.Errorf("the update should have failed because kvm would lose its volume, but is %+v", u)
	}
}

func TestMaintenanceOfAnAdminIsLeftAlone(t *testing.T) {
	s := newSite(t)
	s.apply()
	s.tickUntil("w", health.UpdateWaiting)
	s.state.Maintenance = s.machine("w").id()
	s.settle()

	s.expectJobs()
	if !s.state.InMaintenance(s.machine("w").id()) {
		t.Error("w should still be in the admin's maintenance, but is not")
	}
}

func TestRebootIsOrderedAgainIfOnlyTheProcessHasRestarted(t *testing.T) {
	s := newSite(t)
	s.apply()
	s.tickUntil("w", health.UpdateInstalled)
	if err := s.service.act(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.machine("w").crash(1)
	s.settle()

	s.expectUpdated()
}

func TestKernelThatDoesNotStartStopsTheUpdate(t *testing.T) {
	s := newSite(t)
	s.machine("w").keepsOldKernel = true
	s.apply()
	s.settle()

	s.expectJobs("install w", "restart w")
	if u := s.status(); u.FailedNode != "w" || !strings.Contains(fmt.Sprint(u.Failure), "runs the kernel 6.1") {
		t.Errorf("the update should have failed for the kernel of w, but is %+v", u)
	}
}

func TestOrderOfADeposedLeaderIsRefused(t *testing.T) {
	s := newSite(t)
	s.apply()
	s.tickUntil("w", health.UpdateInstalled)
	late := plan(s.facts(), showMaintenance(s.facts()))
	s.tickUntil("b", health.UpdateInstalling)

	if err := s.service.order(t.Context(), late.node, late.record); !errors.Is(err, errRecordChanged) {
		t.Errorf("a late order to restart should be refused, but the result is %v", err)
	}
}

func TestRepeatedCallBeginsNoSecondUpdate(t *testing.T) {
	s := newSite(t)
	for range 2 {
		if err := s.service.ApplyUpdates(t.Context(), "request"); err != nil {
			t.Fatal(err)
		}
		s.settle()
		s.machine("w").packages.Pending = 1
	}

	s.expectJobs("install w", "restart w", "install b", "restart b", "install a", "restart a")
}

func TestUpdateIsRefusedIfItCouldNotEnd(t *testing.T) {
	for want, change := range map[string]func(*site){
		"node w is dead":      func(s *site) { s.machine("w").cutPower(9) },
		"is not in sync":      func(s *site) { s.machine("b").resyncTicks = 9 },
		"b is in maintenance": func(s *site) { s.state.Maintenance = s.machine("b").id() },
		"the recovery sheet":  func(s *site) { s.loseKeyServer("b") },
		"no node is an appliance": func(s *site) {
			for _, m := range s.machines {
				m.isForeign = true
			}
		},
	} {
		s := newSite(t)
		change(s)
		s.tick()

		err := s.service.ApplyUpdates(t.Context(), "")
		if !errors.Is(err, api.ErrConflict) || !strings.Contains(err.Error(), want) {
			t.Errorf("the refusal should contain %q, but is %v", want, err)
		}
		if got := s.facts().RunningUpdate(); got != "" {
			t.Errorf("%s: no update should have begun, but %s has", want, got)
		}
	}
}
