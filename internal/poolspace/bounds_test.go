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

func TestSizeCountsOnlyThePoolsOwnBytes(t *testing.T) {
	const margin = 128 << 20

	for _, c := range []struct{ free, own, want int64 }{
		{400 * gib, 0, 100*gib - margin},
		{200 * gib, 60 * gib, 40*gib - margin},
		{200 * gib, 100 * gib, 0},
		{5 * gib, 60 * gib, 5 * gib},
	} {
		size, free := Bounds{Size: 100 * gib}.Nominal(500*gib, c.free, c.own)
		if size != 100*gib || free != c.want {
			t.Errorf("with %+v, expected %d of 100 GiB to be free, got %d of %d", c, c.want, free, size)
		}
	}
}
