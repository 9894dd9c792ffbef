package admin

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/health"
)

// This file reads the texts of nodes of release 0.2.0. It can go when these cannot be in a cluster with this release
// any more.

// olderOutside tells whether such a node says that the virtual address is outside its networks (vip.ErrOutside).
func olderOutside(v health.VirtualView) bool {
	return strings.HasPrefix(v.Fault, "it is outside the networks of its interface")
}
