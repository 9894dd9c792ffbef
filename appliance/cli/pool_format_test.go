package cli

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// poolOn makes a pool of some cluster in a file that is used like a device. The pool has a replica if full is set.
func poolOn(t *testing.T, full bool) (device string) {
	t.Helper()
	device = filepath.Join(t.TempDir(), "device")
	store, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: ids.NewCluster(),
		Log: slog.New(slog.DiscardHandler)})
	if err = errors.Join(err, os.WriteFile(device, nil, 0o600), os.Truncate(device, 64<<20)); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	pool, err := store.AddPool(device, true)
	if err != nil {
		t.Fatal(err)
	}
	if !full {
		return device
	}
	session, err := store.Open(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	spec := peer.Spec{Volume: ids.Volume{1}, Lineage: ids.Lineage{1}, Pool: pool, Size: 1 << 20, Region: 1 << 20}
	made := make(chan error, 1)
	session.Submit(&peer.Call{Kind: peer.Create, Volume: spec.Volume, Spec: spec,
		Done: func(c *peer.Call) { made <- c.Err }})
	if err := <-made; err != nil {
		t.Fatal(err)
	}
	return device
}

// TestFormatUnknownPool: a pool of which this machine knows nothing may have the last copy of a volume, so a script
// has to say --yes. A pool without replicas has none.
func TestFormatUnknownPool(t *testing.T) {
	format := func(device string, more ...string) (status int, printed string) {
		t.Setenv("PMSAPP_CONFIG", filepath.Join(t.TempDir(), "none.toml"))
		var out strings.Builder
		status = Run(t.Context(), append([]string{"pool", "format", device, "--wipe"}, more...),
			Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		return status, out.String()
	}
	if status, printed := format(poolOn(t, false)); status != done || !strings.Contains(printed, "without a copy") {
		t.Errorf("an empty pool: status %d: %s", status, printed)
	}
	device := poolOn(t, true)
	if status, printed := format(device); status != failed || !strings.Contains(printed, "use --yes") {
		t.Errorf("a pool with a replica: status %d: %s", status, printed)
	}
	if n, err := replica.CountReplicas(device); n != 1 || err != nil {
		t.Errorf("after the refusal the pool has %d replicas, %v", n, err)
	}
	if status, printed := format(device, "--yes"); status != done {
		t.Errorf("with --yes: status %d: %s", status, printed)
	}
	if n, err := replica.CountReplicas(device); err != nil || n != 0 {
		t.Errorf("it was not formatted: %d, %v", n, err)
	}

	device = poolOn(t, true)
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("damage"), 64) // in the superblock
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	if status, printed := format(device); status != failed || !strings.Contains(printed, "use --yes") {
		t.Errorf("a damaged pool: status %d: %s", status, printed)
	}
}
