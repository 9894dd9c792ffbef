package pools

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestRemove: a pool that was removed is not opened at the next start, nor when its disk answers at last. This also
// holds if the configuration names it, and if its disk hangs or fails. It is opened again after an admin has added it.
func TestRemove(t *testing.T) {
	dir := t.TempDir()
	all := map[string]ids.Pool{"/a": ids.NewPool(), "/hangs": ids.NewPool(), "/c": ids.NewPool()}
	b, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "pools"), b, 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		d := &disks{hangs: map[string]chan struct{}{"/hangs": make(chan struct{})}, ids: all, tries: map[string]int{}}
		p := d.pools(dir)
		if err := p.OpenAll([]string{"/a"}); err != nil {
			t.Fatal(err)
		}
		for path, named := range map[string]bool{"/a": true, "/hangs": false} {
			for range 2 {
				if configured, err := p.Remove(t.Context(), all[path]); err != nil || configured != named {
					t.Errorf("%s: %v %v", path, configured, err)
				}
				named = false // the node does not know it any more
			}
		}
		close(d.hangs["/hangs"])
		synctest.Wait()
		if open := p.Open(); len(open) != 1 || open[0].Path != "/c" || len(p.Missing()) != 0 {
			t.Errorf("open: %+v, missing: %+v", open, p.Missing())
		}
		p.Close()
		d = &disks{ids: all, tries: map[string]int{}}
		p = d.pools(dir)
		d.fails = map[string]error{"/a": errors.New("I/O error")}
		if err := p.OpenAll([]string{"/a"}); err != nil || len(p.Open()) != 1 || d.tries["/c"] != 1 ||
			d.tries["/a"] != 0 {
			t.Errorf("the next start: %v, %+v, %v", err, p.Open(), d.tries)
		}
		d.fails = nil
		if _, err := p.Add("/a"); err != nil {
			t.Error(err)
		}
		p.Close()
		for _, configured := range [][]string{{"/a"}, nil} { // the pool was added again
			p = (&disks{ids: all, tries: map[string]int{}}).pools(dir)
			if err := p.OpenAll(configured); err != nil || len(p.Open()) != 2 {
				t.Errorf("after it was added: %v, %+v", err, p.Open())
			}
			p.Close()
		}
	})
}
