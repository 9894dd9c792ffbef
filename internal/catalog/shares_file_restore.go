package catalog

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxRestoredPath bounds the paths of a FileRestore.
const maxRestoredPath = 1 << 16

// FileRestore is the latest restore of files into a share. Each leader continues it until it has ended
// (appliance/admin/filerestore/DESIGN.md). It is never changed in place.
type FileRestore struct {
	Request string `json:"Request"` // the Idempotency-Key of the call that has begun it

	// Source and Name are the id and the name of the snapshot or the backup. For a backup, Repository is the name of
	// its repository, and Original is the id of the share of which it was made.
	Source     string `json:"Source"`
	Name       string `json:"Name"`
	Repository string `json:"Repository,omitempty"`
	Original   string `json:"Original,omitempty"`

	// Path, To and Delete are those of the call. The paths are dropped at the end.
	Path   string `json:"Path,omitempty"`
	To     string `json:"To,omitempty"`
	Delete bool   `json:"Delete,omitempty"`

	// Before names the snapshot that has the share's former files, and Until is the share's clock in that snapshot.
	// Files that were changed later stay as they are.
	Before string `json:"Before,omitempty"`
	Until  int64  `json:"Until,omitempty"`
	Bytes  int64  `json:"Bytes,omitempty"` // at most so many are copied

	Ended   bool   `json:"Ended,omitempty"`
	Failure string `json:"Failure,omitempty"` // Failure and Stayed are those of its EndFileRestore
	Stayed  int64  `json:"Stayed,omitempty"`
}

// IsRunning tells whether there is a restore that has not ended.
func (r *FileRestore) IsRunning() bool { return r != nil && !r.Ended }

type (
	// BeginFileRestore records a restore of files. It is refused while another one runs in the share.
	BeginFileRestore struct {
		Volume  ids.Volume  `json:"Volume"`
		Restore FileRestore `json:"Restore"`
	}
	// EndFileRestore records the result of the restore with this Request. It does nothing if that has ended already.
	EndFileRestore struct {
		Volume  ids.Volume `json:"Volume"`
		Request string     `json:"Request"`
		Failure string     `json:"Failure,omitempty"`
		Stayed  int64      `json:"Stayed,omitempty"` // how many files were left out, because clients were using them
	}
)

func (b BeginFileRestore) apply(s *State, _ Command) (Result, error) {
	v, exists := s.Volumes[b.Volume]
	r := b.Restore
	longestName := max(len(r.Request), len(r.Source), len(r.Name), len(r.Repository), len(r.Original), len(r.Before))

	switch {
	case !exists || v.Hidden != nil:
		return Result{}, ErrNoVolume
	case !v.Share || r.Ended || longestName > MaxText || max(len(r.Path), len(r.To)) > maxRestoredPath:
		return Result{}, invalid("the restore of files in %s", v.Name)
	case v.Rollback != nil || v.FileRestore.IsRunning():
		return Result{}, fmt.Errorf("%s is being restored already: %w", v.Name, ErrInUse)
	}
	if err := v.checkRestored(); err != nil {
		return Result{}, err
	}

	v.FileRestore = &r
	s.setVolume(v)

	return Result{}, nil
}

func (b EndFileRestore) apply(s *State, _ Command) (Result, error) {
	v := s.Volumes[b.Volume]
	if v.FileRestore.IsRunning() && v.FileRestore.Request == b.Request {
		v.endFileRestore(cutText(b.Failure))
		v.FileRestore.Stayed = b.Stayed // It is a new copy.
		s.setVolume(v)
	}

	return Result{}, nil
}

// endFileRestore ends the restore of files that is running, if there is one.
func (v *Volume) endFileRestore(failure string) {
	if v.FileRestore.IsRunning() {
		r := *v.FileRestore
		r.Ended, r.Failure, r.Path, r.To = true, failure, "", ""
		v.FileRestore = &r
	}
}
