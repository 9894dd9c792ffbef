package web

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// The failed disk may hold the newest data, so the guide must not say that another replica has it unless one does.
func TestReplacementPromisesAccessOnlyWithAReadableReplica(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	const (
		promised  = "Hosts can use the volumes meanwhile."
		uncertain = "It is not known now whether that data can be read."
		lost      = "that data cannot be copied now"
		paused    = "Hosts cannot use vm1 now."
		fromPeers = "the data comes from the other nodes"
		keepDisk  = "Keep it, because it may hold the only current copy of vm1."
	)

	l, address := serveDiskGuide(t)
	b := open(t)
	b.do("opening the guide", chromedp.Navigate(address))

	healthy := statusWithPeer(t, api.NodeAlive, api.PoolOK, api.ReplicaInSync)

	for _, peer := range []struct{ node, pool, replica, expected string }{
		{api.NodeDead, api.PoolUnknown, api.ReplicaInSync, lost},
		{api.NodeAlive, api.PoolAbsent, api.ReplicaUnreachable, lost},
		{api.NodeAlive, api.PoolOK, api.ReplicaStale, lost},
		{api.NodeAlive, api.PoolOK, api.ReplicaQueued, lost},
		{api.NodeAlive, api.PoolOK, api.ReplicaRunning, lost},
		{api.NodeAlive, api.PoolOK, api.ReplicaResync, lost},
		{api.NodeAlive, api.PoolOK, api.ReplicaFailed, lost},
		{api.NodeAlive, api.PoolOK, api.ReplicaUnreachable, lost},
		{api.NodeAlive, api.PoolUnknown, api.ReplicaInSync, uncertain},
		{api.NodeAlive, api.PoolUnknown, api.ReplicaUnreachable, uncertain},
		{api.NodeAlive, api.PoolOK, api.ReplicaNotKnown, uncertain},
	} {
		l.setResponse("/v1/status", healthy)
		b.sees(promised, fromPeers)

		t.Logf("the peer: %+v", peer)
		l.setResponse("/v1/status", statusWithPeer(t, peer.node, peer.pool, peer.replica))
		b.sees(peer.expected, keepDisk)
	}

	// A replica that cannot be opened stays in the in-sync set, so only the volume's state shows the fault.
	for _, service := range []string{`"served":false`, `"served":true,"holding":"no replica answers"`} {
		l.setResponse("/v1/status", healthy)
		b.sees(promised, fromPeers)

		t.Logf("the volume: %s", service)
		l.setResponse("/v1/status", strings.Replace(healthy, `"served":true`, service, 1))
		b.sees(paused, keepDisk)
	}

	// These volumes are served and can be copied, but no host may use them.
	for _, state := range []string{`"standby_of":"vm"`, `"demoted":true`, `"restoring":{}`, `"importing":{}`} {
		l.setResponse("/v1/status", healthy)
		b.sees(promised, fromPeers)

		t.Logf("the volume: %s", state)
		l.setResponse("/v1/status", strings.Replace(healthy, `"served":true`, `"served":true,`+state, 1))
		b.sees(paused, fromPeers)
	}

	// A follower's own status shows every volume as not served, even while the leader serves it.
	asFollower := strings.NewReplacer(`"served":true`, `"served":false`, `"leader":"n1"`, `"leader":"n2"`)
	l.setResponse("/v1/status", asFollower.Replace(healthy))
	b.sees("it is not known whether hosts can use the volumes")
}

func TestReplacementAdvisesKeepingJoinedDisksWithTheLastCopy(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	l, address := serveDiskGuide(t)
	status := statusWithPeer(t, api.NodeAlive, api.PoolOK, api.ReplicaStale)
	l.setResponse("/v1/status", strings.Replace(status, `"id":"p1"`, `"id":"p1","joined":true`, 1))

	b := open(t)
	b.do("opening the guide", chromedp.Navigate(address))
	b.sees("Keep all disks of the old pool, because they may hold the only current copy of vm1.")
}

// statusWithPeer returns a status in which the pool of n1 has failed, and n2 has the other replica.
func statusWithPeer(t *testing.T, nodeState, poolState, replicaState string) string {
	t.Helper()

	var status api.Status
	if err := json.Unmarshal([]byte(oldStatus), &status); err != nil {
		t.Fatal(err)
	}

	status.Nodes[0].Pools[0].State = api.PoolAbsent
	status.Nodes = append(status.Nodes, api.Node{ID: "2", Name: "n2", Role: api.RoleStorage, State: nodeState,
		Pools: []api.Pool{{ID: "p2", Node: "n2", Path: "/srv/a", State: poolState}}})
	status.Volumes[0].Replicas[1].State = replicaState

	encoded, err := json.Marshal(status)
	if err != nil {
		t.Fatal(err)
	}

	return string(encoded)
}
