package stored

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/systemtest/release"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// archives returns the paths of all sites.
func archives(t *testing.T) []string {
	paths, err := filepath.Glob("testdata/*" + archiveSuffix)
	testsite.Must(t, err)

	return paths
}

func TestEachReleaseHasASmallSite(t *testing.T) {
	paths := archives(t)
	// A release is the commit that keeps its site, so the commit that wrote the site is an earlier one.
	writers := map[string]string{"c21df390d": "95ccf8e53"}
	for _, commit := range []string{"0e05fcd", "37d5d36", "306bf150", "b589b9b2", "22e7b199", "49c2e51c6",
		"8c7ed1bd0", "6a890dee2", "afe6a038b", "360d62fe2", "95ccf8e53",
		cmp.Or(writers[release.Newest], release.Newest)} {
		found, err := filepath.Glob("testdata/v??-" + commit + "*" + archiveSuffix)
		if err != nil || len(found) == 0 {
			t.Errorf("expected a site of release %s in testdata, got only %q", commit, paths)
		}
	}

	var total int64
	for _, path := range paths {
		info, err := os.Stat(path)
		testsite.Must(t, err)
		total += info.Size()
	}
	if total > 5_000_000 {
		t.Errorf("expected all sites together to have at most 5 MB, got %d bytes", total)
	}
}

// isNewest tells whether the program that may run beside this one, or this one itself, has written an archive.
func isNewest(archive string) bool {
	return filepath.Base(archive) >= fmt.Sprintf("v%02d", catalog.OldestProgram)
}

func TestNewestSitesOpenWhole(t *testing.T) {
	openAll(t, slices.DeleteFunc(archives(t), func(archive string) bool { return !isNewest(archive) }))
}

func TestOlderSitesOpenWhole(t *testing.T) { openAll(t, slices.DeleteFunc(archives(t), isNewest)) }

// openAll opens each site with this program, in each way in which its owner could need it.
func openAll(t *testing.T, archives []string) {
	if len(archives) == 0 {
		t.Fatal("expected some archives, got none")
	}

	binary := program.Build(t)

	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), archiveSuffix), func(t *testing.T) {
			t.Parallel()

			t.Run("upgrade", func(t *testing.T) { open(t, binary, archive).upgrade() })
			t.Run("restore", func(t *testing.T) {
				s := open(t, binary, archive)
				s.restoreCatalog(catalogCopy)
				s.restoreRepository()
			})
		})
	}
}

// longTimeouts is added to the stored configuration, so that no replica leaves its in-sync set on a busy machine.
const longTimeouts = `
[timeouts]
slow_write = "10s"
snapshot_hold = "7s"

[timeouts.peers]
login_timeout = "30s"
noop_timeout = "30s"
recovery_timeout = "30s"
`

// open unpacks a site, and starts nothing.
func open(t *testing.T, binary, archive string) *site {
	s := newSite(t, binary)
	s.wasKilled = strings.Contains(archive, "-killed")
	s.must(unpack(archive, s.dir))

	text, err := os.ReadFile(s.path(manifestFile))
	s.must(err)
	s.must(json.Unmarshal(text, &s.manifest))

	for _, node := range s.Nodes {
		file := s.path(node, "pmsapp.toml")
		config, err := os.ReadFile(file)
		s.must(err)
		s.must(os.WriteFile(file, append(config, longTimeouts...), 0o600))
	}

	s.claimNetwork()

	return s
}

// upgrade starts all nodes, and uses the site before and after the upgrade is finished.
func (s *site) upgrade() {
	s.start(s.Nodes...)
	s.awaitHealthy()
	s.expectVersion(max(s.Version, catalog.Floor))
	s.expectData("before the upgrade is finished")
	s.expectPurgeToEnd()
	s.expectVersion28()
	s.expectVersion29()
	s.expectBackups("before")
	s.writeOverStoredData("before", 0)

	s.run("cluster upgrade finish --yes")
	s.expectVersion(catalog.Version)

	s.expectData("after the upgrade is finished")
	s.expectBackups("after")
	s.restoreFromTrash()
	s.snapshot("vm", "upgraded")
	s.snapshot("office", "upgraded")
	s.writeOverStoredData("after", 1)

	s.awaitHealthy()
	s.shutDown()

	s.start(s.Nodes...)
	s.awaitHealthy()
	s.expectData("after a restart")

	for _, volume := range slices.Concat(sorted(s.Volumes), sorted(s.Shares)) {
		if report := s.scrub(volume); report.Bytes == 0 || report.Mended+report.Unreadable+report.Differing != 0 {
			s.t.Errorf("expected a scrub that reads %s and finds nothing, got %+v", volume, report)
		}
	}

	s.expectNoRepairs()
	s.expectStoredChecksumsToCount()
}

func (s *site) expectVersion(want int) {
	s.t.Helper()

	if upgrade, err := s.client.Upgrade(s.t.Context()); err != nil || upgrade.Version != want {
		s.t.Fatalf("expected the catalog to have version %d, got %+v (%v)", want, upgrade, err)
	}
}

// expectPurgeToEnd waits until the node that has missed a purge has deleted its replica, too.
func (s *site) expectPurgeToEnd() {
	if s.Purged == "" {
		return
	}

	s.retry("the end of the purge", func(ctx context.Context) error {
		leftovers, err := s.client.Leftovers(ctx)
		inDirectories, _ := filepath.Glob(s.path("*", "pool", "replicas", s.Purged+"*")) // The pattern is valid.
		if err == nil && len(leftovers)+len(inDirectories) > 0 {
			return fmt.Errorf("expected no replica of the purged volume, got %+v and %q", leftovers, inDirectories)
		}

		return err
	})
}

// expectNoRepairs fails if a replica was taken for corrupt. Hosts do not notice that, since another one steps in.
func (s *site) expectNoRepairs() {
	events, err := s.client.Events(s.t.Context(), 0, 1000)
	s.must(err)

	repairs := []event.Kind{event.DiskError, event.ReplicaRepaired, event.Differ, event.DifferedAfterCrash,
		event.Unreadable, event.MemberForeign, event.VolumeStale}
	for _, e := range events {
		// Without a checksum log, a node reports the blocks whose checksums it has lost.
		if s.wasKilled && e.Node == s.Nodes[0] && event.Kind(e.Kind) == event.DifferedAfterCrash {
			continue
		}

		if slices.Contains(repairs, event.Kind(e.Kind)) {
			s.t.Errorf("expected sound replicas, got the event %s: %s", e.Kind, e.Text)
		}
	}
}

// expectStoredChecksumsToCount corrupts another block in each replica of a volume that no host has used since the
// release. Unless a resync has read it, only the checksums that the release has stored can tell which bytes are right.
func (s *site) expectStoredChecksumsToCount() {
	s.awaitHealthy()

	data := s.Idle.bytes()
	for i, node := range s.storageNodes() {
		s.corrupt(node, data[i*block:][:block])
	}

	s.expectVolume("idle", s.Idle)
	if report := s.scrub("idle"); report.Unreadable+report.Differing != 0 {
		s.t.Errorf("expected the checksums to tell the corrupt blocks of idle from the right ones, got %+v", report)
	}
}

// restoreCatalog begins a new cluster from a copy of the catalog and the pool of the first node.
func (s *site) restoreCatalog(file string) {
	node := s.Nodes[0]
	s.empty(node, "state")

	hasSheet := s.Version >= catalog.SealedSecretsSince
	if hasSheet {
		s.run("init --restore %s --sheet %s", file, catalogSheet)
	} else {
		s.run("init --restore %s --former-cluster-off", file)
	}

	s.start(node)
	s.expectVersion(max(s.Version, catalog.Floor))

	for _, volume := range slices.Concat(sorted(s.Volumes), sorted(s.Shares), []string{"idle"}) {
		force := fmt.Sprintf("volume force %s --replica %s --yes", volume, node)
		_, isShare := s.Shares[volume]
		if isShare && s.Version < catalog.NewerTreesSince {
			force += " --incomplete" // The pool's tree is newer than the copy of the catalog, which cannot take it.
		}

		s.run("%s", force)

		if isShare && s.Version < catalog.PoolMetadataSince {
			s.acceptUnprovedFiles(volume)
		}
	}

	// A kill leaves the file of writeLast marked, and release 0.7.0 did so also when it stopped in order. All other
	// files have to be proved.
	if s.Version == catalog.UncertainFilesSince || (s.wasKilled && s.Version > catalog.UncertainFilesSince) {
		s.run("share accept-files office /projects/plan")
	}

	// In the sites of earlier releases, that depends on when their pools last saved the tree.
	if s.Version < catalog.UncertainFilesSince &&
		strings.Contains(string(s.run("share uncertain-files office")), "/projects/plan") {
		s.run("share accept-files office /projects/plan")
	}

	s.expectData("after a restore of the catalog")
	s.expectVolume("idle", s.Idle)

	if hasSheet {
		s.expectSettings()
	}
}

// acceptUnprovedFiles follows the force of a share whose pool has no copy of its tree, and so can prove no file.
func (s *site) acceptUnprovedFiles(share string) {
	if out := s.run("share uncertain-files %s", share); !strings.Contains(string(out), "/projects/plan") {
		s.t.Errorf("expected the files of %s to be held back as uncertain, got %q", share, out)
	}

	s.run("share accept-files %s /", share)
}

// restoreRepository begins a new cluster from nothing but the repository and its passphrase, if the site has one.
func (s *site) restoreRepository() {
	if len(s.Backups) == 0 {
		return
	}

	node := s.Nodes[0]
	s.kill()
	s.empty(node, "state")
	s.empty(node, "pool")

	s.run("init")
	s.start(node)
	s.awaitHealthy()
	s.run("repository add found %s --node %s --passphrase-file -", filepath.Join(root, repositoryDir), node)
	s.run("backup restore --all --former-cluster-off --yes")

	for _, backup := range s.Backups {
		s.expectFrozen(backup.Volume, backup)
	}
}

// empty removes all files from a directory of a node.
func (s *site) empty(node, dir string) {
	s.must(os.RemoveAll(s.path(node, dir)))
	s.must(os.Mkdir(s.path(node, dir), 0o700))
}

// expectData reads all volumes, shares, clones and snapshots.
func (s *site) expectData(when string) {
	s.t.Log("comparing the data", when)

	for _, volume := range sorted(s.Volumes) {
		s.expectVolume(volume, s.Volumes[volume])
	}
	for _, share := range sorted(s.Shares) {
		s.expectFiles(share, s.Shares[share])
	}

	for _, snapshot := range s.Snapshots {
		if snapshot.Files != nil {
			s.expectFiles(path.Join(snapshot.Volume, ".snapshots", snapshot.Name), snapshot.Files)
			continue
		}

		got := s.run("snapshot read %s %s", snapshot.Volume, snapshot.Name)
		if err := snapshot.Content.check(got); err != nil {
			s.t.Fatalf("snapshot %s of %s: %v", snapshot.Name, snapshot.Volume, err)
		}
	}
}

// expectBackups restores each backup under its volume's name with a suffix, and reads it.
func (s *site) expectBackups(suffix string) {
	for _, backup := range s.Backups {
		restored := backup.Volume + "-" + suffix
		s.run("backup restore %s %s --as %s", backup.Volume, backup.Name, restored)

		if backup.Files != nil {
			s.exportShare(restored)
		} else {
			s.exportVolume(restored)
		}

		s.expectFrozen(restored, backup)
	}
}

func (s *site) expectFrozen(volume string, want frozen) {
	if want.Files != nil {
		s.expectFiles(volume, want.Files)
	} else {
		s.expectVolume(volume, want.Content)
	}
}

func (s *site) restoreFromTrash() {
	for _, volume := range sorted(s.Trash) {
		s.run("volume restore %s", volume)
		s.exportVolume(volume)
		s.Volumes[volume] = s.Trash[volume]
	}
}

// writeOverStoredData writes whole blocks and parts of blocks between others that stay as the release has stored them.
// It also discards a block, and fills a hole. Each round has blocks of its own.
func (s *site) writeOverStoredData(label string, round int64) {
	shift := round * 2 * block

	for _, volume := range sorted(s.Volumes) {
		s.write(volume, write{volume + " " + label, 48*kib + shift, block}, write{"", 436*kib + shift, block},
			write{volume + " " + label, 3*mib + shift, block})
	}
	s.write("vm", write{"vm " + label, 452*kib + sector + shift, sector},
		write{"vm " + label, s.Volumes["vm"].Size - (round+1)*sector, sector})

	for _, share := range sorted(s.Shares) {
		s.writeFile(share, "projects/plan", write{share + " " + label, 41*kib + shift, 700})
		s.writeFile(share, label, write{share + " " + label, 0, 5000})
	}
}

// scrub scrubs a volume, and returns the report.
func (s *site) scrub(volume string) (report api.ScrubReport) {
	var begun api.Scrubbing

	s.retry("a scrub of "+volume, func(ctx context.Context) error {
		status, err := s.client.Status(ctx, false)
		if err != nil {
			return err
		}

		i := slices.IndexFunc(status.Volumes, func(v api.Volume) bool { return v.Name == volume })
		if i < 0 {
			return fmt.Errorf("the status has no volume %s", volume)
		}

		scrub := status.Volumes[i].Scrub
		if scrub != nil && scrub.Last != nil && begun.Request != "" && scrub.Last.Request == begun.Request {
			report = *scrub.Last
			return nil
		}

		// A change of the leader makes the cluster forget a scrub.
		if scrub == nil || !scrub.Running {
			begun, err = s.client.Scrub(ctx, volume, api.NewScrub{})
		}

		return fmt.Errorf("it has not ended: %+v (%v)", scrub, err)
	})

	return report
}
