// Package turn lets long tests take turns: each run takes some of their cases, and the runs of a few commits take all.
//
// The Makefile sets the environment variable TURN to the number of commits. A run with the same TURN takes the same
// cases, so `make guest TURN=n` repeats a failure.
package turn

import (
	"os"
	"strconv"
	"testing"
)

// Of returns which of n cases, numbered from 0, this run takes: the next some of them in each turn.
func Of(t testing.TB, n, some int) (cases []int) {
	t.Helper()
	turn := 0
	if s := os.Getenv("TURN"); s != "" {
		var err error
		if turn, err = strconv.Atoi(s); err != nil || turn < 0 {
			t.Fatalf("TURN=%s is not a number from 0 on", s)
		}
	}
	for i := range some {
		cases = append(cases, (turn*some+i)%n)
	}
	t.Logf("TURN=%d takes the cases %v of %d", turn, cases, n)
	return cases
}

// Pick returns the next some of the cases in each turn. Without TURN, as in a plain `go test`, it returns all.
func Pick[T any](t testing.TB, all []T, some int) (picked []T) {
	t.Helper()
	if os.Getenv("TURN") == "" {
		return all
	}
	for _, i := range Of(t, len(all), some) {
		picked = append(picked, all[i])
	}
	return picked
}
