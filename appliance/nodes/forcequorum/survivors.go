package forcequorum

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// survivorsFile is the name of the record in the state directory (docs/dev/FORMATS.md).
const survivorsFile = "survivors"

// Survivors records which other nodes have answered after the quorum was lost. They are stopped before a new cluster is
// formed, and then look like the missing nodes. No catalog can be changed at that time, and the node restarts, so the
// record is a file. Its zero value is ready for use, and its methods are safe for concurrent use.
type Survivors struct {
	mu sync.Mutex // orders the changes of the file
}

// Names returns the survivors that are recorded in the state directory dir, sorted. The record only guides an admin, so
// an unreadable one counts as empty.
func (*Survivors) Names(dir string) []string {
	content, err := ownfile.ReadFile(filepath.Join(dir, survivorsFile))
	if err != nil {
		return nil
	}

	var names []string
	if json.Unmarshal(content, &names) != nil {
		return nil
	}

	return names
}

// Add records more survivors.
func (s *Survivors) Add(dir string, names []string) error {
	return s.change(dir, func(known []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(append(known, names...))))
	})
}

// Prune forgets the survivors that need not rejoin any more, or never had to because the quorum came back. The catalog
// st must be that of a cluster with a leader.
func (s *Survivors) Prune(dir string, st *catalog.State) error {
	return s.change(dir, func(known []string) []string {
		return slices.DeleteFunc(known, func(name string) bool { return !hasToRejoin(st, name) })
	})
}

func hasToRejoin(st *catalog.State, name string) bool {
	for id, n := range st.Nodes {
		if n.Name == name && st.IsFormer(id) {
			return true
		}
	}

	return false
}

// change writes the record if the function edit changes it.
func (s *Survivors) change(dir string, edit func([]string) []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	path := filepath.Join(dir, survivorsFile)
	before := s.Names(dir)
	after := edit(slices.Clone(before))

	switch {
	case slices.Equal(before, after):
		return nil
	case len(after) == 0:
		return os.Remove(path)
	}

	content, err := json.Marshal(after)
	if err != nil {
		return err
	}

	return ownfile.ReplaceInOwnDir(path, content)
}
