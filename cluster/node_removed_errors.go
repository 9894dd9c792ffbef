package cluster

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// removalError returns the error for a node that was removed. If another node now has its name or one of its pools, the
// error is ErrReplaced and names that node. Otherwise it is ErrRemoved.
func (c *Cluster) removalError(name string, pools []catalog.Pool) error {
	for _, n := range c.presentNodes() {
		if n.Name == name && name != "" || slices.ContainsFunc(n.Pools, func(p catalog.Pool) bool {
			return slices.ContainsFunc(pools, func(o catalog.Pool) bool { return o.ID == p.ID })
		}) {
			return fmt.Errorf("%w: %s at %s; this one may have the last writes: keep it and its pools as they are "+
				"until "+
				"pmsapp status shows all volumes in sync", ErrReplaced, n.Name, n.Address)
		}
	}
	return ErrRemoved
}

// removedCallerError returns the error for a call from a removed node, which may not know that it was removed.
func (c *Cluster) removedCallerError(method string, body json.RawMessage) error {
	switch method {
	case string(registerMethod):
		var e registerRequest
		if json.Unmarshal(body, &e) == nil {
			return c.removalError(e.Node.Name, e.Node.Pools)
		}
	case string(renewMethod):
		var r renewRequest
		if json.Unmarshal(body, &r) == nil {
			return c.removalError(r.Name, nil)
		}
	}
	return ErrRemoved
}
