package poolfs

import (
	"bytes"
	"errors"
	"testing"
)

// TestPinRange: a pinned range has the bytes of its range. Until its release it counts as a read under way, for which
// TestLateReader shows that its unit goes to no other file. Holes and ranges outside the file cannot be pinned.
func TestPinRange(t *testing.T) {
	d, fs := made(t, testSize, true)
	f := created(t, fs, "/f", 2*testUnit)
	want := bytes.Repeat([]byte{1}, testUnit/2)
	ok(t, f.WriteAt(want, testUnit/2))
	for _, x := range []Extent{{Off: testUnit, Len: testUnit}, {Len: 2 * testUnit},
		{Off: 2 * testUnit, Len: testUnit}} {
		if _, has := f.PinRange(x.Off, x.Len); has {
			t.Errorf("%v has a place", x)
		}
	}
	p, has := f.PinRange(testUnit/2, testUnit/2)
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

// TestTouch: a file that was written through a pinned range learns of a flush that has failed since then.
func TestTouch(t *testing.T) {
	d, fs := made(t, testSize, true)
	f := created(t, fs, "/f", testUnit)
	ok(t, errors.Join(f.WriteAt(make([]byte, testUnit), 0), f.Flush()))
	p, _ := f.PinRange(0, testUnit)
	p.Touch()
	p.Release()
	d.fails = func(string) bool { return true }
	failed := fs.Sync()
	d.fails = nil
	if err := f.Flush(); failed == nil || !errors.Is(err, ErrLost) {
		t.Errorf("after a flush that ended with %v, the file's own flush ends with %v", failed, err)
	}
}
