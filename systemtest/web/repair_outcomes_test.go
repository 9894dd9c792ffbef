package web

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// badDay is an office whose volume vm1 has its replicas on node1 and on one other node. The admin uses node1's page.
type badDay struct {
	office
	size    int // how many nodes the cluster has, before and after each repair
	partner int // the index of the other node with a replica
}

// TestEachRepairEndsWithAllNodesReplicasAndBytes drives the repairs one after the other, on one cluster of each shape.
func TestEachRepairEndsWithAllNodesReplicasAndBytes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	for _, shape := range []struct {
		name      string
		options   testsite.Options
		lost      []int // the nodes that die together with the partner, so that the quorum is lost
		survivors []int // the nodes that are left then, besides node1
	}{
		{"two nodes and a witness", testsite.Options{Nodes: 3, Witness: true}, []int{2}, nil},
		{"three nodes", testsite.Options{Nodes: 3}, []int{2}, nil},
		{"five nodes", testsite.Options{Nodes: 5}, []int{3, 4}, []int{2}},
	} {
		t.Run(shape.name, func(t *testing.T) {
			t.Parallel()

			d := &badDay{browser: open(t), Site: testsite.New(t, shape.options),
				size: shape.options.Nodes, partner: 1}
			d.logIn(d.Cluster, 0)
			d.createFilled("vm1", "node1", "node2")

			for _, repair := range []struct {
				name  string
				drive func()
			}{
				{"a dead disk with unreadable blocks", d.replacesDiskWithUnreadableBlocks},
				{"a dead node", d.replacesDeadNode},
				{"a lost newest replica", d.forcesOlderReplica},
				{"a full pool", d.freesSpace},
				{"a lost quorum", func() { d.forcesQuorum(shape.lost, shape.survivors) }},
			} {
				t.Log("repairing", repair.name)
				repair.drive()
				d.expectWhole()
			}
		})
	}
}

func (o office) createFilled(name string, nodes ...string) {
	o.CreateVolume(api.NewVolume{Name: name, Size: 32 << 20, Replicas: len(nodes), Nodes: nodes,
		Export: &api.NewExport{Initiators: []string{"iqn.2026-11.test:host"}}})
	o.writes(name, 0)
}

func (o office) writes(volume string, offset int64) {
	disk := host(o.t, o.Cluster, volume)
	defer disk.Close()

	o.Must(disk.WriteAt(o.Ctx, guestData(), offset))
}

// expectWhole checks the outcome of a repair, and not what its guide says.
func (d *badDay) expectWhole() {
	d.t.Helper()

	want := []string{"node1", d.Nodes[d.partner].Name}
	d.AwaitStatus("all nodes, and vm1 in sync on "+strings.Join(want, " and "), func(s api.Status) bool {
		if len(s.Nodes) != d.size || len(s.Volumes) != 1 || !testsite.InSync(s.Volumes[0]) {
			return false
		}

		var nodes []string
		for _, r := range s.Volumes[0].Replicas {
			nodes = append(nodes, r.Node)
		}

		return slices.Equal(nodes, want) && !testsite.HasAlert(s, "draining")
	})

	disk := host(d.t, d.Cluster, "vm1")
	defer disk.Close()

	d.reads(disk)
}

// poolOf returns the path of the only pool of a node.
func (d *badDay) poolOf(node int) string {
	s := d.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
	i := slices.IndexFunc(s.Nodes, func(n api.Node) bool { return n.Name == d.Nodes[node].Name })

	return s.Nodes[i].Pools[0].Path
}

// picksPool opens a guide for a pool.
func (d *badDay) picksPool(guide, path string, node int) {
	d.guide(guide)
	d.picks("Pool " + path + " of " + d.Nodes[node].Name)
}

func (d *badDay) replacesDiskWithUnreadableBlocks() {
	good, dead := d.poolOf(0), d.poolOf(d.partner)
	d.Must(errors.Join(d.Terminate(d.partner, wait), os.Rename(dead, dead+".dead"), d.Start(d.partner)))
	d.writes("vm1", 16<<20)

	d.CorruptBlock(filepath.Join(good, "replicas"), guestData()[:4096])
	d.Insist("volume scrub vm1")
	d.AwaitStatus("the warning last-copy", func(s api.Status) bool { return testsite.HasAlert(s, "last-copy") })

	d.guide("Replace a disk")
	d.look("choosing a dead disk")
	d.picksPool("Replace a disk", dead, d.partner)
	d.ticks("Give up")
	d.ticks("A directory, or a path")
	d.types("Disk or directory", smallDisk(d.t, 256))
	d.press("Replace")
	d.sees("Keep the disk")

	// The leader has to finish without the page.
	address := d.list(`[location.href]`)[0]
	d.do("closing the page", chromedp.Navigate("about:blank"))
	d.AwaitStatus("the end of the replacement", func(s api.Status) bool { return !testsite.HasAlert(s, "draining") })
	d.do("opening the guide", chromedp.Navigate(address))
	d.sees("The disk is replaced.")
	d.look("replaced with unreadable blocks")

	d.writes("vm1", 0)
	d.writes("vm1", 16<<20)
}

func (d *badDay) replacesDeadNode() {
	d.Must(d.Kill(d.partner))
	d.guide("Replace a node")
	d.picks(d.Nodes[d.partner].Name)
	d.replacesPartner()
}

// replacesPartner follows the guide that is open. No node of the cluster may count as the new machine.
func (d *badDay) replacesPartner() {
	old := d.Nodes[d.partner].Name
	d.isAt("Let the new machine join")
	d.until("no old node as the new machine", `!document.body.innerText.includes('is the new machine')`)
	d.look("waiting for the new machine")

	added, err := d.Add()
	d.Must(err)
	d.Must(d.Join(d.Ctx, added))
	d.partner = added

	d.sees(d.Nodes[added].Name + " takes the place of " + old)
	d.types("Type "+old+" to confirm", old)
	d.press("Replace " + old)
	d.sees(old + " is replaced.")
}

// forcesOlderReplica has the disk of node1 die with the newest writes of vm1, and with the only replica of a volume.
func (d *badDay) forcesOlderReplica() {
	dead, older := d.poolOf(0), d.poolOf(d.partner)
	d.createFilled("lone", "node1")

	d.Must(d.Terminate(d.partner, wait))
	d.writes("vm1", 16<<20)
	d.Must(errors.Join(d.Terminate(0, wait), os.Rename(dead, dead+".dead"), d.Start(0), d.Start(d.partner)))

	d.picksPool("Replace a disk", dead, 0)
	d.press("Decide on vm1…")
	d.picks(older + " on " + d.Nodes[d.partner].Name)
	d.types("Type vm1 to confirm", "vm1")
	d.press("Force this replica")
	d.sees("vm1 is available.")

	d.picksPool("Replace a disk", dead, 0)
	d.press("Decide on lone…")
	d.sees("cannot be used")
	d.look("no replica left")
	d.press("Give the volume up…")
	for _, step := range []string{"Remove its exports", "Delete it"} {
		d.isAt(step)
		d.types("Type lone to confirm", "lone")
		d.submit()
	}
	d.sees("lone is deleted.")

	d.picksPool("Replace a disk", dead, 0)
	d.ticks("A directory, or a path")
	d.types("Disk or directory", smallDisk(d.t, 256))
	d.press("Replace")
	d.sees("The disk is replaced.")
}

func (d *badDay) freesSpace() {
	pool := d.poolOf(0)

	d.guide("Add a disk")
	d.picks("node1")
	d.ticks("A directory, or a path")
	d.types("Disk or directory", pool)
	d.submit()
	d.sees("is a pool of node1 already")

	d.Insist("resync pause") // Otherwise the replica may move to another node.
	filler := d.fill(pool, 2<<20)
	d.picksPool("Free up space in a pool", pool, 0)
	d.isAt("Free space, or add some")
	d.Must(os.Remove(filler))
	d.sees("The pool has enough free space.")
	d.Insist("resync resume")
}

// forcesQuorum goes on until the partner is replaced.
func (d *badDay) forcesQuorum(lost, survivors []int) {
	d.Insist("leader transfer node1") // so that no other survivor has a newer log
	d.AwaitHealthy()
	for _, node := range append(lost, d.partner) {
		d.Must(d.Kill(node))
	}

	d.guide("Force quorum")
	for _, node := range survivors {
		d.sees("On " + d.Nodes[node].Name + ", type:")
		d.Must(d.Terminate(node, wait))
	}

	d.sees("volumes that were deleted or purged then are back")
	d.formsNewCluster()

	for _, node := range survivors {
		d.isAt("Start the other survivors, and let them rejoin")
		d.Must(d.Start(node))
		d.press("Rejoin " + d.Nodes[node].Name + "…")
		d.press("Rejoin " + d.Nodes[node].Name)
	}

	d.sees("node1 leads.", "may be back")
	d.look("quorum is forced")
	d.press("Replace " + d.Nodes[d.partner].Name + "…")
	d.replacesPartner()
}

// formsNewCluster fills in the form that forces the quorum of three or more nodes.
func (o office) formsNewCluster() {
	o.ticks("pmsApp is off on")
	o.ticks("Nobody has forced quorum there")
	o.ticks("All guests are stopped")
	o.press("Force quorum")
}
