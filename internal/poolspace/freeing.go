package poolspace

// Freeing space may take space first. This file says how much, so that it never takes the pool into its reserve, where
// snapshots would be reclaimed (docs/adr/space.md).

// discardMargin covers what discards take beyond their estimate: copies in flight, and preallocation in undo logs.
const discardMargin = 64 << 20

// SpaceForDiscards returns how many bytes discards may take, or a negative number. The result neutral is for those that
// free as much as they copy, and growing is for all others. The latter leave hosts a second reserve, or the next few
// writes would cost a snapshot.
func SpaceForDiscards(size, free int64) (neutral, growing int64) {
	reserve, margin := HostReserve(size), min(discardMargin, size/10)

	return free - reserve - margin, free - reserve - max(margin, reserve)
}

// SpaceForMerges returns how many bytes all merges of undo logs in a pool may take at a time: 4 % of it, or 32 MiB of a
// small one. A pool that is in its reserve already lends half of its free space, because merges free space, too.
func SpaceForMerges(size, free int64) int64 {
	space := free - HostReserve(size)
	if InHostReserve(size, free) {
		space = free / 2
	}

	return min(space, max(size/25, 32<<20))
}
