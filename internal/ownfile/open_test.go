package ownfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()

	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestRootOpensOnlyPlainFilesOfAnotherUser(t *testing.T) {
	state, elsewhere := t.TempDir(), t.TempDir()
	if os.Chown(state, 4711, 4711) != nil {
		t.Skip("needs root")
	}

	secret, at := filepath.Join(elsewhere, "secret"), func(name string) string { return filepath.Join(state, name) }
	must(t, os.WriteFile(secret, []byte("of root"), 0o600), os.WriteFile(at("plain"), []byte("plain"), 0o600),
		os.Symlink(secret, at("link")), os.Link(secret, at("hard link")), os.Symlink(elsewhere, at("directory")),
		syscall.Mkfifo(at("FIFO"), 0o600), os.Symlink(state, filepath.Join(elsewhere, "state")))

	for _, name := range []string{"link", "hard link", "directory/secret", "FIFO"} {
		if got, err := ReadFile(at(name)); err == nil {
			t.Errorf("%s: expected a refusal, got %q", name, got)
		}
	}

	if err := ReplaceInOwnDir(at("directory/secret"), nil); err == nil {
		t.Error("expected a refusal to write below a link, got none")
	}

	if got, err := ReadFile(filepath.Join(elsewhere, "state/plain")); string(got) != "plain" {
		t.Errorf("expected a plain file behind a link of root's own, got %q and %v", got, err)
	}

	if _, err := ReadFile(at("absent/file")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("expected os.ErrNotExist, got %v", err)
	}
}

func TestReplacingWritesThroughNoLink(t *testing.T) {
	for _, link := range []func(target, name string) error{os.Symlink, os.Link} {
		dir := t.TempDir()
		secret, file := filepath.Join(dir, "secret"), filepath.Join(dir, "file")
		must(t, os.WriteFile(secret, []byte("old"), 0o600), link(secret, file+".new"))

		must(t, ReplaceInOwnDir(file, []byte("new")))

		for name, want := range map[string]string{secret: "old", file: "new"} {
			if got, _ := os.ReadFile(name); string(got) != want {
				t.Errorf("expected %q in %s, got %q", want, name, got)
			}
		}
	}
}
