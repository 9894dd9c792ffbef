package cheaphardware

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var (
	rounds   = flag.Int("rounds", 0, "how many rounds of random kinds; 0: the kinds of this turn, in order")
	only     = flag.String("kinds", "", "only these kinds of rounds, with commas")
	limit    = flag.Duration("for", 0, "begin no round later; 0: no limit")
	recovery = flag.Duration("recovery", 10*time.Second, "how long the disks stay slow while replicas catch up")
	daemon   = flag.String("program", "", "the absolute path of the pmsapp to test; by default it is built")
	keep     = flag.String("dir", "", "for the logs; by default they are removed after a success")
)

// TestSoakCheap is the soak on cheap hardware.
func TestSoakCheap(t *testing.T) {
	if err := powerdisk.Usable(); err != nil {
		t.Skip(err)
	}
	for _, tool := range []string{"qemu-nbd", "ip", "tc"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	binary, all := *daemon, chosenKinds(t)
	if program.BuildDisks(t); binary == "" {
		binary = program.Build(t)
	}
	if !lan.Inside() {
		lan.RunIsolated(t, watchMachine)
		return
	}
	r, began := seed.Rand(t), time.Now()
	s := newSite(t, binary, logDir(t), r.Uint64())
	if *rounds > 0 {
		some := all
		all = nil
		for range *rounds {
			all = append(all, some[r.IntN(len(some))])
		}
	}
	t.Logf("the site was made in %.0f s", time.Since(began).Seconds())
	began, leader := time.Now(), s.settle()
	for _, k := range all {
		if *limit == 0 || time.Since(began) < *limit {
			leader = s.round(k, leader)
		}
	}
	s.verifyData()
}

// chosenKinds returns the kinds of rounds that the flag -kinds names. Without it a long run takes all. A short one has
// each fault once, at the leader or at the follower in turn, because 200 replicas need time to catch up after each.
func chosenKinds(t *testing.T) (chosen []kind) {
	all, names := kinds(), *only
	switch {
	case names == "" && *rounds > 0:
		return all
	case names == "":
		faults := []string{"stall-follower,lossy-follower,narrow-leader", "stall-leader,lossy-leader,narrow-follower"}
		names = "flood,schedule," + strings.Join(turn.Pick(t, faults, 1), ",")
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(k kind) bool { return k.name == name })
		if i < 0 {
			t.Fatalf("there is no kind %q: doc.go lists them", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen
}

// logDir returns the directory for the logs. It stays if the test fails.
func logDir(t *testing.T) string {
	dir, err := os.MkdirTemp(*keep, "pmsapp-cheap-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() || *keep != "" {
			t.Log("The logs are in", dir)
		} else {
			os.RemoveAll(dir)
		}
	})
	return dir
}
