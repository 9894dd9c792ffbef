// Package growth grows a site of real daemons from one node to seven, and shrinks it to one again, while hosts write.
// The admin follows the manual, and the advice of pmsapp status.
package growth

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/optin"
)

func TestMain(m *testing.M) {
	optin.Package()
	m.Run()
}
