package targets

import (
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// currentIf returns the Config.Current of a node that catches up whenever a leader answers.
func currentIf(leaderAnswers func() bool) func() (isCurrent, hasLeader bool) {
	return func() (isCurrent, hasLeader bool) {
		hasLeader = leaderAnswers()

		return hasLeader, hasLeader
	}
}

// restartedNode is a node whose catalog lacks a rollback of its host's disk.
type restartedNode struct {
	*laggingNode
	hasLeader atomic.Bool
}

func newRestartedNode(w *world) *restartedNode {
	export := exportOf(w.volume)
	export.Access, export.Paths, export.Index = groupA, PathsNodes, 1
	second := Unit{Volume: ids.NewVolume(), Name: "second", Geometry: geometry, Index: 1}
	host := Host{Name: "h", IQNs: []string{"iqn.h"}, Paths: PathsNodes,
		LUNs: []HostLUN{{w.volume, 1, false}, {second.Volume, 2, false}}}

	n := &restartedNode{laggingNode: &laggingNode{worldNode: w.a, export: export, host: host, second: second}}
	n.apply()

	n.hosts.cfg.Stale = func(target.Login, error) {}
	n.hosts.cfg.Record = func(_ ids.Volume, _ uint64, _ Opener, done func(error)) { done(nil) }
	n.hosts.cfg.Current = currentIf(func() bool {
		if !n.hasLeader.Load() {
			return false
		}

		n.learnRollback()

		return true
	})

	return n
}

func (n *restartedNode) learnRollback() {
	n.export.Index, n.export.Reused = 2, true
	n.export.Fence = Fence{Index: 2, Initiators: n.host.IQNs}
	n.apply()
}

// forBothKindsOfTargets runs a test at a volume's own target, and at a mapped LUN.
func forBothKindsOfTargets(t *testing.T, test func(t *testing.T, n *restartedNode)) {
	for name, isMapped := range map[string]bool{"own target": false, "mapped LUN": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, isMapped)
				defer w.close()

				test(t, newRestartedNode(w))
			})
		})
	}
}

func (n *restartedNode) expectLogin(isid iscsi.ISID, want iscsi.LoginStatus, when string) *initiator {
	n.w.t.Helper()

	host, got := n.connect(isid, false)
	if got != want {
		n.w.t.Fatalf("%s: expected the login to end with %v, got %v", when, want, got)
	}

	return host
}

func TestHostThatBootsBeforeTheQuorumKeepsItsDisk(t *testing.T) {
	forBothKindsOfTargets(t, func(t *testing.T, n *restartedNode) {
		time.AfterFunc(5*time.Minute, func() { n.hasLeader.Store(true) })

		var host *initiator
		for status := comeAgain; status == comeAgain; {
			host, status = n.connect(linuxPort(1), false)
		}

		if host == nil || !n.hasLeader.Load() {
			t.Fatal("expected closed connections until there is a leader, and then a session")
		}

		host.await(host.start(&probe{cdb: standardInquiry(), in: 36}, 1), time.Second)
		n.learnRollback()
		n.serve()
		host.attentions()

		read := probeOf("READ(10)")
		if got, _ := host.await(host.start(&read, 1), time.Second); got != "good" {
			t.Errorf("expected the host to read its disk, got %s", got)
		}
	})
}

func TestLoginIsHeldUntilTheNodeIsCurrent(t *testing.T) {
	forBothKindsOfTargets(t, func(_ *testing.T, n *restartedNode) {
		time.AfterFunc(2*time.Second, func() { n.hasLeader.Store(true) })
		n.expectLogin(linuxPort(1), iscsi.LoginOK, "with an election during the login")
	})
}

func TestNodeWithoutALeaderAdmitsHostsOnlyWhileItServes(t *testing.T) {
	forBothKindsOfTargets(t, func(_ *testing.T, n *restartedNode) {
		m := n.serve()
		n.expectLogin(linuxPort(1), iscsi.LoginOK, "while the members confirm")

		m.hold()
		n.expectLogin(linuxPort(2), comeAgain, "while the members are silent")

		m.fence()
		n.expectLogin(linuxPort(3), comeAgain, "after the members have accepted another leader")
	})
}

func TestNodeThatLagsBehindALeaderAdmitsNobodyEvenIfItServes(t *testing.T) {
	forBothKindsOfTargets(t, func(_ *testing.T, n *restartedNode) {
		var hasCaughtUp atomic.Bool
		n.hosts.cfg.Current = func() (isCurrent, hasLeader bool) { return hasCaughtUp.Load(), true }

		n.serve()
		n.expectLogin(linuxPort(1), comeAgain, "while the node lags")

		hasCaughtUp.Store(true)
		n.expectLogin(linuxPort(1), iscsi.LoginOK, "after it has caught up")
	})
}

// TestHeldLoginGetsNoResponse checks Credentials, because only its refusals precede the first response of a login.
func TestHeldLoginGetsNoResponse(t *testing.T) {
	forBothKindsOfTargets(t, func(t *testing.T, n *restartedNode) {
		l := login("vol", "iqn.h", "", new(error))
		l.ISID = linuxPort(1)
		if n.w.mapped {
			l.Target = CommonName(n.hosts.cfg.Cluster)
		}

		expect := func(want error, when string) {
			t.Helper()

			if _, got := n.hosts.Credentials(l); !errors.Is(got, want) {
				t.Errorf("%s: expected %v, got %v", when, want, got)
			}
		}

		expect(errMayLag, "at a node that serves nothing")

		n.serve()
		n.learnRollback()
		expect(errMayLag, "while no leader can record that the port opens the disk")

		n.export.Openers = []Opener{openerOf(l)}
		n.export.Fence.Openers = n.export.Openers
		n.apply()
		expect(nil, "after the port has opened the disk")
	})
}

func TestRunningHostIsRedirectedWithoutALeader(t *testing.T) {
	r := newRegistry(new(false))
	r.cfg.Current = currentIf(func() bool { return false })
	r.cfg.Portals = func() []target.Portal {
		return []target.Portal{{Addr: netip.MustParseAddrPort("192.0.2.2:3260"), Group: groupB}}
	}

	export := exportOf(ids.NewVolume())
	export.Access, export.Paths = groupB, PathsRedirect
	if err := r.Apply([]Export{export}, nil, nil); err != nil {
		t.Fatal(err)
	}

	for expStatSN, want := range map[uint32]error{0: errMayLag, 100: nil} {
		l := login("vol", "iqn.h", "", new(error))
		l.ISID, l.ExpStatSN = linuxPort(1), expStatSN

		if _, got := r.Credentials(l); !errors.Is(got, want) {
			t.Errorf("with the ExpStatSN %d: expected %v, got %v", expStatSN, want, got)
		}
	}
}
