package guest

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var away = flag.Duration("away", 25*time.Second, "how long the volumes wait in TestGuestWaits")

// advised returns the line of an example in docs/HOSTS.md that begins with a text, so that the test uses what the
// manual recommends.
func advised(t *testing.T, begins string) string {
	t.Helper()
	b, err := os.ReadFile("../../docs/HOSTS.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		if strings.HasPrefix(line, "    "+begins) {
			return strings.TrimSpace(line)
		}
	}
	t.Fatalf("docs/HOSTS.md has no line that begins with %s", begins)
	return ""
}

// TestGuestWaits: a Linux host with one path has file systems under load on two volumes, whose only replica goes
// offline. The first disk has the settings of the manual, so its commands simply wait. The second one has a timer that
// expires meanwhile, as the disks of other systems have. So the host aborts a command, and is kept out until the volume
// goes on. Neither file system gets an error.
func TestGuestWaits(t *testing.T) {
	t.Parallel()
	img, yes := outside(t)
	if yes {
		return
	}
	newBridge(t)
	c := newCluster(t, true)
	if _, err := c.Client().SetTunables(t.Context(), api.SetTunables{Set: map[string]string{
		"hold_timeout": "10s"}}); err != nil {
		t.Fatal(err)
	}
	holder := (c.Index(c.AwaitHealthy().Leader) + 1) % len(c.Nodes)
	volumes := []string{"patient", "impatient"}
	for _, v := range volumes {
		if _, err := program.CreateVolume(t.Context(), c.Cluster, api.NewVolume{Name: v, Size: 128 << 20, Replicas: 1,
			Nodes: []string{c.Nodes[holder].Name}, Export: &api.NewExport{Everybody: true}}); err != nil {
			t.Fatal(err)
		}
	}
	m := newMachine(t, img, 1)
	m.run(time.Minute, `sed -i 's/^node.session.timeo.replacement_timeout.*/%s/' /etc/iscsi/iscsid.conf
mkdir -p /etc/udev/rules.d && echo '%s' >/etc/udev/rules.d/60-pmsapp.rules && udevadm control --reload
modprobe -a iscsi_tcp sd_mod
iscsid
iscsiadm -m discovery -t sendtargets -p %s -l`, advised(t, "node.session.timeo.replacement_timeout"),
		advised(t, `ACTION=="add"`), virtualAddress)
	c.hosts = []*machine{m}
	var loads []*load
	for i, v := range volumes {
		session := fmt.Sprintf("$(dirname $(grep -lx %s /sys/class/iscsi_session/session*/targetname))",
			targets.TargetName(v))
		m.wait("the disk with the timeout of the manual", time.Minute, fmt.Sprintf(`ln -sfn %s /run/%s &&
d=$(ls /run/%[2]s/device/target*/*/block) && ln -sf /dev/$d /dev/%[2]s && test -b /dev/%[2]s &&
test $(cat /sys/block/$d/device/timeout) = 86400`, session, v))
		m.run(time.Minute, "mkfs.ext4 -q /dev/%s && mkdir /mnt/%[1]s && mount /dev/%[1]s /mnt/%[1]s", v)
		loads = append(loads, m.start("blocks-"+v, "blocks -dir /mnt/%s -workers 2 -seed %d"+paced, v, i+1))
	}
	// Linux aborts a command after its timer has expired three times at most. Without a limit of repetitions it does
	// not fail the command for its age.
	m.run(time.Minute,
		`cd /run/impatient/device/target*/*:1 && echo -1 >$(echo scsi_disk/*/max_retries) && echo 6 >timeout`)
	waitForProgress(t, loads, time.Now())
	began, back := c.killNode(holder, killed)
	m.wait("the impatient host to be kept out", 2*time.Minute, "! grep -q LOGGED_IN /run/impatient/state")
	<-time.After(*away - time.Since(began))
	m.run(time.Minute, "grep -q LOGGED_IN /run/patient/state && ! grep -q LOGGED_IN /run/impatient/state")
	back()
	waitForProgress(t, loads, time.Now())
	t.Logf("the host stood still for %v", ioPause(loads, began).Round(time.Second))
	for _, l := range loads {
		t.Log(l.what, l.stop())
	}
	m.run(time.Minute, `! dmesg | grep -E 'I/O error|timing out command|EXT4-fs (error|warning)|Aborting journal'`)
	m.run(time.Minute, "for v in patient impatient; do umount /mnt/$v && e2fsck -fn /dev/$v || exit 1; done")
}
