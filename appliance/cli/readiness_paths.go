package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// pathQueryTimeout bounds the question about the paths of hosts, for which the leader asks all nodes.
const pathQueryTimeout = 5 * time.Second

// cautionAboutPaths is called before a planned move. It warns of the hosts that could not follow their volumes. The
// move may be a way out of trouble, so it does not depend on an answer.
func (e *env) cautionAboutPaths(c *api.Client, move api.WhatIf) {
	if e.JSON { // Scripts parse standard error if the command fails.
		return
	}

	ctx, cancel := context.WithTimeout(e.ctx, pathQueryTimeout)
	defer cancel()

	if effect, err := c.WhatIf(ctx, move); err == nil && effect.Readiness != nil {
		e.warnOfLostPaths(*effect.Readiness)
	}
}

// warnOfLostPaths prints which hosts could not follow their volumes, and what helps.
func (e *env) warnOfLostPaths(r api.Readiness) {
	for _, o := range r.Cautions {
		if o.Kind == api.ObstaclePathLost {
			fmt.Fprintln(e.Err, escapeControls(strings.TrimSpace("Warning: "+o.Text+". "+o.Todo)))
		}
	}
}
