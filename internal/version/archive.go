package version

import (
	_ "embed"
	"fmt"
	"time"
)

// archiveStamp has the commit and its time in a source archive, and a placeholder in a checkout (.gitattributes).
//
//go:embed archive.txt
var archiveStamp string

// parseArchiveStamp returns the commit of a source archive and its time, or "" for the placeholder.
func parseArchiveStamp(stamp string) (commit string, at time.Time) {
	var seconds int64
	if _, err := fmt.Sscan(stamp, &commit, &seconds); err != nil {
		return "", time.Time{}
	}

	return commit, time.Unix(seconds, 0).UTC()
}
