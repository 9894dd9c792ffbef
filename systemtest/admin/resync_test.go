package admin

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestResync: a replica misses some writes. Its resync is paused, limited and resumed, and the leadership changes in
// the meantime. Only what the replica has missed is copied, and an event says how much that was.
func TestResync(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, c.Nodes[0].File, args...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	shows := func(out string, words ...string) {
		t.Helper()
		for _, w := range words {
			if !strings.Contains(out, w) {
				t.Errorf("%q is not in:\n%s", w, out)
			}
		}
	}
	create(c, "v", "--size", "64M", "--nodes", "node1,node2")
	ok("lun", "export", "v", "--everybody", "--yes")
	want := content(64 << 20)
	d := login(c, "v")
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	shows(ok("resync"), "as fast as they can be", "30ms", "8 MiB/s")
	refused(t, bin, c.Nodes[0].File, []string{"resync", "limit", "2000000"}, "has to be from 0 to")

	ok("hand-over", "node3") // this clears the write-intent bits of the writes before
	c.Must(c.Kill(1))
	node2 := func(s api.Status) (r api.Replica) {
		for _, r = range s.Volumes[0].Replicas {
			if r.Node == "node2" {
				break
			}
		}
		return r
	}
	away := func(s api.Status) bool {
		return s.Leader != "" && len(s.Volumes) == 1 && s.Volumes[0].Served && !synced(s)
	}
	c.AwaitStatus("node2's replica to leave the set", away)
	const region = 1 << 20
	for _, off := range []int{3 * region, 17*region + 4096, 40 * region} {
		b := want[off : off+8192]
		for i := range b {
			b[i] ^= 0xff
		}
		if err := d.WriteAt(t.Context(), b, int64(off)); err != nil {
			t.Fatal(err)
		}
	}
	d.Close()
	shows(ok("resync", "pause"), "paused")
	ok("resync", "limit", "100")
	ok("hand-over", "node1") // the settings must also apply under another leader
	s := c.AwaitStatus("node1 to lead", func(s api.Status) bool {
		return s.Leader == "node1" && len(s.Volumes) == 1 && s.Volumes[0].Served
	})
	shows(strings.Join(s.Warnings, "\n"), "resyncs and scrubs are paused", "limited to 100 MiB")
	c.Must(c.Start(1))
	c.AwaitStatus("the resync to begin", func(s api.Status) bool {
		return len(s.Volumes) == 1 && node2(s).State == "resync" && node2(s).Total > 0
	})
	tick := time.Tick(100 * time.Millisecond)
	for range 10 {
		<-tick
		if r := node2(status(c)); r.State == "in sync" || r.Copied > 0 {
			t.Fatalf("it is paused: %+v", r)
		}
	}
	ok("resync", "limit", "0")
	shows(ok("resync", "resume"), "as fast as they can be")
	c.AwaitStatus("all to be in sync", synced)
	var m []string
	c.AwaitStatus("the event", func(api.Status) bool {
		m = regexp.MustCompile(`is in sync: ([0-9]+) KiB written of ([0-9]+) in`).FindStringSubmatch(
			ok("event", "list", "--limit", "1000"))
		return m != nil
	})
	wrote, _ := strconv.Atoi(m[1])
	looked, _ := strconv.Atoi(m[2])
	if wrote < 24 || wrote > 64 || looked > 16<<10 {
		t.Errorf("%d KiB of %d were written, where 24 in three regions were missed", wrote, looked)
	}
	c.Must(c.Kill(0))
	compare(c, "v", want)
}
