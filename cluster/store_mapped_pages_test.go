package cluster

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// TestMappedPages: reading the whole log does not leave it in the memory of the process.
func TestMappedPages(t *testing.T) {
	s, err := openStore(catalogPath(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	data := noise(64<<10, 1)
	var logs []*raft.Log
	for i := range uint64(4*maxMappedReads/len(data) + 8) {
		logs = append(logs, &raft.Log{Index: i + 1, Term: 1, Data: data})
	}
	if err := s.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	err = s.forEachEntry(func(l *raft.Log) error {
		if !bytes.Equal(l.Data, data) {
			return fmt.Errorf("entry %d has changed", l.Index)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	_, mapping, _ := strings.Cut(string(maps), s.path+"\n")
	_, mapping, _ = strings.Cut(mapping, "Rss:")
	var kib int
	if _, scanErr := fmt.Sscan(mapping, &kib); err != nil || scanErr != nil || kib<<10 > 2*maxMappedReads {
		t.Fatalf("%d KiB of the file are mapped: %v, %v", kib, err, scanErr)
	}
}
