package main

import (
	"slices"
	"strings"
	"testing"
)

// TestErrorBeforeLogs: the excerpt of a test in namespaces has the error, and not the logs that the rigs add after it.
func TestErrorBeforeLogs(t *testing.T) {
	got := messages(strings.Split(`        tools_test.go:121: git: exit status 1
        machine_test.go:114: one, console:
            Booting
        machine_test.go:114: one, kernel:
            nfs: server not responding
        cluster.go:57: node1:
            time=2026-12-30T12:16:53.592Z level=INFO msg=stopping
    tools_test.go:77: in the namespaces: exit status 1`, "\n"))
	want := []string{"tools_test.go:121: git: exit status 1", "tools_test.go:77: in the namespaces: exit status 1"}
	if !slices.Equal(got, want) {
		t.Errorf("the excerpt is %q", got)
	}
}
