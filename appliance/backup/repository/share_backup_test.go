package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/sharetest"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// office is a share, and a repository with its backups.
type office struct {
	*sharetest.Share
	t      *testing.T
	r      *Repository
	cfg    Config
	reader *Reader
	turns  int // how many checkpoints were saved
}

// shareBackup is a backup with its snapshot.
type shareBackup struct {
	Backup
	snapshot *sharetest.Snapshot
}

func newOffice(t *testing.T) *office {
	t.Helper()
	o := &office{Share: sharetest.New(t), t: t, cfg: Config{Address: t.TempDir(), Passphrase: "only for a test"}}
	var err error
	o.r, err = Create(t.Context(), o.cfg, Hooks{})
	o.Must(nil, err)
	o.reader = o.r.NewReader(t.Context())
	t.Cleanup(func() { o.reader.Close(); o.r.Close() })
	return o
}

// backUp makes the backup of a snapshot. base may be zero.
func (o *office) backUp(x *sharetest.Snapshot, base shareBackup, turn time.Duration) shareBackup {
	o.t.Helper()
	j := ShareJob{Tree: TreeAt(x.Tree), TimeSlice: turn, Backup: Backup{Cluster: "office",
		Volume: ids.Volume{5}, VolumeName: "files", Snapshot: x.ID, Name: "night", Time: time.Now(),
		Size: sharetest.Size}}
	var than Bytes
	if base.snapshot != nil {
		j.Base, j.BaseTree, than = base.ID, TreeAt(base.snapshot.Tree), base.snapshot
	}
	for ; ; o.turns++ {
		b, err := o.r.WriteShare(o.t.Context(), j, x, than, func(Progress) {})
		if o.Must(nil, err); !b.Checkpoint {
			return shareBackup{b, x}
		}
	}
}

func (o *office) files(b shareBackup) *Files {
	o.t.Helper()
	f, err := o.reader.Files(o.t.Context(), b.ID)
	o.Must(nil, err)
	return f
}

func (o *office) mustEqual(what string, want, got restore.Source) {
	o.t.Helper()
	if d := cmp.Diff(sharetest.Dump(o.t, want), sharetest.Dump(o.t, got)); d != "" {
		o.t.Fatalf("%s:\n%s", what, d)
	}
}

func noise(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}).Read(b)
	return b
}

// oddNames are names that kopia would change, join, leave out, or take for something else.
var oddNames = []string{"caf\xe9", "caf\xe8", "caf\ufffd", "100%", "caf%E9", extrasFile, "a" + placeholder, "a",
	"CACHEDIR.TAG", ".kopiaignore", "line\nbreak", `back\slash`, "...", strings.Repeat("\xff", 255),
	strings.Repeat("\xff", 254) + "\xfe", strings.Repeat("x", 255), storedName("caf\xe9")}

// change makes one random change in the share. Many of them fail, as those of clients do.
func (o *office) change(r *rand.Rand) {
	var dirs, files, all []string
	sharetest.Walk(o.t, o, func(at string, f nfs.File) {
		switch all = append(all, at); f.Attr.Type {
		case nfs3.Directory:
			dirs = append(dirs, at)
		case nfs3.Regular:
			files = append(files, at)
		}
	})
	pick := func(from []string) string { return from[r.IntN(len(from))] }
	ctx, fresh := o.t.Context(), path.Join(pick(dirs), pick(oddNames))
	offset := func() int64 { return []int64{0, smallFile, 2 * segmentSize}[r.IntN(3)] + r.Int64N(40_000) }
	_, err := sharetest.Find(o, fresh)
	switch k := r.IntN(14); {
	case k == 0:
		o.Mkdir(ctx, o.Caller(), o.At(fresh), sharetest.Mode(r.Uint32N(0o10000)))
	case k == 1:
		o.Symlink(ctx, o.Caller(), o.At(fresh), "../"+pick(oddNames), sharetest.Mode(0o777))
	case k == 2:
		o.Mknod(ctx, o.Caller(), o.At(fresh), []nfs3.FileType{nfs3.Block, nfs3.Character, nfs3.Socket,
			nfs3.FIFO}[r.IntN(4)], [2]uint32{r.Uint32N(9), 3}, sharetest.Mode(0o600))
	case k <= 4 || len(files) == 0:
		if err != nil {
			o.Put(fresh, offset()*int64(r.IntN(2)), noise(r, r.IntN(30_000)))
		}
	case k == 5:
		o.Link(ctx, o.Caller(), o.Ref(pick(all)), o.At(fresh))
	case k == 6:
		o.Rename(ctx, o.Caller(), o.At(pick(all[1:])), o.At(fresh))
	case k == 7:
		o.Rename(ctx, o.Caller(), o.At(pick(files)), o.At(pick(files)))
	case k == 8:
		o.Remove(ctx, o.Caller(), o.At(pick(all[1:])))
	case k == 9:
		o.Set(pick(files), nfs3.SetAttr{Size: new(uint64(offset()))})
	case k == 10:
		o.Set(pick(all), nfs3.SetAttr{Mode: new(r.Uint32N(0o10000)), UID: new(r.Uint32())})
	default: // the bytes change, and mostly neither the size nor the time
		at := pick(files)
		f, _ := sharetest.Find(o, at)
		size := int64(f.Attr.Filesize)
		if k == 11 { // the file gets other backends in the volume, and holes
			o.Set(at, nfs3.SetAttr{Size: new(uint64(0))})
			o.Set(at, nfs3.SetAttr{Size: &f.Attr.Filesize})
		}
		o.Put(at, min(offset(), max(size-100, 0)), noise(r, 100))
		o.Set(at, nfs3.SetAttr{Mtime: nfs3.SetTime{How: nfs3.ToClientTime, Time: f.Attr.Mtime}})
	}
}

// TestShareModel: after random changes each backup equals its snapshot, and has the id of one that has read all data,
// also if it was interrupted by checkpoints. In the end a restore into a new share equals the snapshot, too.
func TestShareModel(t *testing.T) {
	t.Parallel()
	o, r := newOffice(t), seed.Rand(t)
	var base shareBackup
	for round := range 6 {
		for range 30 {
			o.change(r)
		}
		x, past := o.Snapshot()
		b := o.backUp(x, base, time.Duration(round%2))
		if b.Base != base.ID {
			t.Fatalf("round %d began with %q, and not with its base", round, b.Base)
		}
		o.mustEqual(fmt.Sprint("round ", round), past, o.files(b))
		if full := o.backUp(x, shareBackup{}, 0); full.Content != b.Content {
			t.Fatalf("round %d has %s, and %s without a base", round, b.Content, full.Content)
		}
		base = b
	}
	if left, err := o.r.Checkpoints(t.Context()); o.turns == 0 || len(left) > 0 || err != nil {
		t.Fatalf("%d checkpoints were made, and %d are left: %v", o.turns, len(left), err)
	}
	differ, err := o.r.CompareShare(t.Context(), base.ID, TreeAt(base.snapshot.Tree), base.snapshot)
	if differ != nil || err != nil {
		t.Fatalf("%q differ: %v", differ, err)
	}
	fresh := sharetest.New(t)
	o.Must(restore.Run(t.Context(), restore.Config{Source: o.files(base), Live: fresh, IsSoleWriter: true,
		LiveRef: func(nfs.Ref) nfs.Ref { return nfs.Ref{} }}))
	o.mustEqual("the restored share", o.files(base), fresh)
}

// TestShareReadsChanges: only changed files are read, and of a large one only the changed chunks.
func TestShareReadsChanges(t *testing.T) {
	t.Parallel()
	o, r := newOffice(t), seed.Rand(t)
	o.Dir("vm")
	o.Put("vm/disk", 0, noise(r, smallFile+3*minChunk))
	o.Set("vm/disk", sharetest.Mode(0o600)) // A file that is still being written has the time of each snapshot.
	o.Put("same", 0, noise(r, 100_000))
	o.Put("other", 0, noise(r, 8192))
	x, _ := o.Snapshot()
	first := o.backUp(x, shareBackup{}, 0)
	x, _ = o.Snapshot()
	second := o.backUp(x, first, 0)
	if x.Read.Load() != 0 || second.Content != first.Content {
		t.Errorf("%d bytes were read of a share in which nothing has changed", x.Read.Load())
	}
	o.Put("vm/disk", minChunk+5, []byte("new"))
	o.Put("other", 5, []byte("new"))
	x, past := o.Snapshot()
	third := o.backUp(x, second, 0)
	if got := x.Read.Load(); got != minChunk+8192 || third.Read != got {
		t.Errorf("%d bytes were read, and the backup says %d", got, third.Read)
	}
	o.mustEqual("the third backup", past, o.files(third))
}

// TestShareUnreadable: bytes that no replica can read are named, are not restored silently, and are read again by the
// next backup.
func TestShareUnreadable(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	bad := bytes.Repeat([]byte("bad "), 1024)
	for name, off := range map[string]int64{"small": 8192, "large": 2 * smallFile} {
		o.Put(name, 0, []byte("good"))
		o.Put(name, off, bad)
	}
	o.Put("sound", 0, []byte("good"))
	x, _ := o.Snapshot()
	x.Bad = bad
	first := o.backUp(x, shareBackup{}, 0)
	lost := int64(0)
	for _, u := range first.Unreadable {
		lost += u.Len
	}
	if lost != 2*4096 {
		t.Errorf("the backup names %v", first.Unreadable)
	}
	for incomplete, want := range map[bool][]string{false: {"/large", "/small"}, true: nil} {
		files := o.files(first)
		files.Incomplete = incomplete
		report, err := restore.Run(t.Context(), restore.Config{Source: files, Live: sharetest.New(t)})
		if slices.Sort(report.Failed.First); err != nil || !slices.Equal(report.Failed.First, want) {
			t.Errorf("with incomplete %v, %q have failed: %v", incomplete, report.Failed.First, err)
		}
	}
	x, past := o.Snapshot()
	second := o.backUp(x, first, 0)
	if second.Unreadable != nil || second.Base != first.ID {
		t.Errorf("the next backup names %v, and began with %q", second.Unreadable, second.Base)
	}
	o.mustEqual("the next backup", past, o.files(second))
}

// TestCompareShare: the check notices other bytes, other attributes, and a missing file.
func TestCompareShare(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	then := nfs3.SetAttr{Mtime: nfs3.SetTime{How: nfs3.ToClientTime, Time: nfs3.Time{Seconds: 7}}}
	o.Dir("dir")
	o.Put("dir/file", 0, []byte("old"))
	o.Set("dir/file", then)
	o.Set("dir", then)
	x, _ := o.Snapshot()
	b := o.backUp(x, shareBackup{}, 0)
	for _, c := range []struct {
		change func()
		want   string
	}{
		{func() { o.Put("dir/file", 0, []byte("new")); o.Set("dir/file", then) }, "/dir/file"},
		{func() { o.Put("dir/more", 0, nil); o.Set("dir", then) }, "/dir"},
		{func() { o.Remove(t.Context(), o.Caller(), o.At("dir/more")); o.Set("dir", sharetest.Mode(0)) }, "/dir"},
	} {
		c.change()
		x, _ := o.Snapshot()
		differ, err := o.r.CompareShare(t.Context(), b.ID, TreeAt(x.Tree), x)
		if err != nil || !slices.Equal(differ, []string{c.want}) {
			t.Errorf("%q differ, and not %s: %v", differ, c.want, err)
		}
	}
}

// TestShareRestoreGoesOn: a restore into a new share that is interrupted reads no byte twice, and leaves nothing
// behind.
func TestShareRestoreGoesOn(t *testing.T) {
	t.Parallel()
	o, r := newOffice(t), seed.Rand(t)
	o.Dir("a")
	o.Dir("b")
	o.Put("b/disk", 0, noise(r, smallFile+nfs3.MaxIO))
	x, past := o.Snapshot()
	b, fresh := o.backUp(x, shareBackup{}, 0), sharetest.New(t)
	read, runs := 0, 0
	for err := errCutShort; err != nil; runs++ {
		files := &interruptedSource{Files: o.files(b), left: 2}
		_, err = restore.Run(t.Context(), restore.Config{Source: files, Live: fresh, IsSoleWriter: true})
		if read += files.read; err != nil && !errors.Is(err, errCutShort) || read > smallFile+nfs3.MaxIO {
			t.Fatalf("%d bytes were read: %v", read, err)
		}
	}
	if runs < 2 {
		t.Error("the restore was never interrupted")
	}
	o.mustEqual("the restored share", past, fresh)
}

var errCutShort = errors.New("the leader has died")

// interruptedSource fails after some reads. Files are restored in parallel, so its share may have only one.
type interruptedSource struct {
	*Files
	left, read int
}

func (c *interruptedSource) Read(ctx context.Context, f nfs.Ref, off uint64, p []byte) (nfs.ReadResult, error) {
	if c.left--; c.left < 0 {
		return nfs.ReadResult{}, errCutShort
	}
	c.read += len(p)
	return c.Files.Read(ctx, f, off, p)
}
