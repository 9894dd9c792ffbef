package web

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// office is a cluster with a guest's disk, vm1, and an admin who has only the web interface.
type office struct {
	*browser
	*testsite.Site
	disk *initiator.Disk
}

// guestData is what the guest has written.
func guestData() []byte { return bytes.Repeat([]byte("the guest's data"), 1<<19) } // 8 MiB

// newOffice makes the volume, and opens the page of the last node.
func newOffice(t *testing.T, options testsite.Options, replicas int) office {
	t.Helper()
	return newOfficeAt(t, options, replicas, options.Nodes-1)
}

// newOfficeAt is newOffice with the page of the node that has this index.
func newOfficeAt(t *testing.T, options testsite.Options, replicas, node int) office {
	t.Helper()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}
	o := office{browser: open(t), Site: testsite.New(t, options)}
	o.logIn(o.Cluster, node)
	o.disk = o.filled("vm1", replicas)
	return o
}

// filled makes a volume to which a guest has written.
func (o office) filled(name string, replicas int) *initiator.Disk {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), wait)
	defer cancel()
	o.Must(program.RetryOnConflict(ctx, func(ctx context.Context) error {
		_, err := o.Client().CreateVolume(ctx, api.NewVolume{Name: name, Size: 32 << 20, Replicas: replicas,
			Export: &api.NewExport{Initiators: []string{"iqn.2026-11.test:host"}}})
		return err
	}))
	d := host(o.t, o.Cluster, name)
	o.Must(d.WriteAt(ctx, guestData(), 0))
	return d
}

// reads checks that a disk has the guest's data.
func (o office) reads(d *initiator.Disk) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), wait)
	defer cancel()
	got := make([]byte, len(guestData()))
	if err := d.ReadAt(ctx, got, 0); err != nil || !bytes.Equal(got, guestData()) {
		o.t.Fatal("the guest's data is not there: ", err)
	}
}

// isAt waits until a step of the guide is the present one.
func (b *browser) isAt(step string) {
	b.t.Helper()
	b.until("the step "+step, `document.querySelector('[aria-current=step] h2')?.textContent === %q`, step)
}

// picks follows the link of a guide's list that has this title.
func (b *browser) picks(title string) {
	b.t.Helper()
	b.clicks("picking "+title, `[...document.querySelectorAll('.picks b')].find(e => e.textContent === %q)`, title)
}

// guide opens a guide from the view Repairs.
func (b *browser) guide(title string) {
	b.t.Helper()
	b.press("Maintenance")
	b.picks(title)
}

func (b *browser) reload() {
	b.t.Helper()
	b.leaves(func() { b.until("reloading", `(setTimeout(() => location.reload()), true)`) })
}

// hasReplicas waits until vm1 has its replicas in these pools, and all are in sync.
func (o office) hasReplicas(pools ...string) {
	o.t.Helper()
	_, err := o.WaitStatus(o.t.Context(), "the replicas", wait, func(s api.Status) bool {
		return len(s.Volumes) == 1 && len(s.Volumes[0].Replicas) == len(pools) &&
			!slices.ContainsFunc(s.Volumes[0].Replicas, func(r api.Replica) bool {
				return r.State != "in sync" || !slices.Contains(pools, r.Pool)
			})
	})
	o.Must(err)
}

// TestRepairs has an admin fix a full pool and a dead disk, move a volume, and restart both hosts, without a shell.
func TestRepairs(t *testing.T) {
	t.Parallel()
	small := smallDisk(t, 256)
	fresh, larger := t.TempDir(), t.TempDir()
	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true, Change: func(i int, c *config.Config) {
		if i == 0 {
			c.Pools = []string{filepath.Join(small, "pool")}
			if err := os.Mkdir(c.Pools[0], 0o700); err != nil {
				t.Error(err)
			}
		}
	}}, 2)
	o.fullPool(small)
	o.move(larger)
	o.deadDisk(fresh)
	o.hasReplicas(larger, fresh)
	o.restartBoth()
	o.reads(o.disk)
}

// fullPool fills the file system of node1's pool. The guide offers the deleted volume that takes space there.
func (o office) fullPool(mounted string) {
	old := o.filled("old", 2)
	o.Must(old.WriteAt(o.t.Context(), guestData(), 8<<20)) // the warning ends only well above its threshold
	old.Close()
	o.call("DELETE", "/v1/volumes/old?unexport=1", `undefined`)
	filler := o.fill(mounted, 2<<20)

	o.press("Overview")
	o.sees("is full.", "Purge the largest volume in the trash")
	o.look("a warning with its remedies")
	o.press("Free up space…")
	o.sees("Purge deleted volumes", "Move a volume to another pool")
	o.look("full pool")
	o.press("Purge…")
	o.types("Type old to confirm", "old")
	o.submit()
	o.sees("The pool has enough free space.")
	o.Must(os.Remove(filler))
	_, err := o.WaitStatus(o.t.Context(), "room", wait, func(s api.Status) bool { // or replicas move by themselves
		return !slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
			return len(n.Pools) > 0 && n.Pools[0].Free < 128<<20
		})
	})
	o.Must(err)
}

// move gives node1 another disk, and moves the replica there.
func (o office) move(to string) {
	o.guide("Add a disk")
	o.picks("node1")
	o.ticks("A directory, or a path")
	o.types("Disk or directory", to)
	o.submit()
	o.sees("node1 has the new pool.")
	o.guide("Move a volume")
	o.picks("vm1")
	o.isAt("Choose the replica")
	o.picks("node1")
	o.ticks(to)
	o.look("move")
	o.press("Move replica")
	o.sees("The replica is in pool " + to + " of node1.")
}

// deadDisk takes the disk of node2 away. Its replacement goes on after a reload, and under another leader.
func (o office) deadDisk(fresh string) {
	dead := o.Nodes[1].Config.Pools[0]
	o.Must(o.Terminate(1, wait))
	o.Must(os.Rename(dead, dead+".dead"))
	o.Must(o.Start(1))
	o.call("POST", "/v1/resync", `{"paused":true}`)

	o.press("Overview")
	o.press("Replace the disk of node2…")
	o.sees("The old disk does not work", "1 volume gets a new replica, with all snapshots: vm1.")
	o.ticks("A directory, or a path")
	o.types("Disk or directory", fresh)
	o.press("As a command")
	o.sees("pmsapp pool replace node2 " + dead + " " + fresh)
	o.look("dead disk")
	o.types("Disk or directory", fresh) // The click has taken the focus from the field.
	o.do("pressing Enter", chromedp.KeyEvent("\r"))
	const copying = "Copy the data, and remove the old pool"
	o.until("the focus on the next step", `document.activeElement.textContent === %q`, copying)
	o.sees("The data is being copied", "resyncs are paused")
	o.look("replacing")
	o.reload()
	o.isAt(copying)

	o.press("Overview")
	o.Must(o.Terminate(0, wait))
	o.Must(o.Start(0))
	o.press("Show the progress")
	o.call("POST", "/v1/resync", `{"paused":false}`)
	o.sees("The disk is replaced.")
	o.look("replaced")
}

// restartBoth restarts the storage nodes in the order that the guide names.
func (o office) restartBoth() {
	o.guide("Rolling restart of all hosts")
	o.sees("Begin the maintenance of node1", "Begin the maintenance of node2")
	for _, name := range o.list(`new URLSearchParams(location.hash.split('?')[1]).get('order').split(',')`) {
		o.isAt("Begin the maintenance of " + name)
		o.press("Begin maintenance")
		o.sees(name + " is in maintenance, and may be shut down.")
		o.Must(o.Terminate(o.Index(name), wait))
		o.reads(o.disk)
		o.reload()
		o.isAt("Restart the machine of " + name)
		o.Must(o.Start(o.Index(name)))
		o.isAt("End the maintenance of " + name)
		o.accessible("restart of " + name)
		o.press("End maintenance")
	}
	o.sees("have restarted, and have all their replicas and snapshots.")
	o.look("restarted")
}

// allGuides opens each guide, as a link from elsewhere would.
func (o office) allGuides() {
	o.press("Maintenance")
	o.look("repairs")
	names, err := chromedp.Run(o.ctx, chromedp.Evaluate[[]string](
		`import('/maintenance_view.js').then(m => [...m.guides.keys()])`, chromedp.EvalAwaitPromise))
	o.Must(err)
	for _, name := range names {
		o.until("opening "+name, `(location.hash.split(/[?/]/)[2] === %[1]q || (location.hash = '#/repairs/' + %[1]q),
			document.querySelector('.guide')?.dataset.key === 'guide ' + %[1]q && !/Loading/.test(document.body.innerText))`, name)
		o.accessible("guide " + name)
	}
}

// TestLostNode has one of two nodes die for good. The other one forces quorum, a new machine takes the place of the
// dead one while the guide is open, and the keys are changed.
func TestLostNode(t *testing.T) {
	t.Parallel()
	o := newOffice(t, testsite.Options{Nodes: 2}, 2)
	o.hasReplicas(o.Nodes[0].Config.Pools[0], o.Nodes[1].Config.Pools[0])
	o.Must(o.Kill(0))
	o.press("Force quorum…")
	o.sees("This node has all writes of all volumes.")
	o.press("Force quorum")
	o.sees("Make sure of this first.")
	o.ticks("pmsApp is off on node1")
	o.ticks("Nobody has forced quorum there")
	o.look("going on alone")
	o.press("Force quorum")
	o.sees("node2 leads.")
	o.reads(o.disk)

	o.press("Replace node1…")
	o.isAt("Let the new machine join")
	i, err := o.Add()
	o.Must(err)
	o.Must(o.Join(o.t.Context(), i))
	o.call("POST", "/v1/tokens", `{}`) // While a join is open, the keys do not change by themselves.
	o.isAt("Start the replacement")
	o.sees("node3 takes the place of node1")
	o.look("replacing a node")
	o.types("Type node1 to confirm", "node1")
	o.ticks("Keep the admin token valid")
	o.press("Replace node1")
	o.sees("node1 is replaced.")
	o.hasReplicas(o.Nodes[1].Config.Pools[0], o.Nodes[i].Config.Pools[0])

	o.press("Change the keys…")
	o.sees("These removed machines have valid keys now: node1.")
	o.press("Change the keys")
	o.sees("The old keys are revoked.")

	o.guide("Transfer leadership")
	o.press("Transfer")
	o.sees("node3 leads.")
	o.allGuides()
}

// TestForceQuorum has the witness and a node die. The other node forces quorum while the guide is open. Then one of
// them returns, and rejoins by a button.
func TestForceQuorum(t *testing.T) {
	t.Parallel()
	o := newOfficeAt(t, testsite.Options{Nodes: 3, Witness: true}, 2, 1)
	o.hasReplicas(o.Nodes[0].Config.Pools[0], o.Nodes[1].Config.Pools[0])
	o.Must(o.Kill(2))
	o.Must(o.Kill(0))
	o.press("Force quorum…")
	o.sees("If node1 and node3 have run together without node2")
	o.look("forcing quorum")
	o.formsNewCluster()
	o.sees("node2 leads.")
	o.look("quorum forced")
	o.disk.Close() // A host that still has the disk from before a force gets no I/O.
	o.reads(host(t, o.Cluster, "vm1"))

	o.Must(o.Start(0))
	o.follows("superseded", "warn", "Node node1 is superseded.", "Rejoin node1…")
	o.press("Rejoin node1")
	o.hasReplicas(o.Nodes[0].Config.Pools[0], o.Nodes[1].Config.Pools[0])
}

// TestLostData has the node with the newest data die for good. One volume goes on with an older replica, and another
// one, which has no other replica, is given up. Then the node is removed.
func TestLostData(t *testing.T) {
	t.Parallel()
	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true}, 2)
	older := o.Nodes[0].Config.Pools[0]
	o.hasReplicas(older, o.Nodes[1].Config.Pools[0])
	o.call("POST", "/v1/volumes",
		`{"name":"lone","size":1048576,"replicas":1,"nodes":["node2"],"export":{"everybody":true}}`)
	o.Must(o.Terminate(0, wait))
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	o.Must(o.disk.WriteAt(ctx, make([]byte, 4096), 16<<20))
	o.disk.Close()
	o.Must(o.Kill(1))
	o.Must(o.Start(0))
	_, err := o.WaitStatus(t.Context(), "a leader", wait, func(s api.Status) bool { return s.Leader == "node1" })
	o.Must(err)
	o.sees("Node node2 is offline.", "unavailable.")

	o.guide("Force an older replica")
	o.picks("vm1")
	o.sees("in sync until")
	o.look("older replicas")
	o.picks(older + " on node1")
	o.types("Type vm1 to confirm", "vm1")
	o.look("the loss")
	o.submit()
	o.sees("vm1 is available.")
	o.reads(host(t, o.Cluster, "vm1"))

	o.guide("Force unexport")
	o.picks("lone")
	o.types("Type lone to confirm", "lone")
	o.submit()
	o.isAt("Delete it")
	o.types("Type lone to confirm", "lone")
	o.submit()
	o.sees("lone is deleted.")

	o.guide("Remove a node")
	o.picks("node2")
	o.types("Type node2 to confirm", "node2")
	o.look("removing a node")
	o.submit()
	o.sees("node2 is removed.")
}
