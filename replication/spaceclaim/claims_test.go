package spaceclaim

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

var (
	source = catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	target = catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}
)

func TestNewReplicaClaimsOneWholeCopy(t *testing.T) {
	one := []catalog.Place{source}
	both := []catalog.Place{source, target}
	sizeOf := func(*catalog.Volume) placement.CopySize { return placement.CopySize{Full: 100} }

	for _, c := range []struct {
		state     string
		volume    catalog.Volume
		requested *catalog.Place
		want      int64
	}{
		{"requested", catalog.Volume{Replicas: one, InSync: one}, &target, 100},
		{"requested and committed", catalog.Volume{Replicas: both, InSync: one}, &target, 100},
		{"committed", catalog.Volume{Replicas: both, InSync: one}, nil, 100},
		{"in sync", catalog.Volume{Replicas: both, InSync: both}, nil, 0},
	} {
		claims := Claims{}
		claims.AddNewReplicas(&c.volume, c.requested, sizeOf)

		if got := claims[target.Pool].Bytes; got != c.want {
			t.Errorf("a replica that is %s claims %d bytes, want %d", c.state, got, c.want)
		}
	}
}

func TestResyncThatCannotFinishClaimsNothing(t *testing.T) {
	resyncs := []Resync{{"large", target.Pool, 80}, {"small", target.Pool, 40}, {"medium", target.Pool, 60}}

	got := OfResyncs(resyncs, map[ids.Pool]int64{target.Pool: 100})[target.Pool]
	if got.Bytes != 100 {
		t.Errorf("the claim is %+v, want the 100 bytes of the two smaller resyncs", got)
	}
}

func TestOnlyASmallerClaimHasShrunk(t *testing.T) {
	before := Claims{target.Pool: {Bytes: 100}}

	for bytes, want := range map[int64]bool{0: true, 99: true, 100: false, 101: false} {
		now := Claims{}
		now.Add(target.Pool, "vm1", bytes)

		if got := now.HasShrunkSince(before); got != want {
			t.Errorf("from 100 to %d bytes, HasShrunkSince is %v, want %v", bytes, got, want)
		}
	}
}
