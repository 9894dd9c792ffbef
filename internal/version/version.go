// Package version says which version of the program this is.
package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

// Release is the version in CHANGELOG.md to which this program belongs. With "-dev" it is not released yet.
const Release = "0.9.0-dev"

// Short returns the release and, if it is known, the commit of the source code: "0.4.0-dev+0e05fcd1b2c3".
func Short() string {
	commit, _, changed := source()
	if commit == "" {
		return Release
	}
	return Release + "+" + commit[:min(12, len(commit))] + map[bool]string{true: ".changed"}[changed]
}

// Full returns a line for people with the release, the commit and its date, and the Go version.
func Full() string {
	out := []string{"pmsapp " + Release}
	if commit, at, changed := source(); commit != "" {
		what := "commit " + commit
		if !at.IsZero() {
			what += " of " + at.Format(time.DateOnly)
		}
		if changed {
			what += " with changes"
		}
		out = append(out, what)
	}
	return strings.Join(append(out, fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH)), ", ")
}

// source returns the Git information that the Go build has embedded: the commit, its time, and whether the work tree
// had uncommitted changes.
func source() (commit string, at time.Time, changed bool) {
	// An archive comes first, because it may have been unpacked inside the checkout of another project.
	if commit, at := parseArchiveStamp(archiveStamp); commit != "" {
		return commit, at, false
	}

	b, ok := debug.ReadBuildInfo()
	if !ok {
		return "", time.Time{}, false
	}
	for _, s := range b.Settings {
		switch s.Key {
		case "vcs.revision":
			commit = s.Value
		case "vcs.time":
			at, _ = time.Parse(time.RFC3339, s.Value)
		case "vcs.modified":
			changed = s.Value == "true"
		}
	}
	return commit, at, changed
}
