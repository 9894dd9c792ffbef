package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// survivor is a replica with regions of 4 MiB whose other replica is absent.
type survivor struct {
	*host
	s        peer.Session
	spec     peer.Spec
	upgraded atomic.Bool
	epoch    peer.Epoch
	seq      peer.Seq
}

const largeRegion, largeGrain = 4 << 20, 16 << 10

func newSurvivor(t *testing.T) *survivor {
	v := &survivor{host: newHost(t, 1)}
	v.upgraded.Store(true)
	v.restart(nil)
	v.spec = peer.Spec{Volume: ids.NewVolume(), Lineage: ids.NewLineage(), Pool: v.ids[0], Size: 1 << 30,
		Region: largeRegion}
	v.must(peer.Command{Kind: peer.Create, Spec: v.spec})
	v.setAbsent(true)
	return v
}

// restart stops the node in order, calls the function meanwhile unless it is nil, and starts the node again.
func (v *survivor) restart(meanwhile func()) {
	v.node.Close()
	if meanwhile != nil {
		meanwhile()
	}
	var err error
	if v.node, err = OpenStore(Config{Dir: v.dir, Cluster: v.cluster, Log: slog.New(slog.DiscardHandler),
		MayWrite: allowGrainsIf(&v.upgraded)}); err != nil {
		v.t.Fatal(err)
	}
	if _, err := v.node.AddPool(v.pools[0], false); err != nil {
		v.t.Fatal(err)
	}
	v.epoch++
	v.s = v.open(v.epoch)
}

func (v *survivor) must(c peer.Command) peer.Response {
	v.t.Helper()
	c.Volume = v.spec.Volume
	return must(v.t, v.s, c)
}

func (v *survivor) setAbsent(absent bool) {
	o := crashOther()
	o.Absent = absent
	v.must(peer.Command{Kind: peer.SetOthers, Others: []peer.OtherReplica{o}})
}

func (v *survivor) path(name string) string {
	return filepath.Join(v.pools[0], dirReplicas, v.spec.Volume.String(), name)
}

func (v *survivor) write(off int64) {
	v.seq++
	v.must(write(v.spec.Volume, off, bytes.Repeat([]byte{1}, 4096), v.seq))
}

func (v *survivor) clearAll() {
	v.must(peer.Command{Kind: peer.ClearIntents, Regions: v.must(peer.Command{Kind: peer.ReadIntents}).Active})
}

func (v *survivor) wantMissed(when string, want ...peer.Extent) {
	v.t.Helper()
	got := v.must(peer.Command{Kind: peer.ReadMissedBlocks, Len: v.spec.Size,
		Others: []peer.OtherReplica{crashOther()}}).Extents
	if !slices.Equal(got, want) {
		v.t.Errorf("%s: the missed blocks are %v, and should be %v", when, got, want)
	}
}

func (v *survivor) ok(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// TestMissedGrains: a replica names only the grains that were written, through clears, restarts and a growth.
func TestMissedGrains(t *testing.T) {
	v := newSurvivor(t)
	first, second := peer.Extent{Off: 0, Len: largeGrain}, peer.Extent{Off: largeRegion - largeGrain,
		Len: 2 * largeGrain}
	v.write(8192)
	v.wantMissed("while the region is active", first)
	v.clearAll()
	v.write(largeRegion - 512)
	v.wantMissed("after a second active period", first, second)
	v.clearAll()
	v.spec.Size *= 4
	v.must(peer.Command{Kind: peer.Grow, Spec: v.spec})
	v.write(3 << 30)
	v.clearAll()
	v.restart(nil)
	third := peer.Extent{Off: 3 << 30, Len: largeGrain}
	v.wantMissed("after a growth", first, second, third)
	v.must(peer.Command{Kind: peer.DropMissed, Others: []peer.OtherReplica{crashOther()},
		Missed: []peer.Extent{{Len: 2 * largeRegion}}})
	v.write(largeGrain)
	v.clearAll()
	v.wantMissed("after a checkpoint", peer.Extent{Off: largeGrain, Len: largeGrain}, third)
	v.setAbsent(false)
	if _, err := os.Stat(v.path(fileMissed)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no replica is absent, and the file of missed blocks stays: %v", err)
	}
}

// TestMissedGrainsFallBack goes through the ways in which a record may be out of date. In each of them the whole region
// counts as missed.
func TestMissedGrainsFallBack(t *testing.T) {
	keep := func(v *survivor, name string) (putBack func()) {
		b, err := os.ReadFile(v.path(name))
		v.ok(err)
		return func() { v.ok(os.WriteFile(v.path(name), b, 0o600)) }
	}
	for name, outdate := range map[string]func(*survivor){
		"the file is lost": func(v *survivor) { v.restart(func() { v.ok(os.Remove(v.path(fileMissed))) }) },
		"the record is torn": func(v *survivor) {
			v.restart(func() { v.ok(os.Truncate(v.path(fileMissed), 512)) })
		},
		"the disk has lost a write of the record": func(v *survivor) {
			putBack := keep(v, fileMissed)
			v.write(1 << 20)
			v.clearAll()
			v.restart(putBack)
		},
		"the process has crashed": func(v *survivor) {
			v.write(1 << 20)
			v.restart(func() { v.ok(os.Remove(v.path(fileStop))) })
			v.clearAll()
		},
		"the disk may have been reverted to an orderly stop": func(v *survivor) {
			v.write(1 << 20)
			v.restart(nil)
		},
		"the region has become clean after such a stop": func(v *survivor) {
			v.write(1 << 20)
			v.restart(nil)
			v.write(2 << 20)
			v.clearAll()
		},
		"another replica has missed the region": func(v *survivor) {
			v.must(peer.Command{Kind: peer.AddMissed, Others: []peer.OtherReplica{crashOther()},
				Missed: []peer.Extent{{Len: largeRegion}}})
			v.write(1 << 20)
			v.clearAll()
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := newSurvivor(t)
			v.write(0)
			v.clearAll()
			outdate(v)
			v.wantMissed("afterwards", peer.Extent{Len: largeRegion})
		})
	}
}

// TestStopRecord: after an orderly stop a replica still knows which grains it has written, but only from the record of
// its last stop.
func TestStopRecord(t *testing.T) {
	v := newSurvivor(t)
	wantOwn := func(when string, want ...peer.Extent) {
		t.Helper()
		own := peer.Command{Kind: peer.ReadMissedBlocks, Len: v.spec.Size, Others: make([]peer.OtherReplica, 1)}
		if got := v.must(own).Extents; !slices.Equal(got, want) {
			t.Errorf("%s: the written blocks are %v, and should be %v", when, got, want)
		}
	}
	v.write(0)
	v.clearAll()
	v.write(1 << 20)
	var earlier []byte
	v.restart(func() {
		var err error
		earlier, err = os.ReadFile(v.path(fileStop))
		v.ok(err)
	})
	wantOwn("after a stop", peer.Extent{Len: largeGrain}, peer.Extent{Off: 1 << 20, Len: largeGrain})
	v.seq-- // so the next write does not change the bitmap
	v.write(2 << 20)
	v.restart(func() { v.ok(os.WriteFile(v.path(fileStop), earlier, 0o600)) })
	wantOwn("an earlier stop record has come back", peer.Extent{Len: largeRegion})
}

// TestFromLastRun: the flag survives a restart. An out-of-sync bitmap that has lost it does not get it back.
func TestFromLastRun(t *testing.T) {
	v := newSurvivor(t)
	v.setAbsent(false)
	for i, step := range []struct{ sent, want bool }{{true, true}, {true, true}, {false, false}, {true, false}} {
		o := crashOther()
		o.Absent, o.FromLastRun = true, step.sent
		v.must(peer.Command{Kind: peer.SetOthers, Others: []peer.OtherReplica{o}})
		v.restart(nil)
		if got := v.must(peer.Command{Kind: peer.ReadIntents}).Recorded[0].FromLastRun; got != step.want {
			t.Errorf("step %d: the flag is %v", i, got)
		}
	}
}

// TestNoStopRecordBelowTheFloor: a node that still may go back to its former program writes no file that this lacks.
func TestNoStopRecordBelowTheFloor(t *testing.T) {
	v := newSurvivor(t)
	v.write(0)
	v.upgraded.Store(false)

	v.restart(func() {
		if _, err := os.Stat(v.path(fileStop)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("expected no stop record, got %v", err)
		}
	})
}

// TestChecksumsAfterStop: a resync does not read the rest of a region in a stop record, so its checksums must still
// detect corruption. That holds for digests, too, which come from the disk.
func TestChecksumsAfterStop(t *testing.T) {
	v := newSurvivor(t)
	v.write(0)
	digests := peer.Command{Kind: peer.Digests, Volume: v.spec.Volume, Len: 8192, Grain: 4096}
	want := peer.DigestsOf(append(bytes.Repeat([]byte{1}, 4096), make([]byte, 4096)...), 4096)
	if got := v.must(digests).Digests; !slices.Equal(got, want) {
		t.Errorf("the digests are %x", got)
	}
	v.restart(func() {
		f, err := os.OpenFile(v.path(fileData), os.O_WRONLY, 0)
		v.ok(err)
		_, err = f.WriteAt([]byte{2}, 100)
		v.ok(errors.Join(err, f.Close()))
	})
	if err := do(t, v.s, digests).Err; !errors.Is(err, peer.ErrMedium) {
		t.Errorf("a flipped bit in an active region: %v", err)
	}
}
