package replica

import "golang.org/x/sys/unix"

// prefetch asks the kernel to read the checksums of a range into the page cache, and does not wait for that. It is for
// writes to clean regions, whose checksums are seldom cached in a large volume. Without it, the writes of a batch
// would wait for their pages one after the other.
func (s *checksums) prefetch(off, n int64) {
	if s.disabled.Load() {
		return
	}
	from, end := leafAt(off/leafSpan), leafAt((off+n-1)/leafSpan+1)
	if at, ok := locate(s.f, from, end-from); ok {
		_ = unix.Fadvise(int(at.f.f.Fd()), at.off, end-from, unix.FADV_WILLNEED) // It is only a hint.
		at.release()
	}
}
