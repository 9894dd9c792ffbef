package claims

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/seed"
)

// features names what the generator should combine with each size of site.
func (s shape) features() (names []string) {
	hasUnequalDisks := len(s.DiskSizes) > 0 && slices.Min(s.DiskSizes) < slices.Max(s.DiskSizes)

	for name, isThere := range map[string]bool{
		"equal disks":   !hasUnequalDisks,
		"unequal disks": hasUnequalDisks,
		"no rooms":      len(s.roomNames()) == 0,
		"rooms":         len(s.roomNames()) > 0,
	} {
		if isThere {
			names = append(names, name)
		}
	}

	return names
}

func describeSize(nodes int, hasWitness bool) string {
	return fmt.Sprintf("%d nodes (witness: %t)", nodes, hasWitness)
}

func TestGeneratorCombinesEachSizeWithUnequalDisksAndRooms(t *testing.T) {
	from, isCovered := seed.Of(t), map[[2]string]bool{}

	for number := range allSites {
		s := generateShape(from, number)
		for _, feature := range s.features() {
			isCovered[[2]string{describeSize(s.nodes(), s.HasWitness), feature}] = true
		}
	}

	for nodes := 1; nodes <= 7; nodes++ {
		for _, hasWitness := range []bool{false, true} {
			s := shape{StorageNodes: nodes}
			if hasWitness {
				s.StorageNodes--
			}

			for feature, isPossible := range map[string]bool{"equal disks": s.StorageNodes > 0,
				"unequal disks": s.StorageNodes > 1, "no rooms": s.StorageNodes > 0,
				"rooms": s.StorageNodes > 0 && nodes > 1} {
				if size := describeSize(nodes, hasWitness); isPossible && !isCovered[[2]string{size, feature}] {
					t.Errorf("expected a site of %s with %s, but none was generated", size, feature)
				}
			}
		}
	}
}

func TestFirstTurnHasUnequalDisksAndARoomOfSeveralNodes(t *testing.T) {
	from := seed.Of(t)

	for number := range sitesInTurn {
		s := generateShape(from, number)
		isShared := func(room string) bool { return len(s.nodesIn(room)) > 1 }

		if slices.Contains(s.features(), "unequal disks") && slices.ContainsFunc(s.roomNames(), isShared) {
			return
		}
	}

	t.Errorf("expected such a site among the first %d, which the gate runs, got none", sitesInTurn)
}
