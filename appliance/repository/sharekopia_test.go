package repository

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/repository/sharetest"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/places"
)

// TestShareWithoutUs: the kopia program restores every file of a share, whatever its name is.
func TestShareWithoutUs(t *testing.T) {
	t.Parallel()
	o, r, ctx := newOffice(t), seed.Rand(t), t.Context()
	want := map[string][]byte{}
	o.Dir("odd")
	for _, name := range oddNames {
		// These texts make kopia's own backups leave out the directory.
		text := append([]byte("Signature: 8a477f597d28d172789f06886806bc55\n*\n"), noise(r, 10)...)
		o.Put("odd/"+name, 0, text)
		want["odd/"+storedName(name)] = text
	}
	tail := noise(r, 1000)
	o.Put("disk", 2*smallFile, tail)
	o.Put("empty", 0, nil)
	o.Must(o.Link(ctx, o.Caller(), o.Ref("disk"), o.At("same disk")))
	o.Must(o.Symlink(ctx, o.Caller(), o.At("link"), "odd/a", sharetest.Mode(0o777)))
	o.Must(o.Mknod(ctx, o.Caller(), o.At("pipe"), nfs3.FIFO, [2]uint32{}, sharetest.Mode(0o600)))
	o.Set("empty", sharetest.Mode(0o2750))
	want["disk"] = append(make([]byte, 2*smallFile), tail...)
	want["same disk"], want["empty"], want["link"] = want["disk"], nil, want["odd/a"]
	x, _ := o.Snapshot()
	b := o.backUp(x, shareBackup{}, 0)

	kopia, to := places.Kopia(t), filepath.Join(t.TempDir(), "files")
	kopia.Env = append(kopia.Env, "KOPIA_PASSWORD="+o.cfg.Passphrase)
	kopia.Run(t, "repository", "connect", "filesystem", "--readonly", "--path", o.cfg.Address)
	kopia.Run(t, "restore", "--write-sparse-files", "--skip-owners", b.ID, to)
	o.Must(nil, filepath.WalkDir(to, func(at string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == notesName {
			return err
		}
		name := at[len(to)+1:]
		text, known := want[name]
		if got, err := os.ReadFile(at); err != nil || !known || !bytes.Equal(got, text) {
			t.Errorf("%q has other bytes: %v", name, err)
		}
		delete(want, name)
		return nil
	}))
	for name := range want {
		t.Errorf("%q is missing", name)
	}
	if info, err := os.Stat(filepath.Join(to, "empty")); err != nil || info.Mode() != 0o750|fs.ModeSetgid {
		t.Errorf("the mode is lost: %v, %v", info, err)
	}
}
