package web

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// smallDisk mounts a file system of so many MiB in memory, and returns its directory.
func smallDisk(t *testing.T, mib int) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm,mode=0700", mib)); errors.Is(err,
		os.ErrPermission) {
		t.Skip("needs root, to mount a file system")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// fill leaves so many bytes free in a file system, and returns the file that takes the rest.
func (o office) fill(dir string, free int64) string {
	var fs syscall.Statfs_t
	o.Must(syscall.Statfs(dir, &fs))
	f, err := os.Create(filepath.Join(dir, "filler"))
	o.Must(err)
	o.Must(errors.Join(syscall.Fallocate(int(f.Fd()), 0, 0, int64(fs.Bavail)*int64(fs.Bsize)-free), f.Close()))
	return f.Name()
}

// headline waits until the overview has a headline of a tone with these words, and exactly this button.
func (o office) headline(tone, words, button string) {
	o.t.Helper()
	o.press("Overview")
	o.until("the headline "+words, `(v => v?.querySelector('h1').innerText.includes(%q) &&
		[...v.querySelectorAll('a, button')].map(e => e.innerText).join() === %q)(document.querySelector(%q))`,
		words, button, ".verdict."+tone)
	if text := o.list(`[document.querySelector('h1').innerText]`)[0]; utf8.RuneCountInString(text) > health.MaxHeadline {
		o.t.Error("the headline is too long: ", text)
	}
}

// follows looks at a headline, and presses its button.
func (o office) follows(picture, tone, words, button string) {
	o.t.Helper()
	o.shows(picture, tone, words, button)
	// An election may bring another headline with the same button, so the words are checked again.
	o.clicks("pressing "+button, `(v => v?.querySelector('h1').innerText.includes(%q) &&
		[...v.querySelectorAll('a, button')].find(e => e.innerText === %q)
	)(document.querySelector('.verdict'))`, words, button)
}

// shows waits for a headline, and saves pictures of it if PICTURES is set. Other tests check that it is accessible.
func (o office) shows(picture, tone, words, button string) {
	o.t.Helper()
	o.headline(tone, words, button)
	if os.Getenv("PICTURES") != "" {
		o.turn("bad day "+picture, func(string) { o.headline(tone, words, button) })
	}
}

func (o office) isHealthy() {
	o.t.Helper()
	o.headline("good", "If any one dies now, nothing stops.", "")
}

// TestFailureHeadlines brings a cluster into one bad state after the other. The headline has to name the cause, and its
// step has to end the trouble.
func TestFailureHeadlines(t *testing.T) {
	t.Parallel()
	state, fresh := smallDisk(t, 128), t.TempDir()
	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true, Change: func(i int, c *config.Config) {
		if i == 2 {
			c.State = filepath.Join(state, "state")
		}
	}}, 2)
	o.isHealthy()
	o.nodeReturns()

	o.Must(errors.Join(o.Kill(0), o.Kill(1)))
	o.follows("no leader", "bad", "Nodes node1 and node2 are offline.", "What to do…")
	o.Must(errors.Join(o.Start(0), o.Start(1)))
	o.isHealthy()

	filler := o.fill(state, 16<<20)
	o.follows("system disk", "bad", "The system disk of node3 is almost full.", "What to do…")
	o.Must(os.Remove(filler))
	o.isHealthy()

	o.call("POST", "/v1/volumes", `{name: "pms-vm-100-disk-0", size: 1 << 20, replicas: 1, labels: {guest: "100 (dc1)"}}`)
	o.follows("one replica", "warn", "Guest 100 (dc1) has only one replica.", "Add a replica…")
	o.press("Add a replica")
	o.isHealthy()

	o.call("POST", "/v1/nodes/node2/maintenance", `{}`)
	o.Must(o.Terminate(1, wait))
	o.follows("maintenance", "warn", "Node node2 is in maintenance.", "End the maintenance…")
	o.Must(o.Start(1))
	o.press("End maintenance")
	o.sees("is back in service")
	o.isHealthy()

	dead := o.Nodes[1].Config.Pools[0]
	o.Must(errors.Join(o.Terminate(1, wait), os.Rename(dead, dead+".dead"), o.Start(1)))
	o.follows("dead disk", "warn", "of node2 cannot be opened.", "Replace the disk of node2…")
	o.types("Disk or directory", fresh)
	o.submit()
	o.sees("The disk is replaced.")
	o.isHealthy()
	events, err := o.Client().Events(o.t.Context(), 0, 1000)
	o.Must(err)
	if i := slices.IndexFunc(events, func(e api.Event) bool { return e.Kind == "replica-stuck" }); i >= 0 {
		o.t.Errorf("a replacement that went well was reported as stuck: %s", events[i].Text)
	}
	o.reads(o.disk)
}

// nodeReturns has a node die, and come back while resyncs are paused.
func (o office) nodeReturns() {
	o.Must(o.Kill(1))
	o.Must(errors.Join(o.disk.WriteAt(o.t.Context(), guestData(), 8<<20),
		o.disk.WriteAt(o.t.Context(), guestData(), 16<<20), o.disk.WriteAt(o.t.Context(), guestData(), 24<<20)))
	o.follows("dead node", "warn", "Node node2 is offline.", "What to do…")
	o.sees("systemctl start pmsapp")
	o.call("POST", "/v1/resync", `{paused: true, limit: 1 << 20}`)
	o.Must(o.Start(1))
	o.follows("paused", "warn", "Resyncs are paused", "Resume…")
	o.press("Resume")
	o.shows("resync", "warn", "Node node2 is resyncing. The copies will take", "Show the tasks")
	o.call("POST", "/v1/resync", `{limit: 0}`)
	o.isHealthy()
}

// steady gives a node long timeouts, so that a busy machine causes no election and drops no replica.
func steady(c *config.Config) {
	const waitLimit = 3 * time.Second
	c.Timeouts.Cluster = config.ClusterTimeouts{Heartbeat: waitLimit, Election: waitLimit, Lease: waitLimit}
	c.Timeouts.Peers.NoopTimeout, c.Timeouts.Peers.Recovery = wait, wait
}

// TestFullPoolHeadlines is the same for pools that guests, the trash or other files fill. The other volume keeps its
// last snapshot meanwhile (invariant 28).
func TestFullPoolHeadlines(t *testing.T) {
	t.Parallel()

	// A cluster with pools in memory is never healthy.
	pools := []string{loop.MountExt4OfSize(t, 224<<20), loop.MountExt4OfSize(t, 224<<20)}
	more := []string{loop.MountExt4OfSize(t, 1<<30), loop.MountExt4OfSize(t, 1<<30)}

	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true, Change: func(i int, c *config.Config) {
		steady(c) // only the leader's memory has the growth of guests
		if i < 2 {
			c.Pools = pools[i : i+1]
		}
	}}, 2)
	reported := o.receiver()
	_, err := o.Client().CreateSnapshots(t.Context(), api.NewSnapshot{Volumes: []string{"vm1"}, Name: "hourly",
		Scheduled: true})
	o.Must(err)
	o.Must(o.disk.WriteAt(t.Context(), guestData()[:1<<20], 0))

	o.guestFills("101", "web").Close()
	o.Must(local.Wait(t.Context(), "a message with the cause", 3*wait, func(context.Context) (bool, error) {
		m := reported.Load()
		return m != nil && strings.Contains(m.Title, "full. Guest 101 (web) has grown by") && m.Command != "", nil
	}))
	if r := reported.Load().Reports[0]; !strings.Contains(r.Effect, "write nothing new") ||
		!slices.Contains(r.Guests, "guest 101 (web)") || !strings.HasPrefix(r.Manual, "https://127.") {
		t.Errorf("the message lacks its effect, the guest or a link: %+v", r)
	}
	t.Logf("the message: %s\n\n%s", reported.Load().Title, reported.Load().Text())
	o.call("DELETE", "/v1/volumes/pms-vm-101-disk-0?unexport=1", `undefined`)
	o.follows("trash", "bad", "The disks are full. Deleted volumes take", "Free up space…")
	o.press("Purge…")
	o.types("Type pms-vm-101-disk-0 to confirm", "pms-vm-101-disk-0")
	o.submit()
	o.sees("The pool has enough free space.")
	o.isHealthy()

	filler := o.fill(pools[1], 3<<20)
	o.follows("other files", "bad", "of node2 is full. Other files", "Free up space…")
	o.Must(os.Remove(filler))
	o.isHealthy()

	mail := o.guestFills("102", "mail")
	for i, words := range []string{"The disks are full.", "of node2 is full."} {
		o.follows(fmt.Sprint("guest ", i), "bad", words+" Guest 102 (mail) has grown by", "Add a disk…")
		o.types("Disk or directory", more[i])
		o.submit()
		o.sees(o.Nodes[i].Name + " has the new pool.")
	}
	o.isHealthy()
	o.Must(mail.WriteAt(t.Context(), guestData()[:1<<20], 200<<20))
	if left, err := o.Client().Snapshots(t.Context(), "vm1", api.Page{}); err != nil || len(left) != 1 {
		t.Errorf("vm1 has %d snapshots: %v", len(left), err)
	}
}

// guestFills makes the disk of a guest, which then writes until it is refused.
func (o office) guestFills(id, name string) *initiator.Disk {
	volume := "pms-vm-" + id + "-disk-0"
	o.call("POST", "/v1/volumes", fmt.Sprintf(`{name: %q, size: 256 << 20, replicas: 2, over_subscribe: true,
		labels: {guest: "%s (%s)"}, export: {initiators: ["iqn.2026-11.test:host"]}}`, volume, id, name))
	d, data := host(o.t, o.Cluster, volume), guestData()[:1<<20]
	var refused *initiator.StatusError
	for off := int64(0); refused == nil; off += 1 << 20 {
		if err := d.WriteAt(o.t.Context(), data, off); !errors.As(err, &refused) {
			o.Must(err)
		}
	}
	return d
}

// receiver adds a receiver of critical messages. The result has the newest message that it has got.
func (o office) receiver() *atomic.Pointer[notify.Message] {
	var reported atomic.Pointer[notify.Message]
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if m := new(notify.Message); json.NewDecoder(r.Body).Decode(m) == nil {
			reported.Store(m)
		}
	}))
	o.t.Cleanup(server.Close)
	_, err := o.Client().AddReceiver(o.t.Context(), api.NewReceiver{Name: "ops", Form: "webhook", URL: server.URL,
		Least: "critical", Secret: "the key that signs the messages",
		CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
			Bytes: server.Certificate().Raw}))})
	o.Must(err)
	return &reported
}
