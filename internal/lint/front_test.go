package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../..", file))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestDecisionsAreListed: the index of docs/adr has a link to each of its pages.
func TestDecisionsAreListed(t *testing.T) {
	index := read(t, "docs/adr/README.md")
	pages, err := filepath.Glob("../../docs/adr/*.md")
	if err != nil || len(pages) < 50 {
		t.Fatalf("%d pages: %v", len(pages), err)
	}
	for _, page := range pages {
		if name := filepath.Base(page); name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/adr/README.md does not list %s", name)
		}
	}
}

// TestChangelog: no version has more than 40 items, and what can break a script comes first.
func TestChangelog(t *testing.T) {
	versions := strings.Split(read(t, "CHANGELOG.md"), "\n## ")[1:]
	for _, text := range versions {
		name, _, _ := strings.Cut(text, "\n")
		if n := strings.Count(text, "\n- "); n > 40 {
			t.Errorf("version %s has %d items", name, n)
		}
		if at := strings.Index(text, "\n### Changes that can break scripts"); at > strings.Index(text, "\n### ") {
			t.Errorf("version %s does not begin with the changes that can break scripts", name)
		}
	}
}
