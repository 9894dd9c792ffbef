package vip

import "strings"

// This file reads the texts of nodes of release 0.2.0. It can go when these cannot be in a cluster with this release
// any more.

// IsOlderOutside tells whether the fault that such a node reports for the virtual address is ErrOutside.
func IsOlderOutside(fault string) bool {
	return strings.HasPrefix(fault, "it is outside the networks of its interface")
}
