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

// TestDecisionsAreListed: the index of docs/adr has a link to each of its pages, with the page's present title.
func TestDecisionsAreListed(t *testing.T) {
	index := strings.Join(strings.Fields(read(t, "docs/adr/README.md")), " ")
	pages, err := filepath.Glob("../../docs/adr/*.md")
	if err != nil || len(pages) < 50 {
		t.Fatalf("%d pages: %v", len(pages), err)
	}
	for _, page := range pages {
		name := filepath.Base(page)
		title, _, _ := strings.Cut(strings.TrimPrefix(read(t, "docs/adr/"+name), "# "), "\n")

		entry := "[" + title + "](" + name + ")"
		if name != "README.md" && !strings.Contains(index, entry) {
			t.Errorf("expected docs/adr/README.md to list %s", entry)
		}
	}
}

// TestChangelog: what can break a script comes first, and an item of the next version is too short for several
// changes.
func TestChangelog(t *testing.T) {
	versions := strings.Split(read(t, "CHANGELOG.md"), "\n## ")[1:]
	for _, item := range strings.Split(versions[0], "\n- ")[1:] {
		item, _, _ = strings.Cut(item, "\n\n")
		if len(item) > 300 {
			t.Errorf("give each change an item of its own: %s", item)
		}
	}
	for _, text := range versions {
		name, _, _ := strings.Cut(text, "\n")
		if at := strings.Index(text, "\n### What to change in scripts"); at > strings.Index(text, "\n### ") {
			t.Errorf("version %s does not begin with the changes that can break scripts", name)
		}
	}
}
