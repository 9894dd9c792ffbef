package filetree

import "hash/fnv"

// The READDIR cookie of a directory entry is derived from its name. Bits 62 to 8 are a hash of the name, and bits 7 to
// 0 distinguish names with the same hash. So the position of an entry in a listing does not depend on the other
// entries, and a client that follows the cookies gets each entry exactly once. All cookies are at least lowCookie,
// because lower ones are used for "." and "..".
const (
	slots     = 256
	lowCookie = 1 << 8
)

func cookieOf(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	x := h.Sum64()
	x ^= x >> 32 // The upper bits of FNV-1a hardly depend on the last byte, so they are mixed.
	x *= 0x9e3779b97f4a7c15
	return max(x>>1&^(slots-1), lowCookie)
}

// find looks up a name in a directory. If the name does not exist, ok is false, and e.Cookie is an unused READDIR
// cookie for it. That cookie is 0 if all cookies for the name's hash are taken.
func (t *Tree) find(dir uint64, name string) (e Entry, ok bool) {
	base := cookieOf(name)
	want := base
	for k, d := range mapFrom(&t.entries, entryKey{dir, base}) {
		if k.dir != dir || k.cookie >= base+slots {
			break
		}
		if d.name == name {
			return Entry{k.cookie, d.name, d.ino}, true
		}
		if k.cookie == want {
			want++
		}
	}
	if want == base+slots {
		want = 0
	}
	return Entry{Cookie: want, Name: name}, false
}

// Lookup returns the entry with a name in a directory. "." and ".." are not entries.
func (t *Tree) Lookup(dir uint64, name string) (Entry, bool) { return t.find(dir, name) }

// Entries returns up to n entries of a directory whose cookies are above the given one, in ascending order.
func (t *Tree) Entries(dir, cookie uint64, n int) (all []Entry) {
	for k, d := range mapFrom(&t.entries, entryKey{dir, cookie + 1}) {
		if k.dir != dir || len(all) >= n {
			break
		}
		all = append(all, Entry{k.cookie, d.name, d.ino})
	}
	return all
}

// DirsOf returns the directory of each name of a file. A file does not know them, so DirsOf scans all entries, unless
// one of the likely directories has all its names.
func (t *Tree) DirsOf(ino uint64, likely ...uint64) []uint64 {
	n, _ := t.Inode(ino)
	if n.Type == Directory {
		return []uint64{n.Aux}
	}

	for _, dir := range likely {
		if dirs := t.findNames(ino, n.Nlink, dir, dir); len(dirs) == int(n.Nlink) {
			return dirs
		}
	}

	return t.findNames(ino, n.Nlink, Root, t.next)
}

// findNames returns the directories of up to n names of a file, as far as their numbers are between first and last.
func (t *Tree) findNames(ino uint64, n uint32, first, last uint64) (dirs []uint64) {
	for k, d := range mapFrom(&t.entries, entryKey{dir: first}) {
		if k.dir > last || len(dirs) == int(n) {
			break
		}
		if d.ino == ino {
			dirs = append(dirs, k.dir)
		}
	}

	return dirs
}
