package appliance

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// portalGroup returns the number of this node's portal group, which the catalog assigns permanently. A copy is kept in
// the state directory, so that the node knows the number even if it starts while the cluster has no leader.
func (n *node) portalGroup(ctx context.Context) (uint16, error) {
	file := filepath.Join(n.cfg.State, "group")
	b, err := os.ReadFile(file)
	if err == nil {
		text, of, _ := strings.Cut(strings.TrimSpace(string(b)), " ")
		g, err := strconv.ParseUint(text, 10, 16)
		switch {
		case err != nil || g == 0:
			n.log.Error("the file with the portal group is corrupt, so the number is read from the "+
				"catalog", "path", file)
		// A file with another node id is ignored: it belongs to a former identity of this machine.
		case of == n.cluster.Self().String():
			return uint16(g), nil
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		n.log.Error("the file with the portal group cannot be read, so the number is read from the catalog", "err", err)
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for waited := 0; ; waited++ {
		if me, ok := n.cluster.State().Nodes[n.cluster.Self()]; ok && me.Group != 0 {
			if err := ownfile.ReplaceInOwnDir(file, fmt.Appendf(nil, "%d %s\n", me.Group,
				n.cluster.Self())); err != nil {
				n.log.Error("the portal group could not be saved, so the next start waits for a leader", "err", err)
			}
			return me.Group, nil
		}
		if waited == 250 {
			n.log.Warn("waiting for the cluster to know this node; unless it is receiving the catalog: is a leader " +
				"there, and address.cluster of the others reachable?")
		}
		select {
		case <-tick.C:
		case err := <-n.failed:
			return 0, err
		case <-n.stop:
			return 0, errStopped
		case <-ctx.Done():
			return 0, errStopped
		}
	}
}

// portalGroupFunc returns a function that maps an address to its portal group: the shared group for a floating address,
// and the node's own group (own) for any other address.
func (n *node) portalGroupFunc(own uint16) func(netip.AddrPort) uint16 {
	return func(portal netip.AddrPort) uint16 {
		if slices.Contains(n.virtual.Portals(), portal) || n.floatingAddresses().IsHome(portal) {
			return targets.VirtualGroup
		}
		return own
	}
}

// errStopped is returned by a phase of the start if the node is stopped meanwhile.
var errStopped = errors.New("stopped while starting")
