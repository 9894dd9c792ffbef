package locality

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var (
	allFaults = flag.Bool("all", false, "TestSingleFaults: run all trials, and not only those of this TURN")
	pause     = flag.Duration("pause", 200*time.Millisecond, "TestSingleFaults: the mean pause between writes")
)

const (
	trialsInTurn = 4
	// lasting is how long a fault goes on after the cluster has dealt with it. That is longer than its timers, so a
	// guest must also outlast what the cluster does next.
	lasting = 4 * time.Second
	// reconnectPause is how long QEMU's initiator refuses to connect again.
	reconnectPause = 3 * time.Second
)

// TestSingleFaults breaks one thing in a new cluster, and checks the promises of the manual while the fault lasts:
// which guests go on and start, and that the status names the cause. No guest may ever get an error or wrong bytes.
// The I/O pauses are printed, and must stay under the limits of the README.
func TestSingleFaults(t *testing.T) {
	promises := readExpectedOutcomes(t)
	if !lan.Inside() {
		collectPauses(t)
	}

	trials := repeatedPerRow(trialsLedBy(0, promises), *perRow)
	if *allFaults || lan.Inside() {
		trials = slices.Concat(trials, trialsLedBy(1, promises), trialsLedBy(2, promises))
	} else {
		trials = turn.Pick(t, trials, trialsInTurn)
	}
	for _, x := range trials {
		t.Run(x.title, func(t *testing.T) { runIsolatedWith(t, x.plan, x.prepare, x.run) })
	}
}

// trial is one fault in one cluster.
type trial struct {
	*site
	title   string
	plan    shape
	kind    kind
	at      []int // the nodes that are struck
	leader  int   // the node that leads before the fault
	promise expectedOutcome

	hasFullLink bool

	residents []*resident
	isOff     [3]bool // by the machine
	loop      *loop.Device
	disk      *powerdisk.Disk
}

// resident is a guest that runs on the machine of a node, and uses that node's home address.
type resident struct {
	guest
	volume    string
	host      int
	urlAt     func(node int) string
	isRunning bool
	image     *qemuguest.Image // what its disk had when it was switched off
}

// trialsLedBy returns the trials in which a node leads at first, in a fixed order that mixes kinds and shapes.
func trialsLedBy(leader int, promises map[string][]expectedOutcome) (all []*trial) {
	for _, k := range kinds {
		for column, s := range shapes {
			for _, at := range k.places(s) {
				x := &trial{title: s.name + "-" + k.name, plan: s, kind: k, at: at, leader: leader,
					promise: promises[k.row][column]}
				if leader > 0 {
					x.title = fmt.Sprintf("leader%d-%s", leader+1, x.title)
				}
				for _, i := range at {
					x.title += fmt.Sprint("-", i+1)
				}
				if x.promise.guests != notInShape && leader < s.hosts {
					all = append(all, x)
				}
			}
		}
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (x *trial) prepare(s *site, node int, c *config.Config) {
	x.site = s
	lan.Console(s.T, node)
	if node < s.hosts {
		c.Pools = []string{c.State + "-pool"} // so that the machine's disk is no second fault
	}
	if x.kind.prepare != nil && node == x.at[0] {
		x.kind.prepare(x, c)
	}
}

func (x *trial) run(*site) {
	x.populate()
	x.undergoFault()
}

// undergoFault strikes, checks the promises, and repairs.
func (x *trial) undergoFault() {
	x.T.Logf("%s: the fault begins at %s", x.title, time.Now().Format(time.StampMilli))
	repair := x.kind.strike(x)
	x.awaitWarning()
	if x.promise.guests == noGuests {
		<-time.After(lasting)
	} else {
		mayGoOn := func(host int) bool { return x.promise.guests == allGuests || !slices.Contains(x.at, host) }
		first := x.goOn("at the fault", mayGoOn)
		x.startOthers("during the fault", mayGoOn)
		<-time.After(lasting)
		later := x.goOn("during the fault", mayGoOn)
		x.recordFaultPause(max(first, later))
		x.awaitWarning()
		x.checkAll(mayGoOn)
	}
	if repair != nil {
		began := time.Now()
		repair()
		x.inSync()
		x.T.Logf("%s: all is in sync %.2f s after the repair", x.title, time.Since(began).Seconds())
		x.recordRepairPause(x.goOn("at the repair", everyHost))
		x.startOthers("after the repair", everyHost)
		x.checkAll(everyHost)
	}
	x.Must(nil)
}

func everyHost(int) bool { return true }

// next returns the host after another one.
func (x *trial) next(host int) int { return (host + 1) % x.hosts }

// populate gives each host three guests. The volume of the first follows it. The next host serves the other two, and
// the last guest does not run yet.
func (x *trial) populate() {
	x.appointLeader()
	for host := range x.hosts {
		own, next := x.Nodes[host].Name, x.Nodes[x.next(host)].Name
		for _, role := range []string{"beside", "relayed", "late"} {
			r := &resident{volume: fmt.Sprint(role, host+1), host: host}
			r.urlAt = x.export(r.volume, qemuguest.Size(1), own, next)
			x.residents = append(x.residents, r)
			if role != "beside" {
				_, err := x.Client().SetServer(x.Ctx, r.volume, next)
				x.Must(err)
			}
			if role != "late" {
				x.boot(r)
			}
		}
	}
	x.appointLeader() // A busy machine may have caused an election.
	for host := range x.hosts {
		x.servedBy(fmt.Sprint("beside", host+1), host)
		x.servedBy(fmt.Sprint("relayed", host+1), x.next(host))
	}
	x.settle()
	x.awaitWrites(everyHost)
}

func (x *trial) appointLeader() {
	name := x.Nodes[x.leader].Name
	x.poll(name+" to lead", func(context.Context) (bool, error) {
		if x.inSync() == x.leader {
			return true, nil
		}
		_, err := x.Try("leader", "transfer", name)
		return false, err
	})
}

// settle waits until each node has its home address and all data, and until QEMU would connect again at once.
func (x *trial) settle() {
	<-time.After(reconnectPause)
	for host := range x.hosts {
		x.homeIs(host, host)
	}
	x.inSync()
}

// restGuestsOf ends the work of the guests of a host, and returns them. Their sessions stay.
func (x *trial) restGuestsOf(host int) []*resident {
	all := x.running(func(h int) bool { return h == host })
	for _, r := range all {
		r.rest()
		r.isRunning, r.image = false, r.WhileFrozen(func() {})
	}
	return all
}

func (x *trial) running(on func(host int) bool) []*resident {
	return slices.DeleteFunc(slices.Clone(x.residents), func(r *resident) bool { return !r.isRunning || !on(r.host) })
}

// startOthers starts the guests of some hosts that do not run. Those of a dead machine start on the next one.
func (x *trial) startOthers(when string, on func(host int) bool) {
	var times []time.Duration
	for _, r := range x.residents {
		if x.isOff[r.host] {
			r.host = x.next(r.host)
		}
		if !r.isRunning && on(r.host) {
			began := time.Now()
			x.boot(r)
			x.check(r)
			times = append(times, time.Since(began))
		}
	}
	if times != nil {
		x.T.Logf("%s: a start %s took %.2f s", x.title, when, slices.Max(times).Seconds())
	}
}

// goOn waits until the guests of some hosts go on, and prints and returns their longest I/O pause.
func (x *trial) goOn(when string, on func(host int) bool) time.Duration {
	x.T.Helper()
	who, longest := x.awaitWrites(on)
	x.T.Logf("%s: the standstill %s was %.2f s (%s)", x.title, when, longest.Seconds(), who)

	if longest >= stuckAfter {
		x.T.Errorf("expected %s to go on %s, but it paused for %v", who, when, longest)
	}

	return longest
}

// awaitWrites waits until each guest of some hosts has new writes acknowledged. It returns the slowest request since
// the last call.
func (x *trial) awaitWrites(on func(host int) bool) (who string, longest time.Duration) {
	x.T.Helper()
	watches := map[*resident]func() bool{}
	for _, r := range x.running(on) {
		watches[r] = r.WatchProgress()
	}
	for r, has := range watches {
		x.poll(r.volume+" to go on", func(context.Context) (bool, error) { return has(), nil })
		if took := r.Slowest(); took > longest {
			who, longest = r.volume, took
		}
	}
	return who, longest
}

func (x *trial) checkAll(on func(host int) bool) {
	for _, r := range x.running(on) {
		x.check(r)
	}
}

// check has a guest read its whole disk.
func (x *trial) check(r *resident) {
	defer time.AfterFunc(waitLimit, func() { x.Fail(fmt.Errorf("%s cannot read its disk", r.volume)) }).Stop()
	r.CheckAll()
	x.Must(nil)
}

// awaitWarning waits until the status names what is struck, at each storage node that is not itself the broken part.
func (x *trial) awaitWarning() {
	x.T.Helper()
	namesCause := func(a api.Alert) bool {
		isLeftOut := func(i int) bool { return a.Subject.Name != x.Nodes[i].Name && a.Subject.Node != x.Nodes[i].Name }
		return slices.Contains(x.promise.warnings, a.Kind) && !slices.ContainsFunc(x.at, isLeftOut) ||
			x.promise.guests == noGuests && a.Kind == "no-leader"
	}
	for host := range x.hosts {
		if len(x.promise.warnings) == 0 || slices.Equal(x.at, []int{host}) {
			continue
		}
		client := x.clientOf(host)
		x.poll(fmt.Sprintf("%s to warn of %v", x.Nodes[host].Name, x.promise.warnings),
			func(ctx context.Context) (bool, error) {
				<-time.After(250 * time.Millisecond) // The status is costly.
				st, err := client.Status(ctx, false)
				if err != nil {
					return false, err
				}
				return slices.ContainsFunc(st.Alerts, namesCause), fmt.Errorf("it warns of %q", st.Warnings)
			})
	}
}
