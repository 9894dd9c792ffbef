package controller

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// reuseSessionWait is how long recordReuse waits for the session with a member.
const reuseSessionWait = 2 * time.Second

// recordReuse has each member of a share record that all extents may go to other files. A rollback does that without
// zeroing them, so the offline reader could not tell (appliance/storage/offline/poolmeta/DESIGN.md). The record never
// blocks hosts, so a failure is only logged.
func (r *Controller) recordReuse(ctx context.Context, v catalog.Volume) {
	r.mu.Lock()
	h := r.mirrors[v.ID]
	r.mu.Unlock()

	if h == nil {
		return
	}

	sessions := &epochSessions{r: r, epoch: h.epoch}
	record := peer.Command{Kind: peer.Extents, Volume: v.ID, Len: v.Size, Grain: 1 << 20, MaxExtents: 1,
		RecordZeroed: true}

	var all sync.WaitGroup
	for _, p := range v.InSync {
		all.Go(func() {
			if err := sendAndWait(ctx, sessions, p, record); err != nil {
				r.log.Warn("a replica cannot record the rollback of its share; only a recovery needs that",
					"volume", v.Name, "pool", p.Pool.String(), "err", err)
			}
		})
	}

	all.Wait()
}

// sendAndWait sends a command to a replica, and returns its outcome.
func sendAndWait(ctx context.Context, sessions *epochSessions, p catalog.Place, c peer.Command) error {
	ctx, cancel := context.WithTimeout(ctx, reuseSessionWait)
	defer cancel()

	session, err := sessions.Session(ctx, p.Node)
	if err != nil {
		return err
	}

	return peer.Do(session, c).Err
}
