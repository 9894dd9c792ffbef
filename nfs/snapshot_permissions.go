package nfs

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// A user needs the permissions of that time for a file in a snapshot, and also those of today. This file has the second
// check. DESIGN.md, "Snapshots", gives the rules.

// checkedSnapshot returns the snapshot that the call is about, unless its user may use all files anyway.
func (c *call) checkedSnapshot() (SnapshotShare, bool) {
	snapshot, is := c.share.(SnapshotShare)

	return snapshot, is && !c.user.root()
}

// peekLive returns a live file, and tells whether it exists.
func (c *call) peekLive(r Ref) (nfs3.Attr, bool, error) {
	return c.peekResult(c.export.Share.Peek(r))
}

// liveAttr returns the attributes that a file with the attributes a has today. These are a itself, unless the file is
// in a snapshot, and still exists.
func (c *call) liveAttr(f Ref, a nfs3.Attr) (nfs3.Attr, error) {
	snapshot, is := c.checkedSnapshot()
	if !is {
		return a, nil
	}

	live, exists, err := c.peekLive(snapshot.LiveRef(f))
	if !exists {
		return a, err
	}

	return live, nil
}

// require returns nfs3.ErrAccess unless a file has a permission, both with its attributes a and with those of today.
func (c *call) require(f Ref, a nfs3.Attr, isAllowed func(nfs3.Attr) bool) error {
	live, err := c.liveAttr(f, a)
	if err != nil || (isAllowed(a) && isAllowed(live)) {
		return err
	}

	return unconfirmedStatus{nfs3.ErrAccess}
}

// entryToday is what has become of a directory entry of a snapshot. The zero value stands for one that is unchanged or
// deleted.
type entryToday struct {
	moved     *File      // the same file, if it has lost this name
	successor *nfs3.Attr // the file that has the name now, if the former one is deleted
	dir       Ref        // the live directory of the entry
}

// liveDir returns the live directory that stands for one of a snapshot: the same one, or else what has its name now.
// The result is stale if there is neither.
func (c *call) liveDir(snapshot SnapshotShare, dir Ref) (Ref, error) {
	same := snapshot.LiveRef(dir)
	_, exists, err := c.peekLive(same)
	if exists || err != nil {
		return same, err
	}

	names, err := snapshot.NamesOf(dir)
	if len(names) == 0 || err != nil {
		return same, err
	}

	parent, err := c.liveDir(snapshot, names[0].Dir)
	if err != nil {
		return same, err
	}

	successor, err := c.export.Share.PeekName(parent, names[0].Name)
	_, exists, err = c.peekResult(successor, err)
	if !exists {
		return same, err
	}

	return successor.Ref, nil
}

// followEntry looks for the entry of the file f among the live files.
func (c *call) followEntry(at Name, f Ref) (today entryToday, err error) {
	snapshot, is := c.checkedSnapshot()
	if !is || at.Name == "." || at.Name == ".." {
		return today, nil
	}

	today.dir, err = c.liveDir(snapshot, at.Dir)
	if err != nil {
		return today, err
	}

	f = snapshot.LiveRef(f)
	named, err := c.export.Share.PeekName(today.dir, at.Name)
	_, isNamed, err := c.peekResult(named, err)
	if err != nil || (isNamed && named.Ref == f) {
		return today, err
	}

	live, exists, err := c.peekLive(f)
	if exists {
		today.moved = &File{Ref: f, Attr: live}
	} else if isNamed {
		today.successor = &named.Attr
	}

	return today, err
}

// mayUseEntry tells whether a file of a snapshot was neither moved out of the user's reach, nor replaced by a private
// one.
func (c *call) mayUseEntry(at Name, f File) (bool, error) {
	today, err := c.followEntry(at, f.Ref)

	switch {
	case today.moved != nil && !c.user.owns(today.moved.Attr):
		return c.mayReach(today.moved.Ref, today.dir)
	case today.successor != nil && !c.user.owns(f.Attr):
		return c.user.mayStillRead(f.Attr, *today.successor), err
	}

	return true, err
}

// requireAllowed turns the answer of a check into a status.
func requireAllowed(isAllowed bool, err error) error {
	if err != nil || isAllowed {
		return err
	}

	return unconfirmedStatus{nfs3.ErrAccess}
}

// isWithinReach tells whether a LOOKUP of some name of a file would give the user its handle. A client shares the
// handles that it has looked up among its users.
func (c *call) isWithinReach(f File) (bool, error) {
	snapshot, is := c.checkedSnapshot()
	if !is {
		return true, nil
	}

	// These cases need no names, which are costly. A file that loses a name gets a new ctime.
	live, exists, err := c.peekLive(snapshot.LiveRef(f.Ref))
	switch {
	case err != nil:
		return false, err
	case exists && (c.user.owns(live) || live.Ctime == f.Attr.Ctime):
		return true, nil
	case !exists && c.user.owns(f.Attr), f.Ref == snapshot.Root():
		return true, nil
	}

	names, err := snapshot.NamesOf(f.Ref)
	if err != nil {
		return false, err
	}

	for _, at := range names {
		may, err := c.mayUseEntry(at, f)
		if may || err != nil {
			return may, err
		}
	}

	return len(names) == 0, nil
}

// mayStillRead tells whether u may read and search a file's successor as far as the file itself.
func (u user) mayStillRead(former, successor nfs3.Attr) bool {
	const reading = nfs3.AccessRead | nfs3.AccessLookup

	return former.Type != successor.Type || u.access(former, true)&^u.access(successor, true)&reading == 0
}

// mayReach tells whether the user may search all directories on some path to a live file, whose name was in the
// directory from. The user has got into that one, so the way up ends there.
func (c *call) mayReach(f, from Ref) (bool, error) {
	dirs, err := c.export.Snapshots.LiveDirs(f, from)
	if errors.Is(err, nfs3.ErrStale) { // It was deleted just now.
		return true, nil
	}

	for _, dir := range dirs {
		if may, err := c.maySearchUpTo(dir, from); may || err != nil {
			return may, err
		}
	}

	return false, err
}

// maySearchUpTo tells whether the user may search a live directory, and those above it up to top or the root.
func (c *call) maySearchUpTo(dir, top Ref) (bool, error) {
	live := c.export.Share

	at, err := live.Peek(dir)
	for err == nil && c.user.may(at.Attr, mayExec) {
		if at.Ref == top || at.Ref == live.Root() {
			return true, nil
		}

		at, err = live.PeekName(at.Ref, "..")
	}

	_, _, err = c.peekResult(at, err)

	return false, err
}

// withholdHandles removes the attributes, and so the handles, from the entries of a snapshot that were moved or
// replaced. A client then has to look them up, which checks its user.
func (c *call) withholdHandles(dir Ref, entries []Entry) error {
	for i, e := range entries {
		today, err := c.followEntry(Name{Dir: dir, Name: e.Name}, e.Node.Ref)
		if err != nil {
			return err
		}

		if today.moved != nil || today.successor != nil {
			entries[i].Node.Attr = nfs3.Attr{}
		}
	}

	return nil
}
