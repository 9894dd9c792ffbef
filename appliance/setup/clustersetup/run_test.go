package clustersetup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
)

const virtual = "192.0.2.10"

var errCut = errors.New("the connection is cut")

// modelMachine is what the model knows of a machine.
type modelMachine struct {
	cluster, virtual                string
	isWitness, runs, hasRun, isUsed bool
	pools                           []string
	offer                           setup.Machine
	findings                        []check.Finding
}

// model stands in for the machines and their agents. Like a real cluster, it needs a quorum, and knows a node from its
// first start on.
type model struct {
	machines map[string]*modelMachine
	formed   int // how many clusters were begun
	changes  int
	// moments counts the points before and after each step. The connection is cut at cutAt, unless that is 0.
	moments, cutAt int
	printed        []string
}

func newModel() *model {
	m := &model{machines: map[string]*modelMachine{}}
	for _, name := range []string{"a", "b", "w"} {
		m.machines[name] = &modelMachine{offer: setup.Machine{Name: name, Places: []setup.Place{
			{Path: "/dev/photos", State: setup.Data}, {Path: "/dev/blank", State: setup.Free},
			{Path: "/dev/system", State: setup.Used}}}}
	}

	return m
}

func (m *model) run(o Options, admin Admin) error {
	admin.Print = func(lines ...string) { m.printed = append(m.printed, lines...) }
	if admin.Confirm == nil {
		admin.Confirm = func(string) error { return nil }
	}

	j := job{Options: o, admin: admin}
	for _, name := range o.machines() {
		j.all = append(j.all, &machine{name: name, call: func(r request) (answer, error) { return m.call(name, r) }})
	}

	_, err := j.run()

	return err
}

func (m *model) isCutNow() bool {
	m.moments++

	return m.moments == m.cutAt
}

func (m *model) call(name string, r request) (answer, error) {
	if m.isCutNow() {
		return answer{}, errCut
	}

	a, err := m.step(m.machines[name], r)
	if m.isCutNow() {
		return answer{}, errCut
	}

	return a, err
}

func (m *model) step(x *modelMachine, r request) (a answer, _ error) {
	switch r.Step {
	case stepLook:
		a = answer{Survey: setup.Survey{Machine: x.offer}, Cluster: x.cluster, IsWitness: x.isWitness, Pools: x.pools}
		a.Survey.Virtual = x.virtual

		for name, other := range m.machines {
			if x.hasRun && other.hasRun && other.cluster == x.cluster && !other.isWitness {
				a.StorageNodes = append(a.StorageNodes, name)
			}
		}

		return a, nil
	case stepCheck:
		return answer{Findings: x.findings}, nil
	}

	m.changes++

	switch r.Step {
	case stepInstall:
		return a, m.install(x, *r.Plan)
	case stepStart:
		x.runs, x.hasRun = true, true
		return a, nil
	}

	x.isUsed = x.isUsed || r.Step == stepConnect

	return answer{Token: fmt.Sprint(x.cluster, " ", r.Plan.Witness)}, m.whyNotReady(x, r.Nodes)
}

func (m *model) install(x *modelMachine, p setup.Plan) error {
	cluster, role, _ := strings.Cut(p.Join, " ")
	switch {
	case x.cluster != "":
		return errors.New("this machine is a node")
	case p.Join == "":
		m.formed++
		cluster = fmt.Sprint("cluster", m.formed)
	case role != fmt.Sprint(p.Witness):
		return errors.New("the token is refused")
	}

	x.cluster, x.virtual, x.isWitness, x.pools = cluster, *p.Virtual, p.Witness, p.Pools

	return nil
}

func (m *model) whyNotReady(asked *modelMachine, awaited []string) error {
	majority := 0
	for name, x := range m.machines {
		switch {
		case x.runs:
			majority++
		case x == asked || slices.Contains(awaited, name):
			return errors.New(name + " does not run")
		case x.hasRun:
			majority--
		}
	}

	if majority <= 0 {
		return errors.New("no quorum")
	}

	return nil
}

func threeMachines(nodes ...string) Options {
	return Options{Nodes: nodes, Witness: "w", Virtual: virtual}
}

func TestRunFinishesAfterEachInterruption(t *testing.T) {
	whole := newModel()
	if err := whole.run(threeMachines("a", "b"), Admin{}); err != nil {
		t.Fatal(err)
	}

	t.Logf("%d points of interruption", whole.moments)

	for cutAt := 1; cutAt <= whole.moments; cutAt++ {
		for _, nodes := range [][]string{{"a", "b"}, {"b", "a"}} {
			m := newModel()
			m.cutAt = cutAt

			if err := m.run(threeMachines("a", "b"), Admin{}); !errors.Is(err, errCut) {
				t.Fatalf("expected the cut at point %d to end the command, got %v", cutAt, err)
			}

			for _, x := range m.machines { // The power fails, too.
				x.runs = false
			}

			if err := m.run(threeMachines(nodes...), Admin{}); err != nil || m.formed != 1 {
				t.Errorf("point %d, then %q: expected one cluster, got %d, and %v", cutAt, nodes, m.formed, err)
			}

			for name, x := range m.machines {
				if x.cluster != "cluster1" || !x.runs || x.isWitness != (name == "w") || x.isUsed == x.isWitness {
					t.Errorf("point %d, then %q: expected %s to be set up, got %+v", cutAt, nodes, name, x)
				}
			}
		}
	}
}

func TestNothingChangesIfThePlanIsRefused(t *testing.T) {
	type machines = map[string]*modelMachine

	join := func(x *modelMachine, cluster string) { x.cluster, x.virtual, x.hasRun = cluster, virtual, true }

	for name, x := range map[string]struct {
		prepare func(machines)
		want    string
	}{
		"two clusters":      {func(m machines) { join(m["a"], "x"); join(m["b"], "y") }, "b belongs to another"},
		"a foreign witness": {func(m machines) { join(m["w"], "x"); m["w"].isWitness = true }, "w belongs to another"},
		"another role":      {func(m machines) { join(m["a"], "x"); join(m["w"], "x") }, "another role"},
		"another address":   {func(m machines) { join(m["b"], "x"); m["b"].virtual = "" }, "b belongs to another"},
		"equal names":       {func(m machines) { m["b"].offer.Name = "a" }, "two machines have the name a"},
		"no blank disk":     {func(m machines) { m["b"].offer.Places[1].State = setup.Data }, "b has 0 free places"},
		"two blank disks":   {func(m machines) { m["b"].offer.Places[0].State = setup.Free }, "--pool b=PATH"},

		"a node that is not named": {func(m machines) {
			m["c"] = &modelMachine{}
			join(m["a"], "x")
			join(m["c"], "x")
		}, "a belongs to another"},
		"a pool of another cluster": {func(m machines) {
			m["b"].pools, m["b"].offer.Places[0].Cluster = []string{"/dev/photos"}, "x"
		}, "is a pool of cluster x"},
		"an error of the last check": {func(m machines) {
			m["w"].findings = []check.Finding{{Severity: check.Error}}
		}, "nothing was changed"},
	} {
		m := newModel()
		x.prepare(m.machines)

		err := m.run(threeMachines("a", "b"), Admin{})
		if err == nil || !strings.Contains(err.Error(), x.want) || m.changes > 0 {
			t.Errorf("%s: expected %q and no change, got %v after %d changes", name, x.want, err, m.changes)
		}
	}
}

func TestHomeAddressInAnotherNetworkIsRefusedBeforeAnyChange(t *testing.T) {
	for home, isRefused := range map[string]bool{"192.0.2.12": false, "198.51.100.12": true} {
		m := newModel()
		m.machines["b"].offer.Addresses = []setup.Address{{Address: "192.0.2.2", Network: "192.0.2.0/24"},
			{Address: "198.51.100.2", Network: "198.51.100.0/24"}}

		options := threeMachines("a", "b")
		options.Home = []string{"192.0.2.11", home}

		err := m.run(options, Admin{})
		if (err != nil) != isRefused || (m.changes == 0) != isRefused {
			t.Errorf("%s: expected a refusal: %t, got %v after %d changes", home, isRefused, err, m.changes)
		}
	}
}

func TestNothingChangesUntilTheAdminAgrees(t *testing.T) {
	m, declined := newModel(), errors.New("no")

	err := m.run(threeMachines("a", "b"), Admin{Confirm: func(string) error { return declined }})
	if !errors.Is(err, declined) || m.changes > 0 || !slices.Contains(m.printed, "  pool: /dev/blank") {
		t.Errorf("expected the plan and no change, got %v after %d changes, and %q", err, m.changes, m.printed)
	}
}

func TestPoolsComeFromOptionsThenFromTheFileThenFromTheAdmin(t *testing.T) {
	m := newModel()
	m.machines["a"].pools = []string{"/srv/ignored"}
	m.machines["b"].pools = []string{"/srv/configured"}
	m.machines["w"].offer.Spaces = []lvm.Space{{Path: "/dev/pve/pmsapp"}}

	var offered []string
	last := func(_ string, options []string) (int, error) {
		offered = options
		return len(options) - 1, nil
	}

	o := Options{Nodes: []string{"a", "b", "w"}, Virtual: virtual, Pool: []string{"a=/srv/x=1", "a=/srv/y"}}
	if err := m.run(o, Admin{Choose: last}); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]string{"a": "/srv/x=1 /srv/y", "b": "/srv/configured", "w": "/dev/pve/pmsapp"} {
		if got := strings.Join(m.machines[name].pools, " "); got != want {
			t.Errorf("expected the pools %q on %s, got %q", want, name, got)
		}
	}

	if len(offered) != 2 {
		t.Errorf("expected only the blank disk and the free space to be offered, got %q", offered)
	}
}
