package guestfiles

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReparsePointsAreNamedAndFailTheFetch(t *testing.T) {
	const deduplicated = "unsupported reparse tag 0x80000013"

	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	link := func(name, target string) error {
		return w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target})
	}

	err := errors.Join(link("report.docx", deduplicated), link("OneDrive", "unsupported reparse point"),
		link("shortcut", "report.docx"), w.Close())
	if err != nil {
		t.Fatal(err)
	}

	var warnings strings.Builder
	g, err := linux(script{
		"realpath /d":                    "/d\n",
		"lstatns /d":                     strings.Replace(aFile, "33188", "16877", 1),
		"tar-out /d - numericowner:true": archive.String(),
		"realpath /d/report.docx":        "!No such file",
		"readlink /d/report.docx":        deduplicated + "\n",
		"realpath /d/OneDrive/f":         "!No such file",
		"readlink /d/OneDrive/f":         "!No such file",
		"readlink /d/OneDrive":           "unsupported reparse tag 0x9000701a\n",
	}).open(t, &warnings)
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	for _, name := range []string{"/d", "/d/report.docx", "/d/OneDrive/f"} {
		if _, err := g.Fetch(Path{path: name}, dir, func(Progress) {}); !errors.Is(err, errReparsePoint) {
			t.Errorf("%s: expected %q, got %v", name, errReparsePoint, err)
		}
	}

	got := warnings.String()
	if !strings.Contains(got, "report.docx is left") || !strings.Contains(got, "OneDrive is") {
		t.Errorf("expected a warning about each reparse point, got %q", got)
	}

	if left, err := os.ReadDir(filepath.Join(dir, "d")); len(left) != 1 || left[0].Name() != "shortcut" {
		t.Errorf("expected only the ordinary link to be copied, got %v and %v", left, err)
	}
}
