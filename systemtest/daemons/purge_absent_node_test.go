package daemons

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestNodeThatWasOffLearnsOfEveryPurge(t *testing.T) {
	t.Parallel()

	const workers = 32

	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	payroll := c.CreateVolume(api.NewVolume{Name: "payroll", Size: 4 * oneMiB, Replicas: 2})

	hasPayroll := func() (isThere bool) {
		c.Must(filepath.WalkDir(c.Nodes[1].Config.Pools[0], func(path string, _ os.DirEntry, _ error) error {
			isThere = isThere || strings.Contains(path, payroll.ID)
			return nil
		}))

		return isThere
	}
	if !hasPayroll() {
		t.Fatal("expected the files of the replica in the pool of node2")
	}

	c.Must(c.Terminate(1, local.Timeout))
	c.Insist("volume delete payroll --purge --yes")

	var farm sync.WaitGroup
	for worker := range workers {
		farm.Go(func() {
			for i := worker; i <= catalog.MaxDeleted; i += workers {
				v := api.NewVolume{Name: fmt.Sprint("t", i), Size: oneMiB, Replicas: 1, Nodes: []string{"node1"}}

				_, err := c.ClientOf(0).CreateVolume(t.Context(), v)
				if err == nil {
					err = c.ClientOf(0).DeleteVolume(t.Context(), v.Name, true)
				}
				if err != nil {
					t.Errorf("expected that %s is created and purged, got %v", v.Name, err)
					return
				}
			}
		})
	}
	farm.Wait()

	c.Must(c.Start(1))
	c.AwaitTrue("node2 to delete its replica", func() bool { return !hasPayroll() })
}
