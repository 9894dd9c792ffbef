package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	raceReport = "WARNING: DATA RACE"
	alarmLines = 16
)

var (
	// alarm matches the first line of a race, of a crash and of a timeout.
	alarm = regexp.MustCompile(`^(` + raceReport + `|panic:|fatal error:|SIG[A-Z]+:|(FATAL: |==\d+==.*)?ThreadSanitizer)`)
	// framing matches the lines by which `go test` only says whose turn it is, or that all is well.
	framing = regexp.MustCompile(`^(=== (RUN|PAUSE|CONT|NAME) | *--- PASS: |PASS$)`)
	// message matches the first line of what a test says.
	message = regexp.MustCompile(`^ +(\w+\.go:\d+|FAIL): `)
	// attachment matches the messages by which rigs only add the logs of nodes, guests and scripts.
	attachment = regexp.MustCompile(`^ +(\w+\.go:\d+: (node\d+|\S+, (console|kernel)):$|testscript\.go:)`)
)

// messages returns the first and the last messages of a test, with two lines of each. The output does not tell errors
// from notes, but the first error tends to be at the beginning, and a fatal one is at the end.
func messages(output []string) []string {
	var all []string
	for i, line := range output {
		if !message.MatchString(line) || attachment.MatchString(line) {
			continue
		}
		text := fmt.Sprintf("%.300s", strings.TrimSpace(line))
		if i+1 < len(output) && strings.HasPrefix(output[i+1], "        ") && !message.MatchString(output[i+1]) {
			text += fmt.Sprintf("\n    %.300s", strings.TrimSpace(output[i+1]))
		}
		all = append(all, text)
	}
	return ends(all, 3, 4)
}

// ends returns the first and the last lines, and says how many are between them.
func ends(lines []string, first, last int) []string {
	between := len(lines) - first - last
	if between <= 1 {
		return slices.Clone(lines)
	}
	return slices.Concat(lines[:first], []string{fmt.Sprintf("(%d more)", between)}, lines[first+between:])
}
