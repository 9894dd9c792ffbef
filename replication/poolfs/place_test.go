package poolfs

import (
	"bytes"
	"testing"
)

// TestPlace: a place has the bytes of its range. Until its release it counts as a read under way, for which
// TestLateReader shows that its unit goes to no other file. Holes and ranges outside the file have no place.
func TestPlace(t *testing.T) {
	d, fs := made(t, testSize, true)
	f := created(t, fs, "/f", 2*testUnit)
	want := bytes.Repeat([]byte{1}, testUnit/2)
	ok(t, f.WriteAt(want, testUnit/2))
	for _, x := range []Extent{{testUnit, testUnit}, {0, 2 * testUnit}, {2 * testUnit, testUnit}} {
		if _, has := f.Place(x.Off, x.Len); has {
			t.Errorf("%v has a place", x)
		}
	}
	p, has := f.Place(testUnit/2, testUnit/2)
	got := make([]byte, len(want))
	_, cached := f.Device()
	ok(t, d.ReadAt(got, p.Off, cached))
	if !has || !bytes.Equal(got, want) || len(fs.space.active) != 1 {
		t.Errorf("it has a place: %v; %d reads are under way", has, len(fs.space.active))
	}
	if p.Release(); len(fs.space.active) != 0 {
		t.Error("the read is still under way")
	}
}
