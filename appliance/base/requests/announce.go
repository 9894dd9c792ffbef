package requests

import (
	"cmp"
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/requests/reductions"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file records who has reduced backups, locking or notifications (reductions/DESIGN.md).

// announceTimeout bounds the commit of an announcement that follows its change.
const announceTimeout = 10 * time.Second

// proposeAnnounced commits a command of a caller. If that reduces protection, the same entry of the log has the events
// that say so. The parameter who is empty if the cluster acts by itself.
func (p Proposer) proposeAnnounced(ctx context.Context, who string, c catalog.Command) error {
	if found := reductionsBy(p.Cluster.State(), who, c); len(found) > 0 {
		c.Body = followedBy(c.Body, announcement(who, found))
	}

	_, _, err := calls.Propose(ctx, p.Cluster, p.withRecord(ctx, c, catalog.RecordCall{}), nil)

	return err
}

// reductionsBy returns what a command would reduce. It returns nothing for one that the catalog refuses.
func reductionsBy(st *catalog.State, who string, c catalog.Command) []reductions.Reduction {
	if who == "" {
		return nil
	}

	after, err := st.After(cmp.Or(c.Time, time.Now()), c.Body)
	if err != nil {
		return nil
	}

	return reductions.Of(c.Body, st, after)
}

// Announce records the reductions of a change that the caller has just made, if Propose could not see them. It goes on
// if the caller has given up. It returns no error, because the change has succeeded.
func (p Proposer) Announce(ctx context.Context, found []reductions.Reduction) {
	who := api.Who(ctx)
	if who == "" || len(found) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()

	c := catalog.Command{Request: ids.New().String(), Body: announcement(who, found)}
	_, _, _ = calls.Propose(ctx, p.Cluster, c, nil) // Only the loss of the leadership makes it fail.
}

func announcement(who string, found []reductions.Reduction) (b catalog.AddEvents) {
	for _, e := range reductions.Events(who, found) {
		b.Events = append(b.Events, events.Entry(e, time.Now()))
	}

	return b
}
