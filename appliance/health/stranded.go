package health

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Stranding is a volume that is served, but that some connected hosts cannot use, because they have no session with
// the node that serves it.
type Stranding struct {
	Volume string
	Server catalog.Node
	Hosts  []string
	Leads  bool // the server is the leader
}

// Todo says how the hosts get the volume. virtual is the virtual address, or empty.
func (s Stranding) Todo(virtual string) string {
	switch {
	case !s.Leads:
		return fmt.Sprintf("a host with multipath has to log in at %s, too; for a host with one path, such as QEMU, "+
			"type pmsapp volume set %s --server leader", s.Server.Portal, s.Volume)
	case virtual != "":
		return fmt.Sprintf("a host with one path has to log in at the virtual address %s, and a host with multipath "+
			"at every node", virtual)
	}
	return fmt.Sprintf("a host with multipath has to log in at every node; a host with one path has to log in at %s",
		s.Server.Portal)
}
