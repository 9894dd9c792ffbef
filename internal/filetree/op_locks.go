package filetree

import (
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// metaLock is the size in bytes that a lock adds to a snapshot of the catalog, not counting its encoded owner.
const metaLock = 32

// LockOp returns the operation that sets (k is Lock) or clears (k is Unlock) the byte-range lock l on the file ino.
func LockOp(k Kind, ino uint64, l rangelock.Lock) Op {
	return Op{Kind: k, Ino: ino, Guarded: l.Exclusive, Guard: int64(l.State), Aux: l.Off, Size: int64(l.Len),
		Name: putOwner(l.Owner)}
}

// ReleaseOp returns the operation that releases locks of a host. Locks with the given NSM state number, which the host
// has taken since its restart, are kept. If state is 0, all are released.
func ReleaseOp(host rangelock.Owner, state uint32) Op {
	return Op{Kind: Release, Guard: int64(state), Name: putOwner(rangelock.Owner{Addr: host.Addr, Host: host.Host})}
}

// putOwner encodes an owner as a string: the address, the host name, the process and the handle.
func putOwner(o rangelock.Owner) string {
	b := putString(putString(nil, string(o.Addr.AsSlice())), o.Host)
	return string(putString(putInt(b, int64(o.PID)), o.Handle))
}

func (s *scanner) owner() (o rangelock.Owner) {
	addr, ok := netip.AddrFromSlice([]byte(s.string(16)))
	if !ok {
		s.fail()
	}
	o = rangelock.Owner{Addr: addr, Host: s.string(4096)}
	pid := s.int()
	if o.PID = int32(pid); int64(o.PID) != pid {
		s.fail()
	}
	o.Handle = s.string(4096)
	return o
}

// lockOf returns the lock in an operation. ok is false if it is invalid.
func lockOf(o *Op) (rangelock.Lock, bool) {
	s := &scanner{b: []byte(o.Name)}
	l := rangelock.Lock{Owner: s.owner(), Off: o.Aux, Len: uint64(o.Size), Exclusive: o.Guarded, State: uint32(o.Guard)}
	return l, s.err == nil && len(s.b) == 0 && l.Valid() && o.Guard == int64(l.State)
}

// lockable returns a copy of the locks of an operation's file, and the operation's lock.
func (t *Tree) lockable(o *Op) (*rangelock.Table, rangelock.Lock, Status) {
	l, ok := lockOf(o)
	n, s := t.linkedInode(o.Ino)
	switch {
	case s != OK:
		return nil, l, s
	case !ok || n.Type != Regular:
		return nil, l, Inval
	}
	return t.lockTable(o.Ino).Clone(), l, OK
}

// lockTable returns the locks of a file. They must not be changed.
func (t *Tree) lockTable(ino uint64) *rangelock.Table {
	if have, ok := mapGet(&t.locks, number(ino)); ok {
		return have
	}
	return &rangelock.Table{}
}

func (t *Tree) lock(o *Op, r *Result) {
	locks, l, s := t.lockable(o)
	if s != OK {
		r.Status = s
		return
	}
	if _, held := locks.Conflict(l); held {
		r.Status = Held
	} else if !locks.Set(l) {
		r.Status = NoSpace
	} else {
		t.setLocks(o.Ino, locks)
	}
}

func (t *Tree) unlock(o *Op, r *Result) {
	locks, l, s := t.lockable(o)
	if s == OK && !locks.Clear(l) {
		s = NoSpace
	}
	if r.Status = s; s == OK {
		t.setLocks(o.Ino, locks)
	}
}

func (t *Tree) release(o *Op, r *Result) {
	l, ok := lockOf(o)
	if !ok {
		r.Status = Inval
		return
	}
	var all []uint64
	for ino := range mapFrom(&t.locks, 0) {
		all = append(all, uint64(ino))
	}
	for _, ino := range all {
		if locks, some := t.locksWithoutHost(ino, l.Owner, l.State); some {
			t.setLocks(ino, locks)
		}
	}
}

// locksWithoutHost returns the locks of a file without those of a host, except the host's locks with the given NSM
// state number. The second result tells whether any locks were left out.
func (t *Tree) locksWithoutHost(ino uint64, host rangelock.Owner, state uint32) (*rangelock.Table, bool) {
	locks := t.lockTable(ino).Clone()
	locks.Release(host, state)
	return locks, locks.Len() < t.lockTable(ino).Len()
}

// HasLocks tells whether a host holds locks from before its restart: locks whose NSM state number differs from the
// parameter state. If that parameter is 0, any lock of the host counts.
func (t *Tree) HasLocks(host rangelock.Owner, state uint32) bool {
	for ino := range mapFrom(&t.locks, 0) {
		if _, some := t.locksWithoutHost(uint64(ino), host, state); some {
			return true
		}
	}
	return false
}

// setLocks sets the locks of a file. They must not be changed afterwards.
func (t *Tree) setLocks(ino uint64, locks *rangelock.Table) {
	t.meta += metaLocks(locks) - metaLocks(t.lockTable(ino))
	if locks.Len() == 0 {
		mapDelete(&t.locks, t.by, number(ino))
	} else {
		mapSet(&t.locks, t.by, number(ino), locks)
	}
}

func metaLocks(locks *rangelock.Table) (n int64) {
	for _, l := range locks.All() {
		n += metaLock + int64(len(putOwner(l.Owner)))
	}
	if n > 0 {
		n += metaLock
	}
	return n
}

// Locked returns a lock of the file that conflicts with l, if there is one.
func (t *Tree) Locked(ino uint64, l rangelock.Lock) (rangelock.Lock, bool) {
	return t.lockTable(ino).Conflict(l)
}

// HoldsLock tells whether the owner of l has a lock on at least one byte of its range.
func (t *Tree) HoldsLock(ino uint64, l rangelock.Lock) bool { return t.lockTable(ino).Holds(l) }

// checkLocks checks that only files with a name have locks.
func (t *Tree) checkLocks() error {
	for ino, locks := range mapFrom(&t.locks, 0) {
		if n, s := t.linkedInode(uint64(ino)); s != OK || n.Type != Regular || locks.Len() == 0 {
			return inconsistency("%d locks of %d, which is no file", locks.Len(), ino)
		}
	}
	return nil
}
