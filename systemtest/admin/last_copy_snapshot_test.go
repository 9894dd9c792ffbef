package admin

import (
	"bytes"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// While the disk of node2 is loose, a block decays on node1, and a guest overwrites it. So only the snapshot has the
// bad block, and only the loose disk has a good copy.
func TestLooseDiskIsNamedForTheBadBlockOfASnapshot(t *testing.T) {
	for _, foundIn := range []string{"volume", "snapshot", "clone"} {
		t.Run("found in the "+foundIn, func(t *testing.T) {
			s := retiredSite{site: siteWithWitness(t), want: content(1 << 20)}
			s.loose = s.Nodes[1].Config.Pools[0]

			s.newLUN("v", 8<<20)
			s.write("v", 0, s.want)
			decaying := replicaDir(s.settled("v"), "node1")
			s.Insist("snapshot create v --name monday")
			if foundIn == "clone" {
				s.Insist("clone create v monday c")
				s.settled("c")
				s.Insist("lun export c --everybody --yes")
			}

			s.restartWithoutDisk()
			s.write("v", 4<<20, s.later())

			if foundIn == "volume" {
				s.loseBlock(decaying, s.want[:4096])
			} else {
				s.CorruptBlock(decaying, s.want[:4096])
			}

			s.write("v", 0, bytes.Repeat([]byte{9}, 4096))

			switch foundIn {
			case "snapshot":
				s.Insist("volume scrub v")
			case "clone":
				s.failToReadFirstBlock("c")
			}

			const loss = "4 KiB of v or its snapshots that the other replicas cannot read"
			s.awaitInStatus(loss)
			s.Refuses(loss, "volume replica remove v --yes --node node2")
			s.Refuses(loss, "pool remove node2 --no-wait --yes", s.loose)

			s.Must(os.Rename(s.loose+".loose", s.loose))
			s.awaitVolume("v", "to have no unreadable snapshot", func(v api.Volume) bool {
				return testsite.InSync(v) && len(v.UnreadableSnapshots) == 0
			})
		})
	}
}

func (s site) failToReadFirstBlock(volume string) {
	s.T.Helper()

	d := login(s.Site, volume)
	defer d.Close()

	err := d.ReadAt(s.Ctx, make([]byte, 4096), 0)
	if err == nil {
		s.T.Fatalf("expected the first block of %s to be unreadable", volume)
	}
}
