package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file simulates the admin of spread runs who unmaps volume 0 from client 0, and maps it again (invariant 17). It
// takes the place of revoke.go and revoke_remote.go of package admin/luns. The other volumes and clients need no maps.

// mappedHost is the name of client 0 in the catalog.
const mappedHost = "c0"

// accessRevocation is the leader's order to a server to deny the host access to the volume.
type accessRevocation struct {
	epoch, servings uint64 // the service
	// until is the index that the node's copy of the catalog must have before the order ends; 0 while the outcome of
	// the change is not known.
	until uint64
}

func (k *accessRevocation) isFor(st *catalog.State, c *Cluster) bool {
	return st.Epoch == k.epoch && st.Volumes[c.volIDs[0]].Servings == k.servings
}

func (c *Cluster) isMapped(st *catalog.State) bool { return len(st.Maps[c.volIDs[0]]) > 0 }

// needsMap tells whether a command is allowed only while the catalog has the map.
func (c *Cluster) needsMap(o *op) bool { return c.plan.spread && o.client == 0 && o.vol == 0 }

// allowsAccess tells whether a node accepts a command, by its own copy of the catalog and the leader's orders.
func (fe *frontend) allowsAccess(o *op) bool {
	c, st := fe.n.c, fe.n.stateMachine.state
	return !c.needsMap(o) || c.isMapped(st) && !slices.ContainsFunc(fe.revocations, func(k *accessRevocation) bool {
		return k.isFor(st, c) && (k.until == 0 || st.Index < k.until)
	})
}

// startMaps starts the admin. When the faults have ended, the host keeps its map.
func (c *Cluster) startMaps() {
	var next func()
	next = func() {
		isMapped := c.isMapped(c.committed.state)
		switch l := c.leader(); {
		case l == nil:
		case !isMapped:
			l.mapVolume()
		case !c.faultsEnded && c.w.Rand.Chance(0.3):
			l.revokeVolume()
		}
		c.w.After(c.w.Rand.Between(200*time.Millisecond, time.Second), next)
	}
	next()
}

func (n *node) mapVolume() {
	ignore := func(catalog.Result, error) {}
	if _, isKnown := n.stateMachine.state.Hosts[mappedHost]; !isKnown {
		n.propose(catalog.PutHost{Host: catalog.Host{Name: mappedHost, IQNs: []string{"iqn." + mappedHost},
			Paths: catalog.PathsNodes}}, ignore)
	}
	n.propose(catalog.MapLUN{Epoch: n.stateMachine.state.Epoch, Volume: n.c.volIDs[0],
		Map: catalog.Mapping{Host: mappedHost, LUN: 1}}, ignore)
}

// revokeVolume revokes the host's access at the volume's server, and then removes the map.
func (n *node) revokeVolume() {
	c, st, proc := n.c, n.stateMachine.state, n.proc
	v := st.Volumes[c.volIDs[0]]
	host, isServed := n.hostOf(st.ServerOf(v))
	if !isServed || c.nodes[host].fe == nil {
		return
	}
	server, k := c.nodes[host], &accessRevocation{epoch: st.Epoch, servings: v.Servings}
	if c.isPlanted(BreakUnmapNotRevoked) {
		server = n
	}
	fe := server.fe
	c.net.Datagram(n.host, server.host, server.proc, func() {
		if slices.Contains(fe.revocations, k) {
			return
		}
		fe.revocations = append(fe.revocations, k)
		// The host's sessions take their time to end.
		proc.Deliver(c.w.Rand.Between(0, 1500*time.Millisecond), func() { n.unmap(k, server != n) })
	})
}

// unmap removes the map, unless another service of the volume has begun since the host's access was revoked.
func (n *node) unmap(k *accessRevocation, isDelegated bool) {
	unmap := catalog.UnmapLUN{Epoch: k.epoch, Volume: n.c.volIDs[0], Host: mappedHost}
	var b catalog.Body = catalog.RevokeAccess{Serving: k.servings, UnmapLUN: &unmap}
	if n.c.isPlanted(BreakUnmapMoved) {
		b = unmap
	}
	n.proposeUntilKnown(b, func(err error) {
		if err == nil && isDelegated {
			n.c.stats[statUnmapped]++
		}
		if !errors.Is(err, catalog.ErrUnknown) { // otherwise the next leader's epoch ends the order
			k.until = n.stateMachine.state.Index
		}
	})
}

// checkMapped is called when a mirror has carried out a command. The host must have had its map when it was submitted.
// A replaced server whose clock has stopped knows of no unmapping, and may still read from its lease.
func (c *Cluster) checkMapped(o *op) {
	isFromStoppedLease := c.plan.following == oneUser && o.kind == opRead && o.replaced

	if o.unmapped && !isFromStoppedLease {
		c.fail("invariant 17: %v is carried out, and came after its host had lost the volume", o)
	}
}
