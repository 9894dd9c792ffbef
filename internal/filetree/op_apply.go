package filetree

// Upper bounds in bytes for the encoded size of each item in a snapshot of the catalog, without names and symlink
// targets.
const (
	metaInode  = 80
	metaEntry  = 32
	metaExtent = 32
	metaReply  = 40
)

// maxTime is the largest valid time in an operation, in ns since 1970. It is in the year 2116.
const maxTime = 1 << 62

// Apply returns the tree that results from a batch, and the result of each operation. The receiver is not changed. The
// batch must come from DecodeBatch. Its operations run in order, and one that fails does not affect the others. The
// parameter limit is how many bytes the metadata (Tree.Meta) may grow; beyond it, operations that add metadata fail
// with NoSpace.
func (t *Tree) Apply(b Batch, limit int64) (*Tree, []Result) {
	n := *t
	n.by = new(edit)
	if b.Ceil <= maxTime {
		n.ceil = max(n.ceil, b.Ceil)
	}
	results := make([]Result, len(b.Ops))
	for i := range b.Ops {
		o := &b.Ops[i]
		if o.Reply != (Key{}) {
			if r, ok := n.Replied(o.Reply); ok {
				results[i] = Result{Status: r.Status, Ino: r.Ino, Replay: true}
				continue
			}
		}
		r := &results[i]
		if n.meta-t.meta > limit && grows(o.Kind) {
			r.Status = NoSpace
		} else {
			n.applyOp(o, r, b.LimitsSubdirs)
		}
		if r.Status != OK {
			*r = Result{Status: r.Status}
		}
		n.recordReply(o.Reply, Reply{r.Status, r.Ino})
	}
	n.by = nil
	return &n, results
}

// grows tells whether operations of a kind can add metadata without bound. Apply refuses these kinds when the metadata
// has reached its size limit.
func grows(k Kind) bool {
	return k == Create || k == Link || k == Rename || k == Write || k == Lock || k == PunchHoles
}

// recordReply stores the reply to a call, and drops the oldest replies beyond MaxReplies.
func (t *Tree) recordReply(k Key, r Reply) {
	if k == (Key{}) || r.Status == Again || r.Status == Held {
		return
	}
	t.seq++
	mapSet(&t.replies, t.by, k, recorded{r, t.seq})
	mapSet(&t.order, t.by, number(t.seq), k)
	t.meta += metaReply
	for t.order.n > MaxReplies {
		t.dropOldestReply()
	}
}

// applyOp validates the timestamps of an operation, and dispatches it by its kind. It changes t only if the status
// remains OK: all checks come before the first change.
func (t *Tree) applyOp(o *Op, r *Result, limitsSubdirs bool) {
	for _, ns := range []int64{o.Now, o.Set.Atime, o.Set.Mtime, o.Set.Ctime} {
		if ns < 0 || ns > maxTime {
			r.Status = Inval
			return
		}
	}
	switch o.Kind {
	case Create:
		t.create(o, r, limitsSubdirs)
	case Link:
		t.link(o, r)
	case Remove, Rmdir:
		t.remove(o, r)
	case Rename:
		t.rename(o, r, limitsSubdirs)
	case SetAttr:
		t.setAttr(o, r)
	case Write:
		t.write(o, r)
	case PunchHoles:
		t.punchHoles(o, r)
	case Cut:
		t.cut(o, r)
	case Mark:
		t.mark(o, r)
	case Settle:
		t.settle(o, r)
	case Ahead:
		t.moveSpans(o, r, &t.free, &t.ahead)
	case Back:
		t.moveSpans(o, r, &t.ahead, &t.freed)
	case Zeroed:
		t.moveSpans(o, r, &t.freed, &t.free)
	case Open:
		t.open(o, r)
	case Resize:
		t.resize(o, r)
	case Lock:
		t.lock(o, r)
	case Unlock:
		t.unlock(o, r)
	case Release:
		t.release(o, r)
	case ExpireReplies:
		t.expireReplies(o)
	case Accept:
		t.accept(o)
	default:
		r.Status = ServerFault
	}
}

// now returns the time of an operation. It is later than every time that the tree has set before.
func (t *Tree) now(o *Op) int64 {
	t.clock = max(o.Now, t.clock+1)
	return t.clock
}

// linkedInode returns the inode of a file that has at least one directory entry. For a deleted or unknown file, the
// status is Stale (NFS3ERR_STALE).
func (t *Tree) linkedInode(ino uint64) (Inode, Status) {
	n, ok := t.Inode(ino)
	if !ok || n.Nlink == 0 {
		return n, Stale
	}
	return n, OK
}

// dir returns the inode ino. The status is OK if that is a directory, and the parameter name is a valid name for an
// entry.
func (t *Tree) dir(ino uint64, name string) (Inode, Status) {
	n, s := t.linkedInode(ino)
	switch {
	case s != OK:
		return n, s
	case n.Type != Directory:
		return n, NotDir
	case len(name) > MaxName:
		return n, NameTooLong
	case !nameOK(name):
		return n, Inval
	}
	return n, OK
}

func nameOK(name string) bool {
	if name == "" || name == "." || name == ".." {
		return false
	}
	for i := range len(name) {
		if name[i] == '/' || name[i] == 0 {
			return false
		}
	}
	return true
}

func (t *Tree) putEntry(dir, cookie uint64, name string, ino uint64) {
	mapSet(&t.entries, t.by, entryKey{dir, cookie}, dirent{name, ino})
	t.meta += metaEntry + int64(len(name))
}

func (t *Tree) dropEntry(dir uint64, e Entry) {
	mapDelete(&t.entries, t.by, entryKey{dir, e.Cookie})
	t.meta -= metaEntry + int64(len(e.Name))
}

// touchDir updates a directory whose entries have changed, and describes the change in c.
func (t *Tree) touchDir(c *Change, ino uint64, n Inode, entries int64, links int, now int64) {
	c.Ino, c.Before = ino, n
	n.Size += entries
	n.Nlink = uint32(int64(n.Nlink) + int64(links))
	n.Mtime, n.Ctime = now, now
	c.After = n
	t.putInode(ino, n)
}
