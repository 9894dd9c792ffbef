package lint

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// lockPromise matches a claim that a lock holds against an admin, also across the end of a line or of a string.
var lockPromise = regexp.MustCompile(`(?i)not[\s"'+/]+even[\s"'+/]+(by[\s"'+/]+)?(an[\s"'+/]+admin|admins|root)`)

// TestNoTextPromisesLocksAgainstAdmins: an admin can move a locked snapshot to another machine, as SECURITY.md says.
func TestNoTextPromisesLocksAgainstAdmins(t *testing.T) {
	root := os.DirFS("../..")
	files := []string{"README.md", "SECURITY.md"}

	for _, dir := range []string{"docs", "appliance"} {
		err := fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, err error) error {
			if slices.Contains([]string{".md", ".js", ".go"}, path.Ext(name)) && !strings.HasSuffix(name, "_test.go") {
				files = append(files, name)
			}

			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, name := range files {
		text, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}

		if promise := lockPromise.Find(text); promise != nil {
			t.Errorf("expected %s to promise no more than SECURITY.md, got %q", name, promise)
		}
	}
}
