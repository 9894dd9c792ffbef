package lint

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// maxManualWords keeps the manual short enough to be read.
const maxManualWords = 42_000

// generatedPages are references that are made from the code, so they do not count.
var generatedPages = []string{"API.md", "CLI.md", "CONFIGURATION.md", "EVENTS.md", "PROMETHEUS.md"}

// countManualWords counts the words of the pages in the top directory, as `wc -w` does.
func countManualWords(t *testing.T, docs fs.FS) int {
	t.Helper()

	pages, err := fs.Glob(docs, "*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("expected the pages of the manual, got %q and the error %v", pages, err)
	}

	words := 0

	for _, page := range pages {
		if slices.Contains(generatedPages, page) {
			continue
		}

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
		t.Errorf("the manual has %d words, want at most %d. Do not shorten sentences: remove a fact that stands "+
			"twice, or move a whole corner case into the help of its command or warning", words, maxManualWords)
	}
}

func TestWordCountSkipsGeneratedPagesAndThoseForDevelopers(t *testing.T) {
	docs := fstest.MapFS{
		"INSTALL.md":     {Data: []byte("# Install\n\n    pmsapp  setup\n")},
		"POWER.md":       {Data: []byte("Switch it\non.")},
		"CLI.md":         {Data: []byte("All commands")},
		"dev/TESTING.md": {Data: []byte("All tests")},
	}

	if words := countManualWords(t, docs); words != 7 {
		t.Errorf("counted %d words, want the 7 of INSTALL.md and POWER.md", words)
	}
}
