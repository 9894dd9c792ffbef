package auditlog

import (
	"context"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// CommitMethod is the call by which a node sends its entries to the leader.
const CommitMethod cluster.Method[[]catalog.AuditSubmission, struct{}] = "audit-entries"

// commit returns nil when the leader has dealt with the entries. It may be repeated, at any leader.
func (l *Log) commit(ctx context.Context, batch []catalog.AuditSubmission) error {
	if !l.cfg.Cluster.IsLeader() {
		_, err := cluster.CallLeader(ctx, l.cfg.Cluster, CommitMethod, batch)
		return err
	}
	_, err := l.HandleCommit(ctx, batch)
	return err
}

// HandleCommit adds entries to the catalog, on the leader.
func (l *Log) HandleCommit(ctx context.Context, batch []catalog.AuditSubmission) (struct{}, error) {
	l.committing.Lock()
	defer l.committing.Unlock()
	if !l.cfg.Cluster.IsLeader() {
		return struct{}{}, cluster.ErrNotLeader
	}
	if err := l.pack(ctx); err != nil {
		return struct{}{}, err
	}
	_, err := l.cfg.Cluster.Propose(ctx, catalog.Command{Body: catalog.AddAuditEntries{Submissions: batch}})
	return struct{}{}, err
}

// pack compresses the recent entries of each category that has enough for a block.
func (l *Log) pack(ctx context.Context) error {
	for name, c := range l.cfg.Cluster.State().Audit.Categories {
		if len(c.Recent) < blockEntries {
			continue
		}
		data, err := encodeBlock(c.Recent[:blockEntries])
		if err != nil {
			return err
		}
		// Long random texts can make a block larger than the limit. The catalog would refuse it, and the log would
		// stall.
		body := catalog.PackAuditEntries{Category: name, First: c.Recent[0].Number, Count: blockEntries, Data: data,
			Limit: max(categoryNamed(name).limit, len(data))}
		if _, err := l.cfg.Cluster.Propose(ctx, catalog.Command{Body: body}); err != nil {
			return err
		}
	}
	return nil
}
