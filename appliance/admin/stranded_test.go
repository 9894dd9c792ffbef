package admin

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestStranded: the headline is red while a connected host cannot use its volume, and says where the host has to log
// in, or how the volume comes to it.
func TestStranded(t *testing.T) {
	node := catalog.Node{Name: "node2", Portal: "192.0.2.2:3260"}
	for _, c := range []struct {
		leads         bool
		virtual, want string
	}{
		{false, "192.0.2.9:3260", "pmsapp volume set vm1 --server leader"},
		{true, "192.0.2.9:3260", "log in at the virtual address 192.0.2.9:3260"},
		{true, "", "log in at 192.0.2.2:3260"},
	} {
		all := []health.Stranding{{Volume: "vm1", Server: node, Hosts: []string{"pve1"}, Leads: c.leads}}
		s := safety(api.Status{Leader: "node1", Virtual: c.virtual}, headline{stranded: all})
		if s.Level != "bad" || !strings.HasPrefix(s.Text, "Host pve1 cannot use vm1") ||
			!strings.Contains(s.Todo, c.want) {
			t.Errorf("%+v: %+v", c, s)
		}
	}
}
