package shares

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// closeTimeout is how long CloseInOrder waits for the disks and for a quorum.
const closeTimeout = time.Second

// CloseInOrder closes all shares, and commits that none of their files is being written any more, as a next leader
// would. It tells whether that has changed a tree.
func (s *Shares) CloseInOrder() bool {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()

	s.mu.Lock()
	served := maps.Clone(s.serving)
	s.mu.Unlock()

	var all sync.WaitGroup
	var hasChanged atomic.Bool
	for v, x := range served {
		s.StopServing(v)
		all.Go(func() {
			if s.unmarkFiles(ctx, v, x) {
				hasChanged.Store(true)
			}
		})
	}
	all.Wait()

	return hasChanged.Load()
}

// unmarkFiles waits for the end of a share, and tells whether it has then removed the marks of any files.
func (s *Shares) unmarkFiles(ctx context.Context, v ids.Volume, x *servedShare) bool {
	select {
	case <-x.gone:
	case <-ctx.Done():
		return false
	}

	catalog := s.cfg.Catalog(v, x.epoch)
	if tree := catalog.Tree(); tree == nil || tree.Marks() == 0 {
		return false
	}

	open := filetree.Op{Kind: filetree.Open, Now: s.cfg.Now().UnixNano()}
	_, err := catalog.Propose(ctx, filetree.Batch{Ops: []filetree.Op{open}})
	if err != nil {
		s.cfg.Log.Info("the files of a share still count as being written", "volume", v.String(), "err", err)
	}

	return err == nil
}
