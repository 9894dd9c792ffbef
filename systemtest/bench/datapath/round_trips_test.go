package datapath

import (
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/systemtest/rig/lunserver"
	"github.com/pmsapp/pmsapp/target/scsi"
	"github.com/pmsapp/pmsapp/target/scsi/scsitest"
)

// trip is how long a message there and back takes between two machines. These tests run in virtual time, which only
// passes while everything waits for the network or for a timer. So disks and processors take none of it.
const trip = time.Second

// places are the distances of a host from the leader: it is co-located with the leader, or on another machine.
var places = map[string]time.Duration{"beside": 0, "apart": trip / 2}

// TestRoundTrips: a host's command waits for this many round trips, and for nothing else.
func TestRoundTrips(t *testing.T) {
	for _, c := range []struct {
		kind
		want map[string]time.Duration
	}{
		// The leader reads its own replica, while the other node confirms that it has accepted no newer leader.
		{kind{false, 4 << 10, 1}, map[string]time.Duration{"beside": 1 * trip, "apart": 2 * trip}},
		{kind{false, 1 << 20, 1}, map[string]time.Duration{"beside": 1 * trip, "apart": 2 * trip}},
		{kind{true, 4 << 10, 1}, map[string]time.Duration{"beside": 1 * trip, "apart": 2 * trip}},
		{kind{true, 256 << 10, 1}, map[string]time.Duration{"beside": 1 * trip, "apart": 2 * trip}},
		// Beyond a host's first burst of 256 KiB, the leader has to ask for the data (R2T). The other node does not.
		{kind{true, 1 << 20, 1}, map[string]time.Duration{"beside": 1 * trip, "apart": 3 * trip}},
		// The mirror divides a longer write into parts, each of which fits into the first burst between nodes.
		{kind{true, 2 << 20, 1}, map[string]time.Duration{"beside": 1 * trip, "apart": 3 * trip}},
	} {
		for place, distance := range places {
			t.Run(fmt.Sprintf("%v/%s", c.kind, place), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := openApart(t, distance)
					for i := range 8 {
						if got := <-x.begin(t, c.kind, int64(i*c.bytes)); got != c.want[place] {
							t.Errorf("command %d takes %v instead of %v", i, got, c.want[place])
						}
					}
				})
			})
		}
	}
}

// TestRoundTripsTogether: commands that come while others are under way wait for at most one round trip more. A write
// waits for none. A read may have to wait for the next confirmation, because one at a time is under way.
func TestRoundTripsTogether(t *testing.T) {
	for place, distance := range places {
		for _, write := range []bool{false, true} {
			k := kind{write, 4 << 10, 1}
			t.Run(fmt.Sprintf("%v/%s", k, place), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x, alone := openApart(t, distance), trip+2*distance
					var all [10]<-chan time.Duration
					for i := range all {
						all[i] = x.begin(t, k, int64(i*k.bytes))
						time.Sleep(trip / time.Duration(len(all)))
					}
					for _, took := range all {
						got := <-took
						if got < alone || got >= alone+trip || write && got != alone {
							t.Errorf("a command takes %v; alone it takes %v", got, alone)
						}
					}
				})
			})
		}
	}
}

// TestRoundTripsOfBurst: reads that arrive together share one confirmation, so none waits longer than it would alone.
// Those of the next burst wait for a confirmation of their own.
func TestRoundTripsOfBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, k := openApart(t, places["apart"]), kind{false, 4 << 10, 1}
		for range 3 {
			var all [32]<-chan time.Duration
			for i := range all {
				all[i] = x.begin(t, k, int64(i*k.bytes))
			}
			for i, took := range all {
				if got := <-took; got != 2*trip {
					t.Errorf("read %d takes %v instead of %v", i, got, 2*trip)
				}
			}
		}
	})
}

// begin submits a command. The channel gets the time that it takes.
func (x *path) begin(t *testing.T, k kind, off int64) <-chan time.Duration {
	c, began, took := &initiator.Command{LUN: 1 << 48, CDB: make([]byte, 16)}, time.Now(), make(chan time.Duration, 1)
	if c.CDB[0] = 0x88; k.write {
		c.CDB[0], c.DataOut = 0x8a, make([]byte, k.bytes)
	} else {
		c.DataIn = make([]byte, k.bytes)
	}
	binary.BigEndian.PutUint64(c.CDB[2:], uint64(off/512))
	binary.BigEndian.PutUint32(c.CDB[10:], uint32(k.bytes/512))
	c.Done = func(c *initiator.Command) {
		if c.Err != nil || c.Status != initiator.StatusGood {
			t.Error(c.Err, c.Status, c.Sense)
		}
		took <- time.Since(began)
	}
	x.session.Submit(c)
	return took
}

// openApart makes a volume with two replicas, one of them on another machine, and serves it to a host at a distance.
func openApart(t *testing.T, distance time.Duration) *path {
	v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: "v", Size: small, Region: 1 << 20,
		Logical: 512, Version: 1}
	all, p := sessions{}, mirror.Params{Epoch: epoch}
	for _, m := range []member{startWith(t, v, false, nil), startApart(t, v)} {
		all[m.id] = m.session
		v.Replicas, v.InSync = append(v.Replicas, m.place), append(v.InSync, m.place)
		p.Members = append(p.Members, mirror.Member{Node: m.id})
	}
	p.Volume, p.Self = v, p.Members[0].Node
	m, err := mirror.Open(t.Context(), mirror.Config{Params: p, Sessions: all, Catalog: fixedCatalog{}, Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close(nil) })
	s := &lunserver.Server{Target: scsi.NewTarget(lunserver.Name, 1), LU: scsi.NewLU(v.ID)}
	if err := s.LU.Serve(m, &scsitest.ReservationStore{TargetPorts: []uint16{1}}); err != nil {
		t.Fatal(err)
	}
	if err := s.Target.SetLUNs(map[uint16]*scsi.LU{1: s.LU}); err != nil {
		t.Fatal(err)
	}
	in, err := initiator.Dial(t.Context(), initiator.Config{Portal: "leader", Dial: serve(t, s, distance),
		Initiator: "iqn.2026-11.app.pmsapp:host", Target: lunserver.Name, Log: quiet(),
		Timeouts: initiator.Timeouts{Login: time.Minute, Logout: time.Minute}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(in.Close)
	x := &path{session: in, size: small}
	for range 4 { // the first answers are unit attentions
		x.once(t, &initiator.Command{CDB: []byte{0, 0, 0, 0, 0, 0}}, false)
	}
	<-x.begin(t, kind{true, 4 << 10, 1}, 0) // the first write waits until the members have said what they have
	return x
}

// startApart does what start does, on another machine.
func startApart(t *testing.T, v catalog.Volume) member {
	m, cluster, key := member{id: ids.NewNode()}, ids.NewCluster(), []byte("the key of the cluster")
	n, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: cluster, Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	pool, err := n.AddPool(t.TempDir(), true)
	if err != nil {
		t.Fatal(err)
	}
	m.place = catalog.Place{Node: m.id, Pool: pool}
	server := remote.NewServer(remote.ServerConfig{Cluster: cluster, Node: n, Log: quiet()})
	t.Cleanup(server.Wait)
	dial := serve(t, targets.Provider{Peers: targets.NewNodeTarget(m.id, key, server)}, trip/2)
	patient := initiator.Timeouts{Login: time.Minute, Logout: time.Minute}
	leader := remote.NewDialer(remote.DialerConfig{Cluster: cluster, Self: ids.NewNode(), Key: key, Log: quiet(),
		Portal:   func(ids.Node) (string, error) { return "node", nil },
		Timeouts: func() initiator.Timeouts { return patient }, Dial: dial})
	if m.session, err = leader.Open(t.Context(), m.id, epoch); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.session.Close)
	made := make(chan error, 1)
	m.session.Submit(&peer.Call{Kind: peer.Create, Volume: v.ID,
		Spec: peer.Spec{Volume: v.ID, Lineage: v.Lineage, Pool: pool, Size: v.Size, Region: v.Region},
		Done: func(c *peer.Call) { made <- c.Err }})
	if err := <-made; err != nil {
		t.Fatal(err)
	}
	return m
}
