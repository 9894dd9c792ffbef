package guest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestGuestGivesUpASilentPathAfterTheTunedTimeouts: an admin tunes the timeouts, and runs the host's scripts. With one
// path, the host still waits without a limit.
func TestGuestGivesUpASilentPathAfterTheTunedTimeouts(t *testing.T) {
	t.Parallel()
	img, yes := outside(t)
	if yes {
		return
	}

	newBridge(t)
	c := newCluster(t, false)
	_, err := c.Client().SetTunables(t.Context(), api.SetTunables{Set: map[string]string{"login_timeout": "7s",
		"noop_interval": "4s", "noop_timeout": "6s", "recovery_timeout": "8s"}})
	testsite.Must(t, err)

	// The guest has no systemd, so its services are started here.
	m := newMachine(t, img, 1)
	m.run(time.Minute, "modprobe -a iscsi_tcp dm-multipath sd_mod && multipathd && iscsid\n"+
		"ln -s /bin/true /usr/local/bin/systemctl")
	iqn := strings.TrimSpace(m.run(time.Minute, "cut -d = -f 2 /etc/iscsi/initiatorname.iscsi"))

	for _, v := range []struct{ name, paths, timers string }{
		{"multi", "nodes", "4 6 8"},
		{"one", "redirect", "4 6 off"},
	} {
		_, err := program.CreateVolume(t.Context(), c.Cluster, api.NewVolume{Name: v.name, Size: 16 << 20, Replicas: 2,
			Export: &api.NewExport{Initiators: []string{iqn}, Paths: v.paths}})
		testsite.Must(t, err)
		m.runHostScript(c, v.name)

		got := m.run(time.Minute, `for s in $(grep -lx %s /sys/class/iscsi_session/*/targetname); do
	s=${s%%/*}
	c=/sys/class/iscsi_connection/connection${s##*session}:0
	echo $(cat $c/recv_tmo $c/ping_tmo $s/recovery_tmo)
done | sort -u`, targets.TargetName(v.name))
		if got = strings.TrimSpace(got); got != v.timers {
			t.Errorf("%s: got the sessions' timers %q, want %q", v.name, got, v.timers)
		}
	}

	leader := c.Index(c.AwaitHealthy().Leader)
	session := strings.TrimSpace(m.run(time.Minute, `for s in $(grep -lx %s /sys/class/iscsi_session/*/targetname); do
	s=${s%%/*}
	if grep -qx %s /sys/class/iscsi_connection/connection${s##*session}:0/address; then echo $s; fi
done`, targets.TargetName("multi"), nodeAddress(leader)))

	// The timers count from the last PDU that has arrived, so the path is kept busy until it is silenced.
	m.run(time.Minute, "(while dd if=%s of=/dev/null bs=4k count=64 iflag=direct; do sleep 0.1; done) "+
		">/dev/null 2>&1 &", m.deviceOf("multi"))
	sh(t, "ip -n node%d route add blackhole %s", leader+1, m.address)
	began := time.Now()

	for _, step := range []struct {
		what, until string
		want        time.Duration
	}{
		{"ended the connection", "! grep -qx LOGGED_IN " + session + "/state", 10 * time.Second},
		{"gave the path up", "grep -qx transport-offline " + session + "/device/target*/*/state", 18 * time.Second},
	} {
		m.run(time.Minute, "until %s; do sleep 0.1; done", step.until)

		took := time.Since(began).Round(100 * time.Millisecond)
		t.Logf("the initiator %s after %v", step.what, took)

		if (took - step.want).Abs() > 2*time.Second {
			t.Errorf("the initiator %s after %v, want %v", step.what, took, step.want)
		}
	}
}

// runHostScript runs the script that sets a Linux host up for a volume.
func (m *machine) runHostScript(c *cluster, volume string) {
	m.t.Helper()
	m.runScriptFor("linux", c, volume)
}

// runScriptFor runs the script for a kind of host.
func (m *machine) runScriptFor(kind string, c *cluster, volume string) {
	m.t.Helper()
	all, err := c.Client().HostScripts(m.t.Context(), volume, api.HostScriptQuery{})
	testsite.Must(m.t, err)

	script := all[slices.IndexFunc(all, func(s api.HostScript) bool { return s.For == kind })]
	m.t.Log(m.run(2*time.Minute, "cat >/tmp/script <<'END_OF_SCRIPT'\n%s\nEND_OF_SCRIPT\n"+
		"PATH=/usr/local/bin:$PATH sh /tmp/script", strings.Join(script.Lines, "\n")))
}
