// Package growth grows a site of real daemons from one node to seven, and shrinks it to one again, while hosts write.
// The admin follows the manual, and the advice of pmsapp status.
//
// The first node is almost full, and has a LUN, a share, snapshots and a clone. At each size a node dies, and the
// guests must feel what the headline said. They read each block before they overwrite it, so no lost write stays
// hidden. The test needs no root.
package growth

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/optin"
)

func TestMain(m *testing.M) {
	optin.Package()
	m.Run()
}
