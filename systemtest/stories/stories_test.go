package stories

import (
	"flag"
	"os/exec"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var (
	calm   = flag.Bool("calm", false, "kill no leader, so that the standstills are those of the steps themselves")
	show   = flag.Bool("show", false, "print what the commands print")
	homes  = flag.Bool("homes", false, "the guests use home addresses, so that their volumes follow them")
	daemon = flag.String("program", "", "the absolute path of the pmsapp to test; by default it is built")
)

// story is something that happens at a site.
type story struct {
	name string
	hardware
	run func(*site)
}

func stories() []story {
	const largeDisks = 4 << 30
	return []story{
		{"full-pool", hardware{witness: true, disk: smallDisk}, (*site).fullPool},
		{"dead-disk", hardware{witness: true, disk: largeDisks}, (*site).deadDisk},
		{"restart-with-witness", hardware{witness: true, disk: largeDisks}, (*site).restartBoth},
		{"pulled-cable", hardware{witness: true, cable: true, disk: largeDisks}, (*site).pulledCable},
		{"worn-disk", hardware{witness: true, disk: largeDisks}, (*site).wornDisk},
		{"dead-node", hardware{witness: true, disk: largeDisks}, (*site).deadNode},
		{"restart-without-witness", hardware{disk: largeDisks}, (*site).restartBoth},
		{"survivor", hardware{disk: largeDisks}, (*site).forceQuorum},
	}
}

// TestStories runs the stories of this turn, or all without TURN, each at a site of its own.
func TestStories(t *testing.T) {
	if err := powerdisk.Usable(); err != nil {
		t.Skip(err)
	}
	for _, tool := range []string{"qemu-nbd", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	binary := *daemon
	if program.BuildDisks(t); binary == "" {
		binary = program.Build(t)
	}
	for _, x := range turn.Pick(t, stories(), 2) {
		t.Run(x.name, func(t *testing.T) {
			if !lan.Inside() {
				t.Parallel()
				lan.RunIsolated(t, nil)
				return
			}
			s := newSite(t, binary, x.hardware)
			x.run(s)
			s.verifyData()
		})
	}
}
