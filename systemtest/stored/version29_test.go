package stored

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has what the sites of catalog version 29 add, which includes a record of version 28 that its sites lack: a
// mapping that was made read-only.

// automaticSizeFile is the file in which a directory pool with a reserve keeps the size that it has given itself.
const automaticSizeFile = "automatic-size"

func (s *site) hasVersion29() bool { return s.Version >= catalog.MutesSince }

// leaveRemainingBackup deletes the newest backup of a volume, so that the catalog records the one that is left.
func (s *site) leaveRemainingBackup() {
	if !s.hasVersion29() {
		return
	}

	s.run("backup create sectors4k --name older")
	s.run("backup create sectors4k --name newer")
	s.run("backup delete sectors4k newer --yes")
}

// recordVersion29 maps two volumes, and waits until a pool has stored its automatic size.
func (s *site) recordVersion29() {
	if !s.hasVersion29() {
		return
	}

	s.run("host add reader --iqn iqn.2000-01.com.example:reader")
	for _, volume := range []string{"read-only", "unmapped"} {
		s.run("volume create %s --size 5M --replicas %d", volume, len(s.storageNodes()))
		s.run("lun map %s reader", volume)
	}

	s.retry("the automatic size of the first pool", func(context.Context) error {
		_, err := os.Stat(s.path(s.Nodes[0], "pool", automaticSizeFile))
		return err
	})
}

// recordVersion29WithoutNode creates a volume that lacks a replica, and mutes the warning about that. It follows the
// snapshots of Raft, so its commands stay in the log, which alone shows that a deletion has lifted a revocation.
func (s *site) recordVersion29WithoutNode() {
	if !s.hasVersion29() {
		return
	}

	s.run("lun map read-only reader --change --read-only --yes")
	s.run("volume delete unmapped --unexport --yes")

	s.createVolume("degraded", 5*mib, "--yes")
	s.run("warning mute replica-missing --name degraded --yes")
}

// expectVersion29 checks the records in the copy of the catalog, and those that last in the cluster.
func (s *site) expectVersion29() {
	if !s.hasVersion29() {
		return
	}

	s.must(s.checkVersion29InCatalogCopy())

	if _, err := os.Stat(s.path(s.Nodes[0], "pool", automaticSizeFile)); err != nil {
		s.t.Errorf("expected the first pool to keep its automatic size, got %v", err)
	}
	if log := s.running[s.Nodes[0]].Output(); strings.Contains(log, "automatic size cannot be read") {
		s.t.Errorf("expected the first pool to read its automatic size, got the log %s", log)
	}

	s.run("catalog backup opened.backup")
	st, err := catalogfile.Read(s.path("opened.backup"))
	s.must(err)
	s.must(checkLastingRecords(st))
}

func (s *site) checkVersion29InCatalogCopy() error {
	st, err := catalogfile.Read(s.path(catalogCopy))
	if err != nil {
		return err
	}

	if len(st.Mutes) == 0 {
		return fmt.Errorf("expected a mute in %s, but it has none", catalogCopy)
	}
	if v, _ := st.VolumeNamed("degraded"); v.MissingReplicas() == 0 {
		return fmt.Errorf("expected a volume that lacks a replica in %s, got %+v", catalogCopy, v)
	}

	return checkLastingRecords(st)
}

// checkLastingRecords looks for the records that the return of the stale node does not end.
func checkLastingRecords(st *catalog.State) error {
	readOnly, _ := st.VolumeNamed("read-only")
	if maps := st.Maps[readOnly.ID]; len(maps) != 1 || !maps[0].ReadOnly {
		return fmt.Errorf("expected one read-only mapping, got %+v", maps)
	}

	backedUp, _ := st.VolumeNamed("sectors4k")
	repository, _ := st.RepositoryNamed("local")
	if last := repository.Last[backedUp.ID]; last.Remaining.Snapshot.IsZero() {
		return fmt.Errorf("expected the record of a remaining backup, got %+v", last)
	}

	return nil
}
