package setup

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/activation"
)

// checkComesBack finds the pools that the next boot would not bring back. It refuses only those for which that is
// proven. checkOnePool does the same for the disks that are joined.
func (p Plan) checkComesBack(ctx context.Context, pools []string, create []newDevice,
	host lvm.Machine) (all []check.Finding) {
	machine := host.Activation()

	for _, path := range pools {
		var findings []api.PoolFinding

		if i := slices.IndexFunc(create, func(d newDevice) bool { return d.Path == path }); i >= 0 {
			findings = host.InspectNew(ctx, create[i].Space)
		} else if !slices.Contains(p.OnePool, path) {
			findings = slices.DeleteFunc(machine.Lasting(machine.Inspect(ctx, path)), activation.IsArranged)
		}

		for i, finding := range check.Warnings(path, findings) {
			if activation.IsProven(findings[i]) {
				finding.Severity, finding.About = check.Error, "pools"
			}
			all = append(all, finding)
		}
	}

	return all
}
