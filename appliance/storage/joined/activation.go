package joined

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/activation"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// Activation returns this machine for package activation. A process that does not run as root asks the service
// pmsapp-lvm.
func Activation() activation.Machine {
	machine := ThisMachine().activation()
	if os.Geteuid() != 0 {
		machine.AskRoot = func(ctx context.Context, q activation.Query) ([]api.PoolFinding, error) {
			answer, err := askService(ctx, Request{Activation: &q})

			return answer.Findings, err
		}
	}

	return machine
}

func (m Machine) activation() activation.Machine { return activation.Machine{Root: m.Root, Run: m.Run} }

// checkComesBack refuses a new pool that the next boot would not activate. The job's own commands replace the
// machine's filter, so their success does not show that.
func (m Machine) checkComesBack(ctx context.Context, group string, disks []blockdev.Device) error {
	volume := activation.Volume{Group: group, Name: joinedpath.Volume, Tags: []string{groupTag}, NewDisks: disks}

	var reasons []string
	for _, finding := range m.activation().InspectNew(ctx, volume) {
		reasons = append(reasons, finding.Summary+": "+finding.Advice())
	}
	if reasons == nil {
		return nil
	}

	return fmt.Errorf("the pool would be missing after a reboot, because %s", strings.Join(reasons, "; and "))
}
