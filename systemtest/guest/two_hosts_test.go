package guest

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/release"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var (
	returns = flag.Int("returns", 1, "how often the leader hands over and back in TestGuestTwoHosts")
	upgrade = flag.Bool("upgrade", true, "false: TestGuestTwoHosts tests the newest release instead of this program")
)

// absences are the times after which the virtual address returns, in turn. All are shorter than TIME-WAIT.
var absences = []time.Duration{5 * time.Second, 20 * time.Second, 50 * time.Second}

// timeWait is how long Linux remembers a closed connection.
const timeWait = time.Minute

// twoHosts is a cluster whose virtual address two Linux hosts use.
type twoHosts struct {
	*cluster
	loads  map[storageKind][]*load
	pauses map[leaderChange][]pauses
	led    map[string]time.Time // until when each former leader has led

	endedByHandOver []int // how many NFS connections the former leader has ended in each hand-over
}

// TestGuestTwoHosts: two Linux hosts with default settings share a LUN and a share at the virtual address, and hold
// leases of sanlock on both. The cluster is upgraded from the newest release, its leaders die, and they hand over and
// back. No host gets an error or loses a lease, and no session is dropped for an unanswered ping.
func TestGuestTwoHosts(t *testing.T) {
	t.Parallel()
	former := program.Release(t, release.Newest)

	img, yes := outside(t)
	if yes {
		return
	}

	s := newTwoHosts(t, img, former)
	defer s.logPauses()

	if *upgrade {
		s.upgradeNodes()
	}

	for round := range *failovers {
		s.loseLeader(fault(round) % faults)
	}

	for round := range *returns {
		s.handOverAndBack(1+round%2, absences[round%len(absences)])
	}

	for _, loads := range s.loads {
		for _, l := range loads {
			l.stop()
		}
	}

	for _, m := range s.hosts {
		m.noDiskErrors()
		t.Logf("%s has kept its leases; %s renewals have failed", m.name, m.failedRenewals())
	}

	s.expectAllPingsAnswered()
	s.expectNoReconnectionsToFormerLeaders()
}

// newTwoHosts starts a cluster of a program, and returns when both hosts have their leases and write.
func newTwoHosts(t *testing.T, img image, binary string) *twoHosts {
	t.Helper()
	newBridge(t)
	hosts := []*machine{startMachine(t, img, 1), startMachine(t, img, 2)}

	s := &twoHosts{cluster: newClusterOf(t, binary, true, nil, func(int, *config.Config) {}),
		loads: map[storageKind][]*load{}, pauses: map[leaderChange][]pauses{}, led: map[string]time.Time{}}
	s.hosts = hosts

	s.newShare(1 << 30)
	for _, name := range []string{sharedVolume, hosts[0].name, hosts[1].name} {
		s.CreateVolume(api.NewVolume{Name: name, Size: 256 << 20, Replicas: 2,
			Export: &api.NewExport{Addresses: api.Addresses{api.AnyAddress}}})
	}

	for _, m := range hosts {
		m.answers()
		m.connectToSharedStorage()
	}

	hosts[0].formatLeases(len(hosts))
	for i, m := range hosts {
		m.joinLockspaces(i + 1)
	}

	for i, m := range hosts {
		m.mountLUNs(i + 1)

		for _, kind := range storageKinds {
			s.loads[kind] = append(s.loads[kind],
				m.start(string(kind), "blocks -dir /mnt/%s -workers 1 -size 4194304 -seed %d"+paced, kind, i+1))
		}
	}

	for i, m := range hosts {
		m.acquireLeases(i + 1)
	}

	return s
}

// upgradeNodes restarts the nodes with this program, the leader last. Then the address returns to that node, which
// still has the sockets of the former program.
func (s *twoHosts) upgradeNodes() {
	s.t.Helper()
	leader := s.AwaitHealthy().Leader
	binary := new(lan.Network).Starter(s.t, program.Build(s.t))
	began := time.Now()

	for step := range s.Nodes {
		node := (s.Index(leader) + 1 + step) % len(s.Nodes)

		s.Must(s.Terminate(node, local.Timeout))
		s.Nodes[node].Binary = binary
		s.Must(s.Start(node))
		s.AwaitHealthy()
	}

	s.led[leader] = time.Now()
	s.record(upgraded, began, time.Now())
	s.handOver(leader, 0)

	s.Retry("the upgrade to be finished", func(ctx context.Context) error {
		_, err := s.Client().FinishUpgrade(ctx)
		return err
	})
}

// loseLeader lets the leader die, and brings it back when the hosts have gone on.
func (s *twoHosts) loseLeader(how fault) {
	s.t.Helper()
	leader := s.AwaitHealthy().Leader

	began, back := s.kill(how)
	s.led[leader] = began
	s.awaitProgress(began)

	back()
	s.AwaitHealthy()
	s.record(leaderChange(how.String()), began, began)
}

// handOverAndBack passes the leadership to the node that is some steps after the leader, and back after an absence.
func (s *twoHosts) handOverAndBack(steps int, absence time.Duration) {
	s.t.Helper()
	leader := s.AwaitHealthy().Leader

	s.handOver(s.Nodes[(s.Index(leader)+steps)%len(s.Nodes)].Name, absence)
	s.handOver(leader, 0)
}

// handOver makes a node the leader while the hosts have requests in flight, and lets it lead for some time.
func (s *twoHosts) handOver(to string, stay time.Duration) {
	s.t.Helper()
	former := s.AwaitHealthy().Leader

	change := handedOver
	if time.Since(s.led[to]) < timeWait {
		change = handedBack
	}

	calm := s.rush()
	ended := s.endedNFSConnections(former)
	began := time.Now()

	// The answer may be that the outcome is unknown, so the status decides.
	s.Await(to+" to lead", func(ctx context.Context) (bool, error) {
		if status, err := s.Client().Status(ctx, false); err != nil || status.Leader == to {
			return err == nil, err
		}

		return false, s.Client().Transfer(ctx, to)
	})
	calm()
	s.led[former] = began

	<-time.After(stay - time.Since(began))
	s.record(change, began, began)
	s.endedByHandOver = append(s.endedByHandOver, s.endedNFSConnections(former)-ended)
}
