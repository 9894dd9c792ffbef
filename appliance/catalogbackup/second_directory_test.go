package catalogbackup

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestInside: the second directory is found in a pool for as long as a link leads there.
func TestInside(t *testing.T) {
	pool, also := t.TempDir(), t.TempDir()+"/link"
	dir := t.TempDir()
	targets := map[string]string{pool: pool, t.TempDir(): ""}
	synctest.Test(t, func(t *testing.T) {
		k := newTestManager(dir, func(c *Config) {
			c.Copies, c.NodeDirs = copiesAt(also, ""), func() []string {
				return []string{dir,
					pool}
			}
		})
		for target, want := range targets {
			err := errors.Join(os.RemoveAll(also), os.Symlink(target, also), k.Renew(t.Context(), time.Time{}))
			if err != nil {
				t.Fatal(err)
			}
			if time.Sleep(time.Second); k.SecondDirInside() != want {
				t.Errorf("%s is in %q", target, k.SecondDirInside())
			}
		}
	})
}
