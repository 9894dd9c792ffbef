package events

// This file has all code that parses the texts of event log entries. Releases before 0.3.0 store no structured
// arguments. The forms of text below are therefore stored formats, and never change.

import (
	"regexp"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

const (
	wasDeleted      = " was deleted"
	wasPurged       = " and its data are deleted for good"
	withExports     = " was deleted with its exports. After a restore these commands make them again: "
	betweenCommands = "; "
	hasFailed       = ": this failed: "
)

// storedAuditText returns the text of an audit entry without arguments, from which storedArgs can read them.
func storedAuditText(a event.Args) string {
	text := a.By + " " + a.Did + " (" + a.Call + ")"
	if a.Error != "" {
		text += hasFailed + a.Error
	}
	return text
}

// auditText matches the text of an audit entry: who, what, the call, and why it has failed.
var auditText = regexp.MustCompile(`(?s)^(user \S+|token \S+|the admin token|the token of node \S+|somebody at \S+) ` +
	`(.*?) \(((?:POST|PUT|DELETE) /.*?)\)(?:` + hasFailed + `(.*?))?(?: \(\d+ times since [^)]*\))?$`)

// storedArgs returns the arguments that can be read from the text of an entry.
func storedArgs(entry catalog.Event) (a event.Args) {
	switch event.Kind(entry.Kind) {
	case event.Command:
		if m := auditText.FindStringSubmatch(entry.Text); m != nil {
			a = event.Args{By: m[1], Did: m[2], Call: m[3], Error: m[4], IsProgram: strings.HasPrefix(m[1], "token ")}
		}
	case event.VolumeDeleted, event.VolumePurged:
		a.Volume = deletedName(entry.Text)
		if _, list, found := strings.Cut(entry.Text, withExports); found {
			a.Case, a.Exports = event.WithExports, storedExports(list)
		}
	}
	return a
}

// deletedName returns the name in a text which says that a volume was deleted, or "".
func deletedName(text string) string {
	for _, end := range []string{wasPurged, wasDeleted} {
		name, _, found := strings.Cut(strings.TrimPrefix(text, "volume "), end)
		if found && !strings.Contains(name, " ") {
			return name
		}
	}
	return ""
}

// storedExports reads commands such as "pmsapp lun map vm1 esx1 --lun 3".
func storedExports(list string) (all []event.Export) {
	for line := range strings.SplitSeq(list, betweenCommands) {
		if words := strings.Fields(line); len(words) >= 4 {
			all = append(all, event.Export{Verb: words[1] + " " + words[2], Options: strings.Join(words[4:], " ")})
		}
	}
	return all
}
