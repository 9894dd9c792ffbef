package restore

import (
	"maps"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// interruptedRestore lets a restore die after some steps, and opens the share again as the next leader does. It returns
// the settings for the next attempt, and whether the first one came to its end.
func interruptedRestore(t *testing.T, steps int, change func(*Config)) (_ *world, _ Config, isFinished bool) {
	w := newWorld(t)
	for _, dir := range []string{"dir", "lost", "other"} {
		w.mkdir(dir)
		w.write(dir+"/a", "old in "+dir)
		w.write(dir+"/b", "old in "+dir)
	}

	cfg := w.from(w.past())
	w.write("dir/a", "ruined")
	w.write("other/a", "ruined")
	w.remove("dir/b")
	w.remove("lost")
	change(&cfg)

	until := w.now()
	former := w.past()
	w.must(w.CommitTimes(t.Context()))
	if cfg.To == "" {
		cfg.Until = until
	}

	cfg.Live = &dying{Files: w, left: steps}
	_, err := Run(t.Context(), cfg)

	w.Close(nil)
	w.Share = open(t, w.v)

	cfg.Live, cfg.IsResumed = w, true
	if cfg.To == "" {
		cfg.Former = &Former{Files: former, RefOf: former.RefOf, IsOutdated: former.CallsSince(w.Share)}
	}

	return w, cfg, err == nil
}

func (w *world) has(name string) bool {
	_, err := find(w, name)
	return err == nil
}

func (w *world) rename(from, to string) {
	w.t.Helper()
	_, err := w.Rename(w.t.Context(), w.caller(), w.at(from), w.at(to))
	w.must(err)
}

// filesAt returns the descriptions of a path and of everything below it, without partial copies.
func (w *world) filesAt(at string) map[string]string {
	all := dump(w.t, w)
	maps.DeleteFunc(all, func(name, _ string) bool {
		return !strings.HasPrefix(name+"/", at+"/") || strings.Contains(name, temporaryPrefix)
	})

	return all
}

func TestResumedAttemptUndoesNothingThatClientsDid(t *testing.T) {
	changes := map[string]func(w *world, name string){
		"deletes": (*world).remove,
		"renames": func(w *world, name string) { w.rename(name, "moved") },
		"replaces": func(w *world, name string) {
			w.rename(name, "moved")
			w.rename("other", name)
		},
		"writes": func(w *world, name string) {
			if strings.Contains(name, "/") {
				w.write(name, "newest")
				return
			}

			w.remove(name)
			w.write(name, "newest")
		},
	}

	// Each case has the path that a client changes, and the path that is restored.
	cases := [][2]string{{"dir", ""}, {"dir", "dir/a"}, {"dir/a", "dir"}, {"dir/b", "dir/b"}, {"lost", "lost"},
		{"lost", "lost/a"}, {"lost/a", "lost"}}

	for verb, change := range changes {
		for _, c := range cases {
			t.Run(verb, func(t *testing.T) { expectChangeToStay(t, c[0], c[1], change) })
		}
	}
}

// expectChangeToStay lets a client change the path `name` after each step of a restore of the path `restored`.
func expectChangeToStay(t *testing.T, name, restored string, change func(*world, string)) {
	for steps, isFinished := 0, false; !isFinished; steps++ {
		var w *world
		var cfg Config
		w, cfg, isFinished = interruptedRestore(t, steps, func(c *Config) { c.Path, c.Delete = restored, true })
		if !w.has(name) {
			continue
		}

		change(w, name)
		want := w.filesAt(name)
		r, err := Run(t.Context(), cfg)

		isReported := err != nil || r.Newer.Count+r.MaybeDeleted.Count > 0
		if got := w.filesAt(name); !maps.Equal(got, want) || !isReported {
			t.Fatalf("%s after %d steps of restoring %q: expected %v and a report, got %v and %+v (%v)", name, steps,
				restored, want, got, r, err)
		}
	}
}

func TestResumedAttemptRestoresEverythingWhileClientsAreQuiet(t *testing.T) {
	for steps, isFinished := 0, false; !isFinished; steps++ {
		var w *world
		var cfg Config
		w, cfg, isFinished = interruptedRestore(t, steps, func(c *Config) { c.Delete = true })

		r, err := Run(t.Context(), cfg)
		got, want := dump(t, w), dump(t, cfg.Source.(nfs.Share))
		if err != nil || r.Newer.Count+r.MaybeDeleted.Count > 0 || !maps.Equal(got, want) {
			t.Fatalf("after %d steps: expected %v, got %v and %+v (%v)", steps, want, got, r, err)
		}
	}
}

func TestResumedAttemptRestoresWhatNoClientCanHaveDeleted(t *testing.T) {
	for steps, isFinished := 0, false; !isFinished; steps++ {
		var w *world
		var cfg Config
		w, cfg, isFinished = interruptedRestore(t, steps, func(c *Config) { c.Path = "dir/b" })
		w.write("unrelated", "new")

		r, err := Run(t.Context(), cfg)
		if err != nil || r.MaybeDeleted.Count > 0 || !w.has("dir/b") {
			t.Fatalf("after %d steps: expected dir/b, got %+v (%v)", steps, r, err)
		}
	}
}

func TestResumedAttemptKeepsTheModeThatAClientGaveADirectory(t *testing.T) {
	w, cfg, _ := interruptedRestore(t, 0, func(*Config) {})
	dir, err := find(w, "dir")
	w.must(err)
	_, err = w.Setattr(t.Context(), w.caller(), dir.Ref, nfs3.SetAttr{Mode: new(uint32(0o700))}, nil)
	w.must(err)

	r, err := Run(t.Context(), cfg)
	if got := dump(t, w)["dir"]; err != nil || r.Newer.Count != 1 || !strings.Contains(got, "mode 700") {
		t.Errorf("expected mode 700 and a report, got %s and %+v (%v)", got, r, err)
	}
}

func TestResumedAttemptMakesANewPathOnlyOnce(t *testing.T) {
	for steps, isFinished := 1, false; !isFinished; steps++ {
		var w *world
		var cfg Config
		w, cfg, isFinished = interruptedRestore(t, steps, func(c *Config) { c.Path, c.To = "lost/a", "new/a" })
		if isFinished {
			w.remove("new/a")
		}

		r, err := Run(t.Context(), cfg)
		if err != nil || w.has("new/a") == isFinished || (r.MaybeDeleted.Count == 1) != isFinished {
			t.Fatalf("after %d steps: expected the file unless it was deleted, got %+v (%v)", steps, r, err)
		}
	}
}
