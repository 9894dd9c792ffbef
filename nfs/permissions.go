package nfs

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
)

// rootPorts is the first unprivileged port: only root may use lower ones.
const rootPorts = 1024

// user is the identity under which a call runs, after squashing.
type user struct {
	uid, gid uint32
	groups   []uint32
}

// ruleFor returns the export rule with the longest prefix that contains an address. The second result is false if no
// rule matches.
func (e *Export) ruleFor(client netip.Addr) (Rule, bool) {
	var best Rule
	found := false
	for _, r := range e.Rules {
		if r.Clients.Contains(client) && (!found || r.Clients.Bits() > best.Clients.Bits()) {
			best, found = r, true
		}
	}
	return best, found
}

// user returns the user for the credentials of a call, after squashing.
func (r Rule) user(c sunrpc.Cred) user {
	if c.Flavor != sunrpc.AuthSys || r.Squash == SquashAll {
		return user{uid: r.AnonUID, gid: r.AnonGID}
	}
	u := user{uid: c.UID, gid: c.GID, groups: c.Groups}
	if r.Squash == SquashRoot {
		if u.uid == 0 {
			u.uid = r.AnonUID
		}
		if u.gid == 0 {
			u.gid = r.AnonGID
		}
		u.groups = slices.Clone(u.groups)
		for i, g := range u.groups {
			if g == 0 {
				u.groups[i] = r.AnonGID
			}
		}
	}
	return u
}

func (u user) root() bool             { return u.uid == 0 }
func (u user) owns(a nfs3.Attr) bool  { return u.root() || u.uid == a.UID }
func (u user) member(gid uint32) bool { return u.gid == gid || slices.Contains(u.groups, gid) }

// Permissions, as the bits of one octal digit of a file's mode.
const (
	mayRead  = 4
	mayWrite = 2
	mayExec  = 1
)

// Mode bits besides the permissions.
const (
	setUID = 0o4000
	setGID = 0o2000
	sticky = 0o1000
)

// permissions returns the permissions that u has according to the mode. Root may read and write all files and search
// all directories, and may execute files that at least one class of users may execute.
func (u user) permissions(a nfs3.Attr) uint32 {
	if u.root() {
		if a.Type == nfs3.Directory || a.FileMode&0o111 != 0 {
			return mayRead | mayWrite | mayExec
		}
		return mayRead | mayWrite
	}
	switch {
	case u.uid == a.UID:
		return a.FileMode >> 6 & 7
	case u.member(a.GID):
		return a.FileMode >> 3 & 7
	}
	return a.FileMode & 7
}

// may tells whether u has all of the wanted permissions.
func (u user) may(a nfs3.Attr, want uint32) bool { return u.permissions(a)&want == want }

// mayData tells whether u may READ or WRITE a file's data. It is more lenient than the mode bits. NFS version 3 has no
// OPEN, so the server cannot check permissions at the time of opening. Hence the owner is always allowed, because it
// may have opened the file before the mode was changed. And whoever may execute a file may read it (RFC 1813 4.4).
func (u user) mayData(a nfs3.Attr, want uint32) bool {
	return u.owns(a) || u.may(a, want) || want == mayRead && u.may(a, mayExec)
}

// mayRemove tells whether u may remove a file's name from the directory dir, provided that u may write to dir. If dir
// has the sticky bit, only root and the owners of the file and of dir may remove the name.
func (u user) mayRemove(dir, file nfs3.Attr) bool {
	return dir.FileMode&sticky == 0 || u.owns(dir) || u.owns(file)
}

// access returns the reply to ACCESS.
func (u user) access(a nfs3.Attr, readOnly bool) uint32 {
	has := u.permissions(a)
	var bits uint32
	if has&mayRead != 0 {
		bits |= nfs3.AccessRead
	}
	if has&mayWrite != 0 && !readOnly {
		bits |= nfs3.AccessModify | nfs3.AccessExtend
		if a.Type == nfs3.Directory {
			bits |= nfs3.AccessDelete
		}
	}
	if has&mayExec != 0 {
		if a.Type == nfs3.Directory {
			bits |= nfs3.AccessLookup
		} else {
			bits |= nfs3.AccessExecute
		}
	}
	return bits
}

// checkSetattr checks a SETATTR of a file with the attributes a. It returns the attributes to set, including implied
// changes of the mode, such as clearing the set-user-ID bit when the owner changes.
func (u user) checkSetattr(a nfs3.Attr, s nfs3.SetAttr) (nfs3.SetAttr, error) {
	mode := a.FileMode
	if err := validateSetAttr(s); err != nil {
		return s, err
	}
	switch {
	case s.UID != nil && *s.UID != a.UID && !u.root(), s.GID != nil && *s.GID != a.GID && !u.root() &&
		!(u.owns(a) && u.member(*s.GID)),
		(s.Mode != nil || s.UID != nil || s.GID != nil) && !u.owns(a), s.Atime.How == nfs3.ToClientTime && !u.owns(a),
		s.Mtime.How == nfs3.ToClientTime && !u.owns(a):
		return s, nfs3.ErrPerm
	case s.Size != nil && !u.mayData(a, mayWrite):
		return s, nfs3.ErrAccess
	case (s.Atime.How == nfs3.ToServerTime || s.Mtime.How == nfs3.ToServerTime) && !u.owns(a) && !u.may(a, mayWrite):
		return s, nfs3.ErrAccess
	}
	if s.Mode != nil {
		mode = *s.Mode
	}
	isChown, isTruncation := s.UID != nil || s.GID != nil, s.Size != nil && s.Mode == nil && !u.root()
	if a.Type != nfs3.Directory && (isChown || isTruncation) {
		mode = u.dropSetID(mode, a.GID)
	}
	group := a.GID
	if s.GID != nil {
		group = *s.GID
	}
	if s.Mode != nil && !u.root() && !u.member(group) {
		mode &^= setGID // as chmod does in POSIX
	}
	if s.Mode != nil || mode != a.FileMode {
		s.Mode = &mode
	}
	return s, nil
}

// validateSetAttr checks for values that no file can have.
func validateSetAttr(s nfs3.SetAttr) error {
	for _, t := range [...]nfs3.SetTime{s.Atime, s.Mtime} {
		if t.How == nfs3.ToClientTime && t.Time.Nseconds > 999_999_999 {
			return nfs3.ErrInval
		}
	}
	if s.Size != nil && *s.Size > nfs3.MaxFile {
		return nfs3.ErrFBig
	}
	return nil
}

// dropSetID clears the set-user-ID and set-group-ID bits of a mode. This is needed when the file's bytes or owner
// change. If the file's group may not execute it, the set-group-ID bit means mandatory locking. Root and the members of
// that group then keep it, as on Linux.
func (u user) dropSetID(mode, group uint32) uint32 {
	mode &^= setUID
	if mode&0o010 != 0 || !u.root() && !u.member(group) {
		mode &^= setGID
	}
	return mode
}

// newFileAttr returns the complete attributes of a file that u creates in dir.
func (u user) newFileAttr(dir nfs3.Attr, t nfs3.FileType, s nfs3.SetAttr) nfs3.SetAttr {
	uid, gid, mode := u.uid, u.gid, uint32(0o600)
	switch t {
	case nfs3.Directory:
		mode = 0o700
	case nfs3.Symlink:
		mode = 0o777
	}
	if s.Mode != nil && t != nfs3.Symlink {
		mode = *s.Mode
	}
	if dir.FileMode&setGID != 0 {
		gid = dir.GID
		if t == nfs3.Directory {
			mode |= setGID
		}
	}
	if s.UID != nil && u.root() {
		uid = *s.UID
	}
	if s.GID != nil && (u.root() || u.member(*s.GID)) {
		gid = *s.GID
	}
	if t != nfs3.Directory && !u.root() && !u.member(gid) {
		mode &^= setGID
	}
	s.UID, s.GID, s.Mode = &uid, &gid, &mode
	return s
}
