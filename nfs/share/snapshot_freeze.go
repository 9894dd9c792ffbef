package share

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// Errors of a PendingSnapshot. After each of them the share resumes, and there is no snapshot.
var (
	// ErrFreezeTimeout is returned if the share would have been frozen for longer than allowed, or if the snapshot was
	// abandoned.
	ErrFreezeTimeout = errors.New("share: the file tree could not be saved in time")
	// ErrTreeChanged is returned if the file tree was changed while the share should have been frozen.
	ErrTreeChanged = errors.New("share: the file tree was changed while it was being saved")
)

// PendingSnapshot does the share's work for a snapshot that is being taken. It writes an image of the file tree into
// the share's volume, so that the snapshot of the volume contains both the files' data and their metadata. DESIGN.md,
// "Snapshots of a share", argues why both belong to the same instant.
//
// The steps are SaveTree, Freeze, Thaw and End, in this order. End must always be called in the end. It may be called
// while another step is still waiting for a disk.
type PendingSnapshot struct {
	s    *Share
	stop context.CancelFunc // ends saveChangesLoop
	idle chan struct{}      // closed when saveChangesLoop has ended

	writing sync.Mutex // guards the next three fields, and is held while the image is written
	image   *filetree.Image
	space   *treeSpace     // where image is written
	newest  *filetree.Tree // the newest tree in image

	mu     sync.Mutex     // guards what follows
	over   bool           // End was called, so the share must not be frozen any more
	frozen bool           // the share is frozen
	limit  *time.Timer    // ends the freeze
	tree   *filetree.Tree // the tree at which the share is frozen; nil until it is saved
	saved  SavedTree      // where it is saved
}

// SavedTree says where the image of a share's file tree was saved for a snapshot. Parts are the ranges of the volume
// that hold the image or its index (filetree.LocateImage), and Size is their length in bytes. Clock is the share's time
// at the snapshot, in ns since 1970.
type SavedTree struct {
	Parts []filetree.Span
	Size  int64
	Clock int64
}

const (
	// The tree is saved in passes, each of which writes what has changed since the previous one. When a pass has
	// written at most fewChanges bytes, or after maxPasses passes, the share may be frozen for the final pass.
	fewChanges = 256 << 10
	maxPasses  = 16
	// saveInterval is the interval at which changes of the tree are saved between SaveTree and Freeze. Usually Freeze
	// follows at once, but it may have to wait until other shares in the same snapshot have saved their trees.
	saveInterval = 100 * time.Millisecond
)

// SaveTree saves the file tree in free space of the volume, while clients keep working. Freeze then has to save only
// what has changed since. If there is not enough space, SaveTree returns ErrNoSpace.
func (s *Share) SaveTree(ctx context.Context) (*PendingSnapshot, error) {
	c := &PendingSnapshot{s: s, idle: make(chan struct{}), space: &treeSpace{s: s}}
	c.image = filetree.NewImage(c.space)
	follow, stop := context.WithCancel(s.ctx)
	c.stop = stop
	for pass := range maxPasses {
		wrote, err := c.savePass(ctx)
		if err != nil {
			close(c.idle)
			c.End()
			return nil, err
		}
		if pass > 0 && wrote <= fewChanges {
			break
		}
	}
	go c.saveChangesLoop(follow)
	return c, nil
}

// savePass saves what has changed in the tree since the last pass, and reserves the space that Freeze may need. It
// returns how many bytes it has written.
func (c *PendingSnapshot) savePass(ctx context.Context) (wrote int64, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	t, err := c.s.tree()
	if err != nil || t == c.newest {
		return 0, err
	}
	before := c.image.Size()
	c.space.ctx = ctx
	if err := c.image.Add(t); err != nil {
		return 0, err
	}
	c.newest = t
	size := c.image.Size()
	return size - before, c.space.reserve(size + min(size, size/16+1<<20) + 4*filetree.Block)
}

// saveChangesLoop runs in a goroutine of its own. It saves changes until Freeze or End is called.
func (c *PendingSnapshot) saveChangesLoop(ctx context.Context) {
	defer close(c.idle)
	for {
		if !await.Sleep(ctx, saveInterval) {
			return
		}
		// The pass uses the share's context and not ctx, because an interrupted pass would leave the image unusable.
		if _, err := c.savePass(c.s.ctx); err != nil {
			return // If the image lacks something now, Freeze adds it, or fails.
		}
	}
}

// Freeze stops all changes of the file tree: it waits for the share's catalog command in progress, and blocks further
// ones. Then it saves what has changed in the tree since the last pass. The share stays frozen until Thaw or End is
// called, but at most for the duration `within`. If Freeze returns an error, the share resumes.
func (c *PendingSnapshot) Freeze(within time.Duration) error {
	late := time.Now().Add(within)
	ctx, cancel := context.WithDeadlineCause(c.s.ctx, late, ErrFreezeTimeout)
	defer cancel()
	c.stop()
	select {
	case <-c.idle:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := c.s.commits.lock(ctx, c.s.ctx); err != nil {
		return err
	}
	if !c.startFreeze(late) {
		return ErrFreezeTimeout
	}
	err := c.saveFrozenTree()
	if err != nil {
		c.unfreeze()
	}
	return err
}

// startFreeze freezes the share until the deadline `late`. The caller holds Share.commits. If the snapshot has ended,
// startFreeze returns false and releases that lock, because End needs a catalog command to free the space of the tree.
func (c *PendingSnapshot) startFreeze(late time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		c.s.commits.unlock()
		return false
	}
	c.frozen, c.limit = true, time.AfterFunc(time.Until(late), c.unfreeze)
	return true
}

// saveFrozenTree saves the tree at which the share is frozen.
func (c *PendingSnapshot) saveFrozenTree() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	t, err := c.s.tree()
	if err != nil {
		return err
	}
	c.space.ctx, c.space.closed = c.s.ctx, true
	if err := c.image.Finish(t); err != nil {
		return err
	}

	parts, err := c.space.partsToList(c.image.Size())
	if err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.frozen {
		return ErrFreezeTimeout
	}
	c.tree, c.saved = t, SavedTree{Parts: parts, Size: parts.Size()}
	return nil
}

// Thaw resumes the share after the snapshot point. It returns where the tree of that moment is saved. It returns an
// error if the tree has changed since Freeze, because the saved tree then does not match the snapshot's content.
func (c *PendingSnapshot) Thaw() (SavedTree, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.unfreezeLocked()
	if !c.frozen || c.tree == nil {
		return SavedTree{}, ErrFreezeTimeout
	}
	t, err := c.s.tree()
	switch {
	case c.s.ctx.Err() != nil:
		return SavedTree{}, context.Cause(c.s.ctx)
	case err != nil:
		return SavedTree{}, err
	case t != c.tree:
		return SavedTree{}, ErrTreeChanged
	}
	// No write was acknowledged since the snapshot point. So this time stamp is later than every mtime that clients
	// have seen for the snapshot's content, and the next write gets a still later one.
	c.saved.Clock = c.s.times.next()
	return c.saved, nil
}

// unfreeze resumes the share if it is frozen.
func (c *PendingSnapshot) unfreeze() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unfreezeLocked()
}

func (c *PendingSnapshot) unfreezeLocked() {
	if c.frozen {
		c.frozen = false
		c.limit.Stop()
		c.s.commits.unlock()
	}
}

// End resumes the share, and frees the space of the tree's image once no write to it is in flight. A snapshot that was
// taken preserves the image by copy-on-write. If the share has ended, the next leader frees the space.
func (c *PendingSnapshot) End() {
	c.stop()
	c.mu.Lock()
	c.over = true
	c.unfreezeLocked()
	c.mu.Unlock()
	<-c.idle
	c.writing.Lock()
	defer c.writing.Unlock()
	c.space.release()
}
