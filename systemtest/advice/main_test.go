// Package advice follows the advice of pmsapp status: it raises warnings with real daemons, runs the commands as they
// are printed, and sees the warnings end.
package advice

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/optin"
)

func TestMain(m *testing.M) {
	optin.Package()
	m.Run()
}
