package limits

import (
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestVolumeWorksWithMostSnapshots(t *testing.T) {
	s := newSite(t, testsite.Options{Nodes: 3, Witness: true}, usage{volumes: 2, snapshots: catalog.MaxSnapshots})
	s.CreateVolume(api.NewVolume{Name: "v", Size: gib, Replicas: 2, Export: &api.NewExport{Everybody: true}})
	s.Must(s.addRepository("nas", t.TempDir()))

	// Each snapshot has data of its own, and so a log.
	disk := s.exported("v")
	names := numbered("s%d", catalog.MaxSnapshots)

	for i, name := range names {
		disk.write(byte(i + 1))
		s.Must(s.snapshot(name, "v"))
	}

	s.reached("all snapshots")

	limit := fmt.Sprint(catalog.MaxSnapshots)
	s.expectRefusal(s.snapshot("more", "v"), limit, "delete")

	// A backup and a rollback take a snapshot, so each needs the last place.
	s.expectRefusal(errOf(s.Client().CreateBackup(s.Ctx, api.NewBackup{Volumes: []string{"v"}})), limit, "delete")
	s.Refuses(limit, "snapshot rollback --yes v s0")

	s.Must(s.Client().DeleteSnapshot(s.Ctx, "v", names[1]))
	disk.rollBack(names[0])
	s.failOver(func() { disk.expect(1) })

	s.Must(s.Client().DeleteSnapshot(s.Ctx, "v", names[2]))
	disk.write('b')
	s.backUp("last", "v")
	disk.expectBackup("last", 'b')
}

func TestClusterWorksWithMostSnapshots(t *testing.T) {
	names := numbered("v%d", 200)

	device := testsite.LoopDevice(t, 256*gib)
	s := newSite(t, testsite.Options{Nodes: 3, Witness: true, Pool: testsite.Pools("", device.Path)},
		usage{volumes: int64(len(names)), snapshots: catalog.MaxAllSnapshots})
	client := s.Client()

	s.Must(s.addRepository("nas", t.TempDir()))
	s.each(len(names), func(i int) error {
		return errOf(client.CreateVolume(s.Ctx, api.NewVolume{Name: names[i], Size: gib, Replicas: 2}))
	})

	s.Export(api.NewLUN{Volume: names[0]})
	disk := s.exported(names[0])
	disk.write('a')
	s.takeMostSnapshots(names)
	disk.write('b')

	// The backup and the rollback take the last two places.
	s.Must(client.DeleteSnapshot(s.Ctx, names[1], "s0"))
	s.Must(client.DeleteSnapshot(s.Ctx, names[2], "s0"))
	s.backUp("last", disk.volume)
	disk.rollBack("s0")

	s.failOver(func() { disk.expect('a') })
	disk.expectBackup("last", 'b')
	s.ExpectEqualCatalogs()
}

// takeMostSnapshots takes snapshots of all volumes at one instant, until the cluster can have no more.
func (s *site) takeMostSnapshots(volumes []string) {
	s.T.Helper()

	for round, left := 0, catalog.MaxAllSnapshots; left > 0; round++ {
		group := volumes[:min(left, len(volumes))]
		s.Must(s.snapshot(fmt.Sprint("s", round), group...))
		left -= len(group)
	}

	s.expectRefusal(s.snapshot("more", volumes[0]), fmt.Sprint(catalog.MaxAllSnapshots))

	all, err := s.Client().Snapshots(s.Ctx, "", api.Page{})
	s.Must(err)

	if len(all) != catalog.MaxAllSnapshots {
		s.T.Errorf("expected a list of %d snapshots, got %d", catalog.MaxAllSnapshots, len(all))
	}

	s.reached("all snapshots")
}
