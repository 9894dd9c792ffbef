package check

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/layers"
	"github.com/pmsapp/pmsapp/appliance/storage/joined"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// These are the values of Finding.About for the settings of the machine that endanger a pool or the state.
const (
	AboutBoot    = "boot"
	AboutFlushes = "flushes"
)

// examTimeout is how long LVM may take to answer about all pools.
const examTimeout = 20 * time.Second

// settingsBelow examines the machine's settings for the state directory and the pools.
func settingsBelow(ctx context.Context, state string, pools []Pool) []Finding {
	all := Warnings(state, layers.IgnoredFlushes("/", state))
	for _, p := range pools {
		all = append(all, Warnings(p.Path, layers.IgnoredFlushes("/", p.Path))...)
	}

	ctx, cancel := context.WithTimeout(ctx, examTimeout)
	defer cancel()

	atBoot, _ := panicguard.RunDetached(ctx, func() (found []Finding) {
		machine := joined.Activation()
		for _, p := range pools {
			found = append(found, Warnings(p.Path, machine.Lasting(machine.Inspect(ctx, p.Path)))...)
		}

		return found
	})

	return append(all, atBoot...)
}

// Warnings converts the findings about a pool or a state directory.
func Warnings(path string, findings []api.PoolFinding) (all []Finding) {
	for _, f := range findings {
		about := AboutBoot
		if f.Kind == api.FindingIgnoresFlushes {
			about = AboutFlushes
		}

		all = append(all, newFinding(Warning, about, f.Advice(), "%s: %s", path, f.Problem()))
	}

	return all
}

func (f Facts) checkActivation() []Finding { return f.settingsAbout(AboutBoot) }
func (f Facts) checkFlushes() []Finding    { return f.settingsAbout(AboutFlushes) }

func (f Facts) settingsAbout(about string) []Finding {
	return slices.DeleteFunc(slices.Clone(f.Settings), func(x Finding) bool { return x.About != about })
}
