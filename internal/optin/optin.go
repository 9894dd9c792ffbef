// Package optin keeps system tests out of a plain `go test ./...`. They start daemons, install programs and boot
// guests, and they starve each other if all their packages run at the same time.
//
// A system test runs if PMSAPP_SYSTEM_TESTS=1 is in the environment, as it is under make, or if it is chosen by -run.
// Benchmarks and fuzzing are not affected, because they only run when they are chosen.
package optin

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// Variable is the environment variable that enables all system tests.
const Variable = "PMSAPP_SYSTEM_TESTS"

const advice = "System tests are opt-in: set " + Variable + "=1, or choose them with -run."

// Package makes all tests of a package opt-in, and tells whether they will run. TestMain calls it before m.Run.
func Package() bool {
	flag.Parse()
	if isWanted() {
		acceptHarms()
		return true
	}

	// With this pattern `go test` says "no tests to run", so nobody takes its "ok" for a passed test.
	if err := flag.Set("test.run", "^$"); err != nil {
		panic(err)
	}

	fmt.Println(advice)
	return false
}

// Test makes one test opt-in, in a package whose other tests always run.
func Test(t testing.TB) {
	t.Helper()
	if !isWanted() {
		t.Skip(advice)
	}

	acceptHarms()
}

// acceptHarms makes the commands of a test act like an admin who answers yes. A test of a refusal overrides that with
// the flag --accept.
func acceptHarms() {
	if err := os.Setenv("PMSAPP_ACCEPT", "cuts-host,widens-access,reduces-protection,unsafe-place"); err != nil {
		panic(err)
	}
}

func isWanted() bool {
	return os.Getenv(Variable) == "1" || flag.Lookup("test.run").Value.String() != ""
}
