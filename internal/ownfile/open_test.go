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

// linkedPool makes a pool with the file "pool", and returns the path of a link to it. The parameters are the owners of
// the directory with the link, and of the pool.
func linkedPool(t *testing.T, linkOwner, poolOwner int) string {
	above, pool := t.TempDir(), t.TempDir()
	if os.Chown(above, linkOwner, 0) != nil {
		t.Skip("needs root")
	}

	link := filepath.Join(above, "link")
	must(t, os.Chown(pool, poolOwner, 0), os.WriteFile(filepath.Join(pool, "pool"), nil, 0o600), os.Symlink(pool, link))

	return link
}

func TestRootFollowsAnAdminsLinkToTheDaemonsDirectory(t *testing.T) {
	const nobody = 65534
	defer func(name string) { daemonUser = name }(daemonUser)
	daemonUser = "nobody"

	for _, poolOwner := range []int{4711, nobody} {
		link := linkedPool(t, 4711, poolOwner)
		must(t, ReplaceInOwnDir(link+"/pool", []byte("new")), os.Symlink("pool", link+"/planted"))

		if got, err := ReadFile(link + "/pool"); string(got) != "new" {
			t.Errorf("expected the file in a pool of user %d, got %q and %v", poolOwner, got, err)
		}
		if _, err := ReadFile(link + "/absent/file"); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("expected os.ErrNotExist, got %v", err)
		}
		if _, err := ReadFile(link + "/planted"); !errors.Is(err, ErrUntrusted) {
			t.Errorf("expected ErrUntrusted for a link in the pool, got %v", err)
		}
	}

	for _, stranger := range []int{0, 4712} {
		if _, err := ReadFile(linkedPool(t, 4711, stranger) + "/pool"); !errors.Is(err, errLeadsOut) {
			t.Errorf("expected a refusal of a directory of user %d, got %v", stranger, err)
		}
	}
}

func TestDaemonOfRootFollowsAllLinks(t *testing.T) {
	link := linkedPool(t, 4711, 0)
	defer isRootsNode.Store(false)

	for state, want := range map[string]error{t.TempDir(): nil, filepath.Dir(link): errLeadsOut} {
		ServeFrom(state)

		if _, err := ReadFile(link + "/pool"); !errors.Is(err, want) {
			t.Errorf("with the state in %s: expected %v, got %v", state, want, err)
		}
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
