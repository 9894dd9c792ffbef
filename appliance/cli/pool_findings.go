package cli

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/layers"
	"github.com/pmsapp/pmsapp/appliance/storage/joined"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file has the warnings of the commands that take a device for a pool.

// localExamTimeout is how long LVM may take to answer about a device of this machine.
const localExamTimeout = 20 * time.Second

func (e *env) noteFindings(path string, findings []api.PoolFinding) {
	for _, finding := range findings {
		e.note("Warning: %s", escapeControls(path+": "+finding.Text()))
	}
}

// noteFindingsOfPool warns of the findings that a node has about a pool. It is silent if the cluster does not answer.
func (e *env) noteFindingsOfPool(c *api.Client, node, path string) {
	status, _ := c.Status(e.ctx, false)

	for _, n := range status.Nodes {
		if i := slices.IndexFunc(n.Pools, func(p api.Pool) bool { return p.Path == path }); n.Name == node && i >= 0 {
			e.noteFindings(path, n.Pools[i].AllFindings())
		}
	}
}

// arrangeLocalPools lets the appliance's boot activate the pools of a new node, and warns of what remains.
func (e *env) arrangeLocalPools(paths []string) {
	for _, path := range paths {
		e.noteLocalFindings(path, joined.Activation().Arrange)
	}
}

// noteLocalFindings examines a device or directory of this machine.
func (e *env) noteLocalFindings(path string, inspect func(context.Context, string) []api.PoolFinding) {
	ctx, cancel := context.WithTimeout(e.ctx, localExamTimeout)
	defer cancel()

	findings, _ := panicguard.RunDetached(ctx, func() []api.PoolFinding {
		return append(joined.Activation().Lasting(inspect(ctx, path)), layers.IgnoredFlushes("/", path)...)
	})
	e.noteFindings(path, findings)
}
