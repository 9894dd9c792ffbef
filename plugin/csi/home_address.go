package csi

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
)

// A Kubernetes node logs in at the home address of the co-located pmsApp node, which then begins to serve the volume. A
// wrong choice costs only speed, because every home address leads to every volume.

const (
	// homesKey is the key in the publish context whose value lists the home addresses, separated by semicolons. Each
	// entry consists of the portal, the name of its pmsApp node, and that node's MAC addresses, separated by spaces.
	homesKey = "homes"
	// colocatedFile, on a Kubernetes node, contains the name of the co-located pmsApp node. It is for Kubernetes nodes
	// that are virtual machines.
	colocatedFile = "/etc/pmsapp/beside"
	// homeTimeout is how long a home address may take to answer before the node uses the virtual one.
	homeTimeout = 2 * time.Second
)

// addHomes declares a volume exclusive, unless its use is set already, and adds the home addresses to its publish
// context. Errors are ignored, because both steps only improve speed.
func (c *Controller) addHomes(ctx context.Context, v api.Volume, how map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, homeTimeout)
	defer cancel()
	if v.Use == api.UseUnknown { // one node at a time may log in to a LUN
		_, _ = c.cluster.SetUse(ctx, v.Name, api.UseExclusive)
	}
	all, _ := c.cluster.HomeAddresses(ctx)
	var homes []string
	for _, h := range all.Addresses {
		if h.Node != "" {
			homes = append(homes, strings.Join(append([]string{h.Portal, h.Node}, h.Hardware...), " "))
		}
	}
	if len(homes) > 0 {
		how[homesKey] = strings.Join(homes, ";")
	}
}

// colocatedPortal returns the home portal of the pmsApp node on the same machine, or "" if there is none. The file
// colocatedFile names that node. Without the file, it is the pmsApp node that has a MAC address of this machine, or the
// same name as this Kubernetes node.
func (n *Node) colocatedPortal(homes string) string {
	named, _ := readSysfs(n.system.Path(colocatedFile))
	files, _ := filepath.Glob(n.system.Path("/sys/class/net/*/address"))
	var cards []string
	for _, f := range files {
		if b, err := os.ReadFile(f); err == nil {
			cards = append(cards, strings.TrimSpace(string(b)))
		}
	}
	for home := range strings.SplitSeq(homes, ";") {
		f := strings.Fields(home)
		if len(f) < 2 {
			continue
		}
		hasCard := slices.ContainsFunc(f[2:], func(a string) bool { return slices.Contains(cards, a) })
		if f[1] == named || named == "" && (hasCard || f[1] == n.id.Name) {
			return f[0]
		}
	}
	return ""
}

// viaHomeAddress returns how to reach a volume at the home address of the co-located pmsApp node. It returns l
// unchanged if there is no such node. It also returns l if this machine would use another source address for the home
// address than for the virtual address, because the export would then refuse the login.
func (n *Node) viaHomeAddress(ctx context.Context, l lunAccess) lunAccess {
	home := n.colocatedPortal(l.homes)
	if home == "" {
		return l
	}
	ctx, cancel := context.WithTimeout(ctx, homeTimeout)
	defer cancel()
	there, err := targets.QuerySource(ctx, home)
	if err != nil {
		return l
	}
	if here, err := targets.QuerySource(ctx, l.portal); err == nil && here == there {
		l.portal, l.isHome = home, true
	}
	return l
}
