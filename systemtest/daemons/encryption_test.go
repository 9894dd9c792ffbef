package daemons

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestEncryptedTraffic: a packet capture between the nodes of a new cluster shows nothing of a guest's data, during
// writes, a resync and a scrub. With the encryption off, the data is visible. No replica leaves its set for a switch or
// a change of keys. Only a node of the cluster can log in to replicas, with its own certificate.
func TestEncryptedTraffic(t *testing.T) {
	c := testsite.New(t, testsite.Options{Nodes: 3})
	ctx := t.Context()
	s, err := c.Client().Status(ctx, false)
	c.Must(err)
	leader := c.Index(s.Leader)
	follower, spare := (leader+1)%3, (leader+2)%3
	d := export(c, api.NewVolume{Size: 16 << 20, Replicas: 2,
		Nodes: []string{c.Nodes[leader].Name, c.Nodes[follower].Name}})
	settled(c)
	marker := []byte("a guest's secret")
	data := bytes.Repeat(marker, 1<<20/len(marker))
	write := func() error { return errors.Join(d.WriteAt(ctx, data[:4096], 0), d.WriteAt(ctx, data, 1<<20)) }
	packets := startCapture(c)
	expectMarkers := func(during string, want bool) {
		t.Helper()
		if found, size := packets.count(t, marker); found > 0 != want || size < len(data) {
			t.Fatalf("%s: %d markers in %d bytes", during, found, size)
		}
	}

	c.Must(write())
	expectMarkers("writes", false)
	killNodes(c, follower)
	c.Must(d.WriteAt(ctx, data, 4<<20)) // A resync sends only what differs.
	startNodes(c, follower)
	settled(c)
	_, err = c.Client().Scrub(ctx, "v", api.NewScrub{})
	c.Must(err)
	expect(c, "the scrub", func(s api.Status) bool { return s.Volumes[0].Scrub != nil })
	expectMarkers("a resync and a scrub", false)

	since := settled(c).Index
	for _, on := range []bool{false, true} {
		var e api.Encryption
		whileWriting(t, d, func() { e, err = c.Client().EncryptTraffic(ctx, on) })
		n := e.Nodes[follower]
		if err != nil || e.Switching || e.Traffic == api.TrafficOn != on || n.Encrypted == 1 != on ||
			n.Encrypted+n.Plain != 1 {
			t.Fatalf("after the switch to %v: %+v, %v", on, e, err)
		}
		packets.count(t, marker)
		c.Must(write())
		expectMarkers("writes after a switch", !on)
	}
	epoch := settled(c).Epoch
	newKeys(t, c, func() error { return d.WriteAt(ctx, data[:4096], 0) })
	if settled(c).Epoch == epoch {
		t.Error("the sessions that were made with the former keys go on")
	}
	expectNoResync(c, since)
	refusesStrangers(t, c, follower, leader, spare)
}

// expectNoResync checks that no replica has left its set after an index of the catalog.
func expectNoResync(c *testsite.Site, since uint64) {
	c.T.Helper()
	events, err := c.Client().Events(c.Ctx, since, 1000)
	c.Must(err)
	for _, e := range events {
		if event.Kind(e.Kind) == event.MembersRemoved {
			c.T.Errorf("a replica has left its set: %s", e.Text)
		}
	}
}

// whileWriting calls change while a host writes. No write may fail, or wait for long.
func whileWriting(t *testing.T, d *initiator.Disk, change func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var host sync.WaitGroup
	defer host.Wait()
	defer stop()
	host.Go(func() {
		var slowest time.Duration
		for pause(ctx, time.Millisecond) == nil {
			begun := time.Now()
			if err := d.WriteAt(t.Context(), pattern(4096, 1), 8192); err != nil {
				t.Error(err)
				return
			}
			slowest = max(slowest, time.Since(begun))
		}
		if t.Logf("the slowest write took %v", slowest); slowest > 5*time.Second {
			t.Error("the host has waited too long")
		}
	})
	change()
}

// refusesStrangers tries logins to the replicas of the node at: of the node other, and of the node spare, which it
// removes from the cluster.
func refusesStrangers(t *testing.T, c *testsite.Site, at, other, spare int) {
	t.Helper()
	node, own, removed := steal(t, c.Nodes[at]).Node, steal(t, c.Nodes[other]), steal(t, c.Nodes[spare])
	plain, borrowed := own, own
	plain.Cert = nil
	borrowed.Cert, borrowed.Key = removed.Cert, removed.Key
	for want, s := range map[iscsi.LoginStatus]stolen{iscsi.LoginAuthFailed: plain, iscsi.LoginForbidden: borrowed} {
		err := s.login(t.Context(), c.Nodes[at], node)
		if refused, is := errors.AsType[*initiator.RefusedError](err); !is || refused.Status != want {
			t.Errorf("a login was not refused with %v: %v", want, err)
		}
	}
	err := removed.login(t.Context(), c.Nodes[at], node)
	if _, isLetIn := errors.AsType[*peer.EpochError](err); !isLetIn {
		t.Fatalf("a node is refused for another reason than its old epoch: %v", err)
	}
	c.Must(c.Client().RemoveNodeWith(t.Context(), c.Nodes[spare].Name, api.RemoveNodeQuery{KeepAdminToken: true}))
	awaitRefusal(t, removed, c.Nodes[at], node)
}
