package pools

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/vtime"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// disks plays a replica.Store. Some of its pools hang while they are opened.
type disks struct {
	hangs map[string]chan struct{}
	fails map[string]error

	mu    sync.Mutex
	ids   map[string]ids.Pool
	open  []replica.PoolInfo
	tries map[string]int
}

func (d *disks) AddPool(path string, _ bool) (ids.Pool, error) {
	d.mu.Lock()
	d.tries[path]++
	d.mu.Unlock()
	if c := d.hangs[path]; c != nil {
		<-c
	}
	if err := d.fails[path]; err != nil {
		return ids.Pool{}, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = append(d.open, replica.PoolInfo{Path: path, ID: d.ids[path]})
	return d.ids[path], nil
}

func (d *disks) RemovePool(_ context.Context, id ids.Pool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = slices.DeleteFunc(d.open, func(p replica.PoolInfo) bool { return p.ID == id })
	return nil
}

func (d *disks) Pools() []replica.PoolInfo {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.open
}

// TestPoolHangsAtStart: a known pool whose disk hangs delays neither the node nor the other pools. It is opened only
// once, and used when its disk answers.
func TestPoolHangsAtStart(t *testing.T) {
	dir := t.TempDir()
	all := map[string]ids.Pool{"/a": ids.NewPool(), "/hangs": ids.NewPool(), "/c": ids.NewPool()}
	b, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "pools"), b, 0o600); err != nil {
		t.Fatal(err)
	}
	vtime.Test(t, func(t *testing.T) {
		d := &disks{hangs: map[string]chan struct{}{"/hangs": make(chan struct{})}, ids: all, tries: map[string]int{}}
		p := New(dir, d, slog.New(slog.DiscardHandler))
		start := time.Now()
		if err := p.OpenAll([]string{"/a"}); err != nil || time.Since(start) != poolWait || len(d.Pools()) != 2 {
			t.Fatal(err, time.Since(start), d.Pools())
		}
		if m := p.Missing(); len(m) != 1 || m[0].Path != "/hangs" || !errors.Is(m[0].Err, errOpening) {
			t.Fatalf("%+v", m)
		}
		if _, err := p.Add("/hangs"); !errors.Is(err, errOpening) {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		came := 0
		var work sync.WaitGroup
		work.Go(func() { p.Retry(ctx, func() { came++ }) })
		time.Sleep(time.Minute)
		synctest.Wait()
		if d.tries["/hangs"] != 1 || came != 0 {
			t.Fatal(d.tries, came)
		}
		close(d.hangs["/hangs"])
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if len(p.Missing()) != 0 || len(d.Pools()) != 3 || came != 1 {
			t.Fatal(p.Missing(), d.Pools(), came)
		}
		cancel()
		work.Wait()
		p.Close()
	})
}

// TestPoolInUse: the node does not start if another process uses one of its pools, or if a new pool cannot be made. It
// starts if a known pool is absent.
func TestPoolInUse(t *testing.T) {
	for _, c := range []struct {
		err   error
		known bool
		ends  bool
	}{{replica.ErrInUse, true, true}, {os.ErrNotExist, true, false}, {os.ErrNotExist, false, true}} {
		dir, d := t.TempDir(), &disks{fails: map[string]error{"/a": c.err}, tries: map[string]int{}}
		if c.known {
			if err := os.WriteFile(filepath.Join(dir, "pools"), []byte(`{"/a":"`+ids.NewPool().String()+`"}`),
				0o600); err != nil {
				t.Fatal(err)
			}
		}
		p := New(dir, d, slog.New(slog.DiscardHandler))
		if err := p.OpenAll([]string{"/a"}); (err != nil) != c.ends || err != nil && !errors.Is(err, c.err) {
			t.Errorf("%+v: %v", c, err)
		}
		p.Close()
	}
}

// TestPoolInsidePool: the admin is warned of a pool in the directory of another one, whose free space is the same.
func TestPoolInsidePool(t *testing.T) {
	d := &disks{open: []replica.PoolInfo{{Path: "/srv/a"}, {Path: "/srv/a/x", Warning: "more"}, {Path: "/srv/ab"}}}
	for _, p := range New(t.TempDir(), d, slog.New(slog.DiscardHandler)).Open() {
		warned := strings.HasPrefix(p.Warning, "it is inside the pool /srv/a,") &&
			strings.HasSuffix(p.Warning, "; more")
		if warned != (p.Path == "/srv/a/x") || !warned && p.Warning != "" {
			t.Errorf("%s: %q", p.Path, p.Warning)
		}
	}
}

// TestHad: the list of a node's pools can be read while the node does not run.
func TestHad(t *testing.T) {
	dir, id := t.TempDir(), ids.NewPool()
	p := New(dir, &disks{ids: map[string]ids.Pool{"/a": id}, tries: map[string]int{}}, slog.New(slog.DiscardHandler))
	if _, err := p.Add("/a"); err != nil {
		t.Fatal(err)
	}
	p.Close()
	if !Had(dir, id) || Had(dir, ids.NewPool()) || Had(t.TempDir(), id) {
		t.Error("the list is not read")
	}
}
