package share

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// TestFailedWriteIsChange: a write that has failed may have changed a part of the bytes. So the file counts as changed
// since a snapshot that was made before, also when its times have been committed.
func TestFailedWriteIsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, f, _ := fixture(t, 8<<20)
		data := bytes.Repeat([]byte{1}, filetree.Block)
		write(t, s, f, 0, data)
		write(t, s, f, 0, data) // The first write within the file's size marks the file.
		clock := s.times.next() // what Thaw does for a snapshot
		w.mu.Lock()
		w.failIn = 1
		w.mu.Unlock()
		if _, err := s.Write(t.Context(), f, 0, bytes.Repeat([]byte{2}, filetree.Block), nfs3.FileSync); err == nil {
			t.Fatal("the write has not failed")
		}
		time.Sleep(3 * idleBeforeCommit)
		if !w.now().ChangedSince(clock) {
			t.Error("the file does not count as changed")
		}
	})
}
