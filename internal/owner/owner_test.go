package owner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestExplain: only a denial inside a directory of another user gets the advice to change its owner.
func TestExplain(t *testing.T) {
	const stranger = 64321 // no machine has a name for this number
	dir, self := t.TempDir(), os.Geteuid()
	device := filepath.Join(dir, "device")
	if err := os.WriteFile(device, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	at := func(path string, why error) error {
		return fmt.Errorf("pool: %w", &fs.PathError{Op: "open", Path: path, Err: why})
	}
	advice := "belongs to the user " + Name(self) + ", and the node runs as 64321: run chown -R 64321: " + dir
	for name, x := range map[string]struct {
		err     error
		dir     string
		uid     int
		advises bool
	}{
		"a file in it":    {at(dir+"/replicas/a", syscall.EACCES), dir, stranger, true},
		"the directory":   {at(dir, syscall.EACCES), dir, stranger, true},
		"its owner":       {at(dir+"/a", syscall.EACCES), dir, self, false},
		"another error":   {at(dir+"/a", syscall.EIO), dir, stranger, false},
		"a file outside":  {at(dir+"2/a", syscall.EACCES), dir, stranger, false},
		"no file at all":  {syscall.EACCES, dir, stranger, false},
		"not a directory": {at(device, syscall.EACCES), device, stranger, false},
	} {
		got := explain(x.err, x.dir, x.uid)
		if !errors.Is(got, x.err) || (got != x.err) != x.advises ||
			x.advises && !strings.Contains(got.Error(), advice) {
			t.Errorf("%s: %v", name, got)
		}
	}
	if !IsOrphan(stranger) || IsOrphan(0) {
		t.Error("the numbers without a user are not told from the others")
	}
}
