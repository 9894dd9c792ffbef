// Package extensions connects backups, the standby site and imports with the core of a node, which imports none of
// them. Each has the files of its name here. DESIGN.md says how the two sides meet.
package extensions

import "github.com/pmsapp/pmsapp/appliance"

// All makes the extensions of a node.
func All(core appliance.Core) appliance.Extensions {
	backups := newBackups(core)

	return appliance.Extensions{
		Backups: backups,
		Standby: newStandby(core, backups.calls),
		Imports: newImports(core),
	}
}
