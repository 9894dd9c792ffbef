package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/joined"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica"
)

type poolFormatCmd struct {
	Path string `arg:"" help:"A block device of this machine, by a name that stays, as in /dev/disk/by-id."`
	Wipe bool   `help:"Erase whatever it holds: a partition table, a file system, a pool."`
}

func (poolFormatCmd) examples() []example {
	return []example{{line: "pmsapp pool format /dev/disk/by-id/DISK --wipe"}}
}

func (cmd poolFormatCmd) Run(e *env) error {
	if pool := blockdev.Under("/", cmd.Path).JoinedPool(); pool != "" {
		return fmt.Errorf("%s is a part of the pool %s: remove that with pmsapp pool remove if pmsapp pool list "+
			"has it, and then run vgchange -an %s", cmd.Path, pool, joinedpath.Group(pool))
	}

	held := ""
	if !cmd.Wipe && luks.NewMachine("").LacksHeader(cmd.Path) {
		return errors.New(describeLostHeader(cmd.Path))
	}
	if cmd.Wipe {
		// Close the device's LUKS mapping. If the mapping is in use, closing fails, and FormatDevice refuses the
		// device.
		if name := luks.MappingOf(cmd.Path); name != "" {
			_, _ = luks.NewMachine("").Do(e.ctx, luks.Request{Op: luks.Close, Path: name})
		}
		var isLast bool
		held, isLast = e.describeDeviceData(cmd.Path)
		if isLast && !e.Yes && e.promptTerminal() == nil {
			return fmt.Errorf("%s If you want to give it up, use --yes", held)
		}
		effect := func() (string, error) { return held, nil }
		if err := e.confirm("Give that up for good?", effect); err != nil {
			return err
		}
	}
	if err := replica.FormatDevice(cmd.Path, cmd.Wipe); err != nil {
		if errors.Is(err, poolfs.ErrOccupied) && !replica.MayBePool(err) {
			return fmt.Errorf("%w; --wipe gives that up", err)
		}
		return err
	}
	defer e.noteLocalFindings(cmd.Path, joined.Activation().Inspect)

	return e.show(struct {
		Path string `json:"path"`
	}{cmd.Path}, func(w io.Writer) {
		fmt.Fprintf(w, "%s is ready to become a pool.\n", cmd.Path)
		if held != "" {
			fmt.Fprintf(w, "Before that: %s\n", held)
		}
	})
}

func describeLostHeader(path string) string {
	return path + " is an encrypted pool that has lost its header, which pmsapp pool repair restores"
}

// describeDeviceData says what data on a block device would be destroyed by formatting it. It is empty if the device is
// blank, or if it cannot be formatted anyway. isLast is true if the device stores the last in-sync replica of a volume,
// or if that cannot be ruled out.
func (e *env) describeDeviceData(path string) (text string, isLast bool) {
	found, err := replica.Inspect(path)
	_, tooSmall := poolfs.StandardLayout(found.Size)
	switch {
	case !found.Device || errors.Is(err, replica.ErrInUse) || tooSmall != nil: // FormatDevice refuses it
		return "", false
	case joinedpath.OnDisk(path) != "":
		return path + " is a part of a joined pool. It may have the only copy of a volume.", true
	case luks.NewMachine("").LacksHeader(path):
		return describeLostHeader(path) + ". It may have the only copy of a volume.", true
	case errors.As(err, new(poolfs.Encrypted)):
		return fmt.Sprintf("%s: %v. It may have the only copy of a volume.", path, err), true
	case replica.MayBePool(err):
		return fmt.Sprintf("%s is a pool that this release cannot open: %v. It may have the only copy of a volume.",
			path, err), true
	case err != nil:
		return fmt.Sprintf("%s is not blank: %v.", path, err), false
	case found.Pool.IsZero():
		return "", false
	}
	if use, known := e.useOf(found); known {
		return use.describe(path), len(use.only) > 0
	}
	if n, err := replica.CountReplicas(path); err == nil && n == 0 {
		return fmt.Sprintf("%s is a pool of cluster %s, without a copy of any volume.", path, found.Cluster), false
	}
	return fmt.Sprintf("%s is a pool of cluster %s, and may have the only copy of a volume: this machine cannot find "+
		"out whose pool it is. If the machine is a node, check `state` in its configuration. Otherwise pmsapp pool "+
		"list on a node of that cluster shows the pool's ID, %s.", path, found.Cluster, found.Pool), true
}

// poolUse says which node a pool belongs to, and which volumes have replicas in it.
type poolUse struct {
	node   string   // the node that owns the pool; empty if the pool no longer belongs to any node
	copies []string // the volumes that have a copy in the pool
	only   []string // the volumes with a copy in the pool that have no in-sync replica elsewhere
}

// describe says in words how the pool on the device at path is used.
func (u poolUse) describe(path string) string {
	if u.node == "" {
		return fmt.Sprintf("%s was a pool, and its cluster does without it.", path)
	}
	if len(u.copies) == 0 {
		return fmt.Sprintf("%s is a pool of %s, without a copy of any volume.", path, u.node)
	}
	text := fmt.Sprintf("%s is a pool of %s, with copies of %s.", path, u.node, and(u.copies))
	if len(u.only) > 0 {
		text += fmt.Sprintf(" No other copy of %s is known to be in sync: without this one data may be lost for good.",
			and(u.only))
	}
	return text
}

// useOf finds out how a pool is used. If this machine's node is stopped, it reads the node's local copy of the catalog,
// which may be stale. Otherwise it asks the cluster. The result known is false if the use cannot be determined, as for
// a pool of another cluster.
func (e *env) useOf(found replica.PathInfo) (use poolUse, known bool) {
	if c, err := config.Load(e.Config); err == nil {
		if r, removed := removalOf(c.State); removed && r.Replaced == "" && pools.HadPool(c.State, found.Pool) {
			return poolUse{}, true // unused: a node is removed only if the other nodes have all data
		}
		if st, err := cluster.ReadOffline(c.State); err == nil && st.Cluster == found.Cluster {
			if use, known = useByCatalog(st, found.Pool); known {
				return use, true
			}
		}
	}
	err := e.call(func(c *api.Client) error {
		s, err := c.Status(e.ctx, false)
		if err == nil {
			use, known = useByStatus(s, found)
		}
		return err
	})
	return use, known && err == nil
}

// useByCatalog finds out how a pool is used from the catalog of a stopped node. The result known is false for a pool
// that this catalog does not list, because the pool may have been added after the node stopped.
func useByCatalog(st *catalog.State, pool ids.Pool) (use poolUse, known bool) {
	at := func(p catalog.Place) bool { return p.Pool == pool }
	for _, n := range st.NodesByName() {
		if slices.ContainsFunc(n.Pools, func(p catalog.Pool) bool { return p.ID == pool }) {
			use.node = n.Name
		}
	}
	for _, v := range st.AllVolumes() {
		if slices.ContainsFunc(v.Replicas, at) {
			use.add(v.Name, !slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return !at(p) }))
		}
	}
	return use, use.node != ""
}

// useByStatus finds out how a pool is used from the status of a cluster. The result known is false if no node leads,
// and for the pool of another cluster. It is also false for a pool that the cluster does not list, as long as some
// nodes have not rejoined after a restore of the catalog: the pool may have been added after the catalog's backup was
// made.
func useByStatus(s api.Status, found replica.PathInfo) (use poolUse, known bool) {
	if s.Leader == "" || s.Cluster != found.Cluster.String() {
		return poolUse{}, false
	}
	path := ""
	for _, n := range s.Nodes {
		for _, p := range n.Pools {
			if p.ID == found.Pool.String() {
				use.node, path = n.Name, p.Path
			}
		}
	}
	if use.node == "" {
		return use, !slices.ContainsFunc(s.Nodes, func(n api.Node) bool { return n.State == api.NodeNotJoined })
	}
	for _, v := range s.Volumes {
		there := func(r api.Replica) bool { return r.Node == use.node && r.Pool == path }
		if slices.ContainsFunc(v.Replicas, there) {
			use.add(v.Name, !slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
				return !there(r) && r.State == api.ReplicaInSync
			}))
		}
	}
	return use, true
}

// add records that a volume has a copy in the pool, and whether no other copy of it is in sync.
func (u *poolUse) add(volume string, only bool) {
	u.copies = append(u.copies, volume)
	if only {
		u.only = append(u.only, volume)
	}
}
