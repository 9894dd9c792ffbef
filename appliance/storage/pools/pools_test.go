package pools

import (
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// disks plays a replica.Store and its machine.
type disks struct {
	hangs map[string]chan struct{} // these disks hang while they are opened
	mute  map[string]chan struct{} // these hang at the first read
	fails map[string]error
	large map[string]int // these take so many steps of a second when they are inspected, and again when they are opened

	mu    sync.Mutex
	ids   map[string]ids.Pool
	open  []replica.PoolInfo
	tries map[string]int
}

func (d *disks) AddPoolWithProgress(path string, _ bool, progress replica.Progress) (ids.Pool, error) {
	d.load(path, progress)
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

func (d *disks) OpenPool(path string, _ ids.Pool, progress replica.Progress) error {
	_, err := d.AddPoolWithProgress(path, false, progress)
	return err
}

func (d *disks) load(path string, progress replica.Progress) {
	for range d.large[path] {
		time.Sleep(time.Second)
		progress()
	}
}

func (d *disks) locate(name string) (location, error) {
	return location{key: locationKey{inode: uint64(crc32.ChecksumIEEE([]byte(name)))}}, nil
}

func (d *disks) inspect(name string, progress replica.Progress) (replica.PathInfo, error) {
	d.load(name, progress)
	if c := d.mute[name]; c != nil {
		<-c
	}
	return replica.PathInfo{Pool: d.ids[name]}, nil
}

func (d *disks) namesOf(blockdev.Identity) []string { return nil }
func (d *disks) isUnplugged(location) bool          { return false }

// pools returns the Pools of a node that has these disks.
func (d *disks) pools(dir string) *Pools {
	p := New(dir, d, slog.New(slog.DiscardHandler))
	p.machine = d
	return p
}

func (d *disks) LimitPools(map[ids.Pool]poolspace.Below) {}

func (d *disks) SetPoolBounds(ids.Pool, *int64, *int64) error { return nil }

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
	synctest.Test(t, func(t *testing.T) {
		d := &disks{hangs: map[string]chan struct{}{"/hangs": make(chan struct{})}, ids: all, tries: map[string]int{}}
		p := d.pools(dir)
		start := time.Now()
		if err := p.OpenAll([]string{"/a"}); err != nil || time.Since(start) != openTimeout || len(d.Pools()) != 2 {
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
		work.Go(func() { looptest.Run(ctx, p.Loops(func() { came++ })) })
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

// TestPoolIsMute: a disk that does not even answer a read delays the start only for a moment, also under a new name.
func TestPoolIsMute(t *testing.T) {
	dir := t.TempDir()
	all := map[string]ids.Pool{"/a": ids.NewPool(), "/mute": ids.NewPool()}
	if b, _ := json.Marshal(all); os.WriteFile(filepath.Join(dir, "pools"), b, 0o600) != nil {
		t.Fatal("the list was not written")
	}
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan struct{})
		d := &disks{mute: map[string]chan struct{}{"/mute": answers, "/new": answers}, ids: all,
			tries: map[string]int{}}
		p, start := d.pools(dir), time.Now()
		if err := p.OpenAll([]string{"/mute", "/new", "/a"}); err != nil || time.Since(start) != probeTimeout ||
			len(p.Open()) != 1 || len(p.Unused()) != 2 {
			t.Fatal(err, time.Since(start), p.Open(), p.Unused())
		}
		close(answers)
		synctest.Wait()
		awaitAll(p.search(), openTimeout)
		if len(p.Open()) != 2 || d.tries["/new"] != 0 {
			t.Error(p.Open(), d.tries)
		}
	})
}

// TestPoolInUse: a node does not start if its first pool cannot be made. It starts whatever a known pool does.
func TestPoolInUse(t *testing.T) {
	for _, c := range []struct {
		err   error
		known bool
		ends  bool
	}{{replica.ErrInUse, true, false}, {syscall.EIO, true, false}, {replica.ErrInUse, false, true},
		{os.ErrNotExist, false, true}} {
		dir, d := t.TempDir(), &disks{fails: map[string]error{"/a": c.err}, tries: map[string]int{}}
		if c.known {
			d.ids = map[string]ids.Pool{"/a": ids.NewPool()}
			if err := os.WriteFile(filepath.Join(dir, "pools"), []byte(`{"/a":"`+d.ids["/a"].String()+`"}`),
				0o600); err != nil {
				t.Fatal(err)
			}
		}
		p := d.pools(dir)
		if err := p.OpenAll([]string{"/a"}); (err != nil) != c.ends || err != nil && !errors.Is(err, c.err) {
			t.Errorf("%+v: %v", c, err)
		}
		if m := p.Missing(); c.known && (len(m) != 1 || !errors.Is(m[0].Err, c.err)) {
			t.Errorf("%+v: it misses %+v", c, m)
		}
		p.Close()
	}
}

// TestOneNewPoolFails: a new node starts with the pools that it can make, and says which it cannot.
func TestOneNewPoolFails(t *testing.T) {
	d := &disks{fails: map[string]error{"/a": replica.ErrInUse}, ids: map[string]ids.Pool{"/b": ids.NewPool()},
		tries: map[string]int{}}
	p := d.pools(t.TempDir())
	defer p.Close()
	if err := p.OpenAll([]string{"/a", "/b"}); err != nil || len(p.Open()) != 1 || len(p.Unused()) != 1 {
		t.Error(err, p.Open(), p.Unused())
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
	p := (&disks{ids: map[string]ids.Pool{"/a": id}, tries: map[string]int{}}).pools(dir)
	if _, err := p.Add("/a"); err != nil {
		t.Fatal(err)
	}
	p.Close()
	if !HadPool(dir, id) || HadPool(dir, ids.NewPool()) || HadPool(t.TempDir(), id) {
		t.Error("the list is not read")
	}
}

func TestPoolsWriteAFormatOnlyAfterItsUpgradeIsFinished(t *testing.T) {
	const since = catalog.PoolGrowthSince

	p := (&disks{}).pools(t.TempDir())
	if p.MayWrite(since) {
		t.Error("the format is allowed before the catalog is open, want it forbidden")
	}

	for version, want := range map[int]bool{0: false, since - 1: false, since: true} {
		p.SetCatalog(func() *catalog.State { return &catalog.State{Upgraded: version} })
		if got := p.MayWrite(since); got != want {
			t.Errorf("at version %d the format is allowed: %v, want %v", version, got, want)
		}
	}
}
