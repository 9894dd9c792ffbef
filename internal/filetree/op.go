package filetree

// Kind says what an Op does. The numbers are stored on disk, so they never change their meaning, and new kinds are
// added at the end.
type Kind uint8

// The kinds. The comments say which fields of Op they use, besides Now. A trailing "Reply" means that the operation may
// set Op.Reply, so that its result is recorded for retransmitted calls.
const (
	// Create creates the file Name in Dir, with the type Type and the attributes in Set (mode, UID, GID, and for a
	// regular file times and size). Name2 is the target of a symbolic link, Aux the number of a device. If the name
	// exists, the field How says what to do. The existing file's size is changed only if its inode number is Ino.
	// Reply.
	Create Kind = iota + 1
	// Link creates a hard link to the file Ino, as Name in the directory Dir. Reply.
	Link
	// Remove unlinks the entry Name, which must not be a directory, from the directory Dir. Rmdir does the same for an
	// empty directory. The field Ino, unless it is 0, is a precondition: the inode number that the entry must have, or
	// Absent if the entry must not exist. If the precondition fails, the status is Again. Reply.
	Remove
	Rmdir
	// Rename renames Name in Dir to Name2 in Dir2, and replaces the file that has that name. The fields Ino and Aux are
	// the inode numbers that Name and Name2 are expected to have (0: any; Absent: no such entry). On a mismatch the
	// status is Again. Reply.
	Rename
	// SetAttr changes the attributes of Ino as Set says. If Guarded is set, the file's ctime must be Guard. Reply.
	SetAttr
	// Write maps Spans, which must be preallocated (see Ahead), into holes of Ino, and extends the file to Size bytes
	// if it is shorter. It always sets mtime and ctime.
	Write
	// Cut is one step of deleting or truncating the file Ino: it frees at most Size extents, from the end of the file.
	// An orphan (a file without a name) loses all extents in this way, and is deleted with its last one. Another file
	// loses only the space beyond the offset Aux, and is shortened accordingly. Cut sets no timestamps.
	Cut
	// Mark sets the mtime and ctime of the file Ino, and switches it to lazy timestamps: from now on the leader may
	// show clients later timestamps than those in the tree. Such a file is called marked, which has nothing to do with
	// write-intent bits. Settle ends this state, and stores the timestamps in Set. Settle is refused if Ino is not
	// marked.
	Mark
	Settle
	// These three operations move the ranges in Spans between the states of the volume's space. Ahead preallocates free
	// space for the leader's writes. Back gives preallocated space up; it then counts as freed, which means that it
	// still has to be zeroed. Zeroed reports that freed space reads as zeros, and makes it free again.
	Ahead
	Back
	Zeroed
	// Open is the first operation of a new leader. It releases all preallocated space, and gives all files with lazy
	// timestamps (see Mark) an mtime and ctime that are later than any that clients have seen.
	Open
	// Resize makes the volume Size bytes large. It cannot become smaller. The new space must read as zeros.
	Resize
	// Lock and Unlock set and clear a byte-range lock on the file Ino; LockOp builds these operations. The range is
	// Size bytes from the offset Aux, or to the end of the file if Size is 0. The field Guarded means an exclusive
	// lock, Name is the encoded owner, and Guard is the NSM state number of the owner's host.
	//
	// Release drops the locks of a host; ReleaseOp builds it. If Guard is not 0, locks with that NSM state number are
	// kept. Reply.
	Lock
	Unlock
	Release
	// PunchHoles frees Spans, each of which must be a part of one extent of Ino. It sets mtime and ctime.
	PunchHoles
	// ExpireReplies drops the recorded replies whose numbers are at most Aux (Tree.ReplyNumbers).
	ExpireReplies
	// Accept ends the uncertainty of the file Ino, if it is uncertain, and then sets its ctime.
	Accept

	kindEnd
)

// Absent is used in place of an expected inode number (see Remove). It means that the name must not exist.
const Absent = uint64(1) << 63

// How says what Create does if the name exists: createmode3 in RFC 1813 3.3.8.
type How uint8

// The modes. Unchecked opens an existing regular file and applies the size in Set. Exclusive opens a file that was
// created with the same Aux.
const (
	Unchecked How = iota
	Guarded
	Exclusive
)

// Fields is a bit mask of the attributes that a Set changes.
type Fields uint8

// The bits of Fields. AtimeNow and MtimeNow set the atime or mtime to the time of the operation.
const (
	SetMode Fields = 1 << iota
	SetUID
	SetGID
	SetSize
	SetAtime
	SetMtime
	AtimeNow
	MtimeNow
)

// Set has new attributes for a file.
type Set struct {
	Fields       Fields
	Mode         uint16
	UID, GID     uint32
	Size         int64
	Atime, Mtime int64
	Ctime        int64 // only for Settle
}

// Op is one operation on a file tree. Kind says which of the fields are used.
type Op struct {
	Kind        Kind
	How         How
	Type        Type
	Guarded     bool
	Now         int64 // in ns since 1970; raised if needed, so that timestamps strictly increase
	Guard       int64 // a ctime, or the NSM state number of a host
	Reply       Key
	Ino         uint64
	Dir, Dir2   uint64
	Name, Name2 string
	Aux         uint64
	Size        int64
	Set         Set
	Spans       []Span
}

// Batch has the operations of one command of the catalog. They are applied in order, and each succeeds or fails
// independently of the others.
type Batch struct {
	Ceil int64 // raises Tree.Ceiling, the upper bound of uncommitted timestamps, to this time in ns since 1970
	Ops  []Op
	// LimitsSubdirs applies MaxLinks to directories, too, as earlier releases do. It is not encoded: the catalog sets
	// it until the upgrade is finished.
	LimitsSubdirs bool
}

// Change is an inode before and after an operation.
type Change struct {
	Ino           uint64
	Before, After Inode
}

// Result is the result of an Op. If the status is not OK, the operation has changed nothing.
type Result struct {
	Status Status
	Replay bool   // the call is a retransmission (same Op.Reply); Status and Ino are the recorded ones
	Ino    uint64 // the file that Create has created or found
	// File is the changed file, for Create, Link, Rename, SetAttr, Write, and for Remove if the file has other names.
	// Ino is 0 if there is none.
	File Change
	// Dirs are the changed directories.
	Dirs [2]Change
	// Freed means that the operation has left cleanup work: space to be zeroed, or deleted files whose extents are
	// still to be freed.
	Freed bool
}
