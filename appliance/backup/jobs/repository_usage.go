package jobs

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file accounts for the size and the traffic of repositories. The leader gathers the figures of its children, and
// records them at the end of a task. A leader that dies loses what it has not recorded.

// recordUsageAfter is a threshold in bytes: once so much traffic is unrecorded, a worker commits the figures between
// two jobs.
const recordUsageAfter = 64 << 20

// addUsage adds the traffic t to the figures of a repository that are not committed yet. The parameter stored is the
// repository's size if that was just measured, and otherwise 0.
func (j *Jobs) addUsage(id ids.ID, t repository.Traffic, stored int64) {
	if id.IsZero() {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	u := j.unrecordedUsage[id]
	if u.Sent, u.Received = u.Sent+t.Sent, u.Received+t.Received; stored > 0 {
		u.Stored = stored
	}
	j.unrecordedUsage[id] = u
}

// withTrafficCounter returns hooks that count the traffic of a repository.
func (j *Jobs) withTrafficCounter(p Location, h child.Hooks) child.Hooks {
	var id ids.ID
	for _, r := range j.cfg.Cluster.State().Repositories {
		if r.Unique == p.Config.ID && r.AsOf.Equal(p.Config.AsOf) {
			id = r.ID
		}
	}
	h.OnTraffic = func(t repository.Traffic) { j.addUsage(id, t, 0) }
	return h
}

// recordUsage commits the size and traffic figures of a task's repository to the catalog, if the unrecorded traffic, in
// bytes, has reached the threshold in the parameter least.
func (j *Jobs) recordUsage(ctx context.Context, t *task, least int64) {
	j.mu.Lock()
	u := j.unrecordedUsage[t.repository]
	isDue := u.Sent+u.Received >= least && ctx.Err() == nil
	if isDue {
		delete(j.unrecordedUsage, t.repository)
	}
	j.mu.Unlock()
	if u.RepositoryJob = t.catalogJob(); isDue && j.propose(ctx, u) != nil {
		j.addUsage(t.repository, repository.Traffic{Sent: u.Sent, Received: u.Received}, u.Stored)
	}
}
