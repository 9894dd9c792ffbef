package tasks

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
)

func TestFlattenSurvivesAPowerCut(t *testing.T) {
	s := newSite(t, shapes(64)[0], true)
	source := s.newVolume().name
	want := s.download(source)

	s.Must(s.disks.SlowDown(10 * consumerFlush))
	s.Run("volume copy --over-subscribe", source, "copy")
	s.await("the flatten to be under way", func() bool {
		v := s.show("copy")
		return v.Source == nil || v.Flatten != nil && v.Flatten.Done > s.bytes()/4
	})
	s.cutPower()

	s.awaitTasks("copy")
	s.expectOnBothReplicas(want, "copy")
}

func TestTransferOfSnapshotsSurvivesAPowerCut(t *testing.T) {
	s := newSite(t, shapes(64)[0], true)
	v := s.newVolume()
	want := s.download(v.name)
	for _, name := range []string{"oldest", "newest"} {
		s.Run("snapshot create", v.name, "--name", name)
		s.scribble(v, 1000)
	}

	s.Run("volume replica remove --node node2 --yes", v.name)
	s.Insist("volume replica add --node node2 --over-subscribe", v.name)
	s.await("the newest snapshot to have arrived", func() bool {
		replicas := s.show(v.name).Replicas
		return len(replicas) == 2 && !slices.ContainsFunc(replicas, func(r api.Replica) bool {
			return r.State != api.ReplicaInSync || r.Missed > 1 || r.Missed == 1 && r.MissedLeft == nil
		})
	})
	s.cutPower()

	s.awaitTasks(v.name)
	s.expectOnBothReplicas(want, v.name, "--snapshot", "oldest")
}

// cutPower cuts the power of both storage nodes right before a flush, and starts them again.
func (s *site) cutPower() {
	storageNodes := []int{0, 1}

	for _, disk := range s.disks {
		s.Must(disk.FreezeAtNextFlush())
	}
	s.await("the second node to flush", func() bool {
		return slices.ContainsFunc(s.disks[1:], func(disk *powerdisk.Disk) bool {
			counts, err := disk.Counts()
			s.Must(err)
			return counts.Frozen
		})
	})
	for _, disk := range s.disks {
		s.Must(disk.Freeze())
	}

	// A daemon cannot die while it waits for a disk, so it is only stopped before the cut.
	for _, node := range storageNodes {
		s.Must(s.Pause(node))
	}
	for _, disk := range s.disks {
		loss, err := disk.CutPower()
		s.Must(err)
		s.T.Log(loss)
	}
	for _, node := range storageNodes {
		s.Must(s.Kill(node))
	}

	for i, disk := range s.disks {
		s.Must(disk.PowerOn())
		s.Must(os.Remove(s.pools[i]))
		s.Must(os.Symlink(disk.Device(), s.pools[i]))
	}
	s.Must(s.disks.SlowDown(consumerFlush))
	for _, node := range storageNodes {
		s.Must(s.Start(node))
	}
	s.AwaitHealthy()
}

// download returns the path of a raw image of a volume.
func (s *site) download(volume string, flags ...string) string {
	image := filepath.Join(s.T.TempDir(), "image.raw")
	s.Run("volume download", append([]string{volume, image}, flags...)...)

	return image
}

// expectOnBothReplicas compares a download with an image, first with both replicas and then with that of node2 alone.
func (s *site) expectOnBothReplicas(image, volume string, flags ...string) {
	s.run("qemu-img", "compare", "-f", "raw", "-F", "raw", image, s.download(volume, flags...))

	if found := s.scrub(volume); found.Unreadable != 0 || found.Differing != 0 || found.Mended != 0 {
		s.T.Errorf("expected a scrub to find nothing, got %+v", found)
	}

	s.Run("volume replica remove --node node1 --yes", volume)
	s.run("qemu-img", "compare", "-f", "raw", "-F", "raw", image, s.download(volume, flags...))
}
