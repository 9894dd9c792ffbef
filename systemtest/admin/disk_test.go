package admin

import (
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// content returns the data that a test writes to its volume: random bytes, the same ones in each call.
func content(size int) []byte {
	b := make([]byte, size)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// login opens a LUN. It knows all portals and uses the one that serves the LUN.
func login(t *testing.T, c *local.Cluster, volume string) *initiator.Disk {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	d, err := open(ctx, c, volume)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func open(ctx context.Context, c *local.Cluster, volume string) (*initiator.Disk, error) {
	portals := []string{c.Virtual}
	for _, n := range c.Nodes {
		portals = append(portals, n.Config.Address.Portal)
	}
	return initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: portals, Initiator: "iqn.2026-11.test:admin",
		Target: targets.TargetName(volume), LUN: targets.DefaultLUN, Log: slog.New(slog.DiscardHandler)})
}

// compare reads the whole volume through iSCSI and compares it with want.
func compare(t *testing.T, c *local.Cluster, volume string, want []byte) {
	t.Helper()
	d := login(t, c, volume)
	defer d.Close()
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	got := make([]byte, len(want))
	if err := d.ReadAt(ctx, got, 0); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Fatal("the volume has other bytes than were written")
	}
}

// synced tells whether all volumes are served and all their replicas are in sync.
func synced(s api.Status) bool {
	for _, v := range s.Volumes {
		if !v.Served || slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.State != "in sync" }) {
			return false
		}
	}
	return s.Leader != "" && len(s.Volumes) > 0
}

func find(t *testing.T, dir, name string) string {
	t.Helper()
	found := ""
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() == name {
			found = path
		}
		return err
	})
	if err != nil || found == "" {
		t.Fatalf("no %s below %s: %v", name, dir, err)
	}
	return found
}

// garble overwrites a file with random bytes, or truncates it.
func garble(t *testing.T, path string, cut bool) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if cut {
		b = b[:len(b)/3]
	} else {
		copy(b, content(len(b)))
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestCorruptFiles corrupts files of a stopped node. The other nodes go on serving. The affected node starts all the
// same, or its output says what to do. After the disk was repaired, or the replica copied again, everything is as
// before.
func TestCorruptFiles(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := program.Cluster(t, local.Config{Binary: bin, Nodes: 3})
	victim := c.Nodes[1]
	if _, err := program.CreateVolume(t.Context(), c, api.NewVolume{Name: "v", Size: 4 << 20, Replicas: 2,
		Nodes: []string{"node1", "node2"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().Export(t.Context(), api.NewLUN{Volume: "v"}); err != nil {
		t.Fatal(err)
	}
	want := content(4 << 20)
	d := login(t, c, "v")
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	d.Close()
	state, pool := victim.Config.State, victim.Config.Pools[0]

	starts := func() {
		if err := c.Start(1); err != nil {
			t.Fatal(err)
		}
	}
	// without starts the node, which must run without the damaged pool and say why. Then it repairs the pool.
	without := func(why string, repair func()) func() {
		return func() {
			starts()
			wait(t, c, "node2 to start without its pool, and the volume to be served", func(s api.Status) bool {
				return slices.ContainsFunc(s.Warnings, func(w string) bool {
					return strings.Contains(w, "node2: ") && strings.Contains(w, why)
				}) && slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return v.Served })
			})
			if repair != nil {
				repair()
			}
		}
	}
	// refuses checks that the node does not start and says what to do. Then it repairs the damage and starts the node.
	refuses := func(repair func(), words ...string) func() {
		return func() {
			refused(t, bin, victim.File, []string{"serve"}, words...)
			repair()
			starts()
		}
	}
	saved := map[string][]byte{}
	save := func(path string) {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		saved[path] = b
	}
	restore := func(path string) func() {
		return func() {
			if err := os.WriteFile(path, saved[path], 0o600); err != nil {
				t.Error(err)
			}
		}
	}
	garbleOnlyCopy := func(path string, cut bool) func() {
		return func() {
			save(path)
			garble(t, path, cut)
			os.Remove(path + ".copy")
		}
	}
	rename := func(from, to string) func() {
		return func() {
			if err := os.Rename(from, to); err != nil {
				t.Error(err)
			}
		}
	}
	super, epochs := filepath.Join(pool, "pmsapp-pool"), filepath.Join(pool, "epochs")
	identity, list := filepath.Join(state, "identity"), filepath.Join(state, "pools")
	catalogFile := filepath.Join(state, "catalog.db")

	for _, test := range []struct {
		name   string
		damage func()
		then   func()
	}{
		{"catalog cut", func() { garble(t, catalogFile, true) }, starts},
		{"catalog garbage", func() { garble(t, catalogFile, false) }, starts},
		{"catalog gone", func() { os.Remove(catalogFile) }, starts},
		{"identity garbage", func() {
			save(identity)
			garble(t, identity, false)
		}, refuses(restore(identity), "identity", "damaged")},
		{"list of pools garbage", func() {
			save(list)
			garble(t, list, false)
		}, refuses(restore(list), list, "is corrupt", "disks of all pools are mounted")},
		{"epoch garbage", func() { garble(t, filepath.Join(state, "epoch"), false) },
			refuses(func() {
				os.Remove(filepath.Join(state, "epoch"))
			}, "epoch", "damaged", "or remove it, and what the pools say counts")},
		{"superblock and epochs garbage", func() {
			garble(t, super, false)
			garble(t, epochs, false)
		}, starts},
		{"superblock garbage, no copy", garbleOnlyCopy(super, false), without("damaged", restore(super))},
		{"superblock cut, no copy", garbleOnlyCopy(super, true), without("damaged", restore(super))},
		{"epochs garbage, no copy", garbleOnlyCopy(epochs, false), without("damaged", restore(epochs))},
		{"replica's superblock garbage", func() { garble(t, find(t, pool, "super"), false) }, starts},
		{"map garbage", func() { garble(t, find(t, pool, "map"), false) }, starts},
		{"map cut", func() { garble(t, find(t, pool, "map"), true) }, starts},
		{"data cut", func() { garble(t, find(t, pool, "data"), true) }, starts},
		{"pool's directory is gone", rename(pool, pool+".away"), without("no such file", rename(pool+".away", pool))},
		{"pool's disk is not mounted", func() { rename(pool, pool+".away")(); os.Mkdir(pool, 0o700) },
			without("is its disk mounted?", func() { os.Remove(pool); rename(pool+".away", pool)() })},
	} {
		t.Run(test.name, func(t *testing.T) {
			begun := time.Now()
			if err := c.Terminate(1, local.Timeout); err != nil {
				t.Fatal(err)
			}
			test.damage()
			test.then()
			wait(t, c, "all to be in sync again", func(s api.Status) bool {
				return synced(s) && len(program.Alerts(s)) == 0
			})
			compare(t, c, "v", want)
			t.Logf("%v", time.Since(begun).Round(10*time.Millisecond))
		})
	}
	// The data must also be right on the replica that was damaged.
	if err := c.Kill(0); err != nil {
		t.Fatal(err)
	}
	compare(t, c, "v", want)
}
