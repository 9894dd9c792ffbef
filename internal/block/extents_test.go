package block

import (
	"slices"
	"testing"
)

// extentsOf returns the runs of set bits.
func extentsOf(bits uint) (list []Extent) {
	for i := range int64(8) {
		if bits&(1<<i) != 0 {
			list = append(list, Extent{i, 1})
		}
	}

	return Union(list)
}

func TestExtentListsBehaveLikeSets(t *testing.T) {
	if got, want := extentsOf(0b1101), []Extent{{0, 1}, {2, 2}}; !slices.Equal(got, want) {
		t.Fatalf("got the extents %v, want %v", got, want)
	}

	for a := range uint(256) {
		for b := range uint(256) {
			if got, want := Subtract(extentsOf(a), extentsOf(b)), extentsOf(a&^b); !slices.Equal(got, want) {
				t.Fatalf("%08b without %08b: got %v, want %v", a, b, got, want)
			}

			if got, want := Union(append(extentsOf(a), extentsOf(b)...)), extentsOf(a|b); !slices.Equal(got, want) {
				t.Fatalf("%08b with %08b: got %v, want %v", a, b, got, want)
			}
		}
	}
}

func TestIntersectAndOverlapsAgreeWithSets(t *testing.T) {
	for a := range uint(256) {
		for b := range uint(256) {
			if got, want := Intersect(extentsOf(a), extentsOf(b)), extentsOf(a&b); !slices.Equal(got, want) {
				t.Fatalf("%08b within %08b: got %v, want %v", a, b, got, want)
			}

			overlaps := func(x Extent) bool { return Overlaps(extentsOf(a), x) }
			if got := slices.ContainsFunc(extentsOf(b), overlaps); got != (a&b != 0) {
				t.Fatalf("%08b overlaps %08b: got %v, want the opposite", a, b, got)
			}
		}
	}
}

func TestCoarsenClosesTheNarrowestGaps(t *testing.T) {
	list := []Extent{{0, 1}, {10, 1}, {12, 1}, {30, 1}, {34, 1}}
	for limit, want := range map[int][]Extent{5: list, 3: {{0, 1}, {10, 3}, {30, 5}}, 1: {{0, 35}}} {
		if got := Coarsen(list, limit); !slices.Equal(got, want) {
			t.Errorf("with the limit %d: got %v, want %v", limit, got, want)
		}
	}
}

func TestFirstBytesCutsTheLastExtent(t *testing.T) {
	got, want := FirstBytes([]Extent{{0, 2}, {10, 5}, {20, 1}}, 4), []Extent{{0, 2}, {10, 2}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
