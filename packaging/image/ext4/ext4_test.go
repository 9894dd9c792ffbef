package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const uuid = "5b1f0c3e-7d4a-4c26-9e38-a1d2706f9b45"

func archive(t *testing.T, entries ...tar.Header) *bytes.Reader {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range entries {
		content := []byte(h.Name)
		if h.Typeflag == tar.TypeReg {
			h.Size = int64(len(content))
		}
		h.ModTime = time.Unix(1_700_000_000, 0)
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
		if h.Typeflag == tar.TypeReg {
			if _, err := w.Write(content); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(b.Bytes())
}

// TestFileSystem: the file system has all entries with their owners, modes and times. Making it a second time gives
// the same bytes.
func TestFileSystem(t *testing.T) {
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin")
	if _, err := exec.LookPath("debugfs"); err != nil {
		t.Skip("debugfs is not installed (Debian package e2fsprogs)")
	}
	t.Setenv("SOURCE_DATE_EPOCH", "1750000000")
	t.Setenv("TZ", "UTC")
	dir := t.TempDir()
	var first []byte
	for _, name := range []string{"one", "two"} {
		out := filepath.Join(dir, name)
		if err := run(archive(t,
			tar.Header{Name: "./", Typeflag: tar.TypeDir, Mode: 0o755},
			tar.Header{Name: "./dev/", Typeflag: tar.TypeDir, Mode: 0o755},
			tar.Header{Name: "./dev/null", Typeflag: tar.TypeChar, Mode: 0o666, Devmajor: 1, Devminor: 3},
			tar.Header{Name: "./tmp/", Typeflag: tar.TypeDir, Mode: 0o1777},
			tar.Header{Name: "./tmp/a file", Typeflag: tar.TypeReg, Mode: 0o4750, Uid: 7, Gid: 8},
			tar.Header{Name: "./tmp/same", Typeflag: tar.TypeLink, Linkname: "./tmp/a file"},
			tar.Header{Name: "./link", Typeflag: tar.TypeSymlink, Linkname: "tmp/a file", Mode: 0o777},
		), out, "8M", uuid); err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(out)
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = b
		} else if !bytes.Equal(first, b) {
			t.Error("the same archive gave other bytes")
		}
	}
	look := func(command string) string {
		out, err := exec.Command("debugfs", "-R", command, filepath.Join(dir, "one")).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(string(out)), " ")
	}
	for command, want := range map[string]string{
		`stat "/tmp/a file"`: "Type: regular Mode: 04750",
		"stat /tmp/same":     "User: 7 Group: 8",
		"stat /tmp":          "Mode: 01777",
		"stat /link":         `Fast link dest: "tmp/a file"`,
		"cat /tmp/same":      "./tmp/a file",
		"ls -l /":            "14-Nov-2023 22:13 tmp",
	} {
		if got := look(command); !strings.Contains(got, want) {
			t.Errorf("%s: no %q in %s", command, want, got)
		}
	}
	if got := look("stat /tmp/same"); !strings.Contains(got, "Links: 2") {
		t.Error(got)
	}
}

func TestEntriesNotUnderstood(t *testing.T) {
	for _, h := range []tar.Header{
		{Name: "a\"b", Typeflag: tar.TypeReg},
		{Name: "b", Typeflag: tar.TypeLink, Linkname: "a"},
		{Name: "c", Typeflag: tar.TypeCont},
	} {
		if err := translate(archive(t, h), t.TempDir(), &bytes.Buffer{}); !errors.Is(err, ErrEntry) {
			t.Errorf("%s: %v", h.Name, err)
		}
	}
}
