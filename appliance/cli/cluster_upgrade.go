package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/version"
)

type upgradeFinishCmd struct{}

func (cmd upgradeFinishCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		if err := e.confirm("Finish the upgrade?", func() (string, error) {
			u, err := c.Upgrade(e.ctx)
			if err != nil || u.Finished {
				return "", err
			}
			err = u.MayFinish()
			return "No node can be downgraded afterwards.", err
		}); err != nil {
			return err
		}
		u, err := c.FinishUpgrade(e.ctx)
		if err != nil {
			return err
		}
		return e.show(u, func(w io.Writer) {
			fmt.Fprintln(w, "The upgrade is finished. No node can be downgraded any more.")
		})
	})
}

type upgradeCheckCmd struct {
	Node string `arg:"" optional:"" help:"The node; without one the next is named."`
	// The package pmsapp-appliance of the former release passes this flag to the new program.
	ReleaseOnly bool `hidden:"" help:"Check only that this release can run in the cluster."`
}

// nextUpgrade is the result of `cluster upgrade check`. Program is the release of this binary, and Next is the node
// that may be upgraded to it now. Next is empty if no node is left to upgrade.
type nextUpgrade struct {
	Program string `json:"program"`
	Next    string `json:"next"`
	// Cautions lists the non-blocking obstacles to a restart of the node Next.
	Cautions []api.Obstacle `json:"cautions,omitempty"`
}

func (cmd upgradeCheckCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		u, err := upgradeOf(e.ctx, c)
		if err = cmp.Or(err, checkRelease(u)); err != nil {
			return err
		}
		s, err := c.Status(e.ctx, false)
		if err != nil {
			return err
		}
		next, err := nextToUpgrade(s, cmd.Node, version.Short())
		if err != nil {
			return err
		}
		if cmd.ReleaseOnly {
			return e.done("%s can run in this cluster.", version.Short())
		}
		var r api.Readiness
		if next != "" {
			if r, err = mayRestart(e.ctx, c, s, next); err != nil {
				return err
			}
		}
		tasks, _ := c.AllTasks(e.ctx) // They only add a hint.
		return e.show(nextUpgrade{Program: version.Short(), Next: next, Cautions: r.Cautions}, func(w io.Writer) {
			if next == "" && u.Version >= catalog.Version {
				fmt.Fprintf(w, "All nodes have %s, and the upgrade is finished.\n", version.Short())
				return
			}
			if next == "" {
				fmt.Fprintf(w, "All nodes have %s. When the cluster is healthy: pmsapp cluster upgrade finish.\n",
					version.Short())
				return
			}
			fmt.Fprintf(w, "%s may get %s now: install it there, restart pmsapp, and wait with pmsapp cluster wait.\n",
				next, version.Short())
			for _, text := range restartStops(r) {
				fmt.Fprintln(w, text)
			}
			if lack, _ := placementWork(tasks); lack != "" {
				fmt.Fprintf(w, "Run pmsapp cluster wait before you restart it: %s.\n", lack)
			}
		})
	})
}

// upgradeOf asks how far the upgrade is. For a leader of the first release, which lacks that call, the result is empty.
func upgradeOf(ctx context.Context, c *api.Client) (api.Upgrade, error) {
	u, err := c.Upgrade(ctx)
	if errors.Is(err, api.ErrNotFound) {
		return api.Upgrade{}, nil
	}

	return u, err
}

// checkRelease returns an error that names the next step, unless this program can replace that of a single node.
func checkRelease(u api.Upgrade) error {
	const allAtOnce = "stop pmsApp on all nodes, install this release on each, and start them: see \"From an older " +
		"release\" in /usr/share/doc/pmsapp/UPGRADE.md"

	old := slices.DeleteFunc(slices.Sorted(maps.Keys(u.Nodes)), func(name string) bool {
		return u.Nodes[name] >= catalog.OldestProgram
	})
	if len(u.Nodes) == 0 {
		old = []string{"the leader"}
	}

	switch {
	case u.Version > catalog.Version:
		return api.Errorf(api.ErrConflict, "install the release that the others have",
			"%s is older than the release to which this cluster's upgrade was finished: it cannot read what was "+
				"written since", version.Short())
	case len(old) > 0:
		return api.Errorf(api.ErrConflict, allAtOnce, "the release of %s is too old to run beside %s",
			humanize.Names(old), version.Short())
	case u.Version < catalog.Floor:
		return api.Errorf(api.ErrConflict, "finish the former upgrade first: pmsapp cluster upgrade finish",
			"the catalog is too old for %s", version.Short())
	}

	return nil
}

// mayRestart returns an error if a node must not be restarted now. Otherwise the result lists the cautions: risks of
// the restart that do not block it.
func mayRestart(ctx context.Context, c *api.Client, s api.Status, node string) (api.Readiness, error) {
	r, err := readiness(ctx, c, s, api.WhatIf{Command: api.IfRestart, Node: node})
	if err == nil && !r.Ready {
		err = api.Errorf(api.ErrConflict, "pmsapp cluster wait ends when all nodes are online and in sync",
			"%s must not be restarted now: %s", node, refusal(r))
	}
	return r, err
}

// nextToUpgrade returns the node that should get a release: the given node or, if node is empty, the next one in the
// upgrade order. It returns "" if all nodes run that release.
func nextToUpgrade(s api.Status, node, release string) (string, error) {
	next, found := "", node == ""
	for _, n := range s.Nodes {
		found = found || n.Name == node
		// The leader comes last, so that the leadership moves only once.
		if n.Version != release && (next == "" || !n.Leader) {
			next = n.Name
		}
	}
	for _, n := range s.Nodes {
		if n.Maintenance && n.Version != release { // it comes first: no other node should restart meanwhile
			next = n.Name
		}
	}
	if !found {
		return "", api.Errorf(api.ErrNotFound, "pmsapp node list shows them", "there is no node %q", node)
	}
	if node != "" {
		next = node
	}
	return next, nil
}
