package clustersetup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// machine is one of the machines that the admin has named.
type machine struct {
	name  string // as the admin has typed it
	call  func(request) (answer, error)
	found answer // the answer to stepLook
	plan  setup.Plan
}

func (m *machine) isMember() bool { return m.found.Cluster != "" }

// job is one run of the command.
type job struct {
	Options
	admin Admin
	all   []*machine // the storage nodes, and then the witness
}

// do has a machine do a step. It adds what all steps know to the request.
func (j *job) do(m *machine, r request) (answer, error) {
	r.Plan = cmp.Or(r.Plan, &m.plan)
	r.Storage, r.NoFirewall, r.AcceptsUnsafe = cmp.Or(j.Storage, "pms"), j.NoFirewall, j.admin.AcceptsUnsafe

	a, err := m.call(r)
	if err != nil {
		err = fmt.Errorf("%s: %w", m.name, err)
	}

	return a, err
}

// look asks all machines what they are. It returns the storage node that has the cluster, or is to begin it.
func (j *job) look() (first *machine, err error) {
	for _, m := range j.all {
		m.plan = setup.Plan{Witness: m.name == j.Witness, Virtual: &j.Virtual, Snapshots: true, Zone: j.admin.Zone}
		if m.found, err = j.do(m, request{Step: stepLook}); err != nil {
			return nil, err
		}

		m.plan.Name = m.found.Survey.Name
	}

	first = j.all[max(0, slices.IndexFunc(j.all, func(m *machine) bool { return m.isMember() && !m.plan.Witness }))]

	return first, j.refuseForeign(first)
}

// refuseForeign returns an error unless each machine is new, or belongs to the cluster that the options describe.
func (j *job) refuseForeign(first *machine) error {
	var names []string
	for _, m := range j.all {
		name := m.plan.Name
		switch {
		case slices.Contains(names, name):
			return fmt.Errorf("two machines have the name %s: give one of them another host name", name)
		case !m.isMember() && slices.Contains(first.found.StorageNodes, name):
			return fmt.Errorf("the cluster has a node %s already: if %s was reinstalled, use pmsapp join "+
				"--reinstalled there", name, m.name)
		case m.isMember() && (m.found.Cluster != first.found.Cluster || m.found.IsWitness != m.plan.Witness):
			return fmt.Errorf("%s belongs to another cluster, or has another role: see pmsapp status there", m.name)
		}

		names = append(names, name)
	}

	isUnnamed := func(name string) bool { return !slices.Contains(names, name) }
	if first.isMember() && (first.found.Survey.Virtual != j.Virtual ||
		slices.ContainsFunc(first.found.StorageNodes, isUnnamed)) {
		return fmt.Errorf("%s belongs to another cluster, with the virtual address %q and the storage nodes %q: to go "+
			"on with that one, name them all", first.name, first.found.Survey.Virtual, first.found.StorageNodes)
	}

	return nil
}

// plan completes and checks the plans of all machines, and shows them. It changes nothing.
func (j *job) plan(first *machine) error {
	var lines []string
	var refusals error

	for i, m := range j.all {
		if err := j.complete(m, m == first); err != nil {
			return err
		}

		checked, err := j.do(m, request{Step: stepCheck})
		if err != nil {
			return err
		}

		if m.isMember() {
			lines = append(lines, m.plan.Name+" is a member already.")
		} else {
			lines = append(lines, m.plan.Describe(checked.Findings)...)
		}

		if i < len(j.Home) {
			if err := m.found.Survey.CheckHome(j.Home[i], j.Virtual); err != nil {
				return fmt.Errorf("--home: %w", err)
			}

			lines = append(lines, "  home address: "+j.Home[i])
		}

		lines = append(lines, checked.Lines...)
		if setup.Refusal(checked.Findings) != nil {
			refusals = errors.New("nothing was changed: correct the errors above, and repeat the command")
		}
	}

	j.admin.Print(append(lines, "The virtual address is "+j.Virtual+".")...)

	return refusals
}

// complete chooses the addresses and the pools of a new machine.
func (j *job) complete(m *machine, isFirst bool) error {
	if m.isMember() {
		return nil
	}

	if !isFirst {
		m.plan.Join = "later" // The check only needs to know that the machine joins.
	}

	if !m.plan.Witness {
		if err := j.choosePools(m); err != nil {
			return err
		}
	}

	// The check allows such a pool on a machine that joins, because it may be of the same cluster.
	for _, place := range m.found.Survey.Places {
		if place.Cluster != "" && slices.Contains(m.plan.Pools, place.Path) {
			return fmt.Errorf("%s on %s is a pool of cluster %s: choose another", place.Path, m.name, place.Cluster)
		}
	}

	return m.found.Survey.Complete(&m.plan, j.admin.Choose)
}

// choosePools takes the pools that the options name, or else those of the machine's configuration file, or else one of
// the places that have no data. The admin chooses if there are several.
func (j *job) choosePools(m *machine) error {
	for _, pool := range j.Pool {
		if path := poolOn(m.name, pool); path != "" {
			m.plan.Pools = append(m.plan.Pools, path)
		}
	}

	if m.plan.Pools == nil {
		m.plan.Pools = m.found.Pools
	}
	if len(m.plan.Pools) > 0 {
		return nil
	}

	paths, options := freePlaces(m.found.Survey.Machine)

	var chosen int
	var err error
	if len(paths) > 1 && j.admin.Choose != nil {
		chosen, err = j.admin.Choose("Where should "+m.name+" keep its data?", options)
	} else if len(paths) != 1 {
		j.admin.Print(options...)

		return fmt.Errorf("%s has %d free places for its data: name one with --pool %[1]s=PATH", m.name, len(paths))
	}

	m.plan.Pools = paths[chosen : chosen+1]

	return err
}

// freePlaces returns the paths of the blank disks and the free spaces of a machine, and a description of each.
func freePlaces(m setup.Machine) (paths, texts []string) {
	add := func(path, kind string, size int64) {
		paths = append(paths, path)
		texts = append(texts, fmt.Sprintf("%s (%s, %s)", path, kind, humanize.Size(size)))
	}

	for _, place := range m.Places {
		if place.State == setup.Free {
			add(place.Path, "blank", place.Size)
		}
	}

	if m.Directory != nil {
		m.Spaces = append(m.Spaces, *m.Directory)
	}
	for _, space := range m.Spaces {
		add(space.Path, "new, in "+string(space.Kind)+" "+space.Name, space.Suggested)
	}

	return paths, texts
}
