//go:build figures

package guest

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestReconnect measures the I/O pause of a Linux host without multipath when the leader fails, for several values of
// its setting DefaultTime2Wait. The host has a volume for each value, so each failover measures all of them. CI does
// not run it:
//
//	go test -tags figures ./systemtest/guest -run TestReconnect -v -failovers 9
func TestReconnect(t *testing.T) {
	img, yes := outside(t)
	if yes {
		return
	}
	newBridge(t)
	c := newCluster(t, true)
	waits := []string{"0", "1", "2"} // in seconds; 2 is the default of open-iscsi
	for _, w := range waits {
		if _, err := program.CreateVolume(t.Context(), c.Cluster, api.NewVolume{Name: "wait" + w, Size: 256 << 20,
			Replicas: 2}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Client().Export(t.Context(), api.NewLUN{Volume: "wait" + w, Everybody: true}); err != nil {
			t.Fatal(err)
		}
	}
	m := newMachine(t, img, 1)
	m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod; iscsid; iscsiadm -m discovery -t sendtargets -p %s",
		virtualAddress)
	var loads []*load
	for _, w := range waits {
		m.run(time.Minute, `set -e
iscsiadm -m node -T %[1]s -o update -n node.session.iscsi.DefaultTime2Wait -v %[2]s
iscsiadm -m node -T %[1]s -l`, targets.TargetName("wait"+w), w)
		dev := m.diskOf(targets.TargetName("wait" + w))
		m.run(time.Minute, "mkfs.ext4 -q %s && mkdir /mnt/%s && mount %[1]s /mnt/%[2]s", dev, w)
		loads = append(loads, m.start("blocks-"+w, "blocks -dir /mnt/%s -workers 1 -seed 1", w))
	}
	stood := map[string][]time.Duration{}
	for round := range *failovers {
		how, began, back := c.end(round)
		waitForProgress(t, loads, began)
		back()
		c.AwaitHealthy()
		for i, l := range loads {
			d := l.longest(began)
			what := how + ", DefaultTime2Wait = " + waits[i]
			t.Logf("%s: the host stood still for %v", what, d.Round(10*time.Millisecond))
			stood[what] = append(stood[what], d)
		}
	}
	for _, l := range loads {
		l.stop()
	}
	for _, what := range slices.Sorted(maps.Keys(stood)) {
		t.Log(what+": ", summary(stood[what]))
	}
	m.noDiskErrors()
}

// end ends the leader in one of three ways: its process is killed, its power is cut, or it hands over. It returns a
// function that brings the leader back.
func (c *cluster) end(round int) (how string, began time.Time, back func()) {
	c.t.Helper()
	if f := fault(round % (int(faults) + 1)); f < faults {
		began, back = c.kill(f)
		return f.String(), began, back
	}
	old := c.AwaitHealthy().Leader
	began = time.Now()
	// The next leader may be known before the former one has answered. Then the answer is that the outcome is unknown.
	terr := c.Client().Transfer(c.t.Context(), "")
	if _, err := c.WaitStatus(c.t.Context(), "another leader", time.Minute, func(s api.Status) bool {
		return s.Leader != "" && s.Leader != old
	}); err != nil {
		c.t.Fatal(err, terr)
	}
	return "handed over", began, func() {}
}
