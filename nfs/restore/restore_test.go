package restore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// TestEverything: after any changes, a restore with Delete makes the share exactly what it was: contents, owners,
// rights, times, links and names. A dry run before changes nothing. Another restore finds nothing to do.
func TestEverything(t *testing.T) {
	for seed := range uint64(8) {
		w, r := newWorld(t), rand.New(rand.NewPCG(seed, 1))
		w.mess(r, 30)
		past := w.past()
		want := dump(t, past)
		w.mess(r, 30)

		before := dump(t, w)
		cfg := w.from(past)
		cfg.Delete, cfg.DryRun, cfg.Until = true, true, nfs3.TimeOf(time.Now())
		plan, err := Run(t.Context(), cfg)
		if d := cmp.Diff(before, dump(t, w)); d != "" || err != nil {
			t.Fatalf("seed %d: a dry run changes something: %v %s", seed, err, d)
		}
		cfg.DryRun = false
		done, err := Run(t.Context(), cfg)
		if err != nil {
			t.Fatal(seed, err)
		}
		if d := cmp.Diff(want, dump(t, w)); d != "" {
			t.Fatalf("seed %d: %s", seed, d)
		}
		if plan.Files != done.Files || plan.Bytes != done.Bytes || plan.Deleted != done.Deleted {
			t.Errorf("seed %d: the dry run foretold %+v, but it was %+v", seed, plan, done)
		}
		if again, err := Run(t.Context(), cfg); err != nil || again.Files+again.Deleted+again.Set != 0 {
			t.Errorf("seed %d: a second restore does something: %+v %v", seed, again, err)
		}
	}
}

// TestDies: wherever the leader dies, each file has its content of before or the restored one. The next attempt
// restores the rest, and leaves no temporary file.
func TestDies(t *testing.T) {
	for steps := 0; ; steps++ {
		w := newWorld(t)
		w.mkdir("dir")
		w.write("dir/a", "old a")
		w.write("dir/b", "old b")
		w.link("dir/b", "c")
		w.symlink("s", "old target")
		past := w.past()
		w.write("dir/a", "new a, which is longer")
		w.remove("dir/b")
		w.write("dir/b", "new b")
		w.remove("s")
		before, want := dump(t, w), dump(t, past)

		cfg := w.from(past)
		cfg.Live, cfg.Delete = &dying{Files: w, left: steps}, true
		_, err := Run(t.Context(), cfg)
		content := func(text string) string {
			_, text, _ = strings.Cut(text, "names, ")
			text, _, _ = strings.Cut(text, " as ")
			return text
		}
		for name, text := range dump(t, w) {
			if got := content(text); strings.HasPrefix(path.Base(name), ".pmsapp-") || got == content(before[name]) ||
				got == content(want[name]) {
				continue
			}
			t.Fatalf("after %d steps, %s is %s", steps, name, text)
		}
		if err == nil {
			if steps < 8 {
				t.Fatal("it took only", steps, "steps")
			}
			return
		}
		if !errors.Is(err, errDied) {
			t.Fatal(err)
		}
		cfg.Live = w
		if _, err := Run(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(want, dump(t, w)); d != "" {
			t.Fatalf("after %d steps and another attempt: %s", steps, d)
		}
	}
}

// TestOnePath: a file comes back to its old place, although its directory is gone, and everything else stays as it is.
// It can also come to another place, where nothing may be.
func TestOnePath(t *testing.T) {
	w := newWorld(t)
	for _, dir := range []string{"a", "a/b", "a/b/c"} {
		w.mkdir(dir)
	}
	w.write("a/b/c/file", "old")
	w.write("a/b/other", "old")
	w.write("a/kept", "old")
	past := w.past()
	w.remove("a/b")
	w.write("a/kept", "new")
	w.write("a/newer", "new")

	restores := func(cfg Config) (Report, error) {
		cfg.Source, cfg.Live, cfg.LiveRef = past, w, past.LiveRef
		return Run(t.Context(), cfg)
	}
	if r, err := restores(Config{Path: "a/b/c/file"}); err != nil || r.Files != 3 ||
		r.Directories.Made != 2 {
		t.Fatal(r, err)
	}
	all, was := dump(t, w), dump(t, past)
	if all["a/b/c/file"] != was["a/b/c/file"] || all["a/b/other"] != "" || !strings.Contains(all["a/kept"], "new") {
		t.Fatal(all)
	}
	if !strings.HasPrefix(all["a/b/c"], "type 2 mode 750 of 7:0") {
		t.Error("the directory has other rights:", all["a/b/c"])
	}
	if r, err := restores(Config{Path: "a", To: "there/again"}); err != nil || r.Files != 7 {
		t.Fatal(r, err)
	}
	all = dump(t, w)
	for name, text := range was {
		if rest, below := strings.CutPrefix(name, "a/"); below &&
			all["there/again/"+rest] != strings.Replace(text, " as a/", " as there/again/", 1) {
			t.Errorf("%s is %s", name, all["there/again/"+rest])
		}
	}
	if !strings.Contains(all["a/kept"], "new") {
		t.Error("the present files have changed")
	}
	if _, err := restores(Config{Path: "a/kept", To: "a/newer"}); !errors.Is(err, ErrExists) {
		t.Error(err)
	}
	for _, name := range []string{"b", "a/b/c/file/d", "a/newer"} {
		if _, err := restores(Config{Path: name}); !errors.Is(err, ErrNoFile) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := restores(Config{Path: "a/b/other", To: "a/kept/x"}); !hasStatus(err, nfs3.ErrNotDir) {
		t.Error(err)
	}
}

// TestStays: what clients have locked or changed since the snapshot of now stays, and the report names it. A dry run
// names everything that stands in the way.
func TestStays(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"locked", "changed", "free", "directory"} {
		w.write(name, "old")
	}
	past := w.past()
	w.remove("directory")
	w.mkdir("directory")
	w.write("directory/in it", "new")
	w.write("locked", "new")
	w.write("free", "new")
	locked, err := find(w, "locked")
	w.must(err)
	free, err := find(w, "free")
	w.must(err)
	w.write("changed", "newest")
	w.write("made since", "newest")

	cfg := w.from(past)
	cfg.DryRun, cfg.Until = true, free.Attr.Ctime
	cfg.IsLocked = func(f nfs.Ref) bool { return f == locked.Ref }
	names := func(n Names) string { return strings.Join(n.First, " ") }
	for range 2 {
		r, err := Run(t.Context(), cfg)
		if err != nil || names(r.Locked) != "/locked" || names(r.InTheWay) != "/directory" ||
			names(r.Newer) != "/changed" {
			t.Errorf("%+v %v", r, err)
		}
		cfg.DryRun = false
	}
	all := dump(t, w)
	for name, want := range map[string]string{"locked": "new", "changed": "newest", "free": "old",
		"directory/in it": "new", "made since": "newest"} {
		if !strings.Contains(all[name], `"`+want+`"`) {
			t.Errorf("%s is %s", name, all[name])
		}
	}
	cfg.Delete = true
	if r, err := Run(t.Context(), cfg); err != nil || r.Newer.Count != 2 {
		t.Errorf("%+v %v", r, err)
	}
	if all = dump(t, w); all["directory"] != dump(t, past)["directory"] || all["made since"] == "" {
		t.Error(all)
	}
}

// TestHoles: the copy of a thin file is thin, and has its length.
func TestHoles(t *testing.T) {
	w := newWorld(t)
	w.write("thin", "begin")
	f, err := find(w, "thin")
	w.must(err)
	_, err = w.Write(t.Context(), f.Ref, 5<<20, []byte("middle"), nfs3.FileSync)
	w.must(err)
	long := uint64(9<<20 + 5)
	_, err = w.Setattr(t.Context(), w.caller(), f.Ref, nfs3.SetAttr{Size: &long}, nil)
	w.must(err)
	past := w.past()
	w.remove("thin")
	var copied int64
	cfg := w.from(past)
	cfg.Copied = func(n int64) { copied += n }
	r, err := Run(t.Context(), cfg)
	if err != nil || copied != 2*filetree.Block || r.Needs != copied {
		t.Fatalf("%+v, %d bytes were copied: %v", r, copied, err)
	}
	got, err := find(w, "thin")
	if err != nil || got.Attr.Filesize != long || got.Attr.Used != uint64(copied) {
		t.Fatalf("%+v %v", got.Attr, err)
	}
	if dump(t, past)["thin"] != dump(t, w)["thin"] {
		t.Fatal("the content differs")
	}
}

// TestDataInHole: a file with the old size and mtime is restored if it has data where the old one has a hole.
func TestDataInHole(t *testing.T) {
	w := newWorld(t)
	w.write("thin", "begin")
	f, err := find(w, "thin")
	w.must(err)
	_, err = w.Setattr(t.Context(), w.caller(), f.Ref, nfs3.SetAttr{Size: new(uint64(9 << 20))}, nil)
	w.must(err)
	past := w.past()
	old, err := find(past, "thin")
	w.must(err)
	_, err = w.Write(t.Context(), f.Ref, 5<<20, []byte("middle"), nfs3.FileSync)
	w.must(err)
	_, err = w.Setattr(t.Context(), w.caller(), f.Ref, withTimes(old.Attr), nil)
	w.must(err)
	r, err := Run(t.Context(), w.from(past))
	if err != nil || r.Files != 1 || dump(t, past)["thin"] != dump(t, w)["thin"] {
		t.Fatalf("%+v: %v", r, err)
	}
}

func TestClean(t *testing.T) {
	for text, want := range map[string]string{"": "", "/": "", "/a/b/": "a/b", "a//b": "a/b", "./a": "a"} {
		if got, err := Clean(text); got != want || err != nil {
			t.Errorf("%q: %q %v", text, got, err)
		}
	}
	for _, bad := range []string{"..", "a/../b", "a\x00b", strings.Repeat("a", nfs3.MaxName+1)} {
		if got, err := Clean(bad); err == nil {
			t.Errorf("%q is taken as %q", bad, got)
		}
	}
}

// farPast needs time for each read.
type farPast struct{ Source }

func (p farPast) Read(ctx context.Context, f nfs.Ref, off uint64, b []byte) (nfs.ReadResult, error) {
	time.Sleep(100 * time.Millisecond)
	return p.Source.Read(ctx, f, off, b)
}

// TestManyDirectories: the files of different directories come from a far server at the same time.
func TestManyDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for i := range 48 {
			w.mkdir(fmt.Sprint("d", i))
			w.write(fmt.Sprint("d", i, "/letter"), "text")
		}
		cfg, began := w.from(w.past()), time.Now()
		cfg.Source, cfg.To = farPast{cfg.Source}, "copy"
		if done, err := Run(t.Context(), cfg); err != nil || done.Files != 97 || time.Since(began) > time.Second {
			t.Errorf("%+v after %v: %v", done, time.Since(began), err)
		}
	})
}
