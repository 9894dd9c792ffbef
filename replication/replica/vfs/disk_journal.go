package vfs

import "golang.org/x/sys/unix"

// JournaledFile may be implemented by a File of a file system that keeps a journal.
type JournaledFile interface {
	// JournalsAllocations reports whether the flush after a write to a hole also has to commit the journal, and that
	// after an overwrite does not. If it returns true, a hole to which zeros are written reads as zeros after any crash
	// or failure.
	JournalsAllocations() bool
}

// JournalsAllocations returns false unless f is a JournaledFile that says true.
func JournalsAllocations(f File) bool {
	journaled, ok := Unwrap(f).(JournaledFile)

	return ok && journaled.JournalsAllocations()
}

// JournalsAllocations implements JournaledFile. With direct I/O, XFS and ext4 show a new block only once it is
// written.
func (o *osFile) JournalsAllocations() bool {
	var st unix.Statfs_t
	if !o.direct || unix.Fstatfs(int(o.f.Fd()), &st) != nil {
		return false
	}

	return st.Type == unix.XFS_SUPER_MAGIC || st.Type == unix.EXT4_SUPER_MAGIC
}
