package guest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// proxmoxPackages are those of a guest that runs the Proxmox plugin, or the script for Proxmox.
const proxmoxPackages = "netbase,udev,kmod,iproute2,procps,open-iscsi,multipath-tools,libjson-perl," +
	"libio-socket-ssl-perl,user-mode-linux"

func proxmoxImage(t *testing.T) image { return imageWith(t, proxmoxPackages) }

// tuneForGuest tunes all four timers for all hosts, and the noop timeout for the first guest once more.
func tuneForGuest(t *testing.T, c *cluster) {
	t.Helper()

	for host, set := range map[string]map[string]string{
		"": {"login_timeout": "7s", "noop_interval": "14s", "noop_timeout": "6s", "recovery_timeout": "8s"},

		"iqn.2026-11.example:guest1": {"noop_timeout": "19s"},
	} {
		_, err := c.Client().SetTunables(t.Context(), api.SetTunables{Host: host, Set: set})
		testsite.Must(t, err)
	}
}

// hasTimers checks the login timeout, the two noop timers and the recovery timeout of the guest's only session.
func (m *machine) hasTimers(want string) {
	m.t.Helper()

	got := m.run(time.Minute, `c=$(echo /sys/class/iscsi_connection/*)
login=$(iscsiadm -m node -o show | sed -n 's/^node.conn.0..timeo.login_timeout = //p')
echo $login $(cat $c/recv_tmo $c/ping_tmo /sys/class/iscsi_session/*/recovery_tmo)`)
	if got = strings.TrimSpace(got); got != want {
		m.t.Errorf("expected the session's timers %q, got %q", want, got)
	}
}

func TestClaimGetsTheTunedTimersAndStillWaits(t *testing.T) {
	t.Parallel()
	img, yes := outside(t)
	if yes {
		return
	}

	newBridge(t)
	c := newCluster(t, true)
	p := newPods(t, c)
	w := newWorker(t, img, 1, p.controller, usual)
	how := files(oneNode, "")
	claim := p.create("data", 32, how, nil)

	w.use(claim, how)
	w.hasTimers("15 5 5 off")
	w.leave(claim)

	tuneForGuest(t, c)
	w.use(claim, how)
	w.hasTimers("7 14 19 off")
}

func TestContainersDiskGetsTheTunedTimersAndStillWaits(t *testing.T) {
	t.Parallel()
	img, yes := apart(t, proxmoxImage)
	if yes {
		return
	}

	newBridge(t)
	c := newCluster(t, true)
	token, err := c.Client().AddToken(t.Context(), api.NewAccess{Name: "pms", Role: "plugin", Prefix: "pms-"})
	testsite.Must(t, err)

	m := newMachine(t, img, 1)
	sh(t, "cp -r ../../plugin/proxmox/lib ../proxmox/pve ../proxmox/host.pl ../proxmox/Machine.pm '%s'", m.shared)
	m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod && iscsid && mkdir -p /etc/pve/priv")

	const disk = "vm-200-disk-0"

	m.callPlugin("on_add_hook", "pmsapp-token", token.Token)
	m.callPlugin("alloc_image", "200", "raw", disk, 16<<10)
	m.callPlugin("map_volume", disk)
	m.hasTimers("15 5 5 off")
	m.callPlugin("unmap_volume", disk)

	tuneForGuest(t, c)
	m.callPlugin("map_volume", disk)
	m.hasTimers("7 14 19 off")
}

// callPlugin calls a method of the Proxmox plugin in a task, with stand-ins for Proxmox and the guest's real devices.
func (m *machine) callPlugin(method string, args ...any) {
	m.t.Helper()

	storage := map[string]any{"type": "pmsapp", "server": virtualAddress, "shared": 1}
	call, err := json.Marshal(map[string]any{"method": method, "task": true,
		"args": append([]any{"pms", storage}, args...)})
	testsite.Must(m.t, err)

	answer := m.run(3*time.Minute, "cd /host && echo '%s' | PVE_ROOT= perl -T -Ilib -Ipve host.pl", call)
	if !strings.Contains(answer, `"error":null`) {
		m.t.Fatalf("expected %s to succeed, got %s", method, answer)
	}
}

// TestProxmoxShortensTheWaitOfSeveralPathsAfterADiscovery: a discovery resets the records, and multipathd is off, so
// only the script's rule for udev can shorten the wait.
func TestProxmoxShortensTheWaitOfSeveralPathsAfterADiscovery(t *testing.T) {
	t.Parallel()
	img, yes := apart(t, proxmoxImage)
	if yes {
		return
	}

	newBridge(t)
	c := newCluster(t, false)
	m := newMachine(t, img, 1)

	for _, name := range []string{"multi", "other"} {
		_, err := program.CreateVolume(t.Context(), c.Cluster, api.NewVolume{Name: name, Size: 16 << 20, Replicas: 2,
			Export: &api.NewExport{Initiators: []string{"iqn.2026-11.example:guest1"}, Paths: "nodes",
				Addresses: []string{m.address}}})
		testsite.Must(t, err)
	}

	// The stand-in for pvesm discovers all targets, and logs in at them.
	m.run(time.Minute, `modprobe -a iscsi_tcp sd_mod && iscsid
for name in systemctl multipath multipathd; do ln -s /bin/true /usr/local/bin/$name; done
cat >/usr/local/bin/pvesm <<'END'
#!/bin/sh
[ "$1" != add ] || iscsiadm -m discovery -t sendtargets -p %s -l
echo multi iscsi active 0
END
chmod +x /usr/local/bin/pvesm`, nodeAddress(0))
	m.runScriptFor("proxmox", c, "multi")

	got := m.run(time.Minute, `udevadm settle
for s in /sys/class/iscsi_session/*; do echo $(cat $s/targetname $s/recovery_tmo); done | sort -u`)
	want := fmt.Sprintf("%s 2\n%s 120", targets.TargetName("multi"), targets.TargetName("other"))

	if got = strings.TrimSpace(got); got != want {
		t.Errorf("expected the sessions to wait for %q, got %q", want, got)
	}
}
