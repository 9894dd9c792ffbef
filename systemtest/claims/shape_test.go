package claims

import (
	"fmt"
	"slices"
)

// access says how the client of a volume reaches it.
type access string

const (
	virtualSession access = "virtual-session" // one session at the virtual address
	virtualMount   access = "virtual-mount"   // a mount at the virtual address
	multipath      access = "multipath"       // a session at each running storage node
	redirected     access = "redirected"      // one session, for which it asks a node that does not serve
	singleSession  access = "single-session"  // one session at the server's own portal
	twoPaths       access = "two-paths"       // sessions at the server, and at one other node
	notRedirected  access = "not-redirected"  // like redirected, but it asks the server itself
	ownMount       access = "own-mount"       // a mount at the leader's own address
)

func (a access) isMount() bool    { return a == virtualMount || a == ownMount }
func (a access) isRedirect() bool { return a == redirected || a == notRedirected }
func (a access) isVirtual() bool  { return a == virtualSession || a == virtualMount }

// volumeShape describes a volume or share with its one client.
type volumeShape struct {
	Name     string
	Nodes    []string // where its replicas are
	IsPlaced bool     // the cluster chooses as many nodes as Nodes has, which then replace these
	Access   access
	IsMapped bool // it is mapped to a host, and not exported
	IsPinned bool // the node of its first replica serves it, even if that does not lead
	Reserves reserving
}

// shape describes a site. The witness is its last node.
type shape struct {
	StorageNodes int
	HasWitness   bool
	HasVirtual   bool
	DiskSizes    []int64  // of each storage node, in bytes; nil: the pools are directories on one file system
	Rooms        []string // of each node, or "" for none; nil: no node has one
	Volumes      []volumeShape
	DeadNodes    []string // the nodes that are dead from the start; they are a minority
	// StaysBehind pauses resyncs, so that the site degrades with each node that misses a write.
	StaysBehind bool
	Victims     []int // the order in which the nodes are killed
}

func (s shape) nodes() int {
	if s.HasWitness {
		return s.StorageNodes + 1
	}

	return s.StorageNodes
}

func (s shape) isDead(node string) bool { return slices.Contains(s.DeadNodes, node) }

// roomNames returns each room once.
func (s shape) roomNames() []string {
	names := slices.Compact(slices.Sorted(slices.Values(s.Rooms)))

	return slices.DeleteFunc(names, func(room string) bool { return room == "" })
}

func (s shape) nodesIn(room string) (nodes []string) {
	for i, its := range s.Rooms {
		if its == room {
			nodes = append(nodes, nodeName(i))
		}
	}

	return nodes
}

func nodeName(index int) string { return fmt.Sprint("node", index+1) }
