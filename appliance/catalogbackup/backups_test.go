package catalogbackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

func newTestManager(dir string, change func(*Config)) *Manager {
	c := Config{Dir: dir, Owner: "c1-node1", Log: slog.New(slog.DiscardHandler), Leads: func() bool { return true },
		Catalog: catalogFunc(func(context.Context) ([]byte, error) { return []byte("catalog"), nil }),
		Copies:  copiesAt("", ""),
		Save:    func(file string, b []byte) error { return os.WriteFile(file, b, 0o600) }}
	if change != nil {
		change(&c)
	}
	return New(c)
}

func copiesAt(dir, url string) func() catalog.BackupCopies {
	return func() catalog.BackupCopies { return catalog.BackupCopies{Directory: dir, URL: catalog.Secret(url)} }
}

// TestDaily: there is one backup a day, the newest seven are kept, and a restarted node counts the existing ones.
func TestDaily(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups")
	synctest.Test(t, func(t *testing.T) {
		for range 2 { // starts the node's process twice
			ctx, cancel := context.WithCancel(t.Context())
			k := newTestManager(dir, nil)
			done := make(chan struct{})
			go func() { looptest.Run(ctx, k.Loops()); close(done) }()
			time.Sleep(10*24*time.Hour + time.Hour)
			at, err := k.Newest()
			if all := listBackups(dir, ""); len(all) != backupsKept || err != nil || time.Since(at) > backupInterval {
				t.Error(all, at, err)
			}
			cancel()
			<-done
		}
		if at := newestBackupTime(dir); time.Since(at) > backupInterval+checkInterval {
			t.Error("the newest is of", at)
		}
	})
}

// TestWrongClock: a backup whose time is years ahead does not prevent the next one.
func TestWrongClock(t *testing.T) {
	now := time.Unix(1.8e9, 0)
	for last, want := range map[time.Time]bool{{}: true, now.Add(-time.Hour): false, now.Add(-backupInterval): true,
		now.Add(time.Minute): false, now.AddDate(5, 0, 0): true} {
		if isDue(now, last) != want {
			t.Errorf("%v at %v", last, now)
		}
	}
}

// TestOneFails: while one destination accepts no backups, the others keep those of a week, and get no additional ones.
func TestOneFails(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		k := newTestManager(dir, func(c *Config) { c.Copies = copiesAt(filepath.Join(dir, "not-mounted"), "") })
		done := make(chan struct{})
		go func() { looptest.Run(ctx, k.Loops()); close(done) }()
		time.Sleep(6*24*time.Hour + time.Hour)
		if all := listBackups(dir, ""); len(all) != backupsKept {
			t.Error("after 6 days there are", all)
		}
		if at, err := k.Newest(); err == nil || time.Since(at) > backupInterval {
			t.Error(at, err)
		}
		cancel()
		<-done
	})
}

// TestNoLeader: a node starts some seconds before a leader is elected, which is no fault. If none is ever elected,
// that is reported.
func TestNoLeader(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var leads atomic.Bool
		time.AfterFunc(10*time.Second, func() { leads.Store(true) })
		k := newTestManager(dir, func(c *Config) {
			c.Catalog = catalogFunc(func(context.Context) ([]byte, error) {
				if !leads.Load() {
					return nil, errors.New("no node leads")
				}
				return []byte("catalog"), nil
			})
		})
		done := make(chan struct{})
		go func() { looptest.Run(ctx, k.Loops()); close(done) }()
		time.Sleep(5 * time.Second)
		if at, err := k.Newest(); err != nil || !at.IsZero() {
			t.Error("before there is one:", at, err)
		}
		time.Sleep(10 * time.Second)
		if at, err := k.Newest(); err != nil || time.Since(at) > time.Minute {
			t.Error("when there is one:", at, err)
		}
		leads.Store(false)
		time.Sleep(25 * time.Hour)
		if _, err := k.Newest(); err == nil {
			t.Error("there is none for an hour, and nothing is told")
		}
		cancel()
		<-done
	})
}

// TestHangs: if a directory on another machine hangs, the node's own backups and its shutdown are not delayed. The
// directory is used again when it answers.
func TestHangs(t *testing.T) {
	dir, also := filepath.Join(t.TempDir(), "backups"), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var answers atomic.Value // a chan struct{} that is closed when the directory answers
		answers.Store(make(chan struct{}))
		k := newTestManager(dir, func(c *Config) {
			c.Copies = copiesAt(also, "")
			c.Save = func(file string, b []byte) error {
				if filepath.Dir(file) == also {
					<-answers.Load().(chan struct{})
				}
				return os.WriteFile(file, b, 0o600)
			}
		})
		done := make(chan struct{})
		go func() { looptest.Run(ctx, k.Loops()); close(done) }()
		time.Sleep(3*24*time.Hour + time.Hour)
		if _, err := k.Newest(); err == nil || len(listBackups(dir, "")) != 4 {
			t.Error("while it hangs:", err, listBackups(dir, ""))
		}
		close(answers.Load().(chan struct{}))
		time.Sleep(time.Hour)
		if _, err := k.Newest(); err != nil || len(listBackups(also, "c1-node1")) == 0 {
			t.Error("it answers again:", err, listBackups(also, "c1-node1"))
		}
		answers.Store(make(chan struct{}))
		time.Sleep(24*time.Hour + time.Minute)
		cancel()
		<-done
		close(answers.Load().(chan struct{}))
	})
}

// TestFuture: backups whose time is years ahead because of a wrong clock are deleted first, and the new one never is.
func TestFuture(t *testing.T) {
	dir := t.TempDir()
	k := newTestManager(dir, nil)
	now := time.Unix(1.8e9, 0)
	for i := range 2 * backupsKept {
		at := now.AddDate(0, 0, i)
		if i < backupsKept {
			at = at.AddDate(20, 0, 0)
		}
		k.destinations[0].last = time.Time{}
		k.backUpIfDue(t.Context(), at)
		if got := newestBackupTime(dir); i < backupsKept && !got.Equal(at) || len(listBackups(dir, "")) != min(i+1,
			backupsKept) {
			t.Fatal(i, got, listBackups(dir, ""))
		}
	}
	if got := newestBackupTime(dir); !got.Equal(now.AddDate(0, 0, 2*backupsKept-1)) {
		t.Error("the newest is of", got, "of", listBackups(dir, ""))
	}
}

// TestLarge: large backups must leave enough space for the catalog.
func TestLarge(t *testing.T) {
	dir, free := t.TempDir(), int64(1<<40)
	k := newTestManager(dir, func(c *Config) {
		c.Disk = func() (int64, int64) {
			return 30 * int64(len("catalog")),
				free
		}
	})
	for i := range 5 {
		k.backUpIfDue(t.Context(), time.Unix(1.8e9, 0).AddDate(0, 0, i))
	}
	if all := listBackups(dir, ""); len(all) != 3 {
		t.Error("more than a tenth of the disk is taken by", all)
	}
	free = int64(len("catalog"))
	k.backUpIfDue(t.Context(), time.Unix(1.9e9, 0))
	if at, err := k.Newest(); err == nil || at.After(time.Unix(1.89e9, 0)) || len(listBackups(dir, "")) != 3 {
		t.Error("the disk is nearly full:", at, err, listBackups(dir, ""))
	}
}

// TestCopies: if one destination fails, the others still get the backup, and the failure is reported.
func TestCopies(t *testing.T) {
	var got []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		user, _, _ := r.BasicAuth()
		got = append(got, r.Method+" "+r.URL.Path[:13]+" "+user+" "+string(b))
		if strings.Contains(r.URL.Path, "/full/") {
			http.Error(w, "no room", http.StatusInsufficientStorage)
		}
	}))
	defer s.Close()
	dir := t.TempDir()
	to := func(path string) func(*Config) {
		return func(c *Config) {
			u, err := url.Parse(strings.Replace(s.URL, "://", "://admin:hunter22@", 1) + path)
			if err != nil {
				t.Fatal(err)
			}
			c.Copies = copiesAt(filepath.Join(dir, "not-mounted"), u.String())
		}
	}
	err := newTestManager(dir, to("/dir/")).makeBackup(t.Context(), time.Unix(1e9, 0))
	if err == nil || !strings.Contains(err.Error(), "not-mounted") || len(listBackups(dir, "")) != 1 ||
		len(got) != 1 || got[0] != "PUT /dir/catalog- admin catalog" {
		t.Error(err, listBackups(dir, ""), got)
	}
	if err = newTestManager(dir, to("/full/")).makeBackup(t.Context(), time.Unix(2e9, 0)); err == nil ||
		!strings.Contains(err.Error(), "no room") || strings.Contains(err.Error(), "hunter22") ||
		strings.Contains(err.Error(), "admin") {
		t.Error(err)
	}
	follower := func(c *Config) { c.Leads, c.Copies = func() bool { return false }, copiesAt("", s.URL+"/dir/") }
	if err = newTestManager(dir, follower).makeBackup(t.Context(), time.Unix(3e9, 0)); err != nil || len(got) != 2 {
		t.Error("a node that does not lead sent one too:", err, got)
	}
}

// TestRedirected: a server that redirects the request has not stored the backup, whatever the other address answers.
func TestRedirected(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/login" {
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	}))
	defer s.Close()
	err := upload(t.Context(), private.URL(s.URL+"/dir/"), "", "x", []byte("catalog"))
	if err == nil || !strings.Contains(err.Error(), "302") {
		t.Error(err)
	}
}

func TestFailedUploadShowsNoSecretOfTheAddress(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusInsufficientStorage)
		fmt.Fprintf(w, "no room in %s for %s", strings.ToUpper(r.URL.Path), r.Header.Get("Authorization"))
	}))
	dir := private.URL(strings.Replace(s.URL, "//", "//anna:hunter22@", 1) + "/dav/Kx7secret/")

	refused := upload(t.Context(), dir, "", "x", nil)
	s.Close()
	unsent := upload(t.Context(), dir, "", "x", nil)

	for got, want := range map[error]string{
		refused: s.URL + "/... did not accept the backup: 507 Insufficient Storage: no room in .../X for Basic ...",
		unsent:  "the backup was not sent to " + s.URL + "/...: connection refused",
	} {
		if fmt.Sprint(got) != want {
			t.Errorf("expected %q, got %q", want, got)
		}
	}
}

// TestSharedDirectory: several nodes and clusters use one directory. Each keeps its newest backups there, and deletes
// no other file.
func TestSharedDirectory(t *testing.T) {
	also := t.TempDir()
	others := []string{"catalog-20010101-000000.backup", "catalog-before-the-move.backup", "notes.txt",
		"catalog-20010101-000000-c1-node1-kept.backup", "catalog-20010101-000000-old-c1-node1.backup"}
	for _, name := range others {
		if err := os.WriteFile(filepath.Join(also, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	owners := []string{"c1-node1", "c1-node11", "c2-node1"}
	for _, owner := range owners {
		k := newTestManager(t.TempDir(), func(c *Config) { c.Copies, c.Owner = copiesAt(also, ""), owner })
		for day := range 2 * backupsKept {
			k.backUpIfDue(t.Context(), time.Unix(1.8e9, 0).AddDate(0, 0, day))
		}
	}
	for _, owner := range owners {
		if all := listBackups(also, owner); len(all) != backupsKept {
			t.Errorf("%s has %v", owner, all)
		}
	}
	if all, err := os.ReadDir(also); err != nil || len(all) != len(others)+backupsKept*len(owners) {
		t.Errorf("the directory has %v: %v", all, err)
	}
}

// catalogFunc implements Catalog by a function.
type catalogFunc func(context.Context) ([]byte, error)

func (f catalogFunc) BackupCatalog(ctx context.Context) ([]byte, error) { return f(ctx) }
