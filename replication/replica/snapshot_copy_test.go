package replica

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestSnapshotCopyResumes: after a restart the copy of a snapshot point goes on from its last 64 MiB, with another
// base. Before the upgrade is finished, it begins again.
func TestSnapshotCopyResumes(t *testing.T) {
	const part, stride = 4 << 20, 64 << 20
	for upgraded, want := range map[bool]int64{false: 0, true: stride} {
		v := newSurvivor(t)
		v.upgraded.Store(upgraded)
		missed, size := peer.SnapshotPoint{ID: ids.New()}, v.spec.Size
		begin := func() int64 {
			base := peer.SnapshotPoint{ID: ids.New()}
			v.must(peer.Command{Kind: peer.BeginSnapshot, Point: base})
			v.must(peer.Command{Kind: peer.PersistSnapshot, Point: base})
			c := peer.Command{Kind: peer.BeginSnapshotCopy, Point: missed, BasePoint: base.ID, Len: size}
			return v.must(c).Extents[0].Off
		}
		data := make([]byte, part) // Zeros are equal to the base, so they take no space.
		copy(data, random(4096))
		for off := begin(); off <= stride; off += part {
			v.must(peer.Command{Kind: peer.FillSnapshotCopy, Point: missed, Off: off, Len: part, Data: data})
		}
		v.restart(nil)
		if next := begin(); next != want {
			t.Fatalf("upgraded %v: it goes on at %d", upgraded, next)
		}
		v.must(peer.Command{Kind: peer.EndSnapshotCopy, Point: missed})
		got := make([]byte, 4096)
		v.must(peer.Command{Kind: peer.ReadSnapshot, Point: missed, Off: stride - part, Len: 4096, Data: got})
		if bytes.Equal(got, data[:4096]) != upgraded {
			t.Errorf("upgraded %v: the bytes from before the restart are wrong", upgraded)
		}
	}
}

// TestSnapshotCopy: a replica lacks a snapshot point, which is copied to it while hosts write. The
// replica still has the point after a restart. Of a copy that was given up, nothing is left.
func TestSnapshotCopy(t *testing.T) {
	p := withSnapshots{newProved(t)}
	size := p.spec.Size
	old := random(1 << 20)
	p.write(0, old)
	has, missed := p.cut(), ids.New()
	bring := peer.Command{Kind: peer.BeginSnapshotCopy, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: missed},
		BasePoint: has, Len: size}
	left := func(want ...peer.Extent) {
		t.Helper()
		if a := do(t, p.s, bring); a.Err != nil || !slices.Equal(a.Extents, want) {
			t.Fatal(a.Extents, a.Err)
		}
	}
	left(peer.Extent{Len: size})
	other := random(64 << 10)
	must(t, p.s, peer.Command{Kind: peer.FillSnapshotCopy, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: missed},
		Off: 128 << 10,
		Len: 64 << 10, Data: other})
	left(peer.Extent{Off: 192 << 10, Len: size - 192<<10})
	p.write(0, random(1<<20))
	p.about(peer.EndSnapshotCopy, missed)
	left()
	was := slices.Clone(old)
	copy(was[128<<10:], other)
	for range 2 {
		p.had(missed, 0, was)
		p.had(has, 0, old)
		p.again()
		p.write(4096, random(1<<18))
	}
	bring.Point.ID = ids.New()
	left(peer.Extent{Len: size})
	p.about(peer.DropSnapshot, bring.Point.ID)
	if a := do(t, p.s, peer.Command{Kind: peer.EndSnapshotCopy, Volume: p.spec.Volume, Point: bring.Point}); !errors.Is(
		a.Err,
		peer.ErrInvalid) {
		t.Error("given up:", a.Err)
	}
	bring.BasePoint = ids.New()
	if a := do(t, p.s, bring); !errors.Is(a.Err, peer.ErrInvalid) {
		t.Error("it leads nowhere:", a.Err)
	}
	for _, id := range []ids.ID{has, missed} {
		p.about(peer.DropSnapshot, id)
		p.settled()
	}
	if names := p.logs(); len(names) > 0 {
		t.Error("nobody wants a cut, and there are", names)
	}
}
