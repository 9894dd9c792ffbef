package replace

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func TestPlanPromisesAccessOnlyToVolumesThatHostsCanUse(t *testing.T) {
	const paused = "Hosts cannot use vm now."

	type change func(*health.Facts, *health.Volume, *catalog.Volume)

	peer := func(state health.PoolState) change {
		return func(f *health.Facts, _ *health.Volume, _ *catalog.Volume) { f.Nodes[1].Pools[0].State = state }
	}
	listed := func(edit func(*catalog.Volume)) change {
		return func(_ *health.Facts, _ *health.Volume, v *catalog.Volume) { edit(v) }
	}

	for name, c := range map[string]struct {
		change   change
		expected string
		keepDisk bool
	}{
		"all is well": {peer(health.PoolOK), "Hosts can use the volumes meanwhile.", false},
		"a slow peer": {peer(health.PoolUnknown), "It is not known now whether that data can be read.", false},
		"a slow node": {func(f *health.Facts, _ *health.Volume, v *catalog.Volume) {
			f.Nodes[2].Pools[0].State, v.InSync = health.PoolUnknown, v.InSync[:1]
		}, "It is not known now whether that data can be read.", false},
		"a failed peer":  {peer(health.PoolFailed), "that data cannot be copied now", true},
		"a stale peer":   {listed(func(v *catalog.Volume) { v.InSync = v.InSync[:1] }), "cannot be copied now", true},
		"a standby copy": {listed(func(v *catalog.Volume) { v.Standby = &catalog.StandbyVolume{} }), paused, false},
		"a demoted one":  {listed(func(v *catalog.Volume) { v.Demoted = true }), paused, false},
		"a restore":      {listed(func(v *catalog.Volume) { v.Restoring = &catalog.RestoreState{} }), paused, false},
		"a rollback": {func(_ *health.Facts, v *health.Volume, listed *catalog.Volume) {
			v.PauseReason, listed.InSync = "it is being rolled back", listed.InSync[1:]
		}, paused, false},
		"a hand-over": {func(_ *health.Facts, v *health.Volume, listed *catalog.Volume) {
			v.State, listed.InSync = controller.Draining, listed.InSync[1:]
		}, paused, false},
	} {
		w := newWorld(t)
		w.dead[w.old.Pool] = true

		now, g := w.manager().observe(t.Context(), scope{w.State().Nodes[w.old.Node], w.old.Pool})
		v := w.vm()
		now.Volumes = []health.Volume{{ID: v.ID, Name: v.Name, State: controller.Serving}}
		c.change(&now, &now.Volumes[0], &v)
		now.State.Volumes[v.ID] = v
		g.broken, g.losses = now.BrokenPools(), lossesOf(now, g.scope, "")

		plan := preview{decommission: g, now: now, volumes: []catalog.Volume{v}}.toAPI()
		if !strings.Contains(plan.Access, c.expected) || strings.Contains(plan.OldDisk, "Keep it") != c.keepDisk {
			t.Errorf("%s: expected %q, and the advice to keep it: %t; got %+v", name, c.expected, c.keepDisk, plan)
		}
	}
}
