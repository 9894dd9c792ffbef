package daemons

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	debianHost = "iqn.1993-08.org.debian:01:abc"
	// acceptNoHarm replaces the site's acceptance of all harms by one that these commands cannot do.
	acceptNoHarm = " --accept unsafe-place"
)

func TestVolumesBeginDegradedAndBecomeWhole(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, NFS: true})
	away := 1 - s.Index(s.AwaitHealthy().Leader)
	s.Must(s.Kill(away))
	s.AwaitStatus("the node's absence", func(st api.Status) bool { return testsite.HasAlert(st, "node-away") })

	image := filepath.Join(t.TempDir(), "disk.raw")
	s.Must(os.WriteFile(image, slices.Repeat([]byte("data"), 4<<20), 0o600))

	expectText(t, "the output", s.Insist("volume create vm --size 16M"), "only one copy instead of 2")
	s.Insist("snapshot create vm --name first")

	for _, line := range []string{"share create office --size 64M", "volume create imported --from " + image,
		"clone create vm first copy"} {
		expectText(t, "the output", s.Insist(line), "only one copy instead of 2")
	}
	s.Refuses("have a pool", "volume create three --size 16M --replicas 3")
	s.Refuses("provision", "volume create huge --size 60T")

	s.Must(s.Start(away))
	s.AwaitStatus("two replicas of each volume", func(st api.Status) bool {
		isDegraded := func(v api.Volume) bool { return len(v.Replicas) != 2 }

		return len(st.Volumes) == 4 && testsite.AllInSync(st) && !slices.ContainsFunc(st.Volumes, isDegraded)
	})
}

func TestVolumeBeginsDegradedWhileADiskIsDead(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	broken := 1 - s.Index(s.AwaitHealthy().Leader)
	pool := s.Nodes[broken].Config.Pools[0]

	s.Must(s.Kill(broken))
	s.Must(os.Rename(pool, pool+".dead"))
	s.Must(s.Start(broken))
	s.AwaitStatus("the disk's failure", func(st api.Status) bool { return testsite.HasAlert(st, "pool-failed") })

	expectText(t, "the output", s.Insist("volume create vm --size 16M"), "only one copy instead of 2")
}

func TestModeOfAShareIsAskedAboutWhileItsUsersMayBeReconnecting(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	s.Insist("share create office --size 64M --replicas 1 --for people")
	s.Run("share export office --client 127.0.0.0/8 --insecure")

	s.Must(s.Kill(0))
	s.Must(s.Start(0))

	s.Insist("share set office --mode 755" + acceptNoHarm)
	s.Refuses("may still be reconnecting", "share set office --mode 770"+acceptNoHarm)
	s.Run("share set office --mode 770 --accept cuts-host")
}

func TestLoneReplicasAndKnownWarningsHinderNoWork(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, NFS: true})
	leader := s.AwaitHealthy().Leader
	other := s.Nodes[1-s.Index(leader)].Config.Name

	s.Run("host add pve1 --iqn " + debianHost + " --address 192.0.2.21")
	s.Insist("volume create iso --size 16M --nodes " + other)
	s.Insist("volume create scratch --size 16M --nodes " + leader)
	s.Insist("share create office --size 64M --for people")
	s.Run("share export office --client 127.0.0.0/8")

	forecast := s.Run("tune forecast")
	expectText(t, "the output", forecast, "pause of pve1")
	if strings.Contains(forecast, "VMFS") || strings.Contains(forecast, "until it is back") {
		t.Errorf("expected figures for a Debian host, got %s", forecast)
	}

	s.Insist("node maintenance " + other + acceptNoHarm)
	expectText(t, "the output", s.Insist("volume create during --size 16M"), "only one copy")
	s.Must(s.Client().EndMaintenance(s.Ctx, other))

	s.Run("lun map iso pve1 --lun 1")
	s.Refuses("--accept cuts-host", "node maintenance "+other+acceptNoHarm)

	file := filepath.Join(t.TempDir(), "site.yaml")
	s.Must(os.WriteFile(file, []byte("volumes:\n  new:\n    size: 16M\n    maps:\n      pve1: {lun: 1}\n"+
		"  open:\n    size: 16M\n    export: {initiators: [iqn.2026-01.com.example:x]}\n"), 0o600))
	diff, _ := s.Try("site diff " + file + acceptNoHarm)
	expectText(t, "the output", diff, "LUN 1 of host pve1 is volume iso")
	expectText(t, "the output", diff, "claims the name")

	s.Run("node maintenance " + other + " --accept cuts-host")
	s.Insist("volume create late --size 16M")
	s.AwaitStatus("the warning", func(st api.Status) bool { return testsite.HasAlert(st, "replica-missing") })
	s.Refuses("30 days", "warning mute replica-missing --volume late --for 31d")
	s.Refuses("too serious", "warning mute protection-reduced")
	s.Run("warning mute replica-missing --volume late --for 7d")

	isMuted := func(a api.Alert) bool { return a.Subject.Name == "late" && !a.MutedUntil.IsZero() }
	s.AwaitStatus("the mute", func(st api.Status) bool { return slices.ContainsFunc(st.Alerts, isMuted) })
	expectText(t, "the output", s.Run("event list"), "has muted the warning replica-missing")
	expectText(t, "the output", s.Run("audit list"), "was refused, so this has not happened: muted the warning")

	s.Run("warning mute replica-missing --volume late --end")
	s.AwaitStatus("the mute's end", func(st api.Status) bool { return !slices.ContainsFunc(st.Alerts, isMuted) })
}

func TestPeopleSeeTheirQuotaAndAreNotShutOutUnasked(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	s.Insist("share create office --size 64M --replicas 1 --for people")
	s.Run("share export office --client 127.0.0.0/8 --insecure")
	s.Run("share mkdir office anna --owner 1000:100")
	s.Run("share quota office 2M")

	anna := mountAs(s, "office", annaUID)
	anna.save("anna", "film", 2*annasQuota)

	if _, err := anna.open("anna", "empty"); !errors.Is(err, nfs3.ErrDQuot) {
		t.Errorf("expected DQUOT for a new file, got %v", err)
	}

	expectText(t, "the output", s.Run("status --all"), "(writes are refused)")
	if _, err := s.Try("status --check"); err != nil && strings.Contains(err.Error(), "share-quota") {
		t.Errorf("expected that the quota does not fail the check, got %v", err)
	}

	s.Refuses("user 1000 at 127.", "share set office --mode 770"+acceptNoHarm)
	s.Run("share set office --mode 755" + acceptNoHarm)
	s.Run("share set office --mode 770 --accept cuts-host")
}
