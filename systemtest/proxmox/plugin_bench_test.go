package proxmox

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var (
	volumes       = flag.Int("volumes", 500, "BenchmarkPlugin: how many disks the storage has")
	diskSnapshots = flag.Int("snapshots", 0, "BenchmarkPlugin: how many snapshots each of these disks has")
)

// BenchmarkPlugin measures how long Proxmox waits for the calls of the plugin, in a storage with many disks. The
// processor time is that of the plugin and of all three nodes together.
//
//	go test ./systemtest/proxmox -run '^$' -bench . -benchtime 15x
func BenchmarkPlugin(b *testing.B) {
	needs(b)
	c := testsite.New(b, testsite.Options{Nodes: 3, Change: func(_ int, cfg *config.Config) {
		cfg.Volumes.OverSubscription = 1000 // the disks of 100 GiB are hardly written
	}})
	h := newHost(b, c, b.TempDir(), "iqn.1993-08.org.debian:01:pve1")
	h.add(c)
	began := time.Now()
	fill(b, c)
	snapshotAll(b, c)
	fmt.Fprintf(os.Stderr, "%d volumes were made in %.0f s\n", *volumes, time.Since(began).Seconds())

	var disk, copied string
	s := h.storage
	const size = 100 << 20 // KiB
	measure := func(name, target string, before, call func()) {
		b.Run(name+"/target="+target, func(b *testing.B) {
			defer func(t testing.TB) { h.t = t }(h.t)
			h.t = b
			var took []time.Duration
			var busy time.Duration
			for range b.N {
				before()
				began, used := time.Now(), h.processor(c)
				call()
				took, busy = append(took, time.Since(began)), busy+h.processor(c)-used
			}
			slices.Sort(took)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "median-ms")
			b.ReportMetric(float64(busy.Microseconds())/1000/float64(b.N), "processor-ms")
		})
	}
	nothing := func() {}
	measure("status", "50ms", nothing, func() { h.do("status", pms, s, map[string]any{}) })
	measure("list", "1s", nothing, func() { h.do("list_images", pms, s, nil, nil, map[string]any{}) })
	measure("allocate", "1s", nothing, func() { disk = h.do("alloc_image", pms, s, "1", "raw", nil, size) })
	h.write(disk, 1)
	number := 0
	measure("snapshot", "1s", nothing, func() {
		number++
		h.do("volume_snapshot", s, pms, disk, fmt.Sprint("s", number))
	})
	h.write(disk, 2)
	measure("clone", "1s", nothing, func() { copied = h.do("clone_image", s, pms, disk, "2", "s1") })
	h.has(copied, 1)
	measure("rollback", "1s", func() { h.write(disk, 3) },
		func() { h.do("volume_snapshot_rollback", s, pms, disk, "s1") })
	h.has(disk, 1)
	measure("free", "1s", func() { disk = h.do("alloc_image", pms, s, "3", "raw", nil, size) },
		func() { h.do("free_image", pms, s, disk, 0, "raw") })
}

// fill makes the disks that the storage has already.
func fill(b *testing.B, c *testsite.Site) {
	b.Helper()
	var all sync.WaitGroup
	for w := range 16 {
		all.Go(func() {
			for i := w; i < *volumes; i += 16 {
				v := api.NewVolume{Name: filledDisk(i), Size: 64 << 20, Replicas: 2}
				if _, err := program.CreateVolume(b.Context(), c.Cluster, v); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	if all.Wait(); b.Failed() {
		b.FailNow()
	}
}

func filledDisk(number int) string { return fmt.Sprintf("pms-vm-%d-disk-0", 1000+number) }

// snapshotAll gives the disks that fill has made their snapshots, in groups of 50 disks.
func snapshotAll(b *testing.B, c *testsite.Site) {
	var disks []string
	for i := range *volumes {
		disks = append(disks, filledDisk(i))
	}

	for round := range *diskSnapshots {
		for group := range slices.Chunk(disks, 50) {
			c.Succeeds(c.Client().CreateSnapshots(b.Context(),
				api.NewSnapshot{Volumes: group, Name: fmt.Sprint("old", round)}))
		}
	}
}

// processor returns how much processor time the plugin's process and the nodes have used.
func (h *host) processor(c *testsite.Site) (sum time.Duration) {
	h.t.Helper()
	all := []int{h.pid}
	for _, n := range c.Nodes {
		all = append(all, n.PID())
	}
	for _, pid := range all {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		if err != nil {
			h.t.Fatal(err)
		}
		for _, file := range threads {
			text, err := os.ReadFile(file)
			if err != nil {
				continue // the thread has ended
			}
			used, err := strconv.ParseInt(strings.Fields(string(text))[0], 10, 64)
			if err != nil {
				h.t.Fatal(err)
			}
			sum += time.Duration(used)
		}
	}
	return sum
}
