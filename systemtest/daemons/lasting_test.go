package daemons

import (
	"bytes"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// writtenVolume creates the volume v on the first two nodes, and fills its first 4 MiB.
func (s adminSite) writtenVolume() *initiator.Disk {
	d := export(s.Site, api.NewVolume{Size: 16 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}})
	settled(s.Site)

	for off := int64(0); off < 4<<20; off += 1 << 20 {
		s.Must(d.WriteAt(s.Ctx, pattern(1<<20, 7), off))
	}

	return d
}

// TestUnreadableDataWarns: the same blocks rot on both replicas. The warning outlasts a restart of all nodes, and ends
// in each of the ways that it names.
func TestUnreadableDataWarns(t *testing.T) {
	t.Parallel()

	s := newAdminSite(t)
	d := s.writtenVolume()
	s.run("pmsapp snapshot create v --name monday")

	s.rot(1<<20, 64<<10, 0, 1)
	if got := s.scrub("v").Unreadable; got != 64<<10 {
		t.Errorf("the scrub reports %d unreadable bytes, want 65536", got)
	}

	found := s.awaitWarning("data-unreadable", "64 KiB of volume v, at the bytes 1048576 to 1114111", "snapshot monday")
	if found.Level != "critical" {
		t.Errorf("the warning has the level %q, want critical", found.Level)
	}
	if out := s.run("pmsapp volume show v"); !strings.Contains(out, "65536 bytes at offset 1048576") {
		t.Errorf("got %q, want the range", out)
	}

	s.restartAll()
	s.awaitWarning("data-unreadable", found.Text)
	s.awaitMetric(`pmsapp_volume_unreadable_bytes{volume="v"} 65536`)
	settled(s.Site)

	if d.ReadAt(t.Context(), make([]byte, 4096), 1<<20) == nil {
		t.Fatal("after the crash the host has read corrupt data, want a medium error")
	}

	testsite.Must(t, d.WriteAt(t.Context(), pattern(64<<10, 8), 1<<20))
	s.awaitWarning("data-unreadable", "64 KiB of snapshot monday of volume v")
	s.run("pmsapp snapshot delete v monday")
	s.awaitEndOf("data-unreadable")

	// A host's read finds the next loss, while a node serves the volume that does not lead.
	server := map[bool]string{true: "node2", false: "node1"}[settled(s.Site).Leader == "node1"]
	s.run("pmsapp volume set v --server " + server)
	s.await("another server", func(status api.Status) bool { return status.Volumes[0].ServedBy == server })

	s.rot(3<<20, 4096, 0, 1)
	if d.ReadAt(t.Context(), make([]byte, 64<<10), 3<<20) == nil {
		t.Fatal("the host has read corrupt data, want a medium error")
	}

	s.run(s.awaitWarning("data-unreadable", "4 KiB of volume v, at the bytes 3145728 to 3149823").Remedy.Command)
	s.awaitEndOf("data-unreadable")
	s.awaitMetric(`pmsapp_volume_unaccepted_loss_bytes{volume="v"} 0`)
	s.awaitMetric(`pmsapp_volume_unreadable_bytes{volume="v"} 4096`)
}

// TestABadBlockThatIsRewrittenAtOnceIsFoundInSnapshots: md, ZFS and btrfs in a guest rewrite what they cannot read.
func TestABadBlockThatIsRewrittenAtOnceIsFoundInSnapshots(t *testing.T) {
	t.Parallel()

	s := newAdminSite(t)
	d := s.writtenVolume()
	s.run("pmsapp snapshot create v --name monday")
	s.rot(1<<20, 64<<10, 0, 1)

	if d.ReadAt(t.Context(), make([]byte, 64<<10), 1<<20) == nil {
		t.Fatal("the host has read corrupt data, want a medium error")
	}

	testsite.Must(t, d.WriteAt(t.Context(), pattern(64<<10, 8), 1<<20))
	s.awaitWarning("data-unreadable", "64 KiB of snapshot monday of volume v")
}

// TestAReadOfASnapshotRevealsUnreadableData: backups and downloads read snapshots, and never the volume itself.
func TestAReadOfASnapshotRevealsUnreadableData(t *testing.T) {
	t.Parallel()

	s := newAdminSite(t)
	s.writtenVolume()
	s.run("pmsapp snapshot create v --name monday")
	s.rot(2<<20+4096, 8192, 0, 1)

	_, err := s.Client().ReadSnapshot(t.Context(), "v", "monday", 0, -1, func(int64, []byte) error { return nil })
	if err == nil {
		t.Fatal("the snapshot was read, want an error")
	}

	s.awaitWarning("data-unreadable", "8 KiB of volume v, at the bytes 2101248 to 2109439", "snapshot monday")
	if out := s.run("pmsapp snapshot show v monday"); !strings.Contains(out, "8192 bytes at offset 2101248") {
		t.Errorf("got %q, want the range", out)
	}
}

func TestUnreadableFilesAreNamedUntilTheyAreDeleted(t *testing.T) {
	t.Parallel()

	s := newAdminSite(t)
	client, root := mountShare(s.Site, 2, "node1", "node2")

	file, err := client.Create(t.Context(), nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "ledger"}})
	testsite.Must(t, err)

	marked := bytes.Repeat([]byte("the second block"), 256)
	_, err = client.Write(t.Context(), file.File, 0, append(pattern(4096, 1), marked...), nfs3.FileSync)
	testsite.Must(t, err)
	s.run("pmsapp snapshot create s --name monday")

	data, err := os.ReadFile(s.dataFile(0))
	testsite.Must(t, err)
	s.rot(int64(bytes.Index(data, marked)), 4096, 0, 1)
	s.scrub("s")

	s.awaitWarning("data-unreadable", `4 KiB of volume s, in the file "/ledger"`)
	if out := s.run("pmsapp share show s"); !strings.Contains(out, `"/ledger": 4096 bytes at offset 4096`) {
		t.Errorf("got %q, want the file and the range in it", out)
	}

	_, err = client.Remove(t.Context(), root, "ledger")
	testsite.Must(t, err)
	s.awaitWarning("data-unreadable", `of snapshot monday of volume s, in the file "/ledger"`)

	// The next snapshot has the block, too, but none of its files does.
	s.run("pmsapp snapshot create s --name tuesday")
	s.scrub("s")
	s.run("pmsapp snapshot delete s monday")
	s.awaitEndOf("data-unreadable")
}

func TestADiskThatKeepsNeedingRepairsIsFailing(t *testing.T) {
	t.Parallel()

	s := newAdminSite(t)
	s.writtenVolume()

	pool := s.Nodes[1].Config.Pools[0]
	repair := func(times int) {
		for range times {
			s.rot(1<<20, 4096, 1)
			if got := s.scrub("v").Mended; got != 4096 {
				t.Fatalf("the scrub has repaired %d bytes, want 4096", got)
			}
		}
	}

	repair(1)
	s.awaitMetric(`pmsapp_pool_repaired_bytes_total{node="node2",pool="` + pool + `"} 4096`)
	s.awaitEndOf("disk-failing")

	s.restartAll()
	settled(s.Site)
	repair(2)

	_, command, _ := strings.Cut(s.awaitWarning("disk-failing", pool, "12 KiB").Text, "end the warning: ")
	s.awaitMetric(`pmsapp_pool_failing{node="node2",pool="` + pool + `"} 1`)
	s.run(command)
	s.awaitEndOf("disk-failing")

	repair(3)
	s.awaitWarning("disk-failing", "pmsapp pool replace node2 "+pool+" NEW")
	s.run("pmsapp pool replace node2 " + pool + " " + t.TempDir())
	s.awaitEndOf("disk-failing")
}

func TestATokenInUseWarnsOfItsExpiry(t *testing.T) {
	t.Parallel()

	s := newAdminSite(t)
	add := func(name string, seconds int64) string {
		made, err := s.Client().AddToken(t.Context(), api.NewAccess{Name: name, Role: "read-only", Valid: seconds})
		testsite.Must(t, err)

		return made.Token
	}
	use := func(token string) int { return ask(t, s.Nodes[2], http.MethodGet, "/v1/login", token, nil, nil) }

	token := add("plugin", 6)
	add("unused", 6)

	var refused api.Alert
	s.await("a warning while the plugin is refused", func(status api.Status) (stands bool) {
		refused, stands = alertOf(status, "credential-expiring")
		return use(token) == http.StatusUnauthorized && stands && strings.Contains(refused.Text, "expired on")
	})

	s.run(refused.Remedy.Command)
	if got := use(token); got != http.StatusOK {
		t.Errorf("the renewed token gets the status %d, want 200", got)
	}
	s.awaitEndOf("credential-expiring")

	s.run("pmsapp leader transfer")
	s.awaitMetric(`pmsapp_credential_expiring{kind="token",name="plugin"} 0`)
}
