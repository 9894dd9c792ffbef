package nodes

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
)

// TestPlanDrill: a drill is refused if a timer of the present hosts could expire during the failure. A hand-over is
// not refused, because hosts do not notice it.
func TestPlanDrill(t *testing.T) {
	node := func(name string) api.Node { return api.Node{Name: name, Role: "storage", State: "alive", Voter: true} }
	s := api.Status{Leader: "a", Nodes: []api.Node{node("a"), node("b"), node("c")}}
	site := tune.Site{Timeouts: config.Default().Timeouts, Storage: 3, Virtual: true}
	if p := planDrill(drill.Hang, s, site, "", true); len(p.Refused) > 0 || p.Profile != "esxi" || p.Limit != 16 ||
		p.Timer != "VMFS, the heartbeat" || p.Forecast < 3 {
		t.Errorf("%+v", p)
	}
	if p := planDrill(drill.Hang, s, site, "proxmox", true); p.Limit != 60 {
		t.Errorf("%+v", p)
	}
	site.Timeouts.Cluster.Heartbeat = 5 * time.Second
	if p := planDrill(drill.Process, s, site, "esxi", true); len(p.Refused) != 1 ||
		!strings.Contains(p.Refused[0], "VMFS, the heartbeat expires after 16 s: in the files of all nodes") {
		t.Errorf("%+v", p)
	}
	if p := planDrill(drill.HandOver, s, site, "esxi", true); len(p.Refused) > 0 {
		t.Errorf("%+v", p)
	}
	nfs := int64(1400)
	if got := drillEvent(api.DrillResult{Kind: drill.Process, From: "a", To: "b", ISCSI: 1200, NFS: &nfs, Writes: 7,
		Profile: "esxi", Why: "x"}, "user anna").Text(); got != "process of a: b leads; iSCSI stood still for 1200 "+
		"ms, NFS for 1400 ms; "+
		"7 answered writes compared; hosts: esxi; x; by user anna" {
		t.Error(got)
	}
}

// TestManaged: if somebody has typed pmsapp serve into a shell, no service manager starts it again, even if the shell
// itself runs in a service.
func TestManaged(t *testing.T) {
	for _, c := range []struct {
		invocation, started string
		want                bool
	}{{"", "", false}, {"a", "", true}, {"a", "7", true}, {"a", "8", false}} {
		env := map[string]string{"INVOCATION_ID": c.invocation, "SYSTEMD_EXEC_PID": c.started}
		if managed(func(k string) string { return env[k] }, 7) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
