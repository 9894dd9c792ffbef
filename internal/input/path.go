package input

import "strings"

// DiskPath removes the slashes at the end of the path of a disk or a directory, which a shell adds when it completes
// a name. It does not resolve "..", because a symbolic link before it would change the meaning.
func DiskPath(text string) string {
	trimmed := strings.TrimRight(text, "/")
	if trimmed == "" {
		return text
	}

	return trimmed
}
