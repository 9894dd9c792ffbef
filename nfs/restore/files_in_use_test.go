package restore

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// busy is a share in which a client does something once, directly before a certain call of the restore.
type busy struct {
	Files
	before string // the name of the method
	data   string // If it is set, only a Write of this text counts. Files are restored in any order.
	once   sync.Once
	client func()
}

func (b *busy) call(method string) {
	if method == b.before {
		b.once.Do(b.client)
	}
}

func (b *busy) Write(ctx context.Context, f nfs.Ref, off uint64, p []byte, s nfs3.Stable) (nfs.WriteResult, error) {
	if b.data == "" || b.data == string(p) {
		b.call("Write")
	}
	return b.Files.Write(ctx, f, off, p, s)
}

func (b *busy) Setattr(ctx context.Context, c nfs.Caller, f nfs.Ref, a nfs3.SetAttr, g *nfs3.Time) (nfs3.Wcc, error) {
	b.call("Setattr")
	return b.Files.Setattr(ctx, c, f, a, g)
}

func (b *busy) Rename(ctx context.Context, c nfs.Caller, from, to nfs.Name) (nfs.RenameResult, error) {
	b.call("Rename")
	return b.Files.Rename(ctx, c, from, to)
}

func (b *busy) Link(ctx context.Context, c nfs.Caller, f nfs.Ref, to nfs.Name) (nfs.LinkResult, error) {
	b.call("Link")
	return b.Files.Link(ctx, c, f, to)
}

func (b *busy) Remove(ctx context.Context, c nfs.Caller, at nfs.Name) (nfs3.Wcc, error) {
	b.call("Remove")
	return b.Files.Remove(ctx, c, at)
}

// now returns the latest time that a file of the share has. So it is the time of a snapshot that is made now.
func (w *world) now() nfs3.Time {
	w.write("clock", "")
	f, err := find(w, "clock")
	w.must(err)
	w.remove("clock")
	return f.Attr.Ctime
}

// TestUsedMeanwhile: a file stays if a client writes or locks it while its old content is being copied, or directly
// before it is replaced or deleted.
func TestUsedMeanwhile(t *testing.T) {
	for _, before := range []string{"Write", "Rename", "Remove"} {
		w := newWorld(t)
		w.write("disk", "old")
		past := w.past()
		w.write("disk", "new")
		w.write("made since", "new")
		cfg := w.from(past)
		cfg.Delete, cfg.Until = true, w.now()
		cfg.Live = &busy{Files: w, before: before, client: func() {
			w.write("disk", "newest")
			w.write("made since", "newest")
		}}
		r, err := Run(t.Context(), cfg)
		if err != nil || r.Newer.Count == 0 || r.Files != 0 {
			t.Errorf("%s: %+v %v", before, r, err)
		}
		for _, name := range []string{"disk", "made since"} {
			if text := dump(t, w)[name]; !strings.Contains(text, `"newest"`) {
				t.Errorf("%s: a client's write to %s is lost: %s", before, name, text)
			}
		}
	}

	w := newWorld(t)
	w.write("disk", "old")
	past := w.past()
	w.write("disk", "new")
	locked := false
	cfg := w.from(past)
	cfg.IsLocked = func(nfs.Ref) bool { return locked }
	cfg.Live = &busy{Files: w, before: "Write", client: func() { locked = true }}
	r, err := Run(t.Context(), cfg)
	if text := dump(t, w)["disk"]; err != nil || r.Locked.Count != 1 || !strings.Contains(text, `"new"`) {
		t.Errorf("a locked file was replaced: %+v %v %s", r, err, text)
	}
}

// TestInUse: a dry run names the files that clients have written to not long ago, if they would be replaced or deleted.
func TestInUse(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"idle", "disk", "same"} {
		w.write(name, "old")
	}
	past := w.past()
	w.write("idle", "new")
	cfg := w.from(past)
	cfg.DryRun, cfg.UsedSince = true, w.now()
	w.write("disk", "new")
	w.write("made since", "new")
	w.mkdir("directory")
	for _, want := range []string{"/disk", "/disk /made since"} {
		r, err := Run(t.Context(), cfg)
		slices.Sort(r.InUse.First)
		if got := strings.Join(r.InUse.First, " "); err != nil || got != want {
			t.Errorf("%q, not %q: %v", got, want, err)
		}
		cfg.Delete = true
	}
}

// TestNewDirectories: directories that clients have made or renamed since the snapshot of now stay with their files,
// also if one of them has the name of an old directory.
func TestNewDirectories(t *testing.T) {
	w := newWorld(t)
	w.mkdir("old")
	w.write("old/file", "old")
	past := w.past()
	w.remove("old")
	for _, name := range []string{"useless", "moved", "other"} {
		w.mkdir(name)
		w.write(name+"/file in "+name, "new")
	}
	cfg := w.from(past)
	cfg.Delete, cfg.Until = true, w.now()
	w.mkdir("empty")
	for from, to := range map[string]string{"moved": "renamed", "other": "old"} {
		_, err := w.Rename(t.Context(), w.caller(), w.at(from), w.at(to))
		w.must(err)
	}
	if _, err := Run(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	all := dump(t, w)
	for _, name := range []string{"empty", "renamed/file in moved", "old/file in other", "old/file"} {
		if all[name] == "" {
			t.Error(name, "is gone")
		}
	}
	if all["useless"] != "" {
		t.Error("a directory stays that the snapshot of now has")
	}
}

// TestWrittenByOtherName: the restore replaces one name of a file, and then a client writes to the file by its other
// name. That one stays.
func TestWrittenByOtherName(t *testing.T) {
	w := newWorld(t)
	w.write("a", "old")
	w.link("a", "b")
	past := w.past()
	w.write("a", "new")
	cfg := w.from(past)
	cfg.Until = w.now()
	written := ""
	cfg.Live = &busy{Files: w, before: "Link", client: func() {
		for name, text := range dump(t, w) {
			if strings.Contains(text, `"new"`) {
				written = name
			}
		}
		w.write(written, "newest")
	}}
	r, err := Run(t.Context(), cfg)
	if text := dump(t, w)[written]; err != nil || r.Newer.Count != 1 || !strings.Contains(text, `"newest"`) {
		t.Errorf("%q is %s: %+v %v", written, text, r, err)
	}
}

// TestRemovedMeanwhile: if a client removes a directory while its files are being restored, the others still come back.
func TestRemovedMeanwhile(t *testing.T) {
	w := newWorld(t)
	w.mkdir("dir")
	w.write("dir/file", "old in dir")
	w.write("other", "old")
	past := w.past()
	w.write("dir/file", "new in dir")
	w.write("other", "new")
	cfg := w.from(past)
	cfg.Live = &busy{Files: w, before: "Write", data: "old in dir", client: func() { w.remove("dir") }}
	r, err := Run(t.Context(), cfg)
	if text := dump(t, w)["other"]; err != nil || r.Newer.Count == 0 || !strings.Contains(text, `"old"`) {
		t.Errorf("%s: %+v %v", text, r, err)
	}
}

// damaged is a snapshot that has a file whose data cannot be read.
type damaged struct {
	Files
	file nfs.Ref
}

func (d damaged) Read(ctx context.Context, f nfs.Ref, off uint64, p []byte) (nfs.ReadResult, error) {
	if f == d.file {
		return nfs.ReadResult{}, nfs3.ErrIO
	}
	return d.Files.Read(ctx, f, off, p)
}

// TestDamaged: a file that cannot be read is named, and all others come back.
func TestDamaged(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"a", "b", "c"} {
		w.write(name, "old")
	}
	past := w.past()
	for _, name := range []string{"a", "b", "c"} {
		w.write(name, "new")
	}
	b, err := find(past, "b")
	w.must(err)
	cfg := w.from(past)
	cfg.Source = damaged{past, b.Ref}
	for _, to := range []string{"", "beside"} {
		if cfg.To = to; to != "" {
			cfg.Path = "b"
		}
		r, err := Run(t.Context(), cfg)
		if err != nil || r.Failed.Count != 1 {
			t.Errorf("to %q: %+v %v", to, r, err)
		}
	}
	all := dump(t, w)
	for name, want := range map[string]string{"a": "old", "b": "new", "c": "old"} {
		if !strings.Contains(all[name], `"`+want+`"`) {
			t.Errorf("%s is %s", name, all[name])
		}
	}
	if len(all) != 4 {
		t.Error("something is left:", all)
	}
}

func TestSecondAttemptDoesNotTakeTheFirstForAClient(t *testing.T) {
	for steps := 0; ; steps++ {
		w := newWorld(t)
		w.mkdir("dir")
		w.write("dir/a", "old")
		past := w.past()
		w.write("dir/a", "newer")
		w.write("dir/made since", "newer")

		cfg := w.from(past)
		cfg.LiveRef = func(nfs.Ref) nfs.Ref { return nfs.Ref{} } // as for a backup
		cfg.Live, cfg.Delete, cfg.Until = &dying{Files: w, left: steps}, true, w.now()
		_, first := Run(t.Context(), cfg)

		cfg.Live = w
		r, err := Run(t.Context(), cfg)
		if all := dump(t, w); err != nil || r.Newer.Count > 0 || len(all) != len(dump(t, past)) {
			t.Fatalf("after %d steps: expected only the old files, got %v, %+v and %v", steps, all, r, err)
		}

		if first == nil {
			return
		}
	}
}
