package share

import (
	"sync"

	"github.com/pmsapp/pmsapp/nfs"
)

// directorySearch lets the searches for a file's directories take turns, because each may scan the whole tree.
type directorySearch struct {
	mu    sync.Mutex // held during a search; guards found
	found uint64     // the result of the last one: files are often moved together
}

// DirsOf returns the directories that have a name for a file, without confirming that this node still serves the
// share. It is fast if the directory likely has all its names.
func (s *Share) DirsOf(file, likely nfs.Ref) (dirs []nfs.Ref, _ error) {
	s.search.mu.Lock()
	defer s.search.mu.Unlock()

	t, err := s.tree()
	if err != nil {
		return nil, err
	}
	if _, err := liveInode(t, file); err != nil {
		return nil, err
	}

	for _, ino := range t.DirsOf(file.Ino, s.search.found, likely.Ino) {
		dir, _ := t.Inode(ino)
		dirs = append(dirs, nfs.Ref{Ino: ino, Gen: dir.Gen})
		s.search.found = ino
	}

	return dirs, nil
}
