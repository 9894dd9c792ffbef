package claims

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

const mib = 1 << 20

// sizes has each number of nodes with and without a witness, and the usual ones more often. The gate runs the first
// three sites, so small sizes come first. Sites take the sizes in turn, and there are three kinds of sites. So neither
// the length of this list nor that of its redundant sizes may be a multiple of 3.
var sizes = []shape{
	{StorageNodes: 2, HasWitness: true},
	{StorageNodes: 4, HasWitness: true},
	{StorageNodes: 2},
	{StorageNodes: 7},
	{StorageNodes: 3},
	{StorageNodes: 1},
	{StorageNodes: 5},
	{StorageNodes: 3, HasWitness: true},
	{StorageNodes: 2, HasWitness: true},
	{StorageNodes: 6, HasWitness: true},
	{StorageNodes: 1, HasWitness: true},
	{StorageNodes: 4},
	{StorageNodes: 3},
	{StorageNodes: 6},
	{StorageNodes: 2, HasWitness: true},
	{StorageNodes: 5, HasWitness: true},
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// generateShape returns the site with a number. Every third site follows the manual, since chance alone would seldom
// make one in which nothing stops. The one after it has sound nodes and replicas, so that only its paths matter.
func generateShape(seed uint64, number int) shape {
	r := rand.New(rand.NewPCG(seed, uint64(number)))
	hasGoodPaths, isRedundant := number%3 == 0, number%3 < 2

	possible := slices.DeleteFunc(slices.Clone(sizes), func(s shape) bool { return isRedundant && s.nodes() < 3 })
	s := possible[number%len(possible)]
	s.HasVirtual = r.IntN(2) == 0

	if number%7 < 5 {
		s.addDisks(r)
	}

	if number%5%2 == 1 && s.nodes() > 1 {
		s.addRooms(r)
	}

	if !isRedundant && s.nodes() >= 3 {
		s.addFault(r)
	}

	s.addVolumes(r, hasGoodPaths, isRedundant)
	s.Victims = r.Perm(s.nodes())
	s.addReservations(r, hasGoodPaths)

	return s
}

// addDisks gives each storage node a disk of another size. The smallest one can hold all volumes.
func (s *shape) addDisks(r *rand.Rand) {
	for _, doublings := range r.Perm(7)[:s.StorageNodes] {
		s.DiskSizes = append(s.DiskSizes, 320*mib<<doublings)
	}
}

// addRooms deals the storage nodes out to two or three rooms, and sometimes moves one of them, also out of all rooms.
// The witness is mostly elsewhere, as the manual advises.
func (s *shape) addRooms(r *rand.Rand) {
	rooms := []string{"cellar", "attic", "garage"}[:oneOf(r, 2, 2, 3)]
	for i := range s.StorageNodes {
		s.Rooms = append(s.Rooms, rooms[i%len(rooms)])
	}

	if s.StorageNodes > 2 && r.IntN(3) == 0 {
		s.Rooms[r.IntN(s.StorageNodes)] = oneOf(r, "", rooms[0])
	}

	if s.HasWitness {
		s.Rooms = append(s.Rooms, oneOf(r, "", "office", rooms[0]))
	}
}

func (s *shape) addFault(r *rand.Rand) {
	switch r.IntN(4) {
	case 0:
		s.DeadNodes = []string{nodeName(r.IntN(s.nodes()))}
	case 1: // One more death ends the quorum.
		for _, i := range r.Perm(s.nodes())[:(s.nodes()-1)/2] {
			s.DeadNodes = append(s.DeadNodes, nodeName(i))
		}
	case 2:
		s.StaysBehind = true
	}
}

func (s *shape) addVolumes(r *rand.Rand, hasGoodPaths, isRedundant bool) {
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
		v.IsPlaced = r.IntN(2) == 0 && len(v.Nodes) > len(s.DeadNodes)

		if slices.Contains([]access{multipath, singleSession, twoPaths}, v.Access) {
			v.IsMapped = r.IntN(3) == 0
			v.IsPinned = r.IntN(4) == 0 && len(s.DeadNodes) == 0 && !s.StaysBehind
		}

		s.Volumes = append(s.Volumes, v)
	}
}

// placeReplicas returns one to three storage nodes, of which at least one runs.
func (s shape) placeReplicas(r *rand.Rand, isRedundant bool) (nodes []string) {
	isRunning := func(node string) bool { return !s.isDead(node) }

	for !slices.ContainsFunc(nodes, isRunning) {
		count := 1 + r.IntN(min(3, s.StorageNodes))
		if isRedundant {
			count = max(count, 2)
		}

		nodes = nil
		for _, i := range r.Perm(s.StorageNodes)[:count] {
			nodes = append(nodes, nodeName(i))
		}
	}

	return nodes
}
