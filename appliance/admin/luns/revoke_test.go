package luns

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// site is a cluster of two nodes with a volume, which is mapped to a host. Node a leads.
type site struct {
	t      *testing.T
	st     *catalog.State
	a, b   ids.Node
	volume ids.Volume
	usesIt map[ids.Node]bool // the nodes at which the host can read and write
	out    map[ids.Node]bool // the nodes that keep the host out
}

func newSite(t *testing.T) *site {
	s := &site{t: t, st: catalog.Empty(), a: ids.NewNode(), b: ids.NewNode(), volume: ids.NewVolume(),
		usesIt: map[ids.Node]bool{}, out: map[ids.Node]bool{}}
	s.do(catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, 32)})
	pools := map[ids.Node]ids.Pool{s.a: ids.NewPool(), s.b: ids.NewPool()}
	v := catalog.Volume{ID: s.volume, Lineage: ids.NewLineage(), Name: "vm1", Size: 1 << 20, Region: 1 << 20,
		Logical: 512}
	for n, name := range map[ids.Node]string{s.a: "a", s.b: "b"} {
		s.do(catalog.PutNode{Node: catalog.Node{ID: n, Name: name, Version: catalog.Version,
			Pools: []catalog.Pool{{ID: pools[n], Path: "/p"}}}})
		v.Replicas = append(v.Replicas, catalog.Place{Node: n, Pool: pools[n]})
	}
	s.do(catalog.FinishUpgrade{To: catalog.Version})
	s.do(catalog.TakeOver{Node: s.a, Epoch: 1})
	s.do(catalog.CreateVolume{Epoch: 1, Volume: v})
	s.do(catalog.PutHost{Host: catalog.Host{Name: "h", IQNs: []string{"iqn.h"}, Paths: catalog.PathsNodes}})
	return s
}

func (s *site) try(b catalog.Body) error {
	entry, err := catalog.Encode(catalog.Command{Body: b})
	if err == nil {
		s.st, _, err = catalog.Apply(s.st, s.st.Index+1, entry)
	}
	return err
}

func (s *site) do(b catalog.Body) {
	s.t.Helper()
	if err := s.try(b); err != nil {
		s.t.Fatalf("%+v: %v", b, err)
	}
}

// serve makes a node serve the volume. The host comes there at once, unless it is kept out.
func (s *site) serve(n ids.Node) {
	s.t.Helper()
	w := catalog.VolumeVersion{Volume: s.volume, Version: 1}
	if n != s.a {
		w.Server = n
	}
	s.do(catalog.RecordServed{Epoch: s.st.Epoch, Volumes: []catalog.VolumeVersion{w}})
	clear(s.usesIt)
	s.usesIt[n] = !s.out[n] && len(s.st.Maps[s.volume]) > 0
}

// taking takes the volume from the host. happens is called between the end of the host's I/O and the command.
func (s *site) taking(happens func()) revocation {
	c := catalog.RevokeAccess{UnmapLUN: &catalog.UnmapLUN{Epoch: s.st.Epoch, Volume: s.volume, Host: "h"}}
	return revocation{
		awaitServed:    func(context.Context) {},
		currentService: func() lookup.Service { return lookup.ServiceOf(s.st, s.volume) },
		lockOut: func(_ context.Context, now lookup.Service) (func(), error) {
			s.out[now.Node], s.usesIt[now.Node] = true, false
			return func() { s.out[now.Node] = false }, nil
		},
		commit: func(_ context.Context, now lookup.Service) error {
			happens()
			err := s.try(lookup.GuardByService(now, c))
			if err == nil && s.usesIt[lookup.ServiceOf(s.st, s.volume).Node] {
				s.t.Error("the volume is free for others, and the host still writes to it")
			}
			return err
		},
	}
}

// TestRevocation: when the catalog says that a host has lost a volume, the host's I/O has ended, whichever node serves
// the volume by then.
func TestRevocation(t *testing.T) {
	moves := 0
	for name, c := range map[string]struct {
		happens func(*site)
		err     error
	}{
		"nothing happens":          {func(*site) {}, nil},
		"the serving node dies":    {func(s *site) { moves++; s.moveOnce(s.a, moves == 1) }, nil},
		"the node gets it again":   {func(s *site) { moves++; s.moveOnce(s.b, moves == 1) }, nil},
		"it never stays at a node": {func(s *site) { s.serve(s.b) }, catalog.ErrNotServed},
		"there is another take-over": {func(s *site) { s.do(catalog.TakeOver{Node: s.b, Epoch: s.st.Epoch + 1}) },
			catalog.ErrEpoch},
	} {
		moves = 0
		s := newSite(t)
		s.serve(s.b)
		s.do(catalog.MapLUN{Epoch: 1, Volume: s.volume, Map: catalog.Mapping{Host: "h", LUN: 1}})
		s.serve(s.b)
		if !s.usesIt[s.b] {
			t.Fatal("the host cannot use the volume")
		}
		err := s.taking(func() { c.happens(s) }).run(t.Context())
		if !errors.Is(err, c.err) || (len(s.st.Maps[s.volume]) > 0) != (err != nil) {
			t.Errorf("%s: %v; maps %v", name, err, s.st.Maps[s.volume])
		}
		if s.out[s.a] || s.out[s.b] {
			t.Errorf("%s: the host is still kept out", name)
		}
	}
}

func (s *site) moveOnce(to ids.Node, first bool) {
	if first {
		s.serve(to)
	}
}

// TestLockouts: a node lets hosts in again when the leader says so, even if the message about that overtakes the
// lockout request, or when that request is out of date.
func TestLockouts(t *testing.T) {
	k, in := newLockouts(), map[byte]int{}
	add := func(id byte) { k.add(lockoutRequest{ID: ids.ID{id}}, func() { in[id]++ }) }
	add(1)
	add(2)
	k.end(ids.ID{1})
	k.end(ids.ID{3})
	add(3)
	if in[1] != 1 || in[2] != 0 || in[3] != 1 {
		t.Fatal(in)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	k.watch(ctx, func(o lockoutRequest) bool {
		cancel()
		return o.ID == ids.ID{2}
	})
	if in[2] != 1 || len(k.all) != 0 {
		t.Fatal(in, k.all)
	}
	for i := range 2 * maxEndedLockouts {
		k.end(ids.ID{4, byte(i)})
	}
	if len(k.ended) != maxEndedLockouts {
		t.Errorf("%d orders are remembered", len(k.ended))
	}
}

// TestRetryWhileServed: the link to a node fails for an hour, and the node keeps its volume. The admin does not wait
// for so long, and the node is still told to let the hosts in when the link is back.
func TestRetryWhileServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var notified atomic.Int32
		ctx, cancel := context.WithCancel(t.Context())
		retryWhileServed(ctx, slog.Default(), func() bool { return true }, func(ctx context.Context) error {
			if time.Since(began) < time.Hour {
				<-ctx.Done()
			}
			if ctx.Err() == nil {
				notified.Add(1)
			}
			return ctx.Err()
		})
		cancel()
		if took := time.Since(began); took != readmitWait {
			t.Errorf("the admin has waited for %v", took)
		}
		if time.Sleep(2 * time.Hour); notified.Load() != 1 {
			t.Errorf("the node was told %d times", notified.Load())
		}
	})
}
