package repository

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/sharetest"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
)

// TestShareWithKopiaAlone: the kopia program restores every file of a share, whatever its name is.
func TestShareWithKopiaAlone(t *testing.T) {
	t.Parallel()
	s, ctx := sharetest.New(t), t.Context()
	kept := []string{"100%", "caf%E9", "caf\ufffd", "CACHEDIR.TAG", ".kopiaignore", "a", "line\nbreak",
		strings.Repeat("x", 255)}
	changed := []string{"caf\xe9", "caf\xe8", "%pmsapp.json", "a.kopia-entry", strings.Repeat("\xff", 255)}
	// This text makes kopia's own backups leave out the directory.
	text := func(name string) string {
		return fmt.Sprintf("Signature: 8a477f597d28d172789f06886806bc55\n*\n%x", name)
	}
	s.Dir("odd")
	for _, name := range append(kept, changed...) {
		s.Put("odd/"+name, 0, []byte(text(name)))
	}
	s.Put("disk", 9<<20, []byte("the end"))
	s.Set("disk", sharetest.Mode(0o2750))
	s.Must(s.Link(ctx, s.Caller(), s.Ref("disk"), s.At("same disk")))
	s.Must(s.Symlink(ctx, s.Caller(), s.At("link"), "odd/a", sharetest.Mode(0o777)))
	s.Must(s.Mknod(ctx, s.Caller(), s.At("pipe"), nfs3.FIFO, [2]uint32{}, sharetest.Mode(0o600)))

	cfg := repository.Config{Address: t.TempDir(), Passphrase: "only for a test"}
	r, err := repository.Create(ctx, cfg, repository.Hooks{})
	s.Must(nil, err)
	defer r.Close()
	x, _ := s.Snapshot()
	b, err := r.WriteShare(ctx, repository.ShareJob{Tree: repository.TreeAt(x.Tree),
		Backup: repository.Backup{Cluster: "office", Volume: ids.Volume{2}, VolumeName: "files", Snapshot: x.ID,
			Name: "night", Time: time.Now(), Size: sharetest.Size}}, x, nil, nil)
	s.Must(nil, err)

	kopia, to := backupservers.Kopia(t), filepath.Join(t.TempDir(), "files")
	kopia.Env = append(kopia.Env, "KOPIA_PASSWORD="+cfg.Passphrase)
	kopia.Run(t, "repository", "connect", "filesystem", "--readonly", "--path", cfg.Address)
	kopia.Run(t, "restore", "--write-sparse-files", "--skip-owners", b.ID, to)
	read := func(path ...string) []byte {
		b, err := os.ReadFile(filepath.Join(to, filepath.Join(path...)))
		s.Must(nil, err)
		return b
	}
	odd, err := os.ReadDir(filepath.Join(to, "odd"))
	s.Must(nil, err)
	names := map[string]string{} // by what the files have
	for _, e := range odd {
		names[string(read("odd", e.Name()))] = e.Name()
	}
	for i, name := range append(kept, changed...) {
		if got := names[text(name)]; got == "" || (got == name) != (i < len(kept)) {
			t.Errorf("%q has become %q", name, got)
		}
	}
	disk := append(make([]byte, 9<<20), "the end"...)
	if !bytes.Equal(read("disk"), disk) || !bytes.Equal(read("same disk"), disk) || string(read("link")) != text("a") {
		t.Error("the disk or a link has other bytes")
	}
	if info, err := os.Stat(filepath.Join(to, "disk")); err != nil || info.Mode() != 0o750|fs.ModeSetgid {
		t.Errorf("the mode is lost: %v, %v", info, err)
	}
}
