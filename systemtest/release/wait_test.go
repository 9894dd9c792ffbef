package release

import (
	"bytes"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// The admin has this program, and types on a node that has it, too. Nothing is stored under either leader.
func TestCommandsWaitForTheEndInAMixedCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	c := testsite.New(t, testsite.Options{Binary: program.Release(t, Newest), Nodes: 3, Admin: testsite.OnHost(1)})
	c.Must(c.Terminate(1, local.Timeout))
	c.Nodes[0].Binary, c.Nodes[2].Binary, c.Binary = c.Binary, c.Binary, program.Build(t)
	c.Nodes[1].Binary = c.Binary
	c.Must(c.Start(1))

	for _, leader := range []string{"node1", "node2"} {
		c.Insist("leader transfer --yes", leader)
		waitHealthy(c)

		name, pool := "on-"+leader, t.TempDir()
		c.CreateVolume(api.NewVolume{Name: name, Size: 8 << 20, Replicas: 1, Nodes: []string{"node3"}})
		replicas := func() []api.Replica {
			v, err := c.Client().Volume(c.Ctx, name)
			c.Must(err)

			return v.Replicas
		}

		c.Run("pool add --yes --node node3 --class", name, pool)
		c.Run("volume set --yes --class", name, name)
		c.Run("cluster wait")
		if got := replicas(); len(got) != 1 || got[0].Pool != pool {
			t.Errorf("under %s: expected the replica in %s after cluster wait, got %+v", leader, pool, got)
		}

		c.Run("volume set --yes --class any", name)
		c.Run("pool remove --yes node3", pool)
		if got := replicas(); len(got) != 1 || got[0].Pool == pool {
			t.Errorf("under %s: expected the replica to have left the removed pool, got %+v", leader, got)
		}

		// The pause holds a resync up only if the volume has data.
		c.Succeeds(c.Client().Export(c.Ctx, api.NewLUN{Volume: name, CHAPUser: "host", CHAPSecret: secret}))
		disk := c.Login(name, initiator.DiskConfig{Own: iscsi.Credentials{Name: "host", Secret: []byte(secret)}})
		c.Must(disk.WriteAt(c.Ctx, bytes.Repeat([]byte("data"), 1<<18), 0))
		disk.Close()

		c.Run("resync pause")
		c.Run("volume replica add --node node1", name)
		tasks, err := c.Client().AllTasks(c.Ctx)
		if err != nil || len(tasks) != 1 {
			t.Fatalf("under %s: expected the task of the resync, got %+v and %v", leader, tasks, err)
		}
		c.Refuses(" goes on", "task wait --for 300ms", tasks[0].ID)

		c.Run("resync resume")
		c.Run("task wait", tasks[0].ID)
		if got := replicas(); len(got) != 2 || !testsite.InSync(api.Volume{Replicas: got, Served: true}) {
			t.Errorf("under %s: expected two replicas in sync after task wait, got %+v", leader, got)
		}
	}
}
