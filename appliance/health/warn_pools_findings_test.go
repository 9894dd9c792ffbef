package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

const activateCommand = "lvchange --activate y vg/pool"

func (s *site) deactivatePool() {
	s.volume("vm1", InSync, InSync)

	p := s.pool(1)
	p.State, p.Error = PoolFailed, "its device is not active"
	p.Findings = []api.PoolFinding{{Kind: api.FindingInactive, Summary: "the logical volume vg/pool is not active",
		Todo: "activate it", Command: activateCommand}}
}

func (s *site) endangerPools() {
	flushes := []api.PoolFinding{{Kind: api.FindingIgnoresFlushes, Summary: "rpool has sync=disabled",
		Todo: "switch flushes on", Command: "zfs set sync=standard rpool"}}

	s.pool(0).Findings = []api.PoolFinding{{Kind: api.FindingNotAtBoot, Summary: "LVM's filter hides sdb",
		Todo: "accept it in devices/filter"}}
	s.pool(1).Findings = flushes
	s.node(1).Machine = &Machine{Findings: warning.Findings{StateFlushes: flushes}}
}

func TestInactivePoolGetsNoAdviceThatGivesItUp(t *testing.T) {
	for _, path := range []string{"/dev/vg/pool", "/dev/mapper/pmsapp_00000a-joined"} {
		s := realSite()
		s.pool(1).Path = path
		s.deactivatePool()

		judged := s.judged(t, "an inactive pool")
		first := judged.Problems[0]
		if first.Cause.Kind != warning.PoolInactive.Kind || first.Command != activateCommand {
			t.Errorf("the first problem is %+v, want the inactive pool with the command %q", first, activateCommand)
		}

		for _, problem := range judged.Problems {
			shown := fmt.Sprint(problem.Text, problem.Todo(), problem.Cause.Text)
			for _, wrong := range []string{"has failed", "pool remove", "pool replace", "pool join"} {
				if strings.Contains(shown, wrong) {
					t.Errorf("the status says %q, want nothing like %q", shown, wrong)
				}
			}
		}
	}
}
