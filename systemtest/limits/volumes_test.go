package limits

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// largePools gives the first node a thin block device, and the others directories whose files may have 64 TiB.
func largePools(t *testing.T) func(node int) string {
	return func(node int) string {
		if node == 0 {
			return testsite.LoopDevice(t, 256*gib).Path
		}

		return testsite.Tmpfs(t, 4*gib)
	}
}

// prepared calls a function for the first nodes at once. So their pools outlast the site, which is made later.
func prepared(nodes int, pool func(node int) string) func(node int) string {
	paths := make([]string, nodes)
	for node := range paths {
		paths[node] = pool(node)
	}

	return testsite.Pools(paths...)
}

func TestLargestVolumeWorksInLargestCluster(t *testing.T) {
	const largest = 64 * tib

	s := newSite(t, testsite.Options{Nodes: catalog.MaxNodes, Pool: prepared(catalog.MaxReplicas, largePools(t))},
		usage{volumes: 2})
	client := s.Client()

	added, err := s.Add()
	s.Must(err)

	err = s.Join(s.Ctx, added)
	if err == nil || !strings.Contains(err.Error(), fmt.Sprint(catalog.MaxNodes, " nodes")) {
		t.Errorf("expected one more node to be refused for their number, got: %v", err)
	}

	v := api.NewVolume{Name: "large", Size: largest + sector, Replicas: catalog.MaxReplicas}
	s.expectRefusal(errOf(client.CreateVolume(s.Ctx, v)), "64 TiB")

	v.Size, v.Replicas = largest, catalog.MaxReplicas+1
	s.expectRefusal(errOf(client.CreateVolume(s.Ctx, v)), fmt.Sprint("1 to ", catalog.MaxReplicas))

	v.Replicas, v.Nodes, v.Export = catalog.MaxReplicas, []string{"node1", "node2", "node3"},
		&api.NewExport{Everybody: true}
	s.CreateVolume(v)

	s.expectRefusal(errOf(client.ResizeVolume(s.Ctx, v.Name, api.NewSize{Size: largest + sector})), "64 TiB")
	s.expectRefusal(errOf(client.AddReplica(s.Ctx, v.Name, api.NewReplica{Node: "node4"})),
		fmt.Sprint(catalog.MaxReplicas, " replicas"))

	// The other nodes' file systems may not take such a volume, so the restore must not choose them.
	for _, n := range s.Nodes[catalog.MaxReplicas:catalog.MaxNodes] {
		s.Must(client.Drain(s.Ctx, n.Name, api.Drain{}))
	}

	disk := s.exported(v.Name)
	disk.write('a')
	s.Must(s.snapshot("first", v.Name))
	disk.write('b')

	s.Must(s.addRepository("nas", t.TempDir()))
	s.backUp("second", v.Name)

	disk.rollBack("first")
	s.failOver(func() {
		disk.expect('a')
		disk.write('c')
	})
	s.failOver(func() { disk.expect('c') })

	disk.expectBackup("second", 'b')
}

func TestClusterWorksWithMostVolumes(t *testing.T) {
	// A directory would need five file descriptors for each volume. The service has these, but not each shell.
	pools := testsite.Pools(testsite.LoopDevice(t, 256*gib).Path, testsite.LoopDevice(t, 256*gib).Path)
	s := newSite(t, testsite.Options{Nodes: 3, Witness: true, Pool: pools},
		usage{volumes: catalog.MaxVolumes, snapshots: catalog.MaxVolumes})
	client := s.Client()

	s.Must(s.addRepository("nas", t.TempDir()))
	s.Succeeds(client.AddHost(s.Ctx, api.NewHost{Name: "host", IQNs: []string{testsite.HostIQN}}))

	names := numbered("vm-%d-disk-0", catalog.MaxVolumes)
	s.createMostVolumes(names)

	maps, err := client.Maps(s.Ctx)
	s.Must(err)

	exported, mapped := s.exported(names[0]), s.mapped(maps[len(maps)-1], testsite.HostIQN)
	exported.write('a')

	s.Must(s.snapshot("first", names...))
	s.reached("a snapshot of all volumes")

	exported.write('b')
	mapped.write('b')
	s.backUp("second", exported.volume)
	exported.rollBack("first")

	s.failOver(func() {
		exported.expect('a')
		mapped.expect('b')
	})

	// The restored volume needs a place.
	s.Must(client.EndVolume(s.Ctx, names[len(names)-1], true))
	exported.expectBackup("second", 'b')
}

// createMostVolumes exports the first volumes, and maps the next ones to one host, several at the same time.
func (s *site) createMostVolumes(names []string) {
	s.T.Helper()

	const exported, mapped = 32, 300

	client := s.Client()

	s.each(len(names), func(i int) error {
		v := api.NewVolume{Name: names[i], Size: 32 * gib, Replicas: 2}

		switch {
		case i < exported:
			v.Export = &api.NewExport{Everybody: true}
		case i < exported+mapped:
			v.Hosts = []string{"host"}
		}

		return errOf(client.CreateVolume(s.Ctx, v))
	})
	s.reached("all volumes")

	// A volume in the trash keeps its place.
	last := names[len(names)-1]
	s.Must(client.EndVolume(s.Ctx, last, false))

	more := api.NewVolume{Name: "more", Size: gib, Replicas: 2}
	s.expectRefusal(errOf(client.CreateVolume(s.Ctx, more)), fmt.Sprint(len(names)), "trash")
	s.expectRefusal(errOf(client.CreateShare(s.Ctx, more)), fmt.Sprint(len(names)), "trash")

	s.Succeeds(client.RestoreVolume(s.Ctx, last, api.Restore{}))

	found, err := initiator.Discover(s.Ctx, initiator.Config{Portal: s.Virtual, Initiator: testsite.HostIQN,
		Timeouts: initiator.Timeouts{Login: waitLimit, Logout: waitLimit}})
	s.Must(err)

	// The mapped volumes have one target.
	if len(found) != exported+1 {
		s.T.Errorf("expected the host to discover %d targets, got %d", exported+1, len(found))
	}
}
