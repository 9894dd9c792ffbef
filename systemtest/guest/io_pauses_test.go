package guest

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var ioPauses = flag.Int("standstills", 0, "how often TestIOPauses has each kind of trouble happen, to measure it")

// These are the roles of the three nodes of TestIOPauses.
const (
	leader = iota
	server
	third
)

// placed describes a volume and the two nodes that have its replicas. The first of these nodes serves the volume.
type placed struct {
	name  string
	nodes [2]int
	host  *pathHost
}

// delegatedCluster is a cluster in which each node serves volumes, while hosts write to them.
type delegatedCluster struct {
	*cluster
	volumes []*placed
}

func newDelegatedCluster(t *testing.T) delegatedCluster {
	t.Helper()
	s := delegatedCluster{newCluster(t, false), []*placed{
		{name: "at-server-and-third", nodes: [2]int{server, third}},
		{name: "at-server-and-leader", nodes: [2]int{server, leader}},
		{name: "at-third-and-server", nodes: [2]int{third, server}},
		{name: "at-leader-and-third", nodes: [2]int{leader, third}}}}
	for _, v := range s.volumes {
		on := []string{s.Nodes[v.nodes[0]].Name, s.Nodes[v.nodes[1]].Name}
		_, err := program.CreateVolume(t.Context(), s.Cluster, api.NewVolume{Name: v.name, Size: 16 << 20, Replicas: 2,
			Nodes: on})
		s.Must(err)
		lun, err := s.Client().Export(t.Context(), api.NewLUN{Volume: v.name, Paths: "nodes", Everybody: true})
		s.Must(err)
		v.host = newPathHost(t, lun)
		if v.nodes[0] != leader {
			s.Must(program.RetryOnConflict(t.Context(), func(ctx context.Context) error {
				_, err := s.Client().SetServer(ctx, v.name, on[0])
				return err
			}))
		}
	}
	return s
}

// arrange waits until each node has its role, and all replicas are in sync.
func (s delegatedCluster) arrange() {
	s.t.Helper()
	name := s.Nodes[leader].Name
	s.Must(local.Wait(s.t.Context(), name+" to lead", 2*time.Minute, func(ctx context.Context) (bool, error) {
		if s.AwaitHealthy().Leader == name {
			return true, nil
		}
		return false, s.Client().Transfer(ctx, name)
	}))
	for _, v := range s.volumes {
		s.servedBy(v.name, v.nodes[0])
	}
	s.AwaitHealthy()
	for _, v := range s.volumes {
		v.host.observe()
	}
}

// disruption is something that happens to the cluster.
type disruption struct {
	name  string
	dead  int                    // the node that dies, or -1
	begin func() (repair func()) // returns when the cluster has dealt with it
}

// death is the death of a node. The cluster has dealt with it when it serves all volumes without that node.
func (s delegatedCluster) death(name string, node int, how fault) disruption {
	return disruption{fmt.Sprintf("%s, %v", name, how), node, func() func() {
		_, back := s.killNode(node, how)
		for _, v := range s.volumes {
			v.host.giveUp(node)
		}
		s.awaitEachVolume("all volumes to be served without "+name, func(v api.Volume) bool {
			return v.Served && v.ServedBy != s.Nodes[node].Name && !s.isInSync(v, node)
		})
		return back
	}}
}

// split cuts the link between the leader and the server. The third node and the hosts still reach both.
func (s delegatedCluster) split() disruption {
	isolate := func(state string) {
		sh(s.t, "for p in p%d p%d; do bridge link set dev $p isolated %s; done", leader+1, server+1, state)
	}
	return disruption{"the link between leader and server is cut", -1, func() func() {
		isolate("on")
		_, err := s.WaitStatus(s.t.Context(), "the bypass", 2*time.Minute, func(st api.Status) bool {
			return slices.ContainsFunc(st.DownLinks, func(l api.DownLink) bool { return l.Bypassed })
		})
		s.Must(err)
		s.awaitEachVolume("all replicas to be in sync through the third node", func(v api.Volume) bool {
			isBehind := func(r api.Replica) bool { return r.State != "in sync" }
			return v.Served && !slices.ContainsFunc(v.Replicas, isBehind)
		})
		return func() { isolate("off") }
	}}
}

// isolation cuts the server off from both other nodes. The hosts still reach it, and nobody tells them to give that
// path up. The cluster has dealt with it when the server tells hosts that its port stands by.
func (s delegatedCluster) isolation() disruption {
	misdirect := func(verb string) { // packets to a hardware address that nobody has are lost in silence
		for _, pair := range [][2]int{{server, leader}, {server, third}, {leader, server}, {third, server}} {
			sh(s.t, "ip -n node%d neigh %s %s lladdr 02:00:00:00:00:01 dev eth0", pair[0]+1, verb, nodeAddress(pair[1]))
		}
	}
	return disruption{"the server is cut off from both nodes", server, func() func() {
		misdirect("replace")
		for _, v := range s.volumes {
			if v.nodes[0] == server {
				s.awaitStandby(v.host)
			}
		}
		return func() { misdirect("del") }
	}}
}

// isolationLimit is how long a server that is cut off may keep a host, on a busy machine. It is less than hold_timeout.
const isolationLimit = 25 * time.Second

// awaitStandby waits until the server tells a host that its port stands by.
func (s delegatedCluster) awaitStandby(h *pathHost) {
	s.t.Helper()
	s.Must(local.Wait(s.t.Context(), "a port to stand by", isolationLimit, func(context.Context) (bool, error) {
		const notAccessible, standby = 0x04, 0x0b
		sense := initiator.ParseSense(h.ask(server, &initiator.Command{CDB: make([]byte, 6)}).Sense)
		return sense == initiator.Sense{Key: initiator.KeyNotReady, ASC: notAccessible, ASCQ: standby}, nil
	}))
}

// portStates returns the states of the target port groups that a node reports to a host.
func portStates(h *pathHost, node int) (states []byte) {
	const header, group = 4, 12
	data := h.ask(node, &initiator.Command{CDB: []byte{0xa3, 0x0a, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0},
		DataIn: make([]byte, 256)}).DataIn
	for at := header; at < header+int(data[3]); at += group {
		states = append(states, data[at]&0x0f)
	}
	return states
}

// handOver makes the third node the leader.
func (s delegatedCluster) handOver() disruption {
	return disruption{"the leader hands over", -1, func() func() {
		s.Must(s.Client().Transfer(s.t.Context(), s.Nodes[third].Name))
		s.AwaitHealthy()
		return func() {}
	}}
}

func (s delegatedCluster) isInSync(v api.Volume, node int) bool {
	return slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
		return r.Node == s.Nodes[node].Name && r.State == "in sync"
	})
}

// awaitEachVolume waits until something is true of every volume.
func (s delegatedCluster) awaitEachVolume(what string, is func(api.Volume) bool) {
	s.t.Helper()
	s.AwaitStatus(what, func(st api.Status) bool {
		return st.Leader != "" && !slices.ContainsFunc(st.Volumes, func(v api.Volume) bool { return !is(v) })
	})
}

// runDisruption causes a disruption, and returns the I/O pause of each volume. A node that lives and serves a volume
// for the leader must keep its host's session. stayed says that it has also kept the volume.
func (s delegatedCluster) runDisruption(x disruption) (stood []time.Duration, stayed bool) {
	s.t.Helper()
	s.arrange()
	repair := x.begin()
	defer repair()
	stayed = true
	for _, v := range s.volumes {
		seen, by := v.host.observe(), v.nodes[0]
		stood = append(stood, seen.longest)
		if by == leader || by == x.dead {
			continue
		}
		if err := seen.lost[by]; err != nil {
			s.t.Errorf("%s: the session for %s with its server has ended: %v", x.name, v.name, err)
		}
		if seen.used[by] = false; seen.used != [3]bool{} {
			s.t.Logf("%s: %s was served by another node", x.name, v.name)
			stayed = false
		}
	}
	return stood, stayed
}

// TestIOPauses: a node keeps the volumes that it serves, and the sessions of their hosts, when the leader dies and
// when the link between the two is cut. No acknowledged write is lost. With -standstills, other things happen, too,
// and the test prints the I/O pause of each volume.
func TestIOPauses(t *testing.T) {
	t.Parallel()
	if _, yes := apart(t, noImage); yes {
		return
	}
	newBridge(t)
	s := newDelegatedCluster(t)
	all := []disruption{s.death("the leader", leader, cut), s.split()}
	if *ioPauses == 0 {
		for _, x := range all {
			s.staysOnce(x)
		}
		return
	}
	for _, x := range append(all, s.death("the leader", leader, killed), s.handOver(),
		s.death("the server", server, killed), s.death("the server", server, cut), s.isolation()) {
		times := make([][]time.Duration, len(s.volumes))
		for range *ioPauses {
			stood, _ := s.runDisruption(x)
			for i, d := range stood {
				times[i] = append(times[i], d.Round(time.Millisecond))
			}
			// the next leader does not know that the server has failed, and makes no pause
			s.runDisruption(s.handOver())
		}
		for i, d := range times {
			slices.Sort(d)
			t.Logf("%s: %s: median %v, at most %v", x.name, s.volumes[i].name, d[len(d)/2], d[len(d)-1])
		}
	}
}

// TestIsolatedServer: a server is cut off from the other nodes, but not from its hosts. It sends them to the node that
// has replaced it, whether they use the volume or not, and gives back the commands that it holds. No acknowledged write
// is lost, and the server gets its volumes back when the partition has ended.
func TestIsolatedServer(t *testing.T) {
	t.Parallel()
	if _, yes := apart(t, noImage); yes {
		return
	}
	newBridge(t)
	s := newDelegatedCluster(t)
	for range 3 { // On a busy machine the server may have lost a volume just before the partition, and know that.
		s.arrange()
		isIsolated := s.isolateOnce()
		s.handOver().begin() // the next leader does not know that the server has failed, and makes no pause
		if isIsolated {
			s.servedBy(s.volumes[0].name, server)
			s.volumes[0].host.observe()
			return
		}
	}
	t.Error("each time the server has claimed to know the states of the other ports")
}

// isolateOnce cuts the server off while one of its volumes is used and the other is idle, and ends the partition when
// both are used elsewhere. It returns whether the server has reported no port but its own, which stands by.
func (s delegatedCluster) isolateOnce() bool {
	s.t.Helper()
	busy, idle := s.volumes[0].host, s.volumes[1].host
	resume := idle.rest()
	defer resume()
	repair := s.isolation().begin()
	defer repair()
	resume()
	seen := busy.observe()
	if s.t.Log("the volume stood still for", seen.longest); seen.longest >= isolationLimit || seen.lost[server] != nil {
		s.t.Errorf("the host has noticed %+v", seen)
	}
	idle.observe()
	standby := []byte{2}
	return slices.Equal(portStates(busy, server), standby) && slices.Equal(portStates(idle, server), standby)
}

// staysOnce checks that volumes stay with their servers during a disruption. On a busy machine a server may be silent
// for so long that it is given up. So there are several attempts.
func (s delegatedCluster) staysOnce(x disruption) {
	s.t.Helper()
	for range 5 {
		stood, stayed := s.runDisruption(x)
		if s.t.Logf("%s: the volumes stood still for %v", x.name, stood); stayed {
			return
		}
	}
	s.t.Errorf("%s: each time a volume has left its server", x.name)
}
