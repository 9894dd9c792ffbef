package replica

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/vfs/vfstest"
)

// TestDeviceGrows: an open pool grows with its device as soon as it may, and is opened again with its new size.
func TestDeviceGrows(t *testing.T) {
	t.Parallel()
	vfstest.Images(t, 16<<20, func(t *testing.T, path string) {
		t.Parallel()
		var asked, mayFormat atomic.Bool
		state := t.TempDir()
		n, err := OpenStore(Config{Dir: state, Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
			MayWrite: func(version int) bool {
				if version != catalog.Floor {
					return false
				}

				defer asked.Store(true)
				return mayFormat.Load()
			}})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		id, err := n.AddPool(path, true)
		if err != nil {
			t.Fatal(err)
		}
		err = resizeDevice(path, 2<<30)
		if err != nil || !await.Within(t.Context(), time.Minute, asked.Load) || n.Pools()[0].Size > 16<<20 {
			t.Fatalf("before it may grow: %+v, %v", n.Pools(), err)
		}
		mayFormat.Store(true)
		if !await.Within(t.Context(), time.Minute, func() bool { return n.Pools()[0].Free > 2000<<20 }) {
			t.Fatalf("it has not grown: %+v", n.Pools())
		}
		size := n.Pools()[0].Size
		n.Close()
		again, same, err := openOn(t, state, path, false)
		if err != nil {
			t.Fatal(err)
		}
		defer again.Close()
		if same != id || again.Pools()[0].Size != size {
			t.Errorf("after a restart: %+v", again.Pools())
		}
	})
}

// TestDeviceShrinks: a pool has failed when its device has lost its end, although writes to the rest succeed.
func TestDeviceShrinks(t *testing.T) {
	t.Parallel()
	vfstest.Images(t, 64<<20, func(t *testing.T, path string) {
		t.Parallel()
		n, err := OpenStore(Config{Dir: t.TempDir(), Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
			MayWrite: allowOnly(catalog.Floor)})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		if _, err := n.AddPool(path, true); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(n.Pools()[0].Err, resizeDevice(path, 56<<20)); err != nil {
			t.Fatal(err)
		}
		if !await.Within(t.Context(), time.Minute, func() bool { return errors.Is(n.Pools()[0].Err, errShrunk) }) {
			t.Errorf("it has not failed: %+v", n.Pools())
		}
	})
}

// resizeDevice changes the size of an image, or of a loop device.
func resizeDevice(path string, size int64) (err error) {
	image, isLoop := path, strings.HasPrefix(path, "/dev/")
	if isLoop {
		b, _ := os.ReadFile("/sys/block" + strings.TrimPrefix(path, "/dev") + "/loop/backing_file")
		image = strings.TrimSpace(string(b))
	}
	if err = os.Truncate(image, size); err == nil && isLoop {
		err = exec.Command("losetup", "--set-capacity", path).Run()
	}
	return err
}
