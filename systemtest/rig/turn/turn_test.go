package turn

import (
	"slices"
	"strconv"
	"testing"
)

// TestOf: as many turns as there are cases take each case equally often.
func TestOf(t *testing.T) {
	for _, c := range []struct{ n, some int }{{2, 1}, {5, 2}, {6, 4}, {3, 3}} {
		taken := make([]int, c.n)
		for turn := range c.n {
			t.Setenv("TURN", strconv.Itoa(turn+1700))
			cases := Of(t, c.n, c.some)
			for _, i := range cases {
				taken[i]++
			}
			slices.Sort(cases)
			if len(slices.Compact(cases)) != c.some {
				t.Errorf("%d of %d: %v", c.some, c.n, cases)
			}
		}
		for i := range taken {
			if taken[i] != c.some {
				t.Errorf("%d of %d: the cases were taken %v times", c.some, c.n, taken)
				break
			}
		}
	}
}

func TestPick(t *testing.T) {
	all := []string{"a", "b", "c"}
	for turn, want := range map[string][]string{"": all, "0": {"a", "b"}, "1": {"c", "a"}} {
		t.Setenv("TURN", turn)
		if got := Pick(t, all, 2); !slices.Equal(got, want) {
			t.Errorf("TURN=%s takes %v, want %v", turn, got, want)
		}
	}
}
