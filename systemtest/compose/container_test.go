package compose

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// These are the limits of a witness, in bytes. The unpacked image is larger (docs/adr/container.md).
const maxArchive, maxMemory = 60 << 20, 80 << 20

func TestNodeInAContainer(t *testing.T) {
	if !lan.Inside() {
		buildImages(t)
	}

	run := func(name string, story func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			if isolate(t, "podman", "docker-compose", "crun", "catatonit", "curl", "busybox") {
				story(t)
			}
		})
	}
	run("witness", witnessSurvivesNewImageAndDecidesFailover)
	run("storage", storageNodeServesItsDeviceAndStaysShutDown)
}

func witnessSurvivesNewImageAndDecidesFailover(t *testing.T) {
	s, n := newSite(t, testsite.Options{}), newNAS(t)
	stopGuest := s.startGuest()
	// This stands for the NAS's own iSCSI target.
	child.Start(t, exec.Command("ip", "netns", "exec", "node3", "busybox", "httpd", "-f", "-p", "3260", "-h",
		t.TempDir()))

	oldImage := n.install("old")
	n.join(setup.Plan{Join: s.joinToken(true), Witness: true})
	s.awaitThreeVoters()
	s.expectGuestGoesOn("the join")
	expectSmallAndUnprivileged(t, n)

	if n.install("new") == oldImage {
		t.Fatalf("the container should have the new image, but still has %s", oldImage)
	}
	n.awaitHealthy()
	s.expectGuestGoesOn("the new image")
	t.Log(n.run("docker exec pmsapp pmsapp check && docker exec pmsapp pmsapp status"))

	s.expectWitnessDecidesFailover()
	expectSmallAndUnprivileged(t, n)
	stopGuest()
}

func expectSmallAndUnprivileged(t *testing.T, n nas) {
	t.Helper()
	user, capabilities := n.processStatus("Uid"), n.processStatus("CapBnd")
	if user == "0" || strings.Trim(capabilities, "0") != "" {
		t.Errorf("the witness should have no privileges, but is user %s with the capabilities %s", user, capabilities)
	}

	image, err := strconv.Atoi(n.run("docker image inspect --format '{{.Size}}' localhost/pmsapp-node"))
	testsite.Must(t, err)
	memoryKiB, err := strconv.Atoi(n.processStatus("VmHWM"))
	testsite.Must(t, err)
	archive, err := strconv.Atoi(n.run("stat --format %s pmsapp-node_*.tar"))
	testsite.Must(t, err)

	t.Logf("in KiB: the archive has %d, the unpacked image %d, the peak memory %d", archive>>10, image>>10, memoryKiB)
	if archive > maxArchive || memoryKiB<<10 > maxMemory {
		t.Errorf("archive and memory should be at most %d and %d bytes, but are %d and %d", maxArchive, maxMemory,
			archive, memoryKiB<<10)
	}
}

func storageNodeServesItsDeviceAndStaysShutDown(t *testing.T) {
	s := newSite(t, testsite.Options{Witness: true})
	disk := filepath.Join(t.TempDir(), "disk")
	loop.New(t, disk, disk+".img", 2<<30)

	n := newNAS(t)
	override, err := os.ReadFile("../../packaging/container/compose.storage.yaml")
	testsite.Must(t, err)
	n.write("compose.override.yaml", strings.Replace(string(override), "/dev/disk/by-id/DISK", disk, 1))
	n.install("old")

	var machine setup.Machine
	testsite.Must(t, json.Unmarshal([]byte(n.callSetup("")), &machine))
	offered := machine.Places
	if len(offered) != 1 || offered[0].Path != "/dev/pool1" {
		t.Fatalf("the set-up should offer only /dev/pool1, but offers %+v", offered)
	}

	n.join(setup.Plan{Join: s.joinToken(false), Pools: []string{"/dev/pool1"}, Shares: new(true)})
	s.awaitThreeVoters()
	stopGuest := s.startGuest()

	for _, path := range []string{"/tmp", "/dev/shm", "/var"} {
		add := "docker exec pmsapp pmsapp pool add --accept unsafe-place --node nas " + path
		out, err := n.command(add).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "deleted with the container") {
			t.Errorf("%s should be refused as a pool, but the command has ended with %v: %s", path, err, out)
		}
	}

	s.Run("cluster wait")
	s.Run("leader transfer nas")
	s.expectGuestGoesOn("the hand-over to the container")

	n.run("docker kill pmsapp")
	s.expectGuestGoesOn("the container's death")

	n.install("new")
	n.awaitHealthy()
	t.Log(n.run("docker exec pmsapp pmsapp check && docker exec pmsapp pmsapp status"))
	testsite.Must(t, s.Kill(0))
	s.expectGuestGoesOn("the other storage node's death")
	stopGuest()

	testsite.Must(t, s.Start(0))
	n.awaitHealthy()
	process := n.processStatus("Pid")
	n.run("docker exec pmsapp pmsapp cluster shutdown --yes")
	n.await("docker logs pmsapp", "restart its container")
	testsite.Must(t, local.Wait(t.Context(), "the other nodes to end", timeout, func(context.Context) (bool, error) {
		return !s.Nodes[0].Running() && !s.Nodes[1].Running(), nil
	}))
	if got := n.processStatus("Pid"); got != process {
		t.Errorf("process %s should stay after the shutdown, but now %s runs", process, got)
	}

	n.run("docker restart pmsapp")
	testsite.Must(t, s.Start(1)) // Only the container can lead with the witness.
	n.await("docker exec pmsapp pmsapp volume set vm --label state=back && echo changed", `(?m)^changed$`)
}
