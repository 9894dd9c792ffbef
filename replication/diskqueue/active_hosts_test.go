package diskqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestHostsAreActiveDuringTheirCommandsAndShortlyAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(nil)
		expect := func(when string, want bool) {
			if got := q.HasActiveHosts(); got != want {
				t.Errorf("%s: expected %v, got %v", when, want, got)
			}
		}

		q.CommandArrived(&peer.Command{Kind: peer.Write, Background: true})
		q.CommandArrived(&peer.Command{Kind: peer.AllocatedExtents})
		expect("during a copy", false)

		write := &peer.Command{Kind: peer.Write}
		q.CommandArrived(write)
		time.Sleep(time.Minute)
		expect("during a host's slow write", true)

		q.CommandEnded(write)
		q.CommandArrived(write)
		q.CommandEnded(write)
		expect("just after a host's write", true)

		time.Sleep(hostsActiveFor)
		expect("later", false)
	})
}
