package agedsite

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// These are the names of what a new site has. DESIGN.md describes them.
const (
	GuestVolume    = "db"
	ArchiveVolume  = "archive"
	TemplateVolume = "template"
	CloneVolume    = "web1"
	IdleClone      = "web2"
	TrashedVolume  = "retired"
	Share          = "office"

	Schedule       = "monthly"
	LockedSnapshot = "locked" // of GuestVolume
	GoldSnapshot   = "gold"   // of TemplateVolume
)

// ThinSize is the size of GuestVolume and of ArchiveVolume in bytes. It exceeds the free space of either pool.
const ThinSize = 144 * MiB

// coldBytes of ArchiveVolume are written first, so that their write-intent bits have time to be cleared.
const coldBytes = 72 * MiB

// The pools of a new site are full to these percentages.
const fullPercent, otherPercent = 85, 60

// age takes a new cluster through the history of the site. Access is granted before the Raft snapshot and revoked after
// it, so a node that trusted its snapshot alone would grant it again.
func (s *Site) age() {
	s.createVolumes()
	s.grantAccess()
	s.compactRaftLogs()
	s.makeSnapshots()
	s.revokeAccess()

	s.MoveToTrash(TrashedVolume)
	s.fillPools()

	s.WaitHealthy()
	s.WaitGuest()
}

func (s *Site) createVolumes() {
	s.CreateVolume(GuestVolume, ThinSize)
	s.CreateVolume(ArchiveVolume, ThinSize)
	s.CreateVolume(TemplateVolume, 16*MiB)
	s.CreateVolume(TrashedVolume, 8*MiB)

	s.Must(s.Write(ArchiveVolume, 0, coldBytes))
	s.Must(s.Write(GuestVolume, 0, 4*MiB))
	s.Must(s.Write(GuestVolume, ThinSize-BlockSize, BlockSize))
	s.Must(s.Write(TemplateVolume, 0, 2*MiB))
	s.Must(s.Write(TrashedVolume, 0, MiB))

	s.Run("share create %s --size %d", Share, churnedSize)
	s.Run("share export %s --insecure --client 127.0.0.1 --squash none", Share)
	s.Expect(Share, Content{})
	s.churnShare()

	for i := range 8 {
		s.Must(s.WriteFile(Share, fmt.Sprint("file", i), 0, BlockSize<<i))
	}
}

// makeSnapshots changes the data after each snapshot, so that each has blocks which nothing else has.
func (s *Site) makeSnapshots() {
	s.Snapshot(TemplateVolume, GoldSnapshot)
	s.Clone(TemplateVolume, GoldSnapshot, CloneVolume)
	s.Clone(TemplateVolume, GoldSnapshot, IdleClone)
	s.Must(s.Write(CloneVolume, BlockSize, 32*BlockSize))
	s.Must(s.Write(TemplateVolume, MiB, 32*BlockSize))

	s.Snapshot(GuestVolume, LockedSnapshot, "--lock-until", time.Now().AddDate(0, 0, 3).Format(time.DateOnly))
	s.Must(s.Write(GuestVolume, 0, GuestArea))
	s.Must(s.Discard(GuestVolume, MiB, 16*BlockSize))

	s.Run("schedule create %s --volumes %s,%s --every 30d --keep-last 12", Schedule, GuestVolume, Share)
	for i := range 2 {
		s.RunSchedule(Schedule)
		if i == 0 {
			s.Run("share resize %s 64M", Share)
		}

		s.Must(s.Write(GuestVolume, 0, GuestArea))
		s.Must(s.WriteFile(Share, "file7", 0, 8*BlockSize))
		s.Must(s.RemoveFile(Share, fmt.Sprint("file", i)))
	}

	s.Must(s.settleFile(Share, "file7"))
}

// fillPools writes to ArchiveVolume until the whole disk has its level. The directory needs less space for the same
// replicas, so a foreign file on its file system makes up the difference.
func (s *Site) fillPools() {
	for offset := int64(coldBytes); ; {
		missing := s.bytesBelowLevel(Node1)
		if missing <= 0 {
			break
		}

		length := max(1, min(16, missing/MiB-2)) * MiB
		s.Must(s.Write(ArchiveVolume, offset, length))
		offset += length
	}

	missing := s.bytesBelowLevel(Node2)
	if missing > 0 {
		d := s.Pool(Node2)
		s.Must(runTool("fallocate", "--length", fmt.Sprint(missing), filepath.Join(d.power.Mount, "foreign")))
		s.Must(d.syncFiles())
	}
}

// bytesBelowLevel returns how much more a node's pool has to hold.
func (s *Site) bytesBelowLevel(node int) int64 {
	percent := int64(otherPercent)
	if node == s.FullNode() {
		percent = fullPercent
	}

	return s.FreeBytes(node) - s.PoolSize(node)*(100-percent)/100
}

// poolOf returns the first pool of a node, or zero.
func poolOf(status api.Status, node int) api.Pool {
	for _, n := range status.Nodes {
		if n.Name == fmt.Sprint("node", node+1) && len(n.Pools) > 0 {
			return n.Pools[0]
		}
	}

	return api.Pool{}
}
