package jobs

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file has the queries: work in a repository that a user waits for. A query runs concurrently with the jobs, and
// ends with its context or with the leadership of this node.

// withChild starts a child process on the node that p names, runs fn with it, and then kills it.
func (j *Jobs) withChild(ctx context.Context, p Location, h child.Hooks, fn func(*child.Child) error) error {
	if p.Config.ID != "" && p.secrets.AreMissing() { // A query without an ID may open no repository.
		return ErrNoSecrets
	}

	ctx, cancel := context.WithCancelCause(ctx)
	key := taskKey{queryTask, ids.New()}
	j.mu.Lock()
	j.tasks[key] = &task{cancel: cancel}
	j.mu.Unlock()
	defer j.removeTask(key)
	c, err := j.startChild(ctx, p.Node, j.withTrafficCounter(p, h))
	if err != nil {
		return err
	}
	defer c.Close()
	defer c.FlushTraffic()
	return p.redact(panicguard.Call(j.cfg.Log, func() error { return fn(c) }))
}

// runQuery runs the short query fn with a new child process. It first waits for a free slot, so that at most maxQueries
// run at a time.
func runQuery[T any](ctx context.Context, j *Jobs, p Location, h child.Hooks, fn func(*child.Child) (T, error)) (out T,
	err error) {
	select {
	case j.querySlots <- struct{}{}:
		defer func() { <-j.querySlots }()
	case <-ctx.Done():
		return out, context.Cause(ctx)
	}
	err = j.withChild(ctx, p, h, func(c *child.Child) (err error) {
		out, err = fn(c)
		return err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = repository.ErrHangs
	}
	return out, err
}

// queryRepository runs a query on a repository that is opened read-only.
func queryRepository[T any](ctx context.Context, j *Jobs, p Location, fn func(*child.Child) (T, error)) (T, error) {
	return runQuery(ctx, j, p, child.Hooks{}, func(c *child.Child) (out T, err error) {
		if _, err := c.Open(p.readOnly().Config); err != nil {
			return out, err
		}
		return fn(c)
	})
}

// Read runs fn with a child that has opened a repository for reading. fn may take long.
func (j *Jobs) Read(ctx context.Context, p Location, fn func(*child.Child) error) error {
	return j.withChild(ctx, p, child.Hooks{}, func(c *child.Child) error {
		if err := openAtLowPriority(c, p.readOnly()); err != nil {
			return err
		}
		return fn(c)
	})
}

// Created is the result of Create.
type Created struct {
	Unique          string // the id that kopia has given the repository
	MayKeepVersions bool   // the backend keeps deleted objects, or that could not be found out
}

// Create makes a repository in an empty backend.
func (j *Jobs) Create(ctx context.Context, p Location) (Created, error) {
	epoch := j.cfg.Cluster.State().Epoch
	h := child.Hooks{Confirm: func(ctx context.Context) error { return j.confirmLeadership(ctx, epoch) }}
	return runQuery(ctx, j, p, h, func(c *child.Child) (made Created, err error) {
		if made.Unique, err = c.Create(p.Config); err == nil {
			keeps, unknown := c.KeepsVersions()
			made.MayKeepVersions = keeps || unknown != nil
		}
		return made, err
	})
}

// Probe opens a repository for reading, and returns the id that kopia has given it.
func (j *Jobs) Probe(ctx context.Context, p Location) (string, error) {
	return runQuery(ctx, j, p, child.Hooks{}, func(c *child.Child) (string,
		error) {
		return c.Open(p.readOnly().Config)
	})
}

// HasLocks reports whether the objects of a repository were written with S3 object locks.
func (j *Jobs) HasLocks(ctx context.Context, p Location) (bool, error) {
	return queryRepository(ctx, j, p, (*child.Child).HasLocks)
}

// HostKey returns the fingerprint of an SFTP server, as a node sees it. An empty name stands for this node.
func (j *Jobs) HostKey(ctx context.Context, node, address string) (string, error) {
	return runQuery(ctx, j, Location{Node: node}, child.Hooks{}, func(c *child.Child) (string, error) {
		return c.HostKey(address)
	})
}

// OwnState stands for the state directory of the node that MountsOf asks.
const OwnState = ""

// MountsOf returns the mounts that contain some directories of a node.
func (j *Jobs) MountsOf(ctx context.Context, node string, dirs []string) ([]address.Mount, error) {
	return runQuery(ctx, j, Location{Node: node}, child.Hooks{}, func(c *child.Child) (_ []address.Mount, err error) {
		all := make([]address.Mount, len(dirs))
		for i := 0; i < len(dirs) && err == nil; i++ {
			all[i], err = c.MountOf(dirs[i])
		}
		return all, err
	})
}

// Listed is the result of List.
type Listed struct {
	Backups      []repository.Backup // the complete ones, the oldest first
	IsIncomplete bool                // manifests are damaged, so some may be missing
}

// List returns the backups in a repository.
func (j *Jobs) List(ctx context.Context, p Location) (Listed, error) {
	return queryRepository(ctx, j, p, ListOf)
}

// ListOf returns the backups in the repository that the child process c has opened.
func ListOf(c *child.Child) (l Listed, err error) {
	if l.Backups, err = c.List(); err == nil {
		l.IsIncomplete, err = c.IsListIncomplete()
	}
	return l, err
}

// Query opens a repository read-only in a child process, and runs fn with that child. It lets several short queries
// share one child, because opening a repository takes about half a second.
func (j *Jobs) Query(ctx context.Context, p Location, fn func(*child.Child) error) error {
	_, err := queryRepository(ctx, j, p, func(c *child.Child) (struct{}, error) { return struct{}{}, fn(c) })
	return err
}
