package browse

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/sharetest"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// disk is the snapshot of a volume.
type disk []byte

func (d disk) ReadAt(_ context.Context, b []byte, off int64) error { copy(b, d[off:]); return nil }

func (d disk) Data(_ context.Context, off, end int64, fn func(block.Extent) error) error {
	return fn(block.Extent{Off: off, Len: end - off})
}

func (d disk) Diff(ctx context.Context, _ ids.ID, off, end int64, fn func(block.Extent) error) error {
	return d.Data(ctx, off, end, fn)
}

// run runs a program of Debian's libnfs-utils or qemu-utils, and returns what it prints.
func run(t *testing.T, program string, args ...string) (string, error) {
	if _, err := exec.LookPath(program); err != nil {
		t.Skip(program, "is missing (Debian packages libnfs-utils and qemu-utils)")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "no_proxy=127.0.0.1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w: %.300s", program, args, err, out)
	}
	return string(out), err
}

// TestBrowse reads a volume and a share of a real repository with libnfs, and puts a qcow2 file on top of the image, as
// the manual does.
func TestBrowse(t *testing.T) {
	ctx, share, random := t.Context(), sharetest.New(t), seed.Rand(t)
	r, err := repository.Create(ctx, repository.Config{Address: t.TempDir(), Passphrase: "test"}, repository.Hooks{})
	share.Must(nil, err)
	defer r.Close()
	image := make(disk, 9<<20)
	for off := 0; off < len(image); off += 512 {
		binary.BigEndian.PutUint64(image[off:], random.Uint64())
	}
	share.Must(r.WriteImage(ctx, repository.ImageJob{Backup: repository.Backup{Volume: ids.Volume{1}, VolumeName: "vm1",
		Snapshot: ids.New(), Name: "monday", Time: time.Now(), Size: int64(len(image))}}, image, nil))
	share.Dir("many")
	for i := range 300 {
		share.Put(fmt.Sprint("many/file", i), 0, nil)
	}
	share.Put("caf\xe9", 0, []byte("the menu"))
	x, _ := share.Snapshot()
	share.Must(r.WriteShare(ctx, repository.ShareJob{Tree: repository.TreeAt(x.Tree),
		Backup: repository.Backup{Volume: ids.Volume{2}, VolumeName: "files", Snapshot: x.ID, Name: "tuesday",
			Time: time.Now(), Size: sharetest.Size}}, x, nil, nil))

	all, err := r.List(ctx)
	share.Must(nil, err)
	reader := r.NewReader(ctx)
	defer reader.Close()
	s, err := Listen(Config{Backups: all, OnReadError: func(path string, err error) { t.Error(path, err) },
		Open: func(ctx context.Context, id string) (restore.Source, error) { return reader.Files(ctx, id) }})
	share.Must(nil, err)
	serving, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- s.Serve(serving) }()
	defer func() { stop(); share.Must(nil, <-ended) }()

	list, err := run(t, "nfs-ls", "-R", s.URL(""))
	for want, n := range map[string]int{"vm1/monday/vm1.img\n": 1, "vm1/latest\n": 1, "files/tuesday/many/file": 300} {
		if got := strings.Count(list, want); got != n || err != nil {
			t.Errorf("%q is listed %d times: %v", want, got, err)
		}
	}
	if !regexp.MustCompile(`drwx.* files/tuesday\n`).MatchString(list) {
		t.Errorf("the top of the share has lost its mode: %.500s", list)
	}
	if got, err := run(t, "nfs-cat", s.URL("files/latest/caf\xe9")); got != "the menu" {
		t.Errorf("the file has %q: %v", got, err)
	}
	copied := filepath.Join(t.TempDir(), "copy.img")
	share.Must(run(t, "nfs-cp", s.URL("vm1/monday/vm1.img"), copied))
	if got, err := os.ReadFile(copied); !bytes.Equal(got, image) {
		t.Errorf("the copy has other bytes: %v", err)
	}
	if _, err := run(t, "nfs-cp", copied, s.URL("vm1/monday/new.img")); err == nil {
		t.Error("a file was written")
	}
	overlay(t, s, image)
}

// overlay writes to a qcow2 file on top of the image, and copies the two to one disk. qemu's own NFS client cannot be
// told a port, and a test cannot mount. So qemu asks by HTTP, and each request becomes READs of the server.
func overlay(t *testing.T, s *Server, image disk) {
	c := nfsclient.New(nfsclient.Dial(fmt.Sprint("127.0.0.1:", s.Port())))
	defer c.Close()
	dir, _, err := c.Mount(t.Context(), "/vm1/latest")
	found, lookup := c.Lookup(t.Context(), dir, "vm1.img")
	if err := errors.Join(err, lookup); err != nil {
		t.Fatal(err)
	}
	file := mounted{t.Context(), c, found.File}
	bridge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "vm1.img", time.Time{}, io.NewSectionReader(file, 0, int64(found.Attr.Filesize)))
	}))
	defer bridge.Close()
	top, moved := filepath.Join(t.TempDir(), "top.qcow2"), filepath.Join(t.TempDir(), "moved.img")
	for _, command := range [][]string{
		{"qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", bridge.URL + "/vm1.img", top},
		{"qemu-io", "-c", "write -P 7 5000000 1000", top},
		// With several requests at a time, qemu-img has hung on a busy machine.
		{"qemu-img", "convert", "-m", "1", "-O", "raw", top, moved},
	} {
		if _, err := run(t, command[0], command[1:]...); err != nil {
			t.Fatal(err)
		}
	}
	want := bytes.Clone(image)
	copy(want[5_000_000:], bytes.Repeat([]byte{7}, 1000))
	if got, err := os.ReadFile(moved); !bytes.Equal(got, want) {
		t.Errorf("the disk has other bytes: %v", err)
	}
}

// mounted is a file on the server.
type mounted struct {
	ctx  context.Context
	c    *nfsclient.Client
	file nfs3.Handle
}

func (m mounted) ReadAt(b []byte, off int64) (int, error) {
	got, err := m.c.Read(m.ctx, m.file, uint64(off), uint32(len(b)))
	return copy(b, got.Data), err
}

// TestNames: names in manifests are untrusted input, and are not unique. Each backup still gets a folder of its own.
func TestNames(t *testing.T) {
	var all []repository.Backup
	long := strings.Repeat("ä", 300)
	for i, name := range []string{"vm1", "vm1", "..", "../../etc", "", "a\x00b\x1b", latest, long} {
		for j := range 2 {
			all = append(all, repository.Backup{ID: fmt.Sprint(i, "/", j), Volume: ids.Volume{byte(i)},
				VolumeName: name, Name: name})
		}
	}
	top, found := newTree(t.Context(), Config{Backups: all}).top, map[string]bool{}
	for volume, v := range top.below {
		for _, name := range append(slices.Collect(maps.Keys(v.below)), volume) {
			if name == "" || name == "." || name == ".." || len(name) > 255 || strings.ContainsAny(name, "/\x00\x1b") {
				t.Errorf("there is the name %q", name)
			}
		}
		for _, b := range v.below {
			found[b.backup] = true
		}
		if newest := v.below[v.below[latest].target]; newest == nil || !strings.HasSuffix(newest.backup, "/1") {
			t.Errorf("%s/latest is not the newest backup", volume)
		}
	}
	if delete(found, ""); len(found) != len(all) {
		t.Errorf("%d of %d backups have a folder", len(found), len(all))
	}
}

// TestOwner: the listener finds the user of a real connection, and does not take a closed socket for root's.
func TestOwner(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp4", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if uid, known := peerUID(c); !known || uid != os.Geteuid() {
		t.Errorf("the user is %d, %v", uid, known)
	}
	client.Close()
	if uid, known := peerUID(c); known {
		t.Errorf("a closed socket belongs to %d", uid)
	}
}
