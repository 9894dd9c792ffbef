package nfs

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// Exports tells which shares are exported. The values that its methods return are immutable. An Exports is safe for
// concurrent use.
type Exports interface {
	// All returns every export, sorted by path, whether or not it can be served now. It answers immediately from
	// memory.
	All() []*Export
	// ByShare returns the export of a share that is served, with Share set. It may wait for the end of a take-over.
	// It returns nfs3.ErrStale if the cluster has no such share or does not export it. Clients treat that as final, so
	// it is returned only after this node has confirmed that no other node has taken over (invariant 11, no stale
	// answers). Any other error means that it is unknown whether the share exists, or that it cannot be served now.
	// After such an error the connection is dropped, and the client tries again (invariant 5, held, not failed).
	ByShare(context.Context, ids.Volume) (*Export, error)
}

// Export describes a share and who may use it.
type Export struct {
	Path  string // "/" and the name of the share; unique; at most nfs3.MaxPath bytes
	ID    ids.Volume
	Share Share // may be nil in the result of All, while the share is not served here
	// the most specific rule that contains a client's address applies; without one the client has no access
	Rules     []Rule
	Snapshots Snapshots // nil: the share has no directory .snapshots
	// HandleMask is combined with the generation in each file handle, so another mask makes all handles stale.
	HandleMask uint32
}

// Snapshots gives access to the snapshots of a share. It is safe for concurrent use.
type Snapshots interface {
	// List returns the snapshots whose files can be read. It answers from memory, without confirming that this node
	// still serves the share. The returned slice is immutable.
	List() []Snapshot
	// Open returns the files of a snapshot, which are read-only. The caller uses the Share only for the present NFS
	// call. If there is no such snapshot, the status is nfs3.ErrStale. The caller still has to confirm that status
	// (Share.Confirm).
	Open(context.Context, ids.ID) (SnapshotShare, error)
	// LiveDirs returns the directories that have a name for a live file. It may search the whole share, unless the
	// directory likely has all its names. It answers from memory, as List does.
	LiveDirs(file, likely Ref) ([]Ref, error)
}

// SnapshotShare has the files of one snapshot.
type SnapshotShare interface {
	Share
	// LiveRef returns the Ref that the same file has in the live share, if it still exists.
	LiveRef(Ref) Ref
	// NamesOf returns the names of a file in the snapshot, without calling Confirm. The first call may read all
	// directories.
	NamesOf(Ref) ([]Name, error)
}

// Snapshot is an entry of the directory .snapshots.
type Snapshot struct {
	ID   ids.ID // random
	Name string // unique; the name of a directory
	Time time.Time
	Root uint64 // the inode number of its root
}

// SnapshotInodes is the inode number of the directory .snapshots. Live files have lower numbers, and files of
// snapshots have higher ones. All numbers below 1<<63 of a share belong to different files.
const SnapshotInodes = 1 << 62

// Rule says what clients with certain addresses may do.
type Rule struct {
	Clients  netip.Prefix
	ReadOnly bool
	Squash   Squash
	AnonUID  uint32 // user and group for squashed users; 65534 is usual
	AnonGID  uint32
	// Secure refuses calls from ports of 1024 and above. On most hosts only root can use the lower ports, so other
	// users cannot claim to be somebody else. Linux and ESXi call from the lower ports. macOS, and programs with an
	// NFS client of their own, often do not.
	Secure bool
	// ManageGIDs makes the server look up a user's groups itself (Config.Groups) if a call lists 16 groups. That is the
	// maximum of AUTH_SYS, so the user may be in further groups.
	ManageGIDs bool
}

// Squash says which users are replaced by the rule's anonymous user. Calls without AUTH_SYS always count as the
// anonymous user.
type Squash uint8

const (
	SquashNone Squash = iota // none; ESXi needs this
	SquashRoot               // uid 0 and gid 0
	SquashAll                // all users
)

// Ref identifies a file for ever: no two files have the same inode number and generation. Ino is also the fileid that
// clients see. It is never 0.
type Ref struct {
	Ino uint64 `json:"Ino"`
	Gen uint32 `json:"Gen"`
}

// File is a file or directory with its attributes. Attr.Fileid equals Ref.Ino. Package nfs fills Attr.FSID, here and
// elsewhere.
type File struct {
	Ref  Ref       `json:"Ref"`
	Attr nfs3.Attr `json:"Attr"`
	// IsUncertain says that the file may have bytes of another one, so that reading or writing it gives nfs3.ErrIO.
	IsUncertain bool `json:"-"`
}

// Caller identifies a modifying NFS call, so that it is executed only once. Calls with the same Client, XID and Sum are
// the same call. The share records the outcome of a call in the same catalog command as its effect. If the call is
// retransmitted, the share answers with the recorded status and Ref; the attributes may be the present ones, and
// Wcc.Before may be nil. Package nfs never passes on two calls with the same Caller at once: a repeated call comes
// after the first has returned, or after a failover. The zero Caller is for a call that is never repeated: its outcome
// is not recorded.
type Caller struct {
	Client netip.Addr // without the port, because a client may reconnect from another one
	XID    uint32     // the transaction id of the RPC call
	Sum    uint64     // checksum of program, version, procedure, credentials and arguments
	UID    uint32     // the user, after squashing
}

// Name is an entry of a directory. Package nfs has checked the field Name: it has 1 to nfs3.MaxName bytes, contains
// neither "/" nor NUL, and is not "." or "..". Names are compared byte by byte.
type Name struct {
	Dir  Ref
	Name string
	// Expected, if not nil, is the file that had this name when package nfs checked permissions; the zero Ref means
	// that there was none. If the name belongs to another file when the change is to be made, the share changes and
	// records nothing, and returns ErrMoved. Expected is checked by Rename, Remove, Rmdir, and a Create that may
	// truncate a file.
	Expected *Ref
	// Mtime, if not nil, is a precondition for Remove, and for a Rename that replaces the file: the file Expected must
	// still have this mtime. Otherwise the share changes nothing, and returns ErrMoved. The comparison and the change
	// are atomic with respect to writes.
	Mtime *nfs3.Time
}

// ErrMoved is returned if a Name no longer belongs to the file that was checked (Name.Expected), or if that file was
// written since (Name.Mtime). Clients never see it: package nfs makes the check again.
var ErrMoved = errors.New("nfs: the name belongs to another file now")

// CreateResult is the result of the methods that create a file. With an error only Dir is valid.
type CreateResult struct {
	Node File
	Dir  nfs3.Wcc // of the directory
}

// Share is the file tree of one share, open on the node that serves it. All methods are safe for concurrent use.
//
// Errors: an nfs3.Status is sent to the client. Any other error, for instance block.ErrEnded or block.ErrHeld, means
// that the client gets no reply: the connection is dropped, and the client repeats the call (invariants 5 and 8). A
// share that cannot answer at present blocks for as long as I/O is held. It never answers a failover with an error.
// For a Ref that is not in the tree the status is nfs3.ErrStale. Results with a Wcc or attributes have these filled
// as far as they are known, also with an error status, because clients use them.
//
// Stale answers: every method except Peek, PeekName and Root returns only when invariant 11 (no stale answers) holds
// for its result. For that it needs a confirmation, begun after the method was called, that this node still serves the
// share.
//
// Permissions: package nfs has checked the permissions of users and exports with Peek and PeekName before it calls
// the other methods.
//
// Times: a change of a file's bytes sets mtime and ctime, a change of its attributes or names sets ctime, and a
// change of a directory's entries sets the directory's mtime and ctime. A file's ctime is monotonic, and each
// acknowledged change increases it.
//
// Contexts: the context ends when the client's connection ends or the server shuts down. From then on the share must
// not propose a change or submit a write that it has not begun. Otherwise an old WRITE could overtake its own
// retransmission. What was begun may be finished. The method may return early with the context's error.
type Share interface {
	// Peek and PeekName return the present attributes from memory, without confirming that this node still serves the
	// share. They are for permission checks. A reply that depends on their results may be sent only after another
	// method, such as Confirm, has made a confirmation. PeekName of ".." returns the parent directory; for the root
	// that is the root itself. In a snapshot, both methods may have to read from a disk.
	Peek(Ref) (File, error)
	PeekName(dir Ref, name string) (File, error)
	// Confirm returns when this node has confirmed that it still serves the share. Results that Peek and PeekName
	// returned before the call may then be used in a reply (invariant 11, no stale answers).
	Confirm(context.Context) error
	Root() Ref
	Getattr(context.Context, Ref) (nfs3.Attr, error)
	// Setattr changes attributes in one step. If the guard is not nil and differs from the file's ctime, the status
	// is nfs3.ErrNotSync. A Size beyond the end makes a hole. With a smaller Size, the bytes behind it are lost, and
	// read as zeros if the file grows again. Setting the Size of a directory is nfs3.ErrIsDir, that of any other
	// special file nfs3.ErrInval.
	Setattr(context.Context, Caller, Ref, nfs3.SetAttr, *nfs3.Time) (nfs3.Wcc, error)
	// Lookup finds a name, which may be "..". The second result has the attributes of the directory, or nil if they
	// are unknown. It is also set with nfs3.ErrNoEnt. The status is nfs3.ErrNotDir if dir is not a directory.
	Lookup(ctx context.Context, dir Ref, name string) (File, *nfs3.Attr, error)
	Readlink(context.Context, Ref) (string, *nfs3.Attr, error) // nfs3.ErrInval if it is not a symbolic link

	// Read reads into p from offset off. It returns the number of bytes, and whether the end of the file was reached.
	// Fewer than len(p) bytes are read only at the end. If off is at or beyond the end, the result is 0 bytes and
	// EOF. len(p) is at most nfs3.MaxIO, and p comes from block.Get. Read need not update atime. Directories are
	// nfs3.ErrIsDir, other special files nfs3.ErrInval.
	Read(ctx context.Context, f Ref, off uint64, p []byte) (ReadResult, error)
	// Write writes p (0 to nfs3.MaxIO bytes) at offset off. Sizes and reads show either all of the write or nothing.
	// The write may be made more durable than the argument `how` demands. The share does not keep p. A repeated Write
	// is not recognised, and is carried out again.
	Write(ctx context.Context, f Ref, off uint64, p []byte, how nfs3.Stable) (WriteResult, error)
	// Commit makes all unstable writes in [off, off+n) durable on every in-sync member. If n is 0, the range ends at
	// the end of the file.
	Commit(ctx context.Context, f Ref, off uint64, n uint32) (WriteResult, error)

	// Create creates a file or opens an existing one, as the type Create describes.
	Create(context.Context, Caller, Name, Create) (CreateResult, error)
	Mkdir(context.Context, Caller, Name, nfs3.SetAttr) (CreateResult, error)
	Symlink(ctx context.Context, c Caller, at Name, text string, a nfs3.SetAttr) (CreateResult, error)
	// Mknod creates a file of type nfs3.Block, Character, Socket or FIFO. For block and character devices, dev has the
	// major and minor number.
	Mknod(ctx context.Context, c Caller, at Name, t nfs3.FileType, dev [2]uint32, a nfs3.SetAttr) (CreateResult, error)
	// Link gives a file a further name; at most nfs3.MaxLinks are allowed. The status can be nfs3.ErrIsDir for a
	// directory, nfs3.ErrExist, or nfs3.ErrMLink.
	Link(ctx context.Context, c Caller, f Ref, to Name) (LinkResult, error)
	// Remove removes a name of a file that is not a directory (otherwise nfs3.ErrIsDir). Rmdir removes an empty
	// directory (otherwise nfs3.ErrNotDir or nfs3.ErrNotEmpty). The share decides whether the Ref of a file without
	// names still works.
	Remove(context.Context, Caller, Name) (nfs3.Wcc, error)
	Rmdir(context.Context, Caller, Name) (nfs3.Wcc, error)
	// Rename renames a file, and atomically replaces any file that has the new name. A directory can replace only an
	// empty directory (otherwise nfs3.ErrNotEmpty or nfs3.ErrExist), and another file can replace only a file that is
	// not a directory (otherwise nfs3.ErrIsDir or nfs3.ErrNotDir). If both names belong to the same file, nothing
	// happens. Moving a directory into itself or below itself is nfs3.ErrInval.
	Rename(ctx context.Context, c Caller, from, to Name) (RenameResult, error)

	// Readdir returns the entries that come after the given cookie, sorted by cookie, up to the number in the parameter
	// max (1 to 4096). Cookie 0 is the beginning. Readdir may return fewer entries, but returns at least one unless it
	// sets EOF. An entry that exists throughout a listing is returned exactly once to a client that follows the
	// cookies, whatever else is created, removed or renamed meanwhile. Cookies are above 2 and below 1<<63. They remain
	// valid after a failover and after the removal of the entry. The parameter v is the verifier from the result that
	// began the listing (zero with cookie 0). The status is nfs3.ErrBadCookie only if the listing cannot be continued.
	// Package nfs adds "." and ".." itself.
	Readdir(ctx context.Context, dir Ref, cookie uint64, v nfs3.Verifier, max int) (ReaddirResult, error)
	Statfs(context.Context) (Statfs, error)
}

// Create says what Share.Create does if the name exists. The check and the creation are one step in the whole
// cluster, because ESXi uses them for its locks.
//
//	Unchecked  The existing file is opened, and of Attr only Size is applied to it. If a directory has the name, the
//	           status is nfs3.ErrExist.
//	Guarded    The status is nfs3.ErrExist.
//	Exclusive  The existing file is returned if it was created with the same Verifier. Otherwise the status is
//	           nfs3.ErrExist. The share keeps the verifier at least until the file's first Setattr. Attr has only
//	           mode, UID and GID.
type Create struct {
	Mode nfs3.CreateMode
	// Mode, UID and GID are always set, here and in the SetAttr of all other methods that create a file
	Attr     nfs3.SetAttr
	Verifier nfs3.Verifier
}

// ReadResult is the result of Read. Attr has the file's attributes after the read.
type ReadResult struct {
	N    int
	EOF  bool
	Attr *nfs3.Attr
}

// WriteResult is the result of Write and Commit. The verifier changes exactly when unstable writes may have been lost
// (RFC 1813 3.3.7, 3.3.21). Write returns the verifier that was valid when it began, and Commit the one that is valid
// when it ends. So a loss between the two is always noticed. Committed is set only by Write, and says how durable the
// data really is. With nfs3.FileSync, the data and everything that is needed to read it are durable on every in-sync
// member.
type WriteResult struct {
	Wcc       nfs3.Wcc
	Committed nfs3.Stable
	Verifier  nfs3.Verifier
}

// LinkResult is the result of Link: the attributes of the file, and those of the directory.
type LinkResult struct {
	File *nfs3.Attr
	Dir  nfs3.Wcc
}

// RenameResult is the result of Rename, with the attributes of both directories.
type RenameResult struct{ From, To nfs3.Wcc }

// Entry is one name of a directory. If Node.Attr.Type is 0, only the inode number of the file is known.
type Entry struct {
	Name   string
	Cookie uint64
	Node   File
}

// ReaddirResult is the result of Readdir. Attr has the attributes of the directory.
type ReaddirResult struct {
	Entries  []Entry
	EOF      bool
	Verifier nfs3.Verifier
	Attr     *nfs3.Attr
}

// Statfs is the space of a share in bytes, and the number of its inodes. Avail is the part of Free that the
// pools of a thin share can really take.
type Statfs struct {
	Total, Free, Avail           uint64
	Files, FilesFree, FilesAvail uint64
}

// QuotaLimiter is implemented by shares whose users can have quotas.
type QuotaLimiter interface {
	// WithinQuota returns the part of a share's space that a user has. It answers from memory.
	WithinQuota(all Statfs, uid uint32) Statfs
}

// Locker is implemented by shares that keep byte-range locks. The locks survive a failover, so clients never have to
// reclaim them. Package rangelock defines the rules. If a share does not implement Locker, NLM answers that it has no
// locks. As with Share, an nfs3.Status is sent to the client, any other error means no reply, and results need a
// confirmation (invariant 11, no stale answers). nfs3.ErrNoSpace means "too many locks".
type Locker interface {
	// Lock grants a lock, or returns one that conflicts with it. Granting a lock that its owner already has changes
	// nothing.
	Lock(context.Context, Caller, Ref, rangelock.Lock) (conflict *rangelock.Lock, err error)
	// Unlock releases all locks that the owner has in a range.
	Unlock(context.Context, Caller, Ref, rangelock.Lock) error
	// Holds tells whether the owner of l already has a lock on a part of its range. It answers from memory, without
	// confirming that this node still serves the share.
	Holds(Ref, rangelock.Lock) (bool, error)
	// Locked returns a lock that conflicts with l, or nil if there is none.
	Locked(context.Context, Ref, rangelock.Lock) (*rangelock.Lock, error)
	// Release releases the locks in this share of a client that has restarted. The parameter state is the client's new
	// NSM state number, which counts its restarts. Locks that were taken under that state are kept; if state is 0, all
	// are released. The client is identified by Owner.Addr and Owner.Host alone.
	Release(ctx context.Context, c Caller, client rangelock.Owner, state uint32) error
}
