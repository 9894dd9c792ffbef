package share

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs"
)

var _ nfs.Locker = (*Share)(nil)

// maxTries limits how many times Share.Lock proposes a lock. A proposal is refused if another client got a conflicting
// lock after this node had checked for conflicts. Share.Lock then starts again with that check.
const maxTries = 8

// Lock implements nfs.Locker. It first looks for a recorded reply to the same call: if a granted call is repeated
// after the lock was released, the lock must not be granted again. If this node's tree already has a conflicting lock,
// no command of the catalog is needed.
func (s *Share) Lock(ctx context.Context, c nfs.Caller, f nfs.Ref, l rangelock.Lock) (*rangelock.Lock, error) {
	s.restarts.noteState(l)

	for range maxTries {
		t, err := s.tree()
		if err != nil {
			return nil, err
		}
		if _, again := t.Replied(replyKey(c)); !again {
			if held, is := t.Locked(f.Ino, l); is {
				if _, err := liveInode(t, f); err != nil {
					return nil, s.afterConfirm(ctx, err)
				}
				s.restarts.noteConflict(l, held)
				return &held, s.Confirm(ctx)
			}
		}
		_, err = s.applyOnce(ctx, c, filetree.LockOp(filetree.Lock, f.Ino, l), f)
		if err == nil {
			s.since.locked(f.Ino, l.Owner, s.cfg.Now())
		}
		if !errors.Is(err, errHeld) {
			return nil, err
		}
	}
	return nil, nfs3.ErrNoSpace // Other clients were always faster. The status means "no locks available" for now.
}

// errHeld means that another client got a conflicting lock first. It is never sent to clients.
const errHeld = nfs3.Status(filetree.Held)

// Unlock implements nfs.Locker. It commits the release of the owner's locks in a range.
func (s *Share) Unlock(ctx context.Context, c nfs.Caller, f nfs.Ref, l rangelock.Lock) error {
	_, err := s.applyOnce(ctx, c, filetree.LockOp(filetree.Unlock, f.Ino, l), f)
	if t, terr := s.tree(); err == nil && terr == nil && !t.HoldsLock(f.Ino, rangelock.Lock{Owner: l.Owner}) {
		s.since.unlocked(f.Ino, l.Owner)
	}
	return err
}

// Holds implements nfs.Locker. It tells whether the owner of l has a lock on a part of its range, from this node's copy
// of the tree.
func (s *Share) Holds(f nfs.Ref, l rangelock.Lock) (bool, error) {
	t, err := s.tree()
	if err != nil {
		return false, err
	}
	return t.HoldsLock(f.Ino, l), nil
}

// Locked implements nfs.Locker. It returns a lock that conflicts with l, or nil.
func (s *Share) Locked(ctx context.Context, f nfs.Ref, l rangelock.Lock) (*rangelock.Lock, error) {
	t, err := s.tree()
	if err == nil {
		_, err = liveInode(t, f)
	}
	if err != nil {
		return nil, s.afterConfirm(ctx, err)
	}
	held, is := t.Locked(f.Ino, l)
	if err := s.Confirm(ctx); err != nil || !is {
		return nil, err
	}
	s.restarts.noteConflict(l, held)
	return &held, nil
}

// Release implements nfs.Locker. It releases the locks that a host held before its restart. If the host has no such
// locks, nothing is committed, so that forged NSM notifications, which anybody can send over UDP, cause no catalog
// commands. The host's name matches with or without its domain, because a host may lock with one form and notify with
// the other.
func (s *Share) Release(ctx context.Context, c nfs.Caller, o rangelock.Owner, state uint32) error {
	t, err := s.tree()
	if err != nil {
		return err
	}
	if _, again := t.Replied(replyKey(c)); again {
		return s.Confirm(ctx)
	}
	var ops []filetree.Op
	for _, known := range t.LockOwners() {
		if known.Addr == o.Addr && sameHost(known.Host, o.Host) && t.HasLocks(known, state) {
			ops = append(ops, filetree.ReleaseOp(known, state))
		}
	}
	if len(ops) == 0 {
		return s.Confirm(ctx)
	}
	ops[len(ops)-1].Reply = replyKey(c)
	if _, err = s.commitOps(ctx, ops...); err == nil {
		s.since.released()
		s.log.Info("an NFS client was restarted, and its locks from before that were released", "client",
			o.Addr.String(), "name", o.Host)
	}
	return err
}

// sameHost tells whether two names for one address belong to the same host. They do if they are equal, or if one is
// the other without the domain.
func sameHost(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return strings.EqualFold(a, b) || a != "" && !strings.Contains(a, ".") && len(b) > len(a) && b[len(a)] == '.' &&
		strings.EqualFold(a, b[:len(a)])
}

// HeldLock is a lock. Since is when its owner got its first lock in that file; it is zero if that time is unknown, for
// example because a former leader granted the lock.
type HeldLock struct {
	filetree.FileLock
	Since time.Time
	// IsFormer says that the lock seems to be from before a restart of its host, which such a lock has shut out.
	IsFormer bool
}

// Locks returns all locks in the share.
func (s *Share) Locks(ctx context.Context) ([]HeldLock, error) {
	t, err := s.tree()
	if err != nil {
		return nil, err
	}
	var all []HeldLock
	shutOut := s.restarts.shutOut(t)
	for _, l := range t.Locks() {
		state, isShutOut := shutOut[hostOf(l.Owner)]
		all = append(all, HeldLock{l, s.since.of(l.Ino, l.Owner), isShutOut && l.State != state})
	}
	return all, s.Confirm(ctx)
}

// Free releases all locks of hosts, without asking them. It is for admins who know that the hosts are gone.
func (s *Share) Free(ctx context.Context, hosts []rangelock.Owner) error {
	var ops []filetree.Op
	for _, o := range hosts {
		ops = append(ops, filetree.ReleaseOp(o, 0))
	}
	_, err := s.commitOps(ctx, ops...)
	s.since.released()
	return err
}

// lockTimes remembers when owners got their first lock in a file. It is only shown to people, and is lost with the
// leader.
type lockTimes struct {
	mu sync.Mutex // guards at
	at map[lockHolder]time.Time
}

type lockHolder struct {
	ino   uint64
	owner rangelock.Owner
}

// maxSince bounds the entries in lockTimes.
const maxSince = 1 << 16

func (s *lockTimes) locked(ino uint64, o rangelock.Owner, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.at[lockHolder{ino, o}]; known {
		return
	}
	if s.at == nil || len(s.at) >= maxSince {
		s.at = map[lockHolder]time.Time{}
	}
	s.at[lockHolder{ino, o}] = now
}

func (s *lockTimes) unlocked(ino uint64, o rangelock.Owner) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.at, lockHolder{ino, o})
}

// released is called after all locks of some hosts were released. It clears the whole table, because it does not know
// which entries belong to the released locks. The remaining locks are then shown without a time.
func (s *lockTimes) released() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = nil
}

func (s *lockTimes) of(ino uint64, o rangelock.Owner) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.at[lockHolder{ino, o}]
}
