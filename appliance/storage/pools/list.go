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
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These files in the state directory have the list (docs/dev/FORMATS.md). Older programs do not read placesFile.
const (
	listFile    = "pools"
	placesFile  = "pools.places"
	removedFile = "pools.removed"
)

// maxCopies is how many copies of one pool are remembered.
const maxCopies = 16

// record is what the node remembers of one of its pools.
type record struct {
	ID     ids.Pool          `json:"id"`
	Name   string            `json:"name"`             // the path under which it was last open
	Disk   blockdev.Identity `json:"disk,omitempty"`   // the block device on which it was last open
	Copies []string          `json:"copies,omitempty"` // the marks of places that were seen to have a copy of it
	// Displaced says that another pool has taken its name, so that listFile cannot have it.
	Displaced bool `json:"displaced,omitempty"`
}

// list is what the node remembers of its pools. A list that others may read is never changed: see clone.
type list struct {
	Pools []record `json:"pools"`
	// Spent has the names in the configuration that have led to a pool. No pool is made there, and only the node's
	// own pools are opened there.
	Spent []string `json:"spent,omitempty"`

	removed []string // names in the configuration whose pools an admin has removed
	// lost says why placesFile could not be read. A clone does not have it, so the next change writes the file.
	lost error
}

func (l list) clone() list {
	return list{Pools: slices.Clone(l.Pools), Spent: slices.Clone(l.Spent), removed: slices.Clone(l.removed)}
}

// find returns the record of a pool, or nil.
func (l list) find(id ids.Pool) *record {
	if i := slices.IndexFunc(l.Pools, func(r record) bool { return r.ID == id }); i >= 0 {
		return &l.Pools[i]
	}
	return nil
}

// byName returns the content of listFile.
func (l list) byName() map[string]ids.Pool {
	all := map[string]ids.Pool{}
	for _, r := range l.Pools {
		if !r.Displaced {
			all[r.Name] = r.ID
		}
	}
	return all
}

// isNew tells whether a name has never led to a pool of this node.
func (l list) isNew(name string) bool {
	return !slices.Contains(l.Spent, name) && !slices.Contains(l.removed, name) &&
		!slices.ContainsFunc(l.Pools, func(r record) bool { return r.Name == name })
}

func (l *list) spend(name string) {
	if !slices.Contains(l.Spent, name) {
		l.Spent = append(l.Spent, name)
	}
}

// opened notes that a pool is open at a place.
func (l *list) opened(id ids.Pool, at sight) {
	if l.find(id) == nil {
		l.Pools = append(l.Pools, record{ID: id})
	}
	for i := range l.Pools {
		switch r := &l.Pools[i]; {
		case r.ID == id:
			r.Name, r.Disk, r.Displaced = at.name, at.disk, false
			r.Copies = without(r.Copies, at.mark())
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

// readList reads the list in a state directory. listFile says which pools the node has, because an older program may
// have changed it. Such a program may also have put a pool there under several names.
func readList(dir string) (l list, err error) {
	var names map[string]ids.Pool
	var more list
	if err := readJSON(filepath.Join(dir, listFile), &names); err != nil {
		return l, err
	}
	if names != nil { // an admin who removes listFile makes the node forget everything
		if l.lost = readJSON(filepath.Join(dir, placesFile), &more); l.lost != nil {
			more = list{}
		}
	}
	l.Spent = more.Spent
	for _, name := range slices.Sorted(maps.Keys(names)) {
		l.spend(name)
		if id := names[name]; l.find(id) == nil {
			r := *cmp.Or(more.find(id), &record{ID: id})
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
	b, err := os.ReadFile(file)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("reading the list of pools: %w", err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s is damaged: remove it, after you have made sure that the disks of all pools are "+
			"mounted: %w", file, err)
	}
	return nil
}

// write writes those files that differ from an earlier list. listFile comes last, because it decides.
func (l list) write(dir string, was list) error {
	for _, f := range []struct {
		name    string
		is, was any
	}{{removedFile, append([]string{}, l.removed...), append([]string{}, was.removed...)}, {placesFile, l, was},
		{listFile, l.byName(), nil}} {
		b, err := json.Marshal(f.is)
		if old, _ := json.Marshal(f.was); err == nil && (!slices.Equal(b, old) || was.lost != nil) {
			err = cluster.WriteFile(filepath.Join(dir, f.name), b)
		}
		if err != nil {
			return fmt.Errorf("writing the list of pools: %w", err)
		}
	}
	return nil
}

// CheckList returns the error that OpenAll would have with the list of pools in a state directory.
func CheckList(dir string) error {
	_, err := readList(dir)
	return err
}

// Had tells whether the node with this state directory had a pool when it ran last. The node need not run.
func Had(dir string, id ids.Pool) bool {
	l, err := readList(dir)
	return err == nil && l.find(id) != nil
}

// Remembered returns the pools of the node with this state directory, with the paths under which they were last open,
// and the paths that have ever led to a pool. The node need not run. If its list is damaged, there are none.
func Remembered(dir string) (pools map[ids.Pool]string, spent []string) {
	l, _ := readList(dir)
	pools = map[ids.Pool]string{}
	for _, r := range l.Pools {
		pools[r.ID] = r.Name
	}
	return pools, l.Spent
}
