package measure

import (
	"math"
	"math/rand/v2"
	"testing"
)

// TestCompare: the interval leaves out as many rounds as the tables of the sign test say.
func TestCompare(t *testing.T) {
	for rounds, want := range map[int]string{
		1:  "1.00 x",
		4:  "2.50 x",
		5:  "3.00 x (1.00 to 5.00)",
		8:  "4.50 x (2.00 to 7.00)",
		20: "10.50 x (6.00 to 15.00)",
	} {
		var a, b []float64
		for i := rounds; i > 0; i-- {
			a, b = append(a, float64(i*i)), append(b, float64(i))
		}
		if got := Compare(a, b).String(); got != want {
			t.Errorf("%d rounds: %s instead of %s", rounds, got, want)
		}
	}
}

// TestCompareOnBusyMachine: the speed of the machine changes far more from round to round than the sides differ. The
// interval still has the true ratio in nine of ten comparisons, and mostly shows which side is faster.
func TestCompareOnBusyMachine(t *testing.T) {
	const comparisons, rounds, truth = 1000, 30, 1.05
	rng := rand.New(rand.NewPCG(1, 2))
	noise := func(spread float64) float64 { return math.Exp(rng.NormFloat64() * spread) }
	enclosed, decided := 0, 0
	for range comparisons {
		var a, b []float64
		for range rounds {
			machine := noise(0.5)
			a, b = append(a, truth*machine*noise(0.03)), append(b, machine*noise(0.03))
		}
		r := Compare(a, b)
		if r.Low <= truth && truth <= r.High {
			enclosed++
		}
		if r.Low > 1 {
			decided++
		}
	}
	if enclosed < 870 || enclosed > 950 || decided < 950 {
		t.Errorf("of %d intervals %d have the true ratio, and %d are above 1", comparisons, enclosed, decided)
	}
}

// TestOrder: each side follows each other one about equally often.
func TestOrder(t *testing.T) {
	const sides, rounds = 4, 1200
	var follows [sides][sides]int
	for round := range rounds {
		order := Order(round, sides)
		for i := 1; i < sides; i++ {
			follows[order[i]][order[i-1]]++
		}
	}
	for a := range sides {
		for b, n := range follows[a] {
			if want := rounds / sides; a == b && n > 0 || a != b && (n < want*8/10 || n > want*12/10) {
				t.Errorf("side %d follows side %d in %d of %d rounds", a, b, n, rounds)
			}
		}
	}
}
