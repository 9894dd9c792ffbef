package daemons

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// filler is a guest that takes all free space in the pool of one node.
type filler struct {
	site    *testsite.Site
	name    string
	disk    *initiator.Disk
	written int64
}

func newFiller(c *testsite.Site, node string) *filler {
	name := "filler-" + node
	c.CreateVolume(api.NewVolume{Name: name, Size: 192 * oneMiB, Replicas: 1,
		Nodes: []string{node}, Export: &api.NewExport{Everybody: true}})

	return &filler{site: c, name: name, disk: login(c, name)}
}

// fillPool writes until not even one block fits, and returns how many bytes that took.
func (f *filler) fillPool() int64 {
	f.site.T.Helper()
	before := f.written

	for _, size := range []int{oneMiB, 64 << 10, 4096} {
		err := f.disk.WriteAt(f.site.Ctx, pattern(size, 7), f.written)
		for err == nil {
			f.written += int64(size)
			err = f.disk.WriteAt(f.site.Ctx, pattern(size, 7), f.written)
		}

		refused, isRefused := errors.AsType[*initiator.StatusError](err)
		if !isRefused || refused.Sense.ASC != 0x27 {
			f.site.T.Fatalf("expected a full pool after %d bytes, got %v", f.written, err)
		}
	}

	return f.written - before
}

func (f *filler) purge() {
	f.site.T.Helper()
	purgeVolume(f.site, f.name, f.disk)
}

// purgeVolume logs a volume's host out, and deletes the volume for good.
func purgeVolume(c *testsite.Site, name string, host *initiator.Disk) {
	c.T.Helper()
	host.Close()

	awaitTrue(c.T, "the end of the export of "+name, func() (bool, any) {
		err := c.Client().Unexport(c.Ctx, name)
		return err == nil, err
	})
	c.Must(c.Client().DeleteVolume(c.Ctx, name, true))
}

// TestDeletingClonesAndVolumesFreesSpaceInFullPool: the pool is filled to its last block before each deletion. The
// clone's source is a deleted snapshot, whose log has to be merged into that of an older one.
func TestDeletingClonesAndVolumesFreesSpaceInFullPool(t *testing.T) {
	t.Parallel()
	onBothKindsOfPool(t, 140, func(t *testing.T, s smallSite) {
		const size = 16 * oneMiB
		ctx := t.Context()
		mail, template := s.disk("mail", oneMiB), s.disk("template", size)
		other := newFiller(s.Site, "node1")

		s.scheduledSnapshot("hourly", "mail")
		testsite.Must(t, s.overwrite(mail, 64<<10, 2))

		for i, name := range []string{"older", "gold"} {
			_, err := s.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"template"}, Name: name})
			testsite.Must(t, err)
			testsite.Must(t, s.overwrite(template, int64(i+1)*size/2, byte(i+2)))
		}

		_, err := s.Client().CreateClone(ctx, api.NewClone{Source: "template", Snapshot: "gold", Name: "clone"})
		testsite.Must(t, err)
		_, err = s.Client().Export(ctx, api.NewLUN{Volume: "clone", Everybody: true})
		testsite.Must(t, err)

		clone := login(s.Site, "clone")
		testsite.Must(t, s.overwrite(clone, size-oneMiB, 4))
		other.fillPool()

		testsite.Must(t, s.Client().DeleteSnapshot(ctx, "template", "gold"))
		check(t, clone, size-oneMiB, oneMiB, 1)

		// The clone's own data becomes free, and so does the half of its source that the older snapshot does not need.
		full := s.usedAtLeast("node1", 135*oneMiB)
		purgeVolume(s.Site, "clone", clone)
		s.awaitUsedBelow(full - size - size/2 + 2*oneMiB)

		_, err = s.Client().ReadSnapshot(ctx, "template", "older", 0, size, func(off int64, b []byte) error {
			if string(b) != string(pattern(len(b), 1)) {
				t.Errorf("expected ones in the older snapshot, got other bytes at %d", off)
			}

			return nil
		})
		testsite.Must(t, err)

		other.fillPool()
		full = s.usedAtLeast("node1", 135*oneMiB)
		purgeVolume(s.Site, "template", template)
		s.awaitUsedBelow(full - 2*size)

		if got := other.fillPool(); got < 2*size-oneMiB {
			t.Errorf("expected that another guest can write the %d freed bytes, got %d", 2*size, got)
		}
		s.expectSnapshots("mail", 1)
	})
}
