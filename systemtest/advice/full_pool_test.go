package advice

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// newSiteWithSmallPools gives each storage node one disk. The parameter sizes has their bytes.
func newSiteWithSmallPools(t *testing.T, hasWitness bool, sizes ...int64) *site {
	var pools []string
	for _, size := range sizes {
		pools = append(pools, testsite.LoopDevice(t, size).Path)
	}

	nodes := len(sizes)
	if hasWitness {
		nodes++
	}

	return newSite(t, testsite.Options{Nodes: nodes, Witness: hasWitness, Pool: testsite.Pools(pools...)})
}

// createOn creates a volume with replicas on some nodes, and exports it to the host.
func (s *site) createOn(volume string, mebibytes int, nodes ...string) {
	s.run(fmt.Sprintf("pmsapp volume create %s --size %dM --replicas %d --nodes %s", volume, mebibytes, len(nodes),
		strings.Join(nodes, ",")))
	s.run("pmsapp lun export " + volume + " --initiator " + hostName)
}

// awaitFullPool waits for the problem of a full pool that advises a command, and returns the facts of its advice.
func (s *site) awaitFullPool(advises string) (command string, relief warning.Relief) {
	s.T.Helper()

	s.await("the advice "+advises, func(status api.Status) bool {
		var cause api.Alert
		cause, command = step{kind: warning.PoolFull.Kind, advises: advises}.adviceIn(status)
		_, args, _ := warning.Decode(warning.PoolFull, cause)
		relief = args.Relief

		return command != ""
	})

	return command, relief
}

// awaitSpace waits until no replica moves any more, and no pool is almost full.
func (s *site) awaitSpace(wanted int) {
	s.T.Helper()

	s.await("the end of the moves, and of pool-full", func(status api.Status) bool {
		return !slices.ContainsFunc(status.Alerts, func(a api.Alert) bool { return a.Kind == "pool-full" }) &&
			!slices.ContainsFunc(status.Volumes, func(v api.Volume) bool { return len(v.Replicas) != wanted })
	})
}

func TestVolumeThatOutgrewItsDisksWritesAfterTheAdvisedOnesAreAdded(t *testing.T) {
	for _, nodes := range [][]string{{"node1"}, {"node1", "node2"}} {
		t.Run(fmt.Sprint(len(nodes), " storage nodes"), func(t *testing.T) {
			t.Parallel()

			s := newSiteWithSmallPools(t, len(nodes) > 1, slices.Repeat([]int64{smallPool}, len(nodes))...)
			s.createOn("erp", 120, nodes...)
			s.Must(s.write("erp", 'a', 72))
			s.run("pmsapp snapshot create erp --name before-update --yes --lock-until " +
				time.Now().AddDate(0, 0, 3).Format(time.DateOnly))
			s.writeUntilFull("erp", 'b', 120)

			for i := range nodes {
				command, relief := s.awaitFullPool("pmsapp pool add")
				if relief.Volume != "erp" || relief.DiskSize <= smallPool {
					t.Fatalf("expected the size of a larger disk for erp, got %+v", relief)
				}

				s.run(strings.Replace(command, "PATH", testsite.LoopDevice(t, relief.DiskSize).Path, 1))
				s.await("the move to the new disk", func(status api.Status) bool {
					isFull := func(a api.Alert) bool { return a.Kind != "pool-full" }
					return len(slices.DeleteFunc(status.Alerts, isFull)) == len(nodes)-i-1
				})
			}

			s.Must(s.write("erp", 'b', 120))
		})
	}
}

func TestOneCommandRelievesTwoFullNodesOfFive(t *testing.T) {
	for name, c := range map[string]struct {
		volumes, mebibytes int
		emptyDisk          int64
	}{
		"several volumes":             {4, 48, smallPool},
		"both replicas of one volume": {1, 192, 2 * smallPool},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			s := newSiteWithSmallPools(t, false, smallPool, smallPool, c.emptyDisk, c.emptyDisk, c.emptyDisk)
			for i := range c.volumes {
				s.createOn(fmt.Sprint("vm", i), c.mebibytes, "node1", "node2")
			}
			for i := 1; i < c.volumes; i++ {
				s.Must(s.write(fmt.Sprint("vm", i), 'a', 40))
			}
			s.writeUntilFull("vm0", 'a', int64(c.mebibytes))

			command, _ := s.awaitFullPool("pmsapp pool rebalance")
			t.Log(s.run("pmsapp status"))

			// Another plan might choose other ones among the empty nodes.
			var plan api.Rebalance
			s.Must(json.Unmarshal([]byte(s.run(command+" --json")), &plan))

			repeated, err := s.Client().Rebalance(s.Ctx, plan)
			if err != nil || len(repeated.Moves) > 0 {
				t.Errorf("expected that a repeated call begins nothing, got %+v and %v", repeated, err)
			}

			s.awaitSpace(2)
			s.Must(s.write("vm0", 'b', int64(c.mebibytes)))
		})
	}
}
