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
