package replica

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// fileSystem makes a file system on a loop device, and mounts it. That needs root.
func fileSystem(t *testing.T, size int64, mkfs ...string) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("file systems are mounted by root alone")
	}
	if _, err := exec.LookPath(mkfs[0]); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	image, mount := filepath.Join(dir, "image"), filepath.Join(dir, "mnt")
	if err := errors.Join(os.Mkdir(mount, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, size)); err !=
		nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(mkfs[0], append(mkfs[1:], image)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", mkfs, err, out)
	}
	if out, err := exec.Command("mount", "-o", "loop", image, mount).CombinedOutput(); err != nil {
		t.Skipf("this machine does not mount it: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", mount).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	pool := filepath.Join(mount, "pool")
	if err := os.Mkdir(pool, 0o700); err != nil {
		t.Fatal(err)
	}
	return pool
}

func syncFiles(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	noErr(t, err)
	defer f.Close()
	noErr(t, unix.Syncfs(int(f.Fd())))
}

// TestFullFileSystem: the file system of a pool is full. Existing data can still be overwritten, a new leader can take
// over the pool, and deleting a volume frees space. The same is true for a btrfs pool of an earlier version, except
// that its data cannot be overwritten.
func TestFullFileSystem(t *testing.T) {
	for _, c := range []struct {
		name string
		size int64
		mkfs []string
		old  bool // an earlier version made the pool, and let btrfs copy on write
	}{
		{"ext4", 96 << 20, []string{"mkfs.ext4", "-q", "-m", "0"}, false},
		{"xfs", 320 << 20, []string{"mkfs.xfs", "-q"}, false},
		{"btrfs", 160 << 20, []string{"mkfs.btrfs", "-q"}, false},
		{"btrfs, old", 160 << 20, []string{"mkfs.btrfs", "-q"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if testing.Short() && c.name != "btrfs" {
				t.Skip("fills a file system")
			}
			pool, state := fileSystem(t, c.size, c.mkfs...), t.TempDir()
			if on := vfs.DisksOf(pool); len(on) != 1 || !strings.HasPrefix(on[0], "loop") {
				t.Errorf("it is on the disks %q", on)
			}
			cfg := Config{Dir: state, Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
				MayWrite: allowOnly(catalog.DurableChecksumsSince), free: true}
			open := func() (*Store, ids.Pool) {
				n, err := OpenStore(cfg)
				noErr(t, err)
				id, err := n.AddPool(pool, true)
				noErr(t, err)
				return n, id
			}
			if c.old {
				cfg.disk = vfs.OSDisk{FSType: func(string) int64 { return 0 }}
			}
			n, id := open()
			defer func() { n.Close() }()
			epoch := peer.Epoch(0)
			fence := func() peer.Session {
				t.Helper()
				epoch++
				s, err := n.Open(t.Context(), epoch)
				noErr(t, err)
				return s
			}
			s := fence()
			spec := peer.Spec{Volume: ids.Volume{1}, Lineage: ids.Lineage{1}, Pool: id, Size: 1 << 30, Region: 1 << 20}
			must(t, s, peer.Command{Kind: peer.Create, Spec: spec})
			must(t, s, write(spec.Volume, 0, random(4096), 1))
			if c.old {
				n.Close()
				cfg.disk = nil
				n, _ = open()
				s = fence()
			}
			if w := n.Pools()[0].Warning; strings.Contains(w, "btrfs copies") != c.old {
				t.Errorf("the warning is %q", w)
			}
			seq := peer.Seq(1)
			at := int64(0)
			for _, size := range []int{1 << 20, 4096} {
				data := random(size)
				for {
					seq++
					err := doCall(s, write(spec.Volume, at, data, seq))
					if errors.Is(err, peer.ErrNoSpace) {
						break
					}
					noErr(t, err)
					at += int64(size)
				}
			}
			if at < c.size/3 {
				t.Fatalf("full after %d MiB", at>>20)
			}
			// these holes divide extents, for which the file system must have kept some space
			for i := range int64(30) {
				seq++
				zero := peer.Command{Kind: peer.Zero, Volume: spec.Volume, Off: i * 16 << 10, Len: 4096, Seq: seq}
				if err := doCall(s, zero); err != nil && !(c.old && errors.Is(err, peer.ErrNoSpace)) {
					t.Fatalf("hole %d: %v", i, err)
				}
			}
			for range 5 {
				s = fence()
				must(t, s, peer.Command{Kind: peer.ReadIntents, Volume: spec.Volume})
				seq++
				err := doCall(s, write(spec.Volume, 0, random(4096), seq))
				if err != nil && !(c.old && errors.Is(err, peer.ErrNoSpace)) {
					t.Fatalf("overwriting a block: %v", err)
				}
			}
			if !c.old && !n.pools[0].find(spec.Volume).sums.HasLog() {
				t.Error("the replica should keep its checksum log in a full pool")
			}
			n.Close() // the same holds after a restart
			n, _ = open()
			s = fence()
			must(t, s, peer.Command{Kind: peer.Delete, Volume: spec.Volume})
			syncFiles(t, pool) // btrfs has the space of deleted files only after that
			spec.Volume = ids.Volume{2}
			must(t, s, peer.Command{Kind: peer.Create, Spec: spec})
			must(t, s, write(spec.Volume, 0, random(1<<20), 1))
		})
	}
}

// TestCopyingFileSystem: no pool is made on a file system that copies on write, and the error says what to use instead.
// An existing pool is opened, with a warning.
func TestCopyingFileSystem(t *testing.T) {
	zfs := func(string) int64 { return vfs.ZFSMagic }
	bcachefs := func(string) int64 { return unix.BCACHEFS_SUPER_MAGIC }
	for name, c := range map[string]struct {
		kind func(string) int64 // returns the type of the file system; nil: the kernel's is used
		pool func(t *testing.T) string
	}{
		"ZFS":      {zfs, func(t *testing.T) string { return t.TempDir() }},
		"bcachefs": {bcachefs, func(t *testing.T) string { return t.TempDir() }},
		"mixed":    {nil, func(t *testing.T) string { return fileSystem(t, 96<<20, "mkfs.btrfs", "-q", "-M") }},
	} {
		t.Run(name, func(t *testing.T) {
			pool, state := c.pool(t), t.TempDir()
			open := func(kind func(string) int64) (*Store, error) {
				n, err := OpenStore(Config{Dir: state, Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
					disk: vfs.OSDisk{FSType: kind}})
				noErr(t, err)
				t.Cleanup(n.Close)
				_, err = n.AddPool(pool, true)
				return n, err
			}
			_, err := open(c.kind)
			if !errors.Is(err, ErrCopyOnWrite) || !strings.Contains(err.Error(), name) ||
				!strings.Contains(err.Error(), "XFS, ext4, or a whole") {
				t.Fatalf("it is refused with: %v", err)
			}
			if names, err := os.ReadDir(pool); err != nil || len(names) > 0 {
				t.Errorf("the refusal left %v (%v)", names, err)
			}
			n, err := open(func(string) int64 { return 0 }) // an earlier version made it like this
			noErr(t, err)
			n.Close()
			if n, err = open(c.kind); err != nil || !strings.Contains(n.Pools()[0].Warning, name) {
				t.Fatalf("one that was accepted: %v", err)
			}
			if _, err := n.Open(t.Context(), 1); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestLocationWarning: a pool can be made in memory or beside the node's state, with a warning.
func TestLocationWarning(t *testing.T) {
	words := map[int64]string{unix.TMPFS_MAGIC: "in memory", unix.OVERLAYFS_SUPER_MAGIC: "container",
		unix.EXT4_SUPER_MAGIC: "the node's state"}
	for kind, want := range words {
		n, err := OpenStore(Config{Dir: t.TempDir(), Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
			disk: vfs.OSDisk{FSType: func(string) int64 { return kind }}})
		noErr(t, err)
		if _, err := n.AddPool(t.TempDir(), true); err != nil {
			t.Error(err)
		} else if w := n.Pools()[0].Warning; !strings.Contains(w, want) || (w == "") != (want == "") {
			t.Errorf("%x: the warning is %q, and should speak of %q", kind, w, want)
		}
		n.Close()
	}
}
