package twonodes

import (
	"errors"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestPlanForceQuorum has the cases that TestModel does not reach.
func TestPlanForceQuorum(t *testing.T) {
	const a, b, c = side(0), side(1), side(2)
	onlyThere := func(s *Survivor, change func(*catalog.Volume)) {
		v := s.State.Volumes[volumeID()]
		v.Replicas, v.InSync = v.Replicas[1:], v.InSync[1:]
		change(&v)
		s.State.Volumes[v.ID] = v
	}
	for name, x := range map[string]struct {
		change   func(*Survivor)
		err      error
		wantText string
		waiting  int
	}{
		"all is here": {change: func(*Survivor) {}},
		"the other answers": {change: func(s *Survivor) { s.ReachableAt = "10.0.0.2:3260" },
			err: ErrOtherAlive, wantText: "B is not dead: something answers at 10.0.0.2:3260"},
		"three nodes": {change: func(s *Survivor) { s.State.Nodes[c.id()] = catalog.Node{} }, err: ErrMoreThanTwo},
		"one node":    {change: func(s *Survivor) { delete(s.State.Nodes, b.id()) }, err: ErrNotTwo},
		"a witness": {change: func(s *Survivor) { s.State.Nodes[a.id()] = catalog.Node{Witness: true} },
			err: ErrNotTwo, wantText: "witness"},
		"a removed node still votes": {change: func(s *Survivor) { s.Servers[c.id()] = true }, err: ErrNotTwo},
		"the floor waits for the other node": {err: ErrUnfinished, change: func(s *Survivor) {
			s.State.Upgraded = catalog.Floor - 1
			for id, n := range s.State.Nodes {
				n.Version = catalog.Floor - 1
				s.State.Nodes[id] = n
			}
		}},
		"the upgrade is unfinished": {change: func(s *Survivor) { s.State.Upgraded = 10 }, err: ErrUnfinished},
		"--partial does not override the catalog": {err: ErrBehind,
			change: func(s *Survivor) { s.Partly, s.State.Votes.Sole = true, b.id() }},
		"the only replica is there": {change: func(s *Survivor) { onlyThere(s, func(*catalog.Volume) {}) },
			err: ErrMissingWrites, wantText: "vm1 (it has no replica here)"},
		"that volume may wait": {waiting: 1,
			change: func(s *Survivor) { onlyThere(s, func(*catalog.Volume) { s.Partly = true }) }},
		"that volume is deleted": {
			change: func(s *Survivor) { onlyThere(s, func(v *catalog.Volume) { v.Hidden = &catalog.HiddenVolume{} }) }},
	} {
		s := Survivor{Self: a.id(), State: twoNodes(), Servers: configuration{Both: true}.servers(),
			Replica: func(*catalog.Volume, ids.Pool) Replica { return Replica{true, listed()} }}
		x.change(&s)
		plan, err := PlanForceQuorum(s)
		if !errors.Is(err, x.err) || err != nil && !strings.Contains(err.Error(), x.wantText) ||
			len(plan.Waiting) != x.waiting {
			t.Errorf("%s: got %+v and %v", name, plan, err)
		}
	}
}
