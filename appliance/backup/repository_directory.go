package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

func isDirectory(x catalog.RepositorySettings) bool { return strings.HasPrefix(x.Address, "/") }

// directoryMounts has the mount of a repository's directory, and the mounts of its node's state, system and pools.
type directoryMounts struct {
	dir, state, system address.Mount
	pools              []address.Mount
}

// checkDirectory asks the node of a repository which file system its directory is on. It returns an error if no backups
// may go there, and otherwise a warning, which may be empty.
func (c *Calls) checkDirectory(ctx context.Context, r catalog.Repository) (warning string, _ error) {
	if !isDirectory(r.RepositorySettings) {
		return "", nil
	}

	mounts, err := c.mountsAround(ctx, r)
	if err != nil {
		return "", err
	}

	if !r.ReadOnly { // A read-only repository may lie inside the cluster. Jobs repeat this check before they write.
		if err := c.cfg.Jobs.CheckOutside(ctx, r); err != nil {
			return "", fault.In("address", err)
		}
	}
	if share, ok := ownShareMountedAt(c.state(), c.cfg.Node.VirtualPortals(), mounts.dir); ok {
		return "", api.Errorf(api.ErrInvalid.In("address"), "use another disk, or better another machine",
			"%s is on the share %s of this cluster: backups there would be lost with it", r.Address, share)
	}

	warning, err = mounts.check(r)
	if err == nil && !r.ReadOnly && isInMemory(mounts.dir) {
		err = api.RefuseHarms(ctx, api.Harm{Kind: api.UnsafePlace, Text: inMemoryText(r)})
	}

	return warning, err
}

// mountsAround asks a repository's node for the file systems of the directory, and of what the node itself stores.
func (c *Calls) mountsAround(ctx context.Context, r catalog.Repository) (directoryMounts, error) {
	n, _ := c.state().RepositoryNode(r.RepositorySettings) // withNode has validated the node's name.
	paths := []string{r.Address, jobs.OwnState, "/"}
	for _, p := range n.Pools {
		paths = append(paths, p.Path)
	}

	all, err := c.cfg.Jobs.MountsOf(ctx, r.Node, paths)
	if err != nil {
		return directoryMounts{}, err
	}

	return directoryMounts{all[0], all[1], all[2], all[3:]}, nil
}

func (g directoryMounts) sharesDir(m address.Mount) bool { return m.FileSystem == g.dir.FileSystem }

func isInMemory(m address.Mount) bool { return m.Type == "tmpfs" || m.Type == "ramfs" }

func inMemoryText(r catalog.Repository) string {
	return fmt.Sprintf("%s is in the memory of %s, so backups there end with its next restart", r.Address, r.Node)
}

// check tests whether the repository's directory is on one of the node's own file systems. For a repository on a
// removable disk that is an error, because it means that the disk is not mounted. For any other repository it is only a
// warning, because admins use such directories to try backups out, or to restore from a copied repository.
func (g directoryMounts) check(r catalog.Repository) (warning string, _ error) {
	var with string
	switch {
	case r.ReadOnly && !r.Removable:
		return "", nil
	case g.dir.FileSystem == "":
		return fmt.Sprintf("Warning: %s cannot tell on which disk %s is. See to it that this is none of its own.",
			r.Node, r.Address), nil
	case g.sharesDir(g.state):
		with = "the state"
	case slices.ContainsFunc(g.pools, g.sharesDir):
		with = "a pool"
	case g.sharesDir(g.system):
		with = "the system"
	case isInMemory(g.dir):
		return "Warning: " + inMemoryText(r) + ".", nil
	default:
		return "", nil
	}
	fact := fmt.Sprintf("%s is on the same file system as %s of %s", r.Address, with, r.Node)
	if r.Removable && !r.ReadOnly {
		return "", api.Errorf(api.ErrInvalid.In("address"), "mount the disk there, and repeat the command",
			"%s, so the removable disk is not mounted", fact)
	}
	return "Warning: " + fact + ". Backups there fill it, and would be lost with it. If you meant a USB disk or a " +
		"NAS, that is not mounted.", nil
}

// ownShareMountedAt returns the name of the share, if the mount is one of this cluster's own NFS shares.
func ownShareMountedAt(st *catalog.State, virtual []netip.AddrPort, m address.Mount) (string, bool) {
	own := slices.Clone(virtual)
	for _, n := range st.Nodes {
		if at, err := netip.ParseAddrPort(n.NFS); err == nil {
			own = append(own, at)
		}
	}
	name, _, _ := strings.Cut(strings.TrimLeft(m.Export, "/"), "/")
	v, _ := st.VolumeNamed(name)
	return v.Name, v.Share && (m.Server.IsLoopback() ||
		slices.ContainsFunc(own, func(at netip.AddrPort) bool { return at.Addr() == m.Server }))
}

// findNode probes the storage nodes, and returns the first one that finds the repository in its directory. This is
// needed after a disaster such as a fire, when the node that the recovery sheet names no longer exists.
func (c *Calls) findNode(ctx context.Context, r catalog.Repository) (string, error) {
	var failed error
	for _, n := range c.state().NodesByName() {
		if r.Node = n.Name; n.Witness {
			continue
		}
		_, err := c.cfg.Jobs.Probe(ctx, jobs.LocationOf(r))
		if err == nil {
			return n.Name, nil
		}
		if failed == nil || errors.Is(failed, repository.ErrNotThere) && !errors.Is(err, repository.ErrNotThere) {
			failed = fmt.Errorf("on %s: %w", n.Name, err)
		}
	}
	return "", backendErrorToAPI(r, cmp.Or[error](failed, repository.ErrNotThere))
}
