package locality

import (
	"context"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// copySize has room for 32 writes of 1 MiB that do not overlap.
const copySize = 32 << 20

// TestFaultsOnAFullLink repeats the trials of TestSingleFaults with cables of 1 Gbit/s, while a further guest writes
// 1 MiB at depth 32. It takes the cluster with a witness, and the failure of a direct cable. The load alone must cause
// no failover, so Raft's heartbeats and the probes of links have to get through.
func TestFaultsOnAFullLink(t *testing.T) {
	for _, tool := range []string{"qemu-img", "tc"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}

	trials := slices.DeleteFunc(trialsLedBy(0, readExpectedOutcomes(t)), func(x *trial) bool {
		return x.promise.guests == noGuests || x.plan != witnessed && x.kind.name != "cable"
	})
	if !lan.Inside() {
		collectPauses(t)
	}
	if !*allFaults && !lan.Inside() {
		trials = turn.Pick(t, trials, trialsInTurn)
	}

	for _, x := range trials {
		t.Run(x.title, func(t *testing.T) {
			runIsolatedWith(t, x.plan, x.prepare, func(*site) {
				x.populate()
				x.fillLink()
				x.undergoFault()
			})
		})
	}
}

// fillLink slows all cables down, and starts the copy. That runs on a host which the fault spares, if there is one.
func (x *trial) fillLink() {
	x.hasFullLink = true

	const shape = "ip netns exec %s tc qdisc add dev %s root tbf rate 1gbit burst 256k latency 20ms"
	for i := range x.Nodes {
		lan.Sh(x.T, shape, lan.Machine(i), "eth0")
		if x.hasCable && i < 2 {
			lan.Sh(x.T, shape, lan.Machine(i), "eth1")
		}
	}

	host := 0
	if slices.Equal(x.at, []int{0}) {
		host = 1
	}
	url := x.export("copy", copySize, x.Nodes[0].Name, x.Nodes[1].Name)(host)
	x.Insist("volume set copy --server " + x.Nodes[host].Name)
	x.servedBy("copy", host)
	seen, _ := x.failoversAfter(0)
	x.startCopy(host, url)

	began, before, sent := time.Now(), x.bytesSent(host), int64(0)
	x.poll("the copy to fill the link", func(context.Context) (bool, error) {
		<-time.After(time.Second)
		sent = x.bytesSent(host) - before
		return sent >= 8*copySize, nil
	})
	x.T.Logf("%s: the link carries %.0f MB/s", x.title, float64(sent)/1e6/time.Since(began).Seconds())

	if _, failovers := x.failoversAfter(seen); len(failovers) > 0 {
		x.T.Errorf("expected no failover from the load alone, but there are the events %q", failovers)
	}
	x.awaitWrites(everyHost)
}

// startCopy writes to a disk until the test ends. The writer starts again if a fault has ended it.
func (x *trial) startCopy(host int, url string) {
	ctx, stop := context.WithCancel(x.Ctx)
	var copying sync.WaitGroup
	x.T.Cleanup(func() { stop(); copying.Wait() })

	copying.Go(func() {
		for ctx.Err() == nil {
			cmd := exec.CommandContext(ctx, "ip", "netns", "exec", lan.Machine(host), "qemu-img", "bench", "-f", "raw",
				"-t", "none", "-w", "--pattern", "7", "-s", "1M", "-d", "32", "-c", "100000000", url)
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			out, err := cmd.CombinedOutput()
			if ctx.Err() == nil {
				x.T.Logf("%s: the copy has ended: %v: %s", x.title, err, out)
				<-time.After(time.Second)
			}
		}
	})
}

// bytesSent returns how many bytes a machine has sent on its cables.
func (x *trial) bytesSent(machine int) (sum int64) {
	const script = "cat /sys/class/net/eth*/statistics/tx_bytes"
	out, err := exec.Command("ip", "netns", "exec", lan.Machine(machine), "sh", "-c", script).Output()
	x.Must(err)

	for field := range strings.FieldsSeq(string(out)) {
		n, err := strconv.ParseInt(field, 10, 64)
		x.Must(err)
		sum += n
	}
	return sum
}
