package private

import (
	"regexp"
	"strings"
)

// Releases up to 0.5.0 put private values into texts that the catalog still has. Only
// the wording tells where these values are, so the patterns below are stored formats, and never change.

// storedForms lists these texts. A text may be cut off anywhere, and a name may contain any character.
var storedForms = []struct {
	marker      string // a part of each such text, which is quick to search for
	pattern     *regexp.Regexp
	replacement string
}{
	{"back up the catalog", regexp.MustCompile(`(https?://[^/\s]+)/\S*[^\s:]`), "$1/..."},
	{"the backup was not sent", regexp.MustCompile(`(https?://[^/\s]+)/\S*[^\s:]`), "$1/..."},
	{"did not accept the backup", regexp.MustCompile(`(https?://[^/\s]+)/\S*`), "$1/..."},
	{"did not accept the backup", regexp.MustCompile(`(?s)(did not accept the backup: \d{3})[^"]*".*`), "$1"},
	{"no replica can read", regexp.MustCompile(`(, in the files? )"(?:\\.|[^"\\])*(?:"|\\?$)` +
		`(?:(?:, | and )"(?:\\.|[^"\\])*(?:"|\\?$))*`), "${1}" + Hidden},
	{", which did not change: ", regexp.MustCompile(`(?s)(, which did not change): .*`), "$1"},
	{"cannot be read or written: ", regexp.MustCompile(`(?s)(cannot be read or written): .*`), "$1"},
	{"the backup cannot be read in \"", regexp.MustCompile(`(?s)(the backup cannot be read in )".*`), "${1}" + Hidden},
	{"has the name of a directory: ", regexp.MustCompile(`(?s)(a file has the name of a directory): .*`), "$1"},
}

// MayNeedHiding quickly tells whether HideStored could change a text.
func MayNeedHiding(text string) bool {
	for _, form := range storedForms {
		if strings.Contains(text, form.marker) {
			return true
		}
	}

	return false
}

// HideStored hides the private values in an error or a warning that an earlier release may have written.
func HideStored(text string) string {
	for _, form := range storedForms {
		if strings.Contains(text, form.marker) {
			text = form.pattern.ReplaceAllString(text, form.replacement)
		}
	}

	return text
}
