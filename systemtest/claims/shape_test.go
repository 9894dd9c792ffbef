package claims

import (
	"fmt"
	"math/rand/v2"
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
	Volumes      []volumeShape
	DeadNode     string // a node that is dead from the start; empty: none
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

func nodeName(index int) string { return fmt.Sprint("node", index+1) }

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// generateShape returns the site with a number. Every third site follows the manual, since chance alone would seldom
// make one in which nothing stops. The one after it has sound nodes and replicas, so that only its paths matter.
func generateShape(seed uint64, number int) shape {
	r := rand.New(rand.NewPCG(seed, uint64(number)))
	hasGoodPaths, isRedundant := number%3 == 0, number%3 < 2

	s := shape{StorageNodes: oneOf(r, 1, 2, 2, 2, 3, 3, 4), HasWitness: r.IntN(3) > 0, HasVirtual: r.IntN(2) == 0}
	if isRedundant {
		s.StorageNodes = oneOf(r, 2, 3)
		s.HasWitness = s.StorageNodes == 2
	}

	switch fault := r.IntN(3); {
	case isRedundant || s.nodes() < 3:
	case fault == 0:
		s.DeadNode = nodeName(r.IntN(s.nodes()))
	case fault == 1:
		s.StaysBehind = true
	}

	ways := []access{multipath, redirected}
	if s.HasVirtual {
		ways = append(ways, virtualSession, virtualMount)
	}

	if !hasGoodPaths {
		ways = append(ways, singleSession, twoPaths, notRedirected, ownMount)
	}

	for i := range 1 + r.IntN(4) {
		v := volumeShape{Access: oneOf(r, ways...), Nodes: s.placeReplicas(r, isRedundant)}
		v.Name = fmt.Sprint(v.Access, i)

		if slices.Contains([]access{multipath, singleSession, twoPaths}, v.Access) {
			v.IsMapped = r.IntN(3) == 0
			v.IsPinned = r.IntN(4) == 0 && s.DeadNode == "" && !s.StaysBehind
		}

		s.Volumes = append(s.Volumes, v)
	}

	s.Victims = r.Perm(s.nodes())
	s.addReservations(r, hasGoodPaths)

	return s
}

// placeReplicas returns one to three storage nodes, of which at least one runs.
func (s shape) placeReplicas(r *rand.Rand, isRedundant bool) (nodes []string) {
	order := r.Perm(s.StorageNodes)

	count := 1 + r.IntN(min(3, s.StorageNodes))
	if isRedundant || nodeName(order[0]) == s.DeadNode {
		count = max(count, 2)
	}

	for _, i := range order[:count] {
		nodes = append(nodes, nodeName(i))
	}

	return nodes
}
