package web

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// servingNode gives vm1 to the storage node that does not lead, and back to the leader. The page refuses that as long
// as the host, which has disk open, uses only the virtual address.
func (b *browser) servingNode(c *local.Cluster, disk *initiator.Disk) {
	b.t.Helper()
	st, err := c.WaitStatus(b.t.Context(), "a storage node to lead", wait, func(s api.Status) bool {
		return s.Leader == c.Nodes[0].Name || s.Leader == c.Nodes[1].Name
	})
	if err != nil {
		b.t.Fatal(err)
	}
	other := c.Nodes[1-c.Index(st.Leader)].Name
	choose := func(node string) {
		b.t.Helper()
		b.types("Node", node)
		b.submit()
	}
	wanted := func(node string) {
		b.t.Helper()
		if _, err := c.WaitStatus(b.t.Context(), "the choice to be in effect", wait, func(s api.Status) bool {
			v := s.Volumes[0]
			return v.Server == node && v.Served && v.ServerReason == ""
		}); err != nil {
			b.t.Fatal(err)
		}
	}
	b.press("Volumes")
	b.press("vm1")
	b.press("Serving node")
	choose(other)
	b.sees("is used at one address only")
	b.look("serving node refused")

	disk.Close()
	b.call("POST", "/v1/luns", `{"volume":"vm1","paths":"nodes","change":true}`)
	choose(other)
	wanted(other)
	b.until("the name of the serving node", `[...document.querySelectorAll('dt')]
		.some(e => e.innerText === 'Served by' && e.nextElementSibling.innerText === %q)`, other)
	b.look("serving node")
	b.call("POST", "/v1/volumes/vm1/server", `{"server":"leader"}`)
	wanted("")
}
