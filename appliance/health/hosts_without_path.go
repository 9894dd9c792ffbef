package health

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// HostsWithoutPath is a volume that is served, but that some connected hosts cannot use, because they have no session
// with the node that serves it.
type HostsWithoutPath struct {
	Volume string
	Server catalog.Node
	Hosts  []string
	Leads  bool // the server is the leader
	// MountedAt names the node that the hosts call in vain, if the volume is a share.
	MountedAt string
	// IsRefused says that the hosts have sessions with the server, which the volume's SCSI reservation does not admit.
	IsRefused bool
}

// Todo says what an admin must do so that the hosts can reach the volume. The parameter virtual is the cluster's
// virtual address, or empty if there is none.
func (s HostsWithoutPath) Todo(virtual string) string { return s.args(virtual).Todo(s.Volume) }
