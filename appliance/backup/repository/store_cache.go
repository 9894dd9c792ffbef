package repository

import (
	"cmp"
	"errors"
	"hash/maphash"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"github.com/kopia/kopia/repo/blob"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// cacheLimit is the largest size of the cache, for all repositories together. A TiB of data has about 80 MiB of indexes
// and lists.
const cacheLimit = 512 << 20

// errNoCacheSpace is returned instead of downloading a whole object that could not be kept.
var errNoCacheSpace = errors.New("the disk has no space for the cache")

// cachedName matches the objects that are cached: indexes, and packs of lists and manifests. Their names are hashes or
// random, so a name never stands for other bytes.
var cachedName = regexp.MustCompile(`^(q|x[nsr])[0-9a-z_-]+$`)

// copyName matches the files that the cache has made: DIR/copy-REPOSITORY-OBJECT, perhaps with a temporary suffix.
var copyName = regexp.MustCompile(`^copy-[0-9a-f]{16}-(q|x[nsr])[0-9a-z_.-]+$`)

func isCached(id blob.ID) bool { return cachedName.MatchString(string(id)) }

// cache keeps copies of whole objects in files. Several processes may use one directory, because a file appears whole
// or not at all, and may vanish at any time. If its disk fails or is full, objects are just downloaded again.
type cache struct {
	dir, prefix string
	seed        maphash.Seed
	loading     [64]sync.Mutex // by the hash of a name: held while that object is downloaded

	// spare returns how many more bytes the cache may take of its disk. It is negative if the cache has to shrink.
	spare func() int64

	mu    sync.Mutex // guards the fields below; held while a copy is stored, so that two do not claim the same space
	added int64      // the bytes that were stored since the last sweep
	// refused is the size of the last object for which there was no space. While so much is lacking, whole objects are
	// not downloaded for the sake of a range.
	refused int64
}

func newCache(dir, id string) *cache {
	c := &cache{dir: dir, prefix: "copy-" + id[:16] + "-", seed: maphash.MakeSeed()}
	c.spare = func() int64 { return spareSpace(dir) }
	c.evict(false, 0)

	return c
}

// spareSpace returns the free space that the catalog, which shares the disk, does not need. The cache leaves twice the
// reserve, so that it never causes the warning about a full state directory.
func spareSpace(dir string) int64 {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) != nil {
		return 0
	}

	size := int64(disk.Blocks) * int64(disk.Bsize)
	free := int64(disk.Bavail) * int64(disk.Bsize)

	return free - 2*poolspace.StateReserve(size)
}

// get returns n bytes at off of an object, or all of it if n is negative. On a cache miss, the function load downloads
// the whole object, which is then cached. The error is errNoCacheSpace if the caller should download only the range.
func (c *cache) get(id blob.ID, off, n int64, load func() ([]byte, error)) ([]byte, error) {
	name := filepath.Join(c.dir, c.prefix+string(id))
	if b, err := readCopy(name, off, n); err == nil {
		return b, nil
	}
	loading := &c.loading[maphash.String(c.seed, name)%uint64(len(c.loading))]
	loading.Lock()
	defer loading.Unlock()
	if b, err := readCopy(name, off, n); err == nil {
		return b, nil
	}

	if n >= 0 && c.lacksSpace() {
		return nil, errNoCacheSpace
	}

	b, err := load()
	if err != nil {
		return nil, err
	}

	c.put(name, b)

	switch {
	case n < 0:
		return b, nil
	case off < 0 || off+n > int64(len(b)):
		return nil, blob.ErrInvalidRange
	}
	return b[off : off+n], nil
}

func readCopy(name string, off, n int64) ([]byte, error) {
	if n < 0 {
		return os.ReadFile(name)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, n)
	_, err = f.ReadAt(b, off)
	return b, err
}

// replaceFile writes a file of the cache, so that it is whole or missing after a loss of power.
func replaceFile(name string, b []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".")
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = cmp.Or(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}

func (c *cache) lacksSpace() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.refused > 0 && c.spare() < c.refused
}

// put stores a copy, if necessary in place of the oldest ones.
func (c *cache) put(name string, b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()

	size := int64(len(b))
	if c.added+size > cacheLimit/8 || c.spare() < size {
		c.added = 0
		c.evict(false, size)
	}

	if c.spare() < size || replaceFile(name, b) != nil {
		c.refused = size
		return
	}

	c.refused = 0
	c.added += size
}

// drop removes the copy of an object.
func (c *cache) drop(id blob.ID) { _ = os.Remove(filepath.Join(c.dir, c.prefix+string(id))) }

// dropAll removes all copies of this repository's objects.
func (c *cache) dropAll() { c.evict(true, 0) }

// evict removes the oldest copies until there is space for new ones, and at least for needed bytes on the disk. If the
// parameter own is set, it also removes all copies of this repository's objects.
func (c *cache) evict(own bool, needed int64) {
	all, _ := os.ReadDir(c.dir)
	var copies []fs.FileInfo
	var used int64
	for _, e := range all {
		if info, err := e.Info(); err == nil && copyName.MatchString(e.Name()) {
			copies = append(copies, info)
			used += info.Size()
		}
	}
	slices.SortFunc(copies, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })

	capacity := min(cacheLimit, used+c.spare())
	freeSpace := capacity - max(capacity/8, needed)
	for _, f := range copies {
		if freeSpace -= f.Size(); freeSpace < 0 || own && f.Name()[:len(c.prefix)] == c.prefix {
			_ = os.Remove(filepath.Join(c.dir, f.Name()))
		}
	}
}
