package lint

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// maxManualWords keeps the manual short enough to be read. The generated pages count, too, and CLI.md has the help of
// all commands, so moving a text gains nothing.
const maxManualWords = 75_000

// countManualWords counts the words of the pages in the top directory, as `wc -w` does.
func countManualWords(t *testing.T, docs fs.FS) int {
	t.Helper()

	pages, err := fs.Glob(docs, "*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("expected the pages of the manual, got %q and the error %v", pages, err)
	}

	words := 0

	for _, page := range pages {
		text, err := fs.ReadFile(docs, page)
		if err != nil {
			t.Fatal(err)
		}

		words += len(strings.Fields(string(text)))
	}

	return words
}

func TestManualStaysWithinItsWordLimit(t *testing.T) {
	words := countManualWords(t, os.DirFS("../../docs"))
	if words > maxManualWords {
		t.Errorf("the manual and the help have %d words, want at most %d. Do not shorten sentences: remove a fact "+
			"that stands twice, an explanation of internals, or a corner case that the program explains when it "+
			"happens", words, maxManualWords)
	}
}

func TestWordCountIncludesTheHelpButNoPageForDevelopers(t *testing.T) {
	docs := fstest.MapFS{
		"INSTALL.md":     {Data: []byte("# Install\n\n    pmsapp  setup\n")},
		"POWER.md":       {Data: []byte("Switch it\non.")},
		"CLI.md":         {Data: []byte("All commands")},
		"dev/TESTING.md": {Data: []byte("All tests")},
	}

	if words := countManualWords(t, docs); words != 9 {
		t.Errorf("counted %d words, want the 9 of INSTALL.md, POWER.md and CLI.md", words)
	}
}
