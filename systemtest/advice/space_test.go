package advice

import (
	"bytes"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// smallPool is the size of a pool that a test can fill.
const smallPool = 160 * mib

func spaceStories() []story {
	return []story{
		{"space", newSiteInMemory, []step{
			{kind: "pool-place", advises: "pmsapp pool replace", raise: func(s *site) placeholders {
				return placeholders{"NEW": testsite.LoopDevice(s.T, smallPool).Path}
			}},
			{kind: "share-low", advises: "pmsapp share resize", raise: fillShare("low", 14*mib+mib/2)},
			{kind: "share-full", advises: "pmsapp share resize", raise: fillShare("full", 16*mib)},
			{kind: "share-quota", advises: "pmsapp share quota", raise: fillQuota},
			{kind: "snapshots-lost", advises: "pmsapp warning acknowledge", raise: overwriteScheduledSnapshot},
			{kind: "pool-full", advises: "pmsapp volume purge", confirms: true, raise: fillPoolAndDelete},
			{kind: "pool-low", advises: "pmsapp pool add", raise: fillMostOfPool},
		}},
		{"repairs and locks", newSiteWithSmallPool, []step{
			{kind: "pool-overwritten", advises: "pmsapp pool repair", confirms: true, raise: overwriteStartOfDisk},
			{kind: "pool-repaired", advises: "pmsapp volume scrub", raise: func(*site) placeholders {
				return placeholders{"VOLUME": "vm1"}
			}},
			{kind: "locks-stopped", advises: "pmsapp warning acknowledge", raise: leaveNoSpaceForRollback},
		}},
		{"an attack", newSiteWithSmallPool, []step{
			{kind: "unusual-rewrite", advises: "pmsapp warning acknowledge", isRemedy: true, raise: attackAndRollBack},
		}},
	}
}

func newSiteInMemory(t *testing.T) *site {
	pool, err := os.MkdirTemp("/dev/shm", "pool")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(pool) })

	return newSiteWithPool(t, pool)
}

func newSiteWithSmallPool(t *testing.T) *site {
	return newSiteWithPool(t, testsite.LoopDevice(t, smallPool).Path)
}

// fillShare uploads a file into a new share of 16 MiB.
func fillShare(share string, size int64) func(*site) placeholders {
	return func(s *site) placeholders {
		s.run("pmsapp share create " + share + " --size 16M --replicas 1")

		upload, err := s.Client().BeginUpload(s.Ctx, share, api.NewUpload{Path: "file", Size: size})
		s.Must(err)

		piece := bytes.Repeat([]byte{'f'}, mib/2)
		for at := 0; at < int(size); at += len(piece) {
			s.Must(s.Client().WriteUpload(s.Ctx, share, upload, uint64(at), piece))
		}

		return placeholders{"SIZE": "32M"}
	}
}

// fillQuota limits root, who owns the upload, to what it has.
func fillQuota(s *site) placeholders {
	larger := fillShare("office", mib)(s)
	s.run("pmsapp share quota office 1M --user 0")

	return larger
}

func overwriteScheduledSnapshot(s *site) placeholders {
	s.createDisk("busy", 72)
	s.Must(s.write("busy", 'a', 72))
	s.run("pmsapp snapshot create busy --scheduled")
	s.writeUntilFull("busy", 'b', 72)
	s.run("pmsapp warning acknowledge unusual-rewrite --volume busy")
	s.Must(s.write("busy", 'b', 72))

	return nil
}

func fillPoolAndDelete(s *site) placeholders {
	s.createDisk("old", 96)
	s.writeUntilFull("old", 'a', 96)
	s.run("pmsapp volume delete old --unexport --yes")

	return nil
}

func fillMostOfPool(s *site) placeholders {
	s.await("the space of the purged volume", func(status api.Status) bool {
		return status.Nodes[0].Pools[0].Free > 16*mib
	})

	s.createDisk("new", 8)
	s.Must(s.write("new", 'a', 8))

	return placeholders{"PATH": testsite.LoopDevice(s.T, 4*smallPool).Path}
}

func overwriteStartOfDisk(s *site) placeholders {
	s.createDisk("vm1", 16)
	s.run("dd if=/dev/urandom bs=4k count=1 conv=fsync of=" + s.Nodes[0].Config.Pools[0])

	return nil
}

// lockSnapshot gives a new volume with some data a locked snapshot of the schedule "safe".
func (s *site) lockSnapshot(volume string, mebibytes int) {
	s.createDisk(volume, mebibytes)
	s.Must(s.write(volume, 'c', int64(mebibytes)))
	s.run("pmsapp schedule create safe --volumes " + volume + " --every 1d --keep-last 2 --lock-days 7")
	s.run("pmsapp schedule run safe")
}

// leaveNoSpaceForRollback overwrites too little for the warning unusual-rewrite.
func leaveNoSpaceForRollback(s *site) placeholders {
	s.lockSnapshot("erp", 108)
	s.Must(s.write("erp", 'x', 17))
	s.run("pmsapp schedule run safe")

	return nil
}
