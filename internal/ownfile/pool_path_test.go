package ownfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestFIFOsAndCharacterDevicesAreNoPools(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	must(t, os.WriteFile(at("file"), nil, 0o600), syscall.Mkfifo(at("FIFO"), 0o600), os.Symlink(os.DevNull, at("null")))

	for name, want := range map[string]error{".": nil, "file": nil, "FIFO": errNoPool, "null": errNoPool,
		"absent": os.ErrNotExist} {
		err := CheckPoolPath(at(name))
		if !errors.Is(err, want) {
			t.Errorf("%s: expected %v, got %v", name, want, err)
		}
	}
}
