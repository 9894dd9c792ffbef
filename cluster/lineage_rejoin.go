package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// This file takes a superseded node into the cluster that has superseded it. See "The rejoin" in
// internal/lineage/DESIGN.md.

var (
	// ErrRejoins stops a superseded node after it has got a new identity in the successor cluster. CompleteRejoin must
	// be called before the next start, to switch to that identity.
	ErrRejoins = errors.New("the node restarts to rejoin the cluster that has superseded it")
	// ErrNoRejoin is returned when a former node cannot be reached, or has refused to rejoin.
	ErrNoRejoin = fault.New(fault.Conflict, "the node cannot rejoin",
		`start pmsApp there, at its former address; "A superseded node" in the manual has the other ways; if it is `+
			"gone for good, remove it: pmsapp node remove NODE")
)

// rejoinDir is the directory in which a superseded node gets its new identity.
func rejoinDir(dir string) string { return filepath.Join(dir, "rejoin") }

// QueryFormerNode calls a former node, and returns its replicas. A running node restarts when it learns that it is
// superseded, and reports its replicas only after that. QueryFormerNode waits for the restart. The error is
// ErrNoRejoin.
func (c *Cluster) QueryFormerNode(ctx context.Context, n lineage.FormerNode) ([]lineage.Replica, error) {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	for {
		text, err := c.exchangeLineage(ctx, route{n.Address, c.id.connect}, c.lineageMessageFor(n.Name))
		switch {
		case err != nil && !c.lineage.contactWith(n.Name).isSuperseded:
			return nil, fault.Because(ErrNoRejoin, "%s does not answer as a superseded node: %v", n.Name, err)
		case err != nil:
		case text.Name != n.Name || !text.IsSuperseded():
			return nil, fault.Because(ErrNoRejoin, "the machine at %s is not the superseded %s", n.Address, n.Name)
		case text.Report != nil:
			return text.Report.Replicas, nil
		}
		select {
		case <-ctx.Done():
			return nil, fault.Because(ErrNoRejoin, "%s has not finished its restart", n.Name)
		case <-time.After(300 * time.Millisecond):
		}
	}
}

// OrderRejoin makes a superseded node join this cluster with a join token. When it returns nil, the node restarts, and
// then enters the catalog. The error is ErrNoRejoin.
func (c *Cluster) OrderRejoin(ctx context.Context, n lineage.FormerNode, token string) error {
	ctx, cancel := context.WithTimeout(ctx, joinLimit+2*handshakeTimeout)
	defer cancel()
	order := c.lineageMessageFor(n.Name)
	order.Token = token
	text, err := c.exchangeLineage(ctx, route{n.Address, c.id.connect}, order)
	switch {
	case err != nil:
		return fault.Because(ErrNoRejoin, "%s has not answered: %v", n.Name, err)
	case text.Refusal != "":
		return fault.Because(ErrNoRejoin, "%s could not join: %.500s", n.Name, text.Refusal)
	}
	return nil
}

// prepareRejoin carries out an order to rejoin: it joins the successor cluster, and stores the new identity in
// rejoinDir. It refuses unless that cluster has superseded this node. It is idempotent.
func (c *Cluster) prepareRejoin(r lineage.Relation, order lineageMessage) error {
	c.lineage.recording.Lock()
	defer c.lineage.recording.Unlock()
	if c.lineage.parked.Load() == nil || !c.lineageStanding().MayRejoin(r, order.Status) {
		return errors.New("it is not superseded by this cluster, or has not stopped yet")
	}
	_, err := joiner{c.cfg.Dial}.join(c.ctx, rejoinDir(c.cfg.Dir), c.id.Name,
		JoinOptions{Token: order.Token, Witness: c.id.Witness, Encrypts: c.cfg.Encrypted})
	if errors.Is(err, ErrMember) {
		return nil
	} else if err != nil {
		return err
	}
	return ownfile.SyncDir(c.cfg.Dir)
}

// CompleteRejoin switches a stopped node to the identity that it has prepared for a rejoin, and keeps the former
// identity and catalog in a new directory. The parameter outdated lists further files of the state directory that are
// to be removed. After a crash, calling it again resumes the work. It does nothing if no rejoin is prepared.
func CompleteRejoin(dir string, outdated ...string) error {
	prepared := identityPath(rejoinDir(dir))
	info, err := os.Stat(prepared)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("looking for a prepared rejoin: %w", err)
	}
	old, err := loadIdentity(dir)
	if err != nil {
		return err
	}
	if _, err := ReadOffline(dir); errors.Is(err, ErrInUse) { // any other fault of that catalog does not matter
		return err
	}
	if err := moveCatalog(dir, filepath.Join(dir, ArchiveDirName(info.ModTime())), old); err != nil {
		return fmt.Errorf("putting the former catalog aside: %w", err)
	}
	for _, name := range append(outdated, filepath.Base(supersededPath(dir))) {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := os.Rename(prepared, identityPath(dir)); err != nil {
		return fmt.Errorf("taking the new identity: %w", err)
	}
	_ = os.Remove(rejoinDir(dir)) // a leftover empty directory is harmless
	return ownfile.SyncDir(dir)
}
