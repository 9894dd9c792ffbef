package lint

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestCommandsWithNamesUseArguments: the name of a snapshot or a schedule may begin with a dash. A printed command
// would take it for an option, unless humanize.Arguments has put it there.
func TestCommandsWithNamesUseArguments(t *testing.T) {
	const reach = 300 // bytes from a command to its arguments
	command := regexp.MustCompile(`pmsapp (snapshot (delete|rollback|show|(un)?export|read|set|restore|diff)|` +
		`schedule (set|resume|pause|run|show|delete))( %s| "\s*\+\s*[a-z]|",\s*[a-z]\w?\b|",\s*name)`)
	source := os.DirFS("../..")

	for _, top := range []string{"appliance", "internal", "replication"} {
		err := fs.WalkDir(source, top, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}

			text, err := fs.ReadFile(source, name)
			for _, at := range command.FindAllIndex(text, -1) {
				if !strings.Contains(string(text[at[0]:min(at[1]+reach, len(text))]), "humanize.Arguments(") {
					t.Errorf("%s: expected humanize.Arguments after %q, got none", name, text[at[0]:at[1]])
				}
			}

			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
