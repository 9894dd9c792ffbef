package locality

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// This file lists the trials of TestSingleFaults: each kind of fault, at each place, in each shape of cluster, with
// each storage node as the leader. Each fault strikes each node, and all hosts have the same guests, so the trials of
// two leaders should differ only in their names. That is why only those in which node1 leads take turns in CI.

// shapes are in the order of the columns of the manual's table.
var shapes = []shape{witnessed, {name: "cabled", hosts: 2, nodes: 3, hasCable: true},
	{name: "three", hosts: 3, nodes: 3}, {name: "two", hosts: 2, nodes: 2}}

// kind is a way in which something breaks.
type kind struct {
	name   string
	row    string              // the first cell of its row in the manual's table
	places func(shape) [][]int // the indexes of the nodes that are struck in each trial
	// prepare changes the configuration of the node that will be struck. It may be nil.
	prepare func(*trial, *config.Config)
	strike  func(*trial) (repair func()) // repair is nil if the fault is permanent
}

const (
	powerRow     = "A machine dies."
	partitionRow = "Two machines are partitioned."
)

var kinds = append([]kind{
	{"killed", "pmsApp crashes.", eachNode, nil, ofNode(killed)},
	{"paused", "pmsApp hangs.", eachNode, nil, ofNode(paused)},
	{"power", powerRow, eachNode, nil, func(x *trial) func() { return x.cutPower(x.at...) }},
	{"blackout", "All machines lose power.", once, nil,
		func(x *trial) func() { return x.cutPower([]int{0, 1, 2}[:len(x.Nodes)]...) }},
	{"restarts", "Hosts restart [in turn](NODES.md#maintenance-restart-a-host).", eachHost, nil,
		(*trial).restartInTurn},

	{"disk-empty", "A pool's disk dies or hangs.", uncabled(eachHost), (*trial).poolOnLoop, (*trial).shrinkLoop},
	{"disk-fails", "A pool's disk dies or hangs.", uncabled(eachHost), (*trial).poolOnDisk, failDisk(false)},
	{"disk-hangs", "A pool's disk dies or hangs.", uncabled(eachHost), (*trial).poolOnDisk, failDisk(true)},
	{"state-fails", "The disk of `state` dies or hangs.", uncabled(eachNode), (*trial).stateOnDisk, failDisk(false)},
	{"state-hangs", "The disk of `state` dies or hangs.", uncabled(eachNode), (*trial).stateOnDisk, hangState},
	{"both-hang", "The disk of `state` dies or hangs.", uncabled(eachHost), (*trial).bothOnDisk, hangState},
	{"state-stale", "The disk of `state` dies or hangs.", secondHost, (*trial).stateOnDisk, (*trial).moveUnnoticed},
	{"state-stale-shared", "The disk of `state` dies or hangs.", secondHost, (*trial).stateOnDisk,
		(*trial).moveOneOfTwoUnnoticed},
	{"state-full", "The disk of `state` dies or hangs.", secondHost, (*trial).stateOnDisk, (*trial).fillState},
	{"state-crawls", "The disk of `state` dies or hangs.", secondHost, (*trial).stateOnDisk, (*trial).slowJournal},
	{"journal-stuck", "The disk of `state` dies or hangs.", eachWitnessedNode, (*trial).stateOnDisk,
		(*trial).stickJournal},

	{"switch", "The switch dies.", once, nil, func(x *trial) func() {
		return x.toggle(fmt.Sprintf("for n in $(seq %d); do ip link set port$n STATE; done", len(x.Nodes)))
	}},
	{"port", "A port of the switch dies.", eachNode, nil, ofNode(cut)},
	{"deaf", "A port of the switch dies.", eachNode, nil, func(x *trial) func() { return x.drop(x.at[0], lan.All) }},
	{"mute", "A port of the switch dies.", eachNode, nil, (*trial).mute},
	{"narrow", "A port drops large packets.", eachNode, nil, func(x *trial) func() {
		set := func(mtu int) { lan.Sh(x.T, "ip link set port%d mtu %d", x.at[0]+1, mtu) }
		set(lan.StandardMTU)
		return func() { set(lan.JumboMTU) }
	}},
	{"cable", "The direct cable fails.", theCable, nil,
		func(x *trial) func() { return x.toggle("ip -n node1 link set eth1 STATE") }},
	{"cut", partitionRow, eachPair, nil, func(x *trial) func() {
		return x.partition(x.at,
			lan.All)
	}},
	{"one-way", partitionRow, eachWay, nil,
		func(x *trial) func() { return x.drop(x.at[1], lan.From(x.at[0])) }},
	{"udp", "A firewall drops UDP.", eachPair, nil, func(x *trial) func() { return x.partition(x.at, lan.UDP) }},
	{"reset", "A host is reset during a partition.", eachHost, nil, (*trial).resetDuringPartition},
}, electionKinds()...)

func once(shape) [][]int       { return [][]int{nil} }
func eachNode(s shape) [][]int { return [][]int{{0}, {1}, {2}}[:s.nodes] }
func eachHost(s shape) [][]int { return eachNode(s)[:s.hosts] }
func theCable(shape) [][]int   { return [][]int{{0, 1}} }

// secondHost is for a fault that needs only one trial.
func secondHost(s shape) [][]int {
	if s != witnessed {
		return nil
	}
	return [][]int{{1}}
}

func eachWitnessedNode(s shape) [][]int {
	if s != witnessed {
		return nil
	}
	return eachNode(s)
}

func eachPair(s shape) (all [][]int) {
	for b := range s.nodes {
		for a := range b {
			all = append(all, []int{a, b})
		}
	}
	return all
}

func eachWay(s shape) (all [][]int) {
	for _, p := range eachPair(s) {
		all = append(all, p, []int{p[1], p[0]})
	}
	return all
}

// uncabled is for faults to which a cable should make no difference. With a cable they strike only node1.
func uncabled(places func(shape) [][]int) func(shape) [][]int {
	return func(s shape) [][]int {
		if s.hasCable {
			return places(s)[:1]
		}
		return places(s)
	}
}

func ofNode(f fault) func(*trial) func() {
	return func(x *trial) func() {
		f.strike(x.site, x.at[0])
		return func() { f.undo(x.site, x.at[0]) }
	}
}

// inOrder joins some repairs.
func inOrder(repairs ...func()) func() {
	return func() {
		for _, repair := range repairs {
			repair()
		}
	}
}

// toggle runs a script with "down" for the word STATE. The repair runs it with "up".
func (x *trial) toggle(script string) (repair func()) {
	lan.Sh(x.T, "%s", strings.ReplaceAll(script, "STATE", "down"))
	return func() { lan.Sh(x.T, "%s", strings.ReplaceAll(script, "STATE", "up")) }
}

func (x *trial) drop(to int, packets string) (repair func()) {
	lan.Drop(x.T, to, packets)
	return func() { lan.Pass(x.T, to) }
}

// partition drops packets between two machines, in both directions.
func (x *trial) partition(pair []int, packets string) (repair func()) {
	return inOrder(x.drop(pair[0], lan.From(pair[1])+packets), x.drop(pair[1], lan.From(pair[0])+packets))
}

// mute drops all that a machine sends to the switch.
func (x *trial) mute() (repair func()) {
	var repairs []func()
	for i := range x.Nodes {
		repairs = append(repairs, x.drop(i, lan.From(x.at[0])))
	}
	return inOrder(repairs...)
}

// cutPower switches machines off, with their guests. Their links die first, so that no other machine gets a reset.
func (x *trial) cutPower(machines ...int) (repair func()) {
	var lost []*resident
	for _, i := range machines {
		lost = append(lost, x.restGuestsOf(i)...)
	}
	var repairs []func()
	for _, i := range machines {
		if x.hasCable && i < x.hosts {
			repairs = append(repairs, x.toggle(fmt.Sprintf("ip -n node%d link set eth1 STATE", i+1)))
		}
		powerless.strike(x.site, i)
		x.isOff[i] = true
		repairs = append(repairs, func() { powerless.undo(x.site, i); x.isOff[i] = false })
	}
	for _, r := range lost {
		r.Stop()
	}
	return inOrder(repairs...)
}

// resetDuringPartition does what Proxmox does a minute after two hosts were partitioned. The trial does not wait for so
// long, but only until the replicas are in sync again.
func (x *trial) resetDuringPartition() (repair func()) {
	undo := x.partition([]int{x.at[0], x.next(x.at[0])}, lan.All)
	x.downLinksAre(1, !x.hasCable)

	first := x.goOn("before the reset", everyHost)
	<-time.After(reconnectPause)
	later := x.goOn("before the reset", everyHost)
	x.recordPause(partitionRow, max(first, later))

	x.inSync()
	return inOrder(x.cutPower(x.at...), undo)
}

// restartInTurn follows the manual without a break. The guests stay on their hosts, so each of them meets every move.
func (x *trial) restartInTurn() (repair func()) {
	for i, n := x.at[0], 0; n < x.hosts; i, n = x.next(i), n+1 {
		x.Insist("node maintenance " + x.Nodes[i].Name)
		ended.strike(x.site, i)
		ended.undo(x.site, i)
		x.Insist("node maintenance --end " + x.Nodes[i].Name)
	}
	return x.settle
}

const diskSize = 256 << 20

func (x *trial) poolOnLoop(c *config.Config) {
	dir := x.T.TempDir()
	x.loop = loop.New(x.T, filepath.Join(dir, "device"), filepath.Join(dir, "image"), diskSize)
	c.Pools = []string{x.loop.Path}
}

func (x *trial) shrinkLoop() (repair func()) {
	x.loop.Vanish()
	return nil
}

func (x *trial) makeDisk(node string) {
	if err := powerdisk.Usable(); err != nil {
		x.T.Skip(err)
	}
	disk, err := powerdisk.New(powerdisk.Config{Server: program.BuildDisks(x.T), Dir: "/run/disk-" + node,
		Size: diskSize})
	x.Must(err)

	x.disk = disk
	x.T.Cleanup(func() {
		if err := disk.Close(); err != nil {
			x.T.Error(err)
		}
	})
}

func (x *trial) poolOnDisk(c *config.Config) {
	x.makeDisk(c.Name)
	c.Pools = []string{x.disk.Device()}
}

func (x *trial) stateOnDisk(c *config.Config) {
	x.makeDisk(c.Name)
	x.Must(x.disk.Format())
	c.State = filepath.Join(x.disk.Mount, "state")
}

// bothOnDisk makes a hang meet a change of the catalog: the removal of the replicas on the same disk.
func (x *trial) bothOnDisk(c *config.Config) {
	x.stateOnDisk(c)
	c.Pools = []string{filepath.Join(x.disk.Mount, "pool")}
}

// unreadableState matches the end of a node whose state disk cannot be read. bbolt maps its file, so that end comes
// whenever the kernel drops one of its pages. Guests have to go on in either case.
var unreadableState = regexp.MustCompile(`\[signal SIGBUS.*\n(.*\n){1,12}go\.etcd\.io/bbolt(?s:.*)`)

// failDisk makes all requests to the disk fail, or hang.
func failDisk(hangs bool) func(*trial) func() {
	return func(x *trial) func() {
		var all []powerdisk.Fault
		for _, op := range []powerdisk.Op{powerdisk.Read, powerdisk.Write, powerdisk.Flush} {
			all = append(all, powerdisk.Fault{Op: op, Count: -1, Hang: hangs})
		}
		if hangs {
			return x.hangUntilRepair(all...)
		}
		x.Must(x.disk.Fail(all...))
		return nil
	}
}

func (x *trial) hangUntilRepair(all ...powerdisk.Fault) (repair func()) {
	x.Must(x.disk.Fail(all...))
	repair = func() {
		if err := x.disk.Fail(); err != nil {
			x.T.Error(err)
		}
	}
	x.T.Cleanup(repair) // A process that waits for a disk cannot be killed.
	return repair
}

// hangState has no repair, because the node may have ended itself, or may be about to.
func hangState(x *trial) func() {
	failDisk(true)(x)
	return nil
}

// moveUnnoticed moves a volume away from node2, which cannot learn of that, because its state disk has failed. The
// guest on node2's machine goes on only if that node lets go of its home address.
func (x *trial) moveUnnoticed() (repair func()) {
	failDisk(false)(x)
	x.awaitWarning()
	x.Insist("volume set beside2 --server node1")
	x.servedBy("beside2", 0)
	return nil
}

// moveOneOfTwoUnnoticed is moveUnnoticed while node2 goes on serving another guest at its home address.
func (x *trial) moveOneOfTwoUnnoticed() (repair func()) {
	x.Insist("volume set relayed2 --server node2")
	x.servedBy("relayed2", 1)
	x.settle()
	x.awaitWrites(everyHost)

	return x.moveUnnoticed()
}

// stickJournal makes the next write to a node's journal hang, while its disk completes all others. If that node leads,
// a change of the catalog stands for the shares, which wait for such changes.
func (x *trial) stickJournal() (repair func()) {
	x.keepDiskWriting()
	x.hangUntilRepair(x.journalHang())

	began := time.Now()
	x.Insist("volume set late1 --label note=changed")
	if x.at[0] == x.leader {
		x.recordPause("A change of the catalog waits for a stuck write.", time.Since(began))
	}

	return nil
}

// journalHang returns the fault that holds the writes to the node's journal.
func (x *trial) journalHang() powerdisk.Fault {
	path := filepath.Join(x.disk.Mount, "state", "journal")
	file, err := os.Stat(path)
	x.Must(err)
	ranges, err := powerdisk.FileRanges(path, 0, file.Size())
	x.Must(err)

	return powerdisk.Fault{Op: powerdisk.Write, Ranges: ranges, Count: -1, Hang: true}
}

// slowJournal makes each write to node2's journal take so long that logins give up, but not so long that the node
// exits. The catalog changes all the time.
func (x *trial) slowJournal() (repair func()) {
	const writeTime = 10 * time.Second

	hang := x.journalHang()
	x.keepDiskWriting()

	ctx, cancel := context.WithCancel(x.Ctx)
	var slowing sync.WaitGroup
	repair = func() {
		cancel()
		slowing.Wait()
	}
	x.T.Cleanup(repair)

	client := x.clientOf(0)
	slowing.Go(func() {
		for ctx.Err() == nil {
			held := x.disk.Fail(hang)
			_, changed := client.SetLabels(ctx, "late2", api.SetLabels{Note: new(time.Now().String())})
			await.Sleep(ctx, writeTime)

			if err := errors.Join(held, x.disk.Fail()); err != nil {
				x.T.Errorf("expected the disk to take its fault, but got %v; the change got %v", err, changed)
			}
		}
	})

	x.poll("node2 to hand late1 back", func(ctx context.Context) (bool, error) {
		v, err := client.Volume(ctx, "late1")

		return v.Served && v.ServedBy == x.Nodes[0].Name, err
	})

	return repair
}

// fillState leaves no free byte on the disk of node2's state directory, while the catalog grows.
func (x *trial) fillState() (repair func()) {
	filler := filepath.Join(x.disk.Mount, "filler")
	lan.Sh(x.T, "cat /dev/zero >%s 2>/dev/null || sync %[1]s", filler)

	for i := range 20 {
		x.Insist(fmt.Sprintf("volume set late2 --label note%d=changed", i))
	}

	return func() { x.Must(os.Remove(filler)) }
}

// keepDiskWriting makes durable writes to another file of the disk until the test ends.
func (x *trial) keepDiskWriting() {
	file, err := os.OpenFile(filepath.Join(x.disk.Mount, "other"), os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o600)
	x.Must(err)

	var writing sync.WaitGroup
	x.T.Cleanup(writing.Wait)

	writing.Go(func() {
		defer file.Close()

		for x.T.Context().Err() == nil {
			if _, err := file.WriteAt([]byte("other"), 0); err != nil {
				x.T.Errorf("expected the disk to complete other writes: %v", err)
				return
			}
			<-time.After(100 * time.Millisecond)
		}
	})
}
