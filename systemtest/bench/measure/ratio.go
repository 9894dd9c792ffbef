package measure

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
)

// Ratio says how many times as fast one side is as another one, and how certain that is.
type Ratio struct {
	Median float64 // of the ratios of all rounds
	// The median of endless rounds is between Low and High, with a confidence of at least 90 %. Both are 0 if there
	// were fewer than five rounds, which are too few to tell.
	Low, High float64
}

// Compare returns how many times as fast a is as b. Both have one rate for each round, and must not be empty.
//
// The speed of a shared machine changes within seconds, but it is nearly the same for the two runs of one round. So
// Compare takes the ratio of each round first. The interval is that of the sign test, which assumes nothing about the
// distribution of these ratios. It does not cover what is the same in all rounds, such as the place of a side's files
// on the disk. That differs by a few per cent each time that a benchmark is started.
func Compare(a, b []float64) Ratio {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	slices.Sort(ratios)
	r := Ratio{Median: Median(ratios)}
	if k := trimCount(len(ratios)); k >= 0 {
		r.Low, r.High = ratios[k], ratios[len(ratios)-1-k]
	}
	return r
}

// trimCount returns how many of n sorted values may be left out at each end, so that the others still enclose the true
// median with a confidence of 90 %. It returns -1 if even all of them do not.
func trimCount(n int) int {
	logFactorial := func(x int) float64 {
		l, _ := math.Lgamma(float64(x + 1))
		return l
	}
	chance := 0.0 // that at most k values are below the true median
	for k := 0; ; k++ {
		chance += math.Exp(logFactorial(n) - logFactorial(k) - logFactorial(n-k) - float64(n)*math.Ln2)
		if chance > 0.05 {
			return k - 1
		}
	}
}

// String formats the ratio with its interval, if it has one.
func (r Ratio) String() string {
	if r.High == 0 {
		return fmt.Sprintf("%.2f x", r.Median)
	}
	return fmt.Sprintf("%.2f x (%.2f to %.2f)", r.Median, r.Low, r.High)
}

// Order returns the order in which n sides run in a round. A run may suffer or gain from the one before it, so the
// order is random. It only depends on the number of the round.
func Order(round, n int) []int { return rand.New(rand.NewPCG(uint64(round), 1)).Perm(n) }

// Median returns the median of all, which must not be empty.
func Median(all []float64) float64 {
	s := slices.Sorted(slices.Values(all))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// InTurn runs each side once in each round, and returns the rates of each side. A side returns the rate of its run.
func InTurn(rounds int, sides ...func() (float64, error)) ([][]float64, error) {
	rates := make([][]float64, len(sides))
	for round := range rounds {
		for _, i := range Order(round, len(sides)) {
			rate, err := sides[i]()
			if err != nil {
				return nil, err
			}
			rates[i] = append(rates[i], rate)
		}
	}
	return rates, nil
}
