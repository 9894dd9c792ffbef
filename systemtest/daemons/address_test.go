package daemons

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestVirtualDiffers: status warns of a node that would lead without the virtual address, while another node leads.
func TestVirtualDiffers(t *testing.T) {
	t.Parallel()
	c := program.Cluster(t, local.Config{Nodes: 2, Change: func(node int, c *config.Config) {
		if node == 1 {
			c.Virtual.Portal = ""
		}
	}})
	want := "virtual.portal differs (" + c.Virtual + " on node1; none on node2)"
	if s, err := c.WaitStatus(t.Context(), "a warning that names both", local.Patience, func(s api.Status) bool {
		return slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.HasPrefix(w, want) })
	}); err != nil {
		t.Fatalf("%v: %q", err, s.Warnings)
	}
}
