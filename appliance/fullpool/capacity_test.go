package fullpool

import (
	"math/rand/v2"
	"testing"
)

// TestMirrored compares the formula with a search. The search places one unit after the other, always on the nodes
// that have the most space left, until a unit does not fit.
func TestMirrored(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		space, n := make([]int64, r.IntN(5)), 1+r.IntN(3)
		for i := range space {
			space[i] = r.Int64N(30)
		}
		var want int64
		for left := append([]int64(nil), space...); takeOne(left, n); want++ {
		}
		if got := mirrored(space, n); got != want {
			t.Fatalf("%d replicas on nodes with %v: %d, want %d", n, space, got, want)
		}
	}
}

// takeOne takes one unit of space from each of the n nodes that have the most left. It returns false if n nodes do not
// have one.
func takeOne(left []int64, n int) bool {
	var on []int
	for range n {
		best := -1
		for i, s := range left {
			used := false
			for _, j := range on {
				used = used || i == j
			}
			if !used && s > 0 && (best < 0 || s > left[best]) {
				best = i
			}
		}
		if best < 0 {
			return false
		}
		on = append(on, best)
	}
	for _, i := range on {
		left[i]--
	}
	return true
}
