package cluster

import (
	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// maxMappedReads is how many bytes of log entries are read from bbolt before its pages are unmapped.
const maxMappedReads = 4 << 20

// noteMappedRead records that tx has read n bytes. bbolt maps its file, so each page that was read counts as this
// process's memory: after a start or a catch-up that would be the whole log. Unmapped pages stay in the kernel's cache,
// and are mapped again when they are read.
func (s *store) noteMappedRead(tx *bbolt.Tx, n int) {
	if s.mappedReads.Add(int64(n)) < maxMappedReads {
		return
	}
	s.mappedReads.Store(0)
	// An open transaction keeps the mapping in its place. The mapping is shared and read-only, so its content does not
	// change. After an error the pages merely stay.
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), unix.MADV_DONTNEED)
}
