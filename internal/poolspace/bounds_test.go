package poolspace

import "testing"

const gib = 1 << 30

func TestDefaultReserveFollowsTheDiskAndLeavesHalfOfWhatIsFree(t *testing.T) {
	for _, c := range []struct{ size, free, want int64 }{
		{4 * gib, 3 * gib, gib},
		{100 * gib, 90 * gib, 10 * gib},
		{2000 * gib, 1900 * gib, 16 * gib},
		{500 * gib, 6 * gib, 3 * gib},
	} {
		if got := DefaultReserve(c.size, c.free); got != c.want {
			t.Errorf("expected the reserve %d for a disk of %d with %d free, got %d", c.want, c.size, c.free, got)
		}
	}
}

func TestSizeLeavesAMargin(t *testing.T) {
	const margin = 128 << 20

	for own, want := range map[int64]int64{0: 100*gib - margin, 60 * gib: 40*gib - margin, 100 * gib: 0} {
		if got := (Bounds{Size: 100 * gib}).FreeWithinSize(own); got != want {
			t.Errorf("expected %d of 100 GiB to be free with %d in use, got %d", want, own, got)
		}
	}
}
