package setup

import (
	"errors"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/cluster"
)

func TestAddressIsAskedForOnlyIfTheChoiceIsNotPlain(t *testing.T) {
	machine := Machine{Cluster: "192.0.2.2", Addresses: []Address{
		{Address: "192.0.2.2", Network: "192.0.2.0/24"},
		{Address: "198.51.100.2", Network: "198.51.100.0/24"},
		{Address: "2001:db8::2", Network: "2001:db8::/64"},
	}}

	for name, x := range map[string]struct {
		plan                  Plan
		hasAddresses, isAsked bool
		want                  string
	}{
		"two networks":        {Plan{}, false, true, "198.51.100.2"},
		"the file has one":    {Plan{}, true, false, "192.0.2.2"},
		"the virtual address": {Plan{Virtual: new("198.51.100.10")}, false, false, "198.51.100.2"},
		"one is a cable":      {Plan{Links: []string{"192.0.2.2/24"}}, false, false, "198.51.100.2"},
	} {
		isAsked := false
		last := func(_ string, options []string) (int, error) {
			isAsked = true
			return len(options) - 1, nil
		}

		err := Survey{machine, x.hasAddresses}.Complete(&x.plan, last)
		if err != nil || x.plan.Cluster != x.want || isAsked != x.isAsked {
			t.Errorf("%s: expected %s and asked=%v, got %s, %v, %v", name, x.want, x.isAsked,
				x.plan.Cluster, isAsked, err)
		}
	}
}

func TestOnlyTheChosenSpaceIsCreated(t *testing.T) {
	survey := Survey{Spaces: []lvm.Space{{Path: "/dev/a", Suggested: 1 << 30}, {Path: "/dev/b", Suggested: 2 << 30}}}
	plan := Plan{Pools: []string{"/dev/b", "/srv/pool"}}

	err := survey.Complete(&plan, nil)
	if err != nil || len(plan.Create) != 1 || plan.Create["/dev/b"] != 2<<30 {
		t.Errorf("expected only /dev/b with 2 GiB, got %v, %v", plan.Create, err)
	}
}

func TestApplyGoesOnAfterAnInterruptionAndRefusesDataAndNodes(t *testing.T) {
	b := newBench(t)
	plan := Plan{Pools: []string{b.blank}, Accept: acceptable}

	c, _, err := Check(t.Context(), b.file, plan)
	if _, missing := os.Stat(b.state); err != nil || missing == nil {
		t.Fatalf("expected the check to make no state directory, got %v, %v", err, missing)
	}

	_, err = Apply(t.Context(), b.file, Plan{Pools: []string{b.data}, Accept: acceptable})
	if err == nil || b.node() {
		t.Fatalf("expected a disk with data to be refused, got %v", err)
	}

	// The power fails before the last step.
	if _, err := b.prepare(t.Context(), plan, c); err != nil {
		t.Fatal(err)
	}

	made, err := Apply(t.Context(), b.file, plan)
	if _, missing := os.Stat(made.TokenFile); err != nil || missing != nil || !b.node() {
		t.Fatalf("expected a node with its token, got %v, %v", err, missing)
	}

	_, err = Apply(t.Context(), b.file, plan)
	if !errors.Is(err, cluster.ErrMember) {
		t.Errorf("expected a node to be refused, got %v", err)
	}
}
