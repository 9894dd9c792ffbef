package replica

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

const crasherWindows = 6

// newCrashers returns pausers whose parent has data in each of crasherWindows windows.
func newCrashers(t *testing.T, seed uint64) *pausers {
	t.Helper()
	m, err := newMoversOfSize(seed, crasherWindows*testWindow)
	noErr(t, err)
	k := &pausers{movers: m}
	k.mayPause, k.moving = true, []ids.Volume{k.parent.Volume}
	for window := range int64(crasherWindows) {
		noErr(t, k.write(k.parent.Volume, window*testWindow+testWindow/2, 32<<10))
	}
	return k
}

func (k *pausers) writeIn(window int64) error {
	return k.write(k.parent.Volume, window*testWindow+testWindow/2, 4<<10)
}

func (k *pausers) crashAndStart() error {
	k.crash()
	return k.start()
}

func (k *pausers) staged() *stagedReplica { return k.node.pools[0].moving.Load().dirs[0] }

// handOver lets a new leader fence the node.
func (k *pausers) handOver() (err error) {
	k.epoch++
	k.s, err = k.node.Open(context.Background(), k.epoch)
	k.awaitRecorders()
	return err
}

// TestMoveResumesAfterCrash: wherever crashes interrupt a move, it repeats no finished window, except where hosts have
// written. Hand-overs and an orderly restart in between do not change that.
func TestMoveResumesAfterCrash(t *testing.T) {
	for _, seed := range []uint64{0, 3} {
		var fromStart int64
		for _, chunk := range []int{1, 3, 6, 8, 11, 14, -1} {
			k := newCrashers(t, seed)
			noErr(t, k.copyUntil(chunk))
			finished := 2 * k.staged().files[fileData].progress.Done
			noErr(t, errors.Join(k.handOver(), k.writeIn(1), k.crashAndStart(), k.writeIn(2), k.reboot(),
				k.crashAndStart()))
			k.paced = 0
			noErr(t, k.copyUntil(-1))
			changes := k.node.pools[0].moving.Load().copied.Load() - k.paced
			if chunk == 1 {
				fromStart = k.paced
			}
			if k.paced > fromStart-finished || chunk > 1 && finished == 0 || changes > 3*markUnit {
				t.Errorf("seed %d, chunk %d: %d of %d bytes were finished; %d followed, and %d as changes", seed, chunk,
					finished, fromStart, k.paced, changes)
			}
			noErr(t, k.finish())
			k.crash()
		}
	}
}

// busyMove moves the parent while its files change in every way. Each write goes to another window, so that no mark
// hides the lack of another.
func (k *pausers) busyMove() error {
	v := k.parent.Volume
	k.onChunk = func(left int) (err error) {
		switch left {
		case -4: // the window is copied already
			err = k.writeIn(1)
		case -11: // the copy is being read back
			err = k.writeIn(2)
		}
		return err
	}
	defer func() { k.onChunk = nil }()
	pass := func() error { return k.copyUntil(0) }
	for _, step := range []func() error{
		func() error { return k.cut(ids.ID{4}) },
		func() error { return k.write(v, 0, 4<<10) },
		pass,
		func() error {
			k.seq++
			return k.change(peer.Command{Kind: peer.Zero, Volume: v, Off: 7 * testWindow / 2, Len: 16 << 10,
				Seq: k.seq})
		},
		func() error { return k.cut(ids.ID{5}) },
		func() error {
			delete(k.cuts, ids.ID{4})
			return k.do(peer.Command{Kind: peer.DropSnapshot, Volume: v, Point: peer.SnapshotPoint{ID: ids.ID{4}}})
		},
		func() error { k.onChunk = nil; return pass() },
		func() error { return k.writeIn(4) },
		func() error { k.node.Close(); return k.startAgain() },
		pass,
		func() error { return k.writeIn(5) },
		pass,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// startAgain is start, but keeps the closed node if no new one could be opened.
func (k *pausers) startAgain() error {
	last := k.node
	err := k.start()
	if k.node == nil {
		k.node = last
	}
	return err
}

// TestMoveCheckpointCrashPoints: whenever a crash comes during a move with checkpoints, it ends with an equal copy.
func TestMoveCheckpointCrashPoints(t *testing.T) {
	stride := 31
	if testing.Short() {
		stride = 61
	}
	for _, seed := range []uint64{0, 3} {
		for step, over := 1+int(seed), false; !over; step += stride {
			k := newCrashers(t, seed+4*uint64(step))
			k.d.steps, k.d.stop = 0, step
			err := k.busyMove()
			if over = !k.d.dead(); !over {
				err = nil
			}
			if err = errors.Join(err, k.crashAndStart()); err == nil && step%2 == 0 { // it resumes, and crashes again
				err = errors.Join(k.copyUntil(3), k.crashAndStart())
			}
			if err = errors.Join(err, k.finish()); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			k.crash()
		}
	}
}

// TestMoveResumesReshapedFiles: a file that has grown or was replaced before a crash is copied as it is now.
func TestMoveResumesReshapedFiles(t *testing.T) {
	const name = undo.Prefix + "other" // the undo logs ignore it
	k := newCrashers(t, 0)
	defer k.crash()
	r := k.node.pools[0].find(k.parent.Volume)
	path, v := filepath.Join(r.dir, name), k.parent.Volume
	noErr(t, errors.Join(vfs.WriteNew(r.disk, path, bytes.Repeat([]byte{1}, blockSize)), k.copyUntil(-1)))
	noErr(t, vfs.WriteNew(r.disk, path, make([]byte, blockSize)))
	k.parent.Size += testWindow
	k.has[v] = append(k.has[v], make([]byte, testWindow)...)
	noErr(t, k.do(peer.Command{Kind: peer.Grow, Volume: v, Spec: k.parent}))
	noErr(t, errors.Join(k.writeIn(crasherWindows), k.crashAndStart(), k.finish()))
	b, err := vfs.ReadBlockAt(k.d, filepath.Join(k.node.pools[1].find(v).dir, name))
	if err != nil || !block.IsZero(b) {
		t.Errorf("the copy has the former file (%v)", err)
	}
}

// TestMoveResumesAfterReset: a reset retains a clone's source, and puts an empty replica at its path, while the move
// still copies the clone. After a crash, what the move has read there must not count as a copy of the source.
func TestMoveResumesAfterReset(t *testing.T) {
	k := newCrashers(t, 0)
	defer k.crash()
	v := k.parent.Volume
	k.moving = []ids.Volume{k.clone.Volume}
	k.onChunk = func(int) error {
		k.onChunk = nil
		clear(k.cuts)
		clear(k.has[v])
		return k.do(peer.Command{Kind: peer.Reset, Volume: v, Spec: k.parent})
	}
	noErr(t, errors.Join(k.copyUntil(-1), k.crashAndStart(), k.copyUntil(-1), k.about(peer.SealMove, 0)))
	noErr(t, errors.Join(k.keep(1), k.check()))
}

// cloneNode returns a copy of a directory of the memDisk, like a snapshot of a virtual disk.
func cloneNode(n *memNode) *memNode {
	if n.data != nil {
		return &memNode{data: n.data.Clone(), owned: n.owned}
	}
	c := newDir()
	for name, child := range n.names {
		c.names[name] = cloneNode(child)
	}
	c.durable = maps.Clone(c.names)
	return c
}

// revertLater returns a function that lets the machine crash, and reverts the disk of a pool to its present state.
func (k *pausers) revertLater(pool int) func() {
	name, has := movePaths[pool][1:], slices.Clone(k.has[k.parent.Volume])
	was := cloneNode(k.d.root.names[name])
	return func() {
		k.crash()
		k.d.root.names[name], k.d.root.durable[name] = was, was
		if pool == 0 {
			k.has[k.parent.Volume] = has
		}
	}
}

// TestMoveCheckpointBites runs histories that end with an equal copy, and expects another end if a step is left out.
func TestMoveCheckpointBites(t *testing.T) {
	revert := func(pool int) func(*pausers, func()) error {
		return func(k *pausers, plant func()) error {
			err := k.copyUntil(-1)
			revertNow := k.revertLater(pool)
			plant()
			err = errors.Join(err, k.writeIn(1), k.copyUntil(-1))
			revertNow()
			return err
		}
	}
	for name, c := range map[string]struct {
		step, path string // what the planted bug leaves out
		history    func(k *pausers, plant func()) error
	}{
		"a mark is not durable before the write": {"flush", fileChangeMap, func(k *pausers, plant func()) error {
			err := k.copyUntil(-1)
			plant()
			return errors.Join(err, k.writeIn(1))
		}},
		"the copy is not durable before its checkpoint": {"flush", extMoving + "/" + fileData,
			func(k *pausers, plant func()) error {
				plant()
				return k.copyUntil(-1)
			}},
		"the base is not durable": {"flush", ids.Volume{1}.String() + "/" + fileData,
			func(k *pausers, plant func()) error {
				k.seq++
				c := write(k.parent.Volume, testWindow, bytes.Repeat([]byte{99}, 4<<10), k.seq)
				c.Volatile = true
				k.unanswered = c
				err := k.do(c)
				plant()
				return errors.Join(err, k.copyUntil(-1))
			}},
		"a map that was given up comes back": {"syncDir", ids.Volume{1}.String(), func(k *pausers, plant func()) error {
			err := errors.Join(k.writeIn(1), k.copyUntil(-1))
			k.staged().originalMap.abandon()
			plant()
			return errors.Join(err, k.writeIn(1))
		}},
		"the old disk is reverted, and the copy has no marks": {"flush", fileCopyMap, revert(0)},
		"the new disk is reverted, and the original has none": {"flush", fileChangeMap, revert(1)},
	} {
		for _, isPlanted := range []bool{false, true} {
			isFound := false
			for seed := uint64(0); (seed < 16 || isPlanted && seed < 128) && !isFound; seed += 4 {
				k := newCrashers(t, seed)
				noErr(t, c.history(k, func() {
					k.d.skip = func(step, path string) bool {
						return isPlanted && step == c.step && strings.HasSuffix(path, c.path)
					}
				}))
				k.crash()
				k.d.skip = nil
				noErr(t, k.start())
				isFound = k.finish() != nil
				k.crash()
			}
			if isFound != isPlanted {
				t.Errorf("%s: planted %v, found %v", name, isPlanted, isFound)
			}
		}
	}
}

// TestChangeMapDistrusted: after a crash the copy ends up equal, also if the original's map has missed a write.
func TestChangeMapDistrusted(t *testing.T) {
	path := filepath.Join(movePaths[0], dirReplicas, ids.Volume{1}.String(), fileChangeMap)
	for name, between := range map[string]func(*pausers) error{
		"a former release has served hosts, and its deletion of the map was lost": func(k *pausers) error {
			k.crash()
			restore := k.saveFile(path)
			err := errors.Join(k.d.RemoveAll(path), k.start(), k.writeIn(1))
			k.crash()
			return errors.Join(err, restore(), k.start())
		},
		"the map is corrupt": func(k *pausers) error {
			err := k.writeIn(1)
			k.crash()
			n, _ := k.d.find(path)
			n.data.CorruptMedia(125, make([]byte, 8), true) // the marks of the data
			return errors.Join(err, k.start())
		},
		"the flush of a mark fails": func(k *pausers) error {
			k.d.fails = func(p string) bool { return p == path }
			_ = k.writeIn(1) // all replicas of the disk are broken by the failure
			k.d.fails = nil
			return k.writeIn(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := newCrashers(t, 0)
			defer k.crash()
			noErr(t, k.copyUntil(-1))
			whole := k.paced
			noErr(t, errors.Join(between(k), k.crashAndStart(), k.finish()))
			if k.paced < 7*whole/4 {
				t.Errorf("only %d of %d bytes were copied again", k.paced-whole, whole)
			}
		})
	}
}

// TestChangeMapFlushes: a mark costs hosts one flush, and only once. The write and the checksum log have a mark each.
// After the move it costs nothing.
func TestChangeMapFlushes(t *testing.T) {
	k := newCrashers(t, 0)
	defer k.crash()
	noErr(t, errors.Join(k.writeIn(1), k.copyUntil(-1)))
	flushes := 0
	k.d.skip = func(step, path string) bool {
		if step == "flush" && filepath.Base(path) == fileChangeMap {
			flushes++
		}
		return false
	}
	for range 3 {
		noErr(t, errors.Join(k.writeIn(1), k.copyUntil(-1)))
	}
	k.moving = nil
	noErr(t, errors.Join(k.about(peer.BeginMove, 0), k.writeIn(2), k.expectInNewPool(0)))
	r := k.node.pools[0].find(k.parent.Volume)
	if names, _ := k.d.List(r.dir); flushes != 2 || r.changeMap.Load().isInUse() ||
		slices.Contains(names, fileChangeMap) {
		t.Errorf("%d flushes; the replica has %v", flushes, names)
	}
}

// TestMoveOutlastsLeader: a new leader finds the move as far as it was, also after a long time without one. A move that
// no leader wants ends.
func TestMoveOutlastsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newCrashers(t, 0)
		defer k.crash()
		noErr(t, k.copyUntil(-1))
		whole := k.paced
		time.Sleep(25 * time.Minute)
		noErr(t, errors.Join(k.handOver(), k.copyUntil(-1)))
		if k.paced != whole {
			t.Errorf("%d bytes were copied again", k.paced-whole)
		}
		time.Sleep(moveLease + time.Second)
		if err := k.about(peer.ReadMove, 0); !errors.Is(err, errMoveEnded) {
			t.Errorf("without a leader: %v", err)
		}
	})
}
