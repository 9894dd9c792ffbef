// Package debian names the release of Debian that the guests and containers of tests run.
package debian

import (
	"cmp"
	"os"
)

const (
	// Appliance is the release of the appliance's image.
	Appliance = "trixie"
	// Previous is the release before it, which many hosts still run.
	Previous = "bookworm"
)

// Variable is the environment variable that chooses another release for guests and for hosts in containers.
const Variable = "PMSAPP_TEST_DEBIAN"

// Suite returns the release for guests and for hosts in containers.
func Suite() string { return cmp.Or(os.Getenv(Variable), Appliance) }
