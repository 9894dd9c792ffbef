package clustersetup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Result describes a cluster that works.
type Result struct {
	URL  string   `json:"url"`  // of the web interface
	Todo []string `json:"todo"` // what is left for the admin
}

// Run sets up the cluster that valid options describe, or completes it.
func Run(ctx context.Context, o Options, admin Admin) (Result, error) {
	j := job{Options: o, admin: admin}

	var failures error
	var bare []*session
	var bareNames []string

	for _, name := range o.machines() {
		s, err := open(ctx, name, sessionCommand(ctx, name, admin), admin)
		if s != nil {
			defer s.close()
		}

		if err == nil && s.state == needsPackage {
			bare, bareNames = append(bare, s), append(bareNames, name)
			if o.Package == nil {
				err = errors.New("pmsApp is not installed: type apt install ./pmsapp_*.deb there, or give that file " +
					"with --package")
			}
		}

		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
		}

		j.all = append(j.all, &machine{name: name, call: s.call})
	}

	if failures == nil && bare != nil {
		failures = admin.Confirm("the packages will be installed on " + humanize.Names(bareNames))
	}
	if failures != nil {
		return Result{}, failures
	}

	for _, s := range bare {
		admin.Print("Installing the packages on " + s.name + ".")
		if err := s.install(o.Package, admin); err != nil {
			return Result{}, fmt.Errorf("%s: %w", s.name, err)
		}
	}

	return j.run()
}

// run makes the plan, and carries it out if the admin agrees.
func (j *job) run() (result Result, err error) {
	first, err := j.look()
	if err == nil {
		err = j.plan(first)
	}
	if err == nil {
		err = j.admin.Confirm("the machines will be set up by this plan")
	}
	if err != nil {
		return result, err
	}

	if err = j.form(first); err == nil {
		result, err = j.connect(first)
	}
	if err != nil {
		return result, fmt.Errorf("%w\nRepeat the command to go on", err)
	}

	return result, nil
}

// form makes all machines running nodes of one cluster.
func (j *job) form(first *machine) error {
	// The members come first, because the cluster may need all of them for its quorum.
	order := slices.DeleteFunc(slices.Clone(j.all), func(m *machine) bool { return !m.isMember() })
	order = append(order, slices.DeleteFunc(slices.Clone(j.all), (*machine).isMember)...)

	var started []string
	for _, m := range order {
		if !m.isMember() {
			if err := j.install(m, first, started); err != nil {
				return err
			}
		}

		j.admin.Print("Starting " + m.name + ".")
		if _, err := j.do(m, request{Step: stepStart}); err != nil {
			return err
		}

		started = append(started, m.plan.Name)
	}

	j.admin.Print("Waiting for the cluster.")
	_, err := j.do(first, request{Step: stepAwait, Nodes: started})

	return err
}

// install makes a machine a node. Unless it is the first one, it gets a token as soon as the started nodes work.
func (j *job) install(m, first *machine, started []string) error {
	j.admin.Print("Setting up " + m.name + ".")

	if m != first {
		a, err := j.do(first, request{Step: stepToken, Nodes: started, Plan: &m.plan})
		if err != nil {
			return err
		}

		m.plan.Join = a.Token
	}

	_, err := j.do(m, request{Step: stepInstall})

	return err
}

// connect adds the home addresses, and has each storage node's machine use the cluster.
func (j *job) connect(first *machine) (Result, error) {
	finish := request{Step: stepFinish, NeedsWitnessToken: j.Witness == byToken}
	for i, address := range j.Home {
		finish.Homes = append(finish.Homes, api.NewHomeAddress{Node: j.all[i].plan.Name, Address: address})
	}

	var todo []string
	for _, m := range j.all[:len(j.Nodes)] {
		j.admin.Print("Writing and reading a scratch volume from " + m.name + ".")

		a, err := j.do(m, request{Step: stepConnect})
		if err != nil {
			return Result{}, err
		}

		for _, item := range a.Lines {
			if !slices.Contains(todo, item) {
				todo = append(todo, item)
			}
		}
	}

	a, err := j.do(first, finish)

	return Result{URL: a.URL, Todo: append(todo, a.Lines...)}, err
}
