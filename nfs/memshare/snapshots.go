package memshare

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// Snapshots implements nfs.Snapshots. The files of each snapshot are a Share.
type Snapshots struct {
	mu  sync.Mutex
	all []nfs.Snapshot
	of  map[ids.ID]*Share
}

// Add adds a snapshot with the given files.
func (s *Snapshots) Add(name string, files *Share) nfs.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[ids.ID]*Share{}
	}
	x := nfs.Snapshot{ID: ids.New(), Name: name, Time: time.Unix(int64(1000*len(s.all)), 0),
		Root: nfs.SnapshotInodes + uint64(len(s.all)) + 1}
	s.all, s.of[x.ID] = append(slices.Clone(s.all), x), files
	return x
}

// Delete deletes a snapshot.
func (s *Snapshots) Delete(id ids.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.of, id)
	s.all = slices.DeleteFunc(slices.Clone(s.all), func(x nfs.Snapshot) bool { return x.ID == id })
}

// List implements nfs.Snapshots. It returns the snapshots in the order in which they were added.
func (s *Snapshots) List() []nfs.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all
}

// Open implements nfs.Snapshots. It returns the files that were passed to Add, or nfs3.ErrStale.
func (s *Snapshots) Open(_ context.Context, id ids.ID) (nfs.SnapshotShare, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if files := s.of[id]; files != nil {
		return deletedFiles{files}, nil
	}
	return nil, nfs3.ErrStale
}

// LiveDirs implements nfs.Snapshots. No file of these snapshots is a live one.
func (s *Snapshots) LiveDirs(_, _ nfs.Ref) ([]nfs.Ref, error) { return nil, nfs3.ErrStale }

// deletedFiles is a snapshot of which the live share has no file any more.
type deletedFiles struct{ *Share }

func (deletedFiles) LiveRef(nfs.Ref) nfs.Ref { return nfs.Ref{} }

func (deletedFiles) NamesOf(nfs.Ref) ([]nfs.Name, error) { return nil, nil }
