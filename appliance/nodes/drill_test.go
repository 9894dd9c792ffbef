package nodes

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestPlanDrill: a drill is refused if a timer of the present hosts could expire during the failure. A hand-over is
// not refused, because hosts do not notice it.
func TestPlanDrill(t *testing.T) {
	s := health.Facts{State: catalog.Empty(), Self: ids.Node{'a'}, Leader: ids.Node{'a'}, Leading: true}
	for _, name := range []byte("abc") {
		s.Nodes = append(s.Nodes, health.Node{ID: ids.Node{name}, Name: string(name), State: health.Alive, Votes: true,
			Machine: &health.Machine{}, Virtual: &health.VirtualView{}})
	}
	timeouts := config.Default().Timeouts
	hosts := func(profile string) tune.Inventory {
		p, _ := tune.ProfileNamed(profile)

		return tune.Inventory{State: s.State, File: timeouts, Virtual: true, Profile: p}
	}
	if p := planDrill(drill.Hang, s, hosts("esxi"), true); len(p.Refused) > 0 || p.Profile != "esxi" || p.Limit != 16 ||
		p.Timer != "VMFS, the heartbeat" || p.Forecast < 3 {
		t.Errorf("%+v", p)
	}
	if p := planDrill(drill.Hang, s, hosts("proxmox"), true); p.Limit != 60 {
		t.Errorf("%+v", p)
	}
	if p := planDrill(drill.Process, s, hosts("esxi"), false); len(p.Refused) != 1 ||
		!strings.Contains(p.Refused[0], "no service manager would start pmsapp on a") {
		t.Errorf("%+v", p)
	}
	timeouts.Cluster.Heartbeat = 5 * time.Second
	if p := planDrill(drill.Process, s, hosts("esxi"), true); len(p.Refused) != 1 ||
		!strings.Contains(p.Refused[0], "VMFS, the heartbeat expires after 16 s: in the files of all nodes") {
		t.Errorf("%+v", p)
	}
	if p := planDrill(drill.HandOver, s, hosts("esxi"), true); len(p.Refused) > 0 {
		t.Errorf("%+v", p)
	}
	nfs := int64(1400)
	if got := drillEvent(api.DrillResult{Kind: drill.Process, From: "a", To: "b", ISCSI: 1200, NFS: &nfs, Writes: 7,
		Profile: "esxi", Why: "x"}, "user anna").Text(); got != "process of a: b leads; iSCSI paused for 1200 "+
		"ms, NFS for 1400 ms; "+
		"7 answered writes compared; hosts: esxi; x; by user anna" {
		t.Error(got)
	}
}

func TestOnlyTheFirstProcessRefusesOnlyAHang(t *testing.T) {
	for _, c := range []struct {
		kind      string
		pid, want int
	}{{drill.Hang, 1, 1}, {drill.Hang, 7, 0}, {drill.HandOver, 1, 0}} {
		if got := hangRefusals(c.kind, c.pid); len(got) != c.want {
			t.Errorf("process %d refuses %s with %q, want %d reasons", c.pid, c.kind, got, c.want)
		}
	}
}
