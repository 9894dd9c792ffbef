package pools

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestCorruptPlaces: without its hints a node opens the pools that it knows, makes no new one, and writes them again.
func TestCorruptPlaces(t *testing.T) {
	dir, id := t.TempDir(), ids.NewPool()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, listFile), []byte(`{"/a":"`+id.String()+`"}`), 0o600),
		os.WriteFile(filepath.Join(dir, placesFile), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		d := &disks{ids: map[string]ids.Pool{"/a": id}, tries: map[string]int{}}
		p := d.pools(dir)
		defer p.Close()
		if err := p.OpenAll([]string{"/a", "/blank"}); err != nil || len(d.Pools()) != 1 || d.tries["/blank"] != 0 {
			t.Errorf("%v, %v, %v", err, d.Pools(), d.tries)
		}
	})
	if l, err := readList(dir); err != nil || l.placesErr != nil || !slices.Contains(l.UsedPaths, "/blank") {
		t.Errorf("%+v, %v", l, err)
	}
}
