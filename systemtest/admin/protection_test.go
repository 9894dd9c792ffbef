package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// acceptNothing takes the place of the harms that tests accept by default.
const acceptNothing = " --accept unsafe-place"

func expectReductionAlarm(s *testsite.Site, want bool) {
	s.T.Helper()

	out, _ := s.Try("status --check")
	if strings.Contains(out, "protection-reduced") != want {
		s.T.Fatalf("expected the alarm about reduced protection: %t; got %s", want, out)
	}
}

// backUpTo adds the repository nas in a directory of a node, and a schedule that backs everything up to it.
func backUpTo(s *testsite.Site, node string) {
	s.T.Helper()

	added, err := s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "nas", Node: node,
		Address: filepath.Join(s.T.TempDir(), "nas")})
	s.Must(err)
	s.Succeeds(s.Client().ConfirmSheet(s.Ctx, "nas", added.Sheet.Passphrase))

	s.Run("schedule create nightly --volumes * --every 1d --keep-last 7 --backup-to nas")
}

func TestOnlyChangeWithEffectReducesProtection(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1})
	s.Run("volume create erp --size 16M --replicas 1")
	s.Run("volume create vm1 --size 16M --replicas 1")
	s.Run("schedule create hourly --volumes * --every 1h --keep-hourly 24 --keep-daily 7")
	backUpTo(s, "node1")

	s.Refuses("can get 1d old", "schedule set hourly --every 30d"+acceptNothing)
	s.Refuses("snapshots of erp", "schedule create hourly --volumes vm* --every 1h --keep-hourly 24 --keep-daily 7"+
		acceptNothing)
	s.Refuses("no more backups of erp, vm1", "schedule pause nightly"+acceptNothing)
	s.Refuses("use --accept reduces-protection,unsafe-place,", "schedule delete nightly"+acceptNothing)

	s.Run("resync limit 100" + acceptNothing)
	s.Run("repository set nas --limit 50M" + acceptNothing)
	s.Run("schedule set nightly --at 03:30" + acceptNothing)
	s.Run("backup create erp --to nas")
	s.Run("schedule run nightly" + acceptNothing)

	if events := s.Run("event list --kind protection-reduced"); strings.Contains(events, "has reduced") {
		t.Errorf("expected no event about a reduction, got %s", events)
	}

	expectReductionAlarm(s, false)
	s.Run("schedule pause nightly --accept reduces-protection")
	expectReductionAlarm(s, true)
	s.Run("warning acknowledge protection-reduced")
	expectReductionAlarm(s, false)
}

func TestReplacementNamesWhatIsBoundToNodeAndTakesOverWhatItCan(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 4})
	s.Run("volume create erp --size 16M --nodes node1,node2")
	s.Run("volume set erp --server node2")
	backUpTo(s, "node2")
	s.AwaitHealthy()

	const replace = "node replace node2 node4 --accept cuts-host"

	s.Refuses("repository nas can be neither written nor read", replace)
	s.Refuses("takes over the serving of erp", replace)

	// A replacement that keeps the old node has accepted none of the harms of its removal.
	s.Run(replace + " --keep --no-wait")
	s.Refuses("repository nas can be neither written nor read", replace)
	s.Run(replace + ",reduces-protection")

	expectReductionAlarm(s, true)
	s.Run("warning acknowledge protection-reduced")
	s.Run("repository set nas --node node4" + acceptNothing)
	s.Run("backup create erp --to nas")
	expectReductionAlarm(s, false)

	effect, err := s.Client().WhatIf(s.Ctx, api.WhatIf{Command: api.IfNodeRemoved, Node: "node4"})
	if err != nil || !strings.Contains(effect.Bound, "the serving of erp") {
		t.Errorf("expected erp to be bound to node4, got %q and %v", effect.Bound, err)
	}
}

// moveIntoMemory tries the calls that would leave only a pool in memory for a replica.
func (x harmTrials) moveIntoMemory() {
	const harm = api.ReducesProtection

	dir, err := os.MkdirTemp("/dev/shm", "pmsapp-")
	x.Must(err)
	defer os.RemoveAll(dir)

	x.CreateVolume(api.NewVolume{Name: "wide", Size: 1 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}})
	x.Run("pool add " + dir + " --node node3")
	x.Run("pool evacuate node3 " + x.Nodes[2].Config.Pools[0])

	pool := `{"pool":"` + x.Nodes[0].Config.Pools[0] + `"}`
	x.AwaitTrue("the report of the pool in memory", func() bool {
		return strings.Contains(x.Run("--json status"), `"in_memory"`)
	})

	x.refuses(harm, "POST /v1/volumes/{name}/replicas wide", `{"node":"node3","instead":"node1"}`, "wide")
	x.refuses(harm, "POST /v1/rebalance", rebalanceOf("wide", x.Nodes[0].Config, "node3", dir), "wide")
	x.refuses(harm, "POST /v1/nodes/{name}/drain node1", `{}`, "wide")
	x.refuses(harm, "POST /v1/nodes/{name}/remove-pool node1", pool, "wide")
	x.refuses(harm, "POST /v1/nodes/{name}/replace-pool node1", pool, "wide")
	x.refuses(harm, "POST /v1/nodes/{name}/replace node1", `{"by":"node3"}`, "wide")

	x.Run("pool evacuate node3 " + x.Nodes[2].Config.Pools[0] + " --cancel")
	x.Run("pool remove node3 " + dir)
	x.Run("volume delete wide --purge --yes")
}

func TestAcceptedHarmLetsPoolGoWithoutSpaceForItsReplicas(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 2})
	s.Run("volume create erp --size 1M --replicas 2")
	s.AwaitHealthy()

	remove := "pool remove node2 " + s.Nodes[1].Config.Pools[0]
	if out, _ := s.Try(remove + " --no-wait" + acceptNothing); !strings.Contains(out, "They stay where they are") {
		t.Fatalf("expected the replica to stay, got %s", out)
	}

	if out := s.Run(remove + " --accept reduces-protection"); !strings.Contains(out, "is no pool any more") {
		t.Errorf("expected the pool to be removed, got %s", out)
	}
}
