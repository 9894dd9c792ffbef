package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs/vfstest"
)

// copiedPool is a pool of a node that may write copies.
type copiedPool struct {
	t           *testing.T
	state, path string
	cluster     ids.Cluster
	isTooOld    atomic.Bool // the catalog does not allow copies yet
}

func newCopiedPool(t *testing.T, path string) *copiedPool {
	return &copiedPool{t: t, state: t.TempDir(), path: path, cluster: ids.Cluster{1}}
}

// use opens the pool, passes it to a function, and closes it.
func (c *copiedPool) use(f func(*Store, *pool)) error {
	store, err := OpenStore(Config{Dir: c.state, Cluster: c.cluster, Log: slog.New(slog.DiscardHandler),
		MayWrite: func(version int) bool { return !c.isTooOld.Load() && version == catalog.PoolCopiesSince },
		free:     true})
	noErr(c.t, err)
	defer store.Close()

	_, err = store.AddPool(c.path, true)
	if err == nil {
		f(store, store.pools[0])
	}

	return err
}

func (c *copiedPool) fence(epochs ...peer.Epoch) {
	noErr(c.t, c.use(func(store *Store, _ *pool) {
		for _, epoch := range epochs {
			_, err := store.Open(c.t.Context(), epoch)
			noErr(c.t, err)
		}
	}))
}

func (c *copiedPool) expectEpoch(want peer.Epoch) {
	c.t.Helper()

	err := c.use(func(_ *Store, p *pool) {
		if p.highestEpoch() != want {
			c.t.Errorf("expected the pool to know epoch %d, got %d", want, p.highestEpoch())
		}

		p.refreshCopies()
	})
	if err != nil {
		c.t.Fatalf("expected the pool to open, got %v", err)
	}
}

func (c *copiedPool) read(name string) []byte {
	content, err := os.ReadFile(filepath.Join(c.path, name))
	noErr(c.t, err)

	return content
}

func (c *copiedPool) damage(name string, how func([]byte) []byte) {
	noErr(c.t, os.WriteFile(filepath.Join(c.path, name), how(c.read(name)), 0o600))
}

func withFlippedBit(at int) func([]byte) []byte {
	return func(b []byte) []byte {
		b[at%len(b)] ^= 4
		return b
	}
}

func zeroed(b []byte) []byte { return make([]byte, len(b)) }

var damages = map[string]func([]byte) []byte{
	"a bit of the magic":        withFlippedBit(0),
	"a bit of the version":      withFlippedBit(11),
	"a bit of the first block":  withFlippedBit(20),
	"a bit of the second block": withFlippedBit(blockSize + 20),
	"a bit of a checksum":       withFlippedBit(blockSize - 1),
	"zeros":                     zeroed,
	"emptied":                   func([]byte) []byte { return nil },
}

func TestPoolSurvivesEachDamageOfEachSmallFileInTurn(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			c := newCopiedPool(t, t.TempDir())
			c.fence(3, 4)

			// Each file is damaged while its twin has been damaged and repaired before.
			for _, file := range []string{filePool, filePoolCopy, filePool, fileEpochs, fileEpochsCopy, fileEpochs} {
				c.damage(file, damage)

				info, err := Inspect(c.path)
				if err != nil || info.Cluster != c.cluster {
					t.Fatalf("%s: expected an inspection to find the pool, got %+v and %v", file, info, err)
				}

				c.expectEpoch(4)
			}
		})
	}
}

func TestOutdatedCopyNeverHidesThatAPoolHasMissedAnEpoch(t *testing.T) {
	c := newCopiedPool(t, t.TempDir())
	c.fence(3)

	c.isTooOld.Store(true)
	c.fence(4)
	c.expectEpoch(4)

	c.damage(fileEpochs, func([]byte) []byte { return nil })
	c.expectEpoch(3)
}

func TestNoCopiesAreWrittenBeforeTheUpgradeIsFinished(t *testing.T) {
	c := newCopiedPool(t, t.TempDir())
	c.isTooOld.Store(true)
	c.fence(3)

	copies, err := filepath.Glob(filepath.Join(c.path, "*.copy"))
	if err != nil || len(copies) > 0 {
		t.Errorf("expected no copies, got %v and %v", copies, err)
	}
}

func TestForeignPoolWithADamagedSuperblockIsRefusedUnchanged(t *testing.T) {
	c := newCopiedPool(t, t.TempDir())
	c.fence(3)
	c.damage(filePool, withFlippedBit(20))
	before := c.read(filePool)

	c.state = t.TempDir()
	c.cluster = ids.Cluster{2}

	err := c.use(func(*Store, *pool) {})
	if !errors.Is(err, ErrForeign) || !bytes.Equal(c.read(filePool), before) {
		t.Errorf("expected ErrForeign and an unchanged superblock, got %v", err)
	}
}

func TestCopyOnADeviceRepairsRotButHidesNoOverwrite(t *testing.T) {
	vfstest.Images(t, 64<<20, func(t *testing.T, path string) {
		c := newCopiedPool(t, path)
		c.fence(3)

		damageSuper := func(how func([]byte) []byte) {
			noErr(t, c.use(func(_ *Store, p *pool) {
				file := filepath.Join(p.path, filePool)
				block, err := vfs.ReadBlockAt(p.disk, file)
				noErr(t, err)
				noErr(t, overwriteFile(p.disk, file, how(block)))
			}))
		}

		damageSuper(withFlippedBit(20))
		c.expectEpoch(3)

		damageSuper(func(b []byte) []byte { // This is what a flipped bit does under dm-crypt.
			for i := range poolfs.CipherBlock {
				b[poolfs.CipherBlock+i] ^= 0xff
			}

			return b
		})
		c.expectEpoch(3)

		damageSuper(zeroed)

		err := c.use(func(*Store, *pool) {})
		if !errors.Is(err, ErrCorrupt) {
			t.Errorf("expected ErrCorrupt for a pool whose beginning was overwritten, got %v", err)
		}
	})
}
