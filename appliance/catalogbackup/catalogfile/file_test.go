package catalogfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestSaveBackup: a backup contains secrets, so nobody but its owner can read the file, whatever is in the directory.
// The file is either complete or not there.
func TestSaveBackup(t *testing.T) {
	s := catalog.Empty()
	s.Cluster, s.Index = ids.NewCluster(), 7
	s.Nodes[ids.NewNode()] = catalog.Node{Name: "n", Pools: []catalog.Pool{{ID: ids.NewPool(), Path: "/x"}}}
	var b bytes.Buffer
	if err := catalog.WriteSnapshot(&b, s); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file, other := filepath.Join(dir, "b"), filepath.Join(dir, "other")
	for _, f := range []string{file, file + ".new", other} {
		if err := os.WriteFile(f, []byte("what was there"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Save(file, b.Bytes()[:b.Len()-1]); !errors.Is(err, cluster.ErrBackup) {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != "what was there" {
		t.Fatal(string(got), err)
	}
	out, err := Save(file, b.Bytes())
	if err != nil || out.Index != 7 || out.Nodes != 1 || out.File != file {
		t.Fatal(out, err)
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatal(info.Mode(), err)
	}
	if back, err := Read(file); err != nil || back.Cluster != s.Cluster {
		t.Fatal(back, err)
	}
	link := filepath.Join(dir, "link")
	if err := os.Symlink(other, link); err != nil {
		t.Fatal(err)
	}
	if _, err := Save(link, b.Bytes()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(other); err != nil || string(got) != "what was there" {
		t.Fatal("the backup went where the link leads", err)
	}
	if _, err := Save(dir, b.Bytes()); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Fatal(err)
	}
	names, err := os.ReadDir(dir)
	if err != nil || len(names) != 4 {
		t.Fatal("something was left behind", names, err)
	}
	if _, err := Read(other); !errors.Is(err, cluster.ErrBackup) {
		t.Fatal(err)
	}
}
