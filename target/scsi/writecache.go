package scsi

// A host asks for the write cache when it finds a disk, and Linux does not ask again after a unit attention. If the
// cache is switched on later, such a host never flushes. So its writes stay durable until it shows that it knows.

// missesCache tells whether the unit has got a write cache of which the session's host may not know.
func (u unit) missesCache() bool { return u.flight.cacheSeen.Load() != u.lu.cacheSwitches.Load() }

// seeCache is called when the host reads the caching mode page, or flushes.
func (u unit) seeCache() {
	if u.flight != nil { // A question from another node has no session here.
		u.flight.cacheSeen.Store(u.lu.cacheSwitches.Load())
	}
}
