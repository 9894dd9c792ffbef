package events

// Releases up to 0.5.0 stored the names of files and whole URLs in events. The catalog is the same on all nodes, and is
// not rewritten, so they are hidden whenever an entry is read. The patterns are stored formats, and never change.

import (
	"regexp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/private"
)

var (
	// fileCall matches the Args.Call of the calls that name files of a share.
	fileCall = regexp.MustCompile(`^(?:POST|DELETE) /v1/(?:shares/[^/]+/(?:folders|files|uploads)|` +
		`(?:volumes/[^/]+/snapshots|backups/[^/]+)/[^/]+/restore)`)
	// pathsInCall matches the paths in such a call, and the keys that may follow them.
	pathsInCall = regexp.MustCompile(`(?s)(, (?:path|to) ).*?((?:, size \S+)?(?:, delete \w+)?(?:, repository \S+)?)$`)
	// pathsInAction has the forms of its Args.Did. The paths lie between the two groups.
	pathsInAction = []*regexp.Regexp{
		regexp.MustCompile(`(?s)^(uploaded ).*( \([^()]*\) to the share \S+)$`),
		regexp.MustCompile(`(?s)^(created the folder |renamed |deleted the unfinished upload |deleted |` +
			`began to upload ).*( (?:in|to) the share \S+)$`),
		regexp.MustCompile(`(?s)^(restored the files of \S+ from snapshot \S+ to ).*()$`),
		regexp.MustCompile(`(?s)^(restored ).*( in \S+ from snapshot \S+| from backup \S+ of \S+)$`),
	}
)

// withoutPrivateValues returns an entry as this release would have stored it.
func withoutPrivateValues(entry catalog.Event) catalog.Event {
	isCommand := event.Kind(entry.Kind) == event.Command
	if !isCommand && !private.MayNeedHiding(entry.Text) {
		return entry
	}

	e := decodeStored(entry)
	a := &e.Args

	if isCommand {
		if !fileCall.MatchString(a.Call) {
			return entry
		}

		a.Did, a.Call = hidePathsInAction(a.Did), pathsInCall.ReplaceAllString(a.Call, "${1}"+private.Hidden+"$2")
		entry.Text = e.Text() + countedEvents(*a)
		if entry.Args == "" {
			entry.Text = storedAuditText(*a)
		}
	} else {
		entry.Text = private.HideStored(entry.Text)
		for _, text := range []*string{&a.Why, &a.Error, &a.Summary} {
			*text = private.HideStored(*text)
		}
	}

	if entry.Args != "" {
		entry.Args = a.Encode()
	}

	return entry
}

func hidePathsInAction(did string) string {
	for _, form := range pathsInAction {
		if m := form.FindStringSubmatch(did); m != nil {
			return m[1] + private.Hidden + m[2]
		}
	}

	return did
}
