package health

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Facts is what one node knows of the cluster at one moment. Some fields are filled only on the leader. Facts are
// immutable once they were gathered.
type Facts struct {
	Now        time.Time
	State      *catalog.State    // never nil; empty until a leader has sent the catalog to this node
	Controller controller.Status // what this node's controller knows

	Self    ids.Node // the node that has gathered the facts
	Leader  ids.Node // zero: no node leads
	Leading bool     // this node leads, so it has queried the other nodes
	Votes   int      // how many nodes vote
	// PeerAddresses has the addresses at which this node looks for the others while no node leads.
	PeerAddresses []string
	// Superseded is set if a newer cluster (from a forced quorum or a catalog restore) has replaced the cluster of this
	// node. Former is for the opposite case: it lists the nodes of the older cluster that this one has replaced.
	Superseded *Supersession
	Former     []lineage.FormerNodeStatus
	// FloorWait is set while the catalog is below catalog.Floor, so that this node serves nothing.
	FloorWait *warning.FloorWait

	Virtual string // the virtual address with its port; empty: there is none
	Bound   bool   // this node leads, and has the virtual address
	// HomeBound is set if this node leads, and at least one home address is currently bound on some node, which need
	// not be the address's preferred node.
	HomeBound bool

	// Nodes is sorted by name. While State is still empty, Nodes lists the nodes as this node last knew them.
	Nodes []Node
	// Volumes is sorted by name. It does not have deleted volumes.
	Volumes []Volume
	// HomeFaults says what is wrong with home addresses. Only the leader knows that.
	HomeFaults []warning.HomeFault
	// Partitions lists the pairs of nodes between which no link works. Each pair consists of two node names.
	Partitions [][2]string
	// WithoutPath lists the volumes that a connected host cannot use, because the host has no session with the volume's
	// serving node. Only the leader fills it.
	WithoutPath []HostsWithoutPath
	// HostPaths says how each host reaches the volumes that it uses, sorted by host. Only the leader fills it.
	HostPaths []whatif.Path
	// HostsSeen says when this leader has last found each host in HostPaths.
	HostsSeen map[string]time.Time

	// OnOtherDisks names the repositories in whose place another disk is mounted. Only the leader fills it.
	OnOtherDisks []string
	// FormerDiskNames is the result of DiskNames for the facts that this node has gathered before, or for these.
	FormerDiskNames map[warning.Subject]DiskName

	// Work lists the long-running tasks in progress. Only Readiness needs it. It is nil if the tasks are not known.
	Work *Work

	// The following facts are needed only for warnings.
	DownLinks     []warning.LinkEnds
	MTUBlackHoles []MTUBlackHole // sorted
	// Unbound is set if this node has led for a while without holding the virtual address, for no known reason.
	Unbound                 bool
	TargetNameClashes       []TargetNameClash
	KeysWaitFor             []string // the nodes that a key rotation is still waiting for
	UnencryptedBackupServer string   // the server to which this node sends backups without encryption
	// CatalogFilled is the fraction of the catalog's capacity that the files of shares use, from 0 to 1.
	CatalogFilled  float64
	CertificateEnd time.Time // when the uploaded certificate expires; zero: there is none
	// Credentials has the tokens and certificates that are in use and expire. ClusterTime is the time by which they do.
	Credentials []Credential
	ClusterTime time.Time
	// Reported has the warnings that other subsystems of the node raise themselves, about schedules, receivers
	// and the heartbeat.
	Reported []warning.Warning
	// RemovalObstacles says what blocks each removal of a node or pool that is in progress. Only the leader knows that.
	RemovalObstacles map[catalog.Place][]string
	// DrainProgress says how far each drain and removal is, in percent. Only the leader knows that.
	DrainProgress map[catalog.Place]int
	// Used has the space that each replica uses in its pool. Only the leader knows that.
	Used capacity.Used
	// OverSubscription is how many times its size a pool may provision; 0: there is no limit.
	OverSubscription float64
	// Grown is the recent growth of each volume's space usage. The leader fills it while a pool is almost full.
	Grown map[ids.Volume]capacity.Bytes
}

// Node returns the node with this id. If there is none, the result is the zero Node.
func (f Facts) Node(id ids.Node) (n Node, ok bool) {
	if i := slices.IndexFunc(f.Nodes, func(n Node) bool { return n.ID == id }); i >= 0 {
		return f.Nodes[i], true
	}
	return n, false
}

// NodeName returns the name of a node, or its id if the node is not known. It returns "" for the zero id.
func (f Facts) NodeName(id ids.Node) string {
	if n, ok := f.Node(id); ok || id.IsZero() {
		return n.Name
	}
	return id.String()
}

// On returns the pool and the node of a replica. For an unknown pool it returns a placeholder in the state PoolUnknown,
// with the pool's id as its path. For an unknown node it returns a placeholder in the state NodeUnknown, with the
// node's id as its name.
func (f Facts) On(r catalog.Place) (Pool, Node) {
	n, ok := f.Node(r.Node)
	if !ok {
		n = Node{ID: r.Node, Name: r.Node.String()}
	}
	if i := slices.IndexFunc(n.Pools, func(p Pool) bool { return p.ID == r.Pool }); i >= 0 {
		return n.Pools[i], n
	}
	return Pool{ID: r.Pool, Node: r.Node, Path: r.Pool.String(), Size: -1, Free: -1}, n
}

// Pools returns the pools of all nodes.
func (f Facts) Pools() (all []Pool) {
	for _, n := range f.Nodes {
		all = append(all, n.Pools...)
	}
	return all
}

// StorageNodes counts the nodes that are not witnesses.
func (f Facts) StorageNodes() (count int) {
	for _, n := range f.Nodes {
		if n.Role == Storage {
			count++
		}
	}
	return count
}

// BrokenPools returns the pools whose replicas cannot be used now, because the pool does not work or its node is dead.
// A node that has not joined since the quorum was forced, or the catalog restored, counts as dead.
func (f Facts) BrokenPools() map[ids.Pool]bool {
	all := map[ids.Pool]bool{}
	for _, n := range f.Nodes {
		for _, p := range n.Pools {
			if n.IsOffline() || !p.Works() {
				all[p.ID] = true
			}
		}
	}
	return all
}
