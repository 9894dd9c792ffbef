package pools

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// These files in the state directory store the node's list of pools (docs/dev/FORMATS.md). Older releases do not read
// placesFile.
const (
	listFile    = "pools"
	placesFile  = "pools.places"
	removedFile = "pools.removed"
)

// maxCopies is how many duplicates of one pool, such as cloned disks, are remembered.
const maxCopies = 16

// poolRecord is what the node remembers of one of its pools.
type poolRecord struct {
	ID     ids.Pool          `json:"id"`
	Name   string            `json:"name"`             // the path under which it was last open
	Disk   blockdev.Identity `json:"disk,omitempty"`   // the block device on which it was last open
	Copies []string          `json:"copies,omitempty"` // the locationID of each duplicate, such as a cloned disk
	// Displaced means that another pool now uses this pool's path. listFile is keyed by path, so this record is stored
	// only in placesFile.
	Displaced bool `json:"displaced,omitempty"`
}

// poolList is what the node remembers of its pools. It is copy-on-write: a list that others may read is never changed
// in place (see clone).
type poolList struct {
	Pools []poolRecord `json:"pools"`
	// UsedPaths has the configured paths at which a pool was found before. The node never creates a new pool at such a
	// path by itself, and opens only its own pools there.
	UsedPaths []string `json:"spent,omitempty"`

	removed []string // the paths of configured or joined pools that an admin has removed
	// placesErr says why placesFile could not be read. The method clone does not copy this field. So the next
	// updateList sees a difference, and writes the file again.
	placesErr error
}

func (l poolList) clone() poolList {
	return poolList{Pools: slices.Clone(l.Pools), UsedPaths: slices.Clone(l.UsedPaths),
		removed: slices.Clone(l.removed)}
}

// find returns the record of a pool, or nil.
func (l poolList) find(id ids.Pool) *poolRecord {
	if i := slices.IndexFunc(l.Pools, func(r poolRecord) bool { return r.ID == id }); i >= 0 {
		return &l.Pools[i]
	}
	return nil
}

// byName returns the pools' ids by their paths, without displaced pools. That is the content of listFile.
func (l poolList) byName() map[string]ids.Pool {
	all := map[string]ids.Pool{}
	for _, r := range l.Pools {
		if !r.Displaced {
			all[r.Name] = r.ID
		}
	}
	return all
}

// isNew reports whether no pool of this node was ever found at a path.
func (l poolList) isNew(name string) bool {
	return !slices.Contains(l.UsedPaths, name) && !slices.Contains(l.removed, name) &&
		!slices.ContainsFunc(l.Pools, func(r poolRecord) bool { return r.Name == name })
}

func (l *poolList) markUsed(name string) {
	if !slices.Contains(l.UsedPaths, name) {
		l.UsedPaths = append(l.UsedPaths, name)
	}
}

// recordOpen notes that a pool is open at a location.
func (l *poolList) recordOpen(id ids.Pool, at probeResult) {
	if l.find(id) == nil {
		l.Pools = append(l.Pools, poolRecord{ID: id})
	}
	for i := range l.Pools {
		switch r := &l.Pools[i]; {
		case r.ID == id:
			r.Name, r.Disk, r.Displaced = at.name, at.disk, false
			r.Copies = without(r.Copies, at.locationID())
		case r.Name == at.name:
			r.Displaced = true
		}
	}
	l.removed = without(l.removed, at.name)
}

// without returns a copy of names that lacks one of them.
func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(s string) bool { return s == name })
}

// readList reads the list in a state directory. listFile is authoritative for which pools the node has, because an
// older release updates it without placesFile. An older release may also have listed one pool under several paths.
func readList(dir string) (l poolList, err error) {
	var names map[string]ids.Pool
	var more poolList
	if err := readJSON(filepath.Join(dir, listFile), &names); err != nil {
		var isCorrected bool
		if names, isCorrected = namesFromPlaces(dir); !isCorrected {
			return l, err
		}
	}
	if names != nil { // an admin who removes listFile makes the node forget everything
		if l.placesErr = readJSON(filepath.Join(dir, placesFile), &more); l.placesErr != nil {
			more = poolList{}
		}
	}
	l.UsedPaths = more.UsedPaths
	for _, name := range slices.Sorted(maps.Keys(names)) {
		l.markUsed(name)
		if id := names[name]; l.find(id) == nil {
			r := *cmp.Or(more.find(id), &poolRecord{ID: id})
			r.Name, r.Displaced = name, false
			l.Pools = append(l.Pools, r)
		}
	}
	for _, r := range more.Pools {
		if r.Displaced && l.find(r.ID) == nil {
			l.Pools = append(l.Pools, r)
		}
	}
	err = readJSON(filepath.Join(dir, removedFile), &l.removed)
	return l, err
}

// readJSON reads a file into v. It is no error if there is no such file.
func readJSON(file string, v any) error {
	b, err := ownfile.ReadFile(file)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("reading the list of pools: %w", err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s is corrupt: remove it, after you have made sure that the disks of all pools are "+
			"mounted: %w", file, err)
	}
	return nil
}

// write saves the list in the state directory. It skips removedFile and placesFile if they are unchanged from the
// previous list (the parameter was). listFile is written last, because it is the authoritative one.
func (l poolList) write(dir string, was poolList) error {
	for _, f := range []struct {
		name    string
		is, was any
	}{{removedFile, append([]string{}, l.removed...), append([]string{}, was.removed...)}, {placesFile, l, was},
		{listFile, l.byName(), nil}} {
		b, err := json.Marshal(f.is)
		if old, _ := json.Marshal(f.was); err == nil && (!slices.Equal(b, old) || was.placesErr != nil) {
			err = ownfile.ReplaceInOwnDir(filepath.Join(dir, f.name), b)
		}
		if err != nil {
			return fmt.Errorf("writing the list of pools: %w", err)
		}
	}
	return nil
}

// CheckList returns an error if the list of pools in a state directory cannot be read, which would make OpenAll fail.
func CheckList(dir string) error {
	_, err := readList(dir)
	return err
}

// HadPool reports whether the node with this state directory had a pool when it ran last. The node need not run.
func HadPool(dir string, id ids.Pool) bool {
	l, err := readList(dir)
	return err == nil && l.find(id) != nil
}

// Remembered returns the pools of the node with this state directory, with the paths under which they were last open,
// and the paths that have ever led to a pool. The node need not run. If its list is damaged, the results are empty.
func Remembered(dir string) (pools map[ids.Pool]string, spent []string) {
	l, _ := readList(dir)
	pools = map[ids.Pool]string{}
	for _, r := range l.Pools {
		pools[r.ID] = r.Name
	}
	return pools, l.UsedPaths
}
