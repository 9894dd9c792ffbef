package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// poolCmds are the commands about pools.
type poolCmds struct {
	List      poolListCmd      `cmd:"" help:"List the pools."`
	Add       poolAddCmd       `cmd:"" help:"Make an empty directory or a blank device a pool."`
	Join      poolJoinCmd      `cmd:"" help:"Join several disks into one pool, for volumes that are larger than a disk."`
	Extend    poolExtendCmd    `cmd:"" help:"Add disks to a joined pool, while guests run."`
	Set       poolSetCmd       `cmd:"" help:"Change the class of a pool, or the size and the reserve of a directory."`
	Format    poolFormatCmd    `cmd:"" help:"Prepare a block device of this machine for a pool."`
	Repair    poolRepairCmd    `cmd:"" group:"For repairs:" help:"Erase what another program has written onto the disk of a pool of this machine."`
	Leftover  poolLeftoverCmds `cmd:"" group:"For repairs:" help:"List and delete replicas that no volume uses."`
	Rebalance poolRebalanceCmd `cmd:"" help:"Move replicas from pools that are filling up to pools and nodes that have space, and spread the replicas of each volume over rooms."`
	Evacuate  poolEvacuateCmd  `cmd:"" help:"Move all replicas in a pool to other nodes."`
	Replace   poolReplaceCmd   `cmd:"" help:"Replace a pool by a new disk, whether the old one works or is dead."`
	Remove    poolRemoveCmd    `cmd:"" help:"Empty a pool, and remove it from its node."`
	Inspect   poolInspectCmd   `cmd:"" group:"For repairs:" help:"List the volumes, snapshots and shares on the disk of a pool, without a cluster."`
	Extract   poolExtractCmd   `cmd:"" group:"For repairs:" help:"Copy a volume, a snapshot or the files of a share from the disk of a pool, without a cluster."`
}

type poolListCmd struct{}

// Help implements kong.HelpProvider.
func (poolListCmd) Help() string {
	return "A pool in an LVM thin pool or a zpool shows only as much free space as that layer has left. Shortly " +
		"before the layer is full, guests get the error for lack of space, and no snapshot is deleted. systemctl " +
		"mask --now pmsapp-layers switches this limit and its warning off, and pmsapp status then notes that."
}

func (poolListCmd) Run(e *env, c *api.Client) error {
	s, err := e.lastKnownStatus(c)
	if err != nil {
		return err
	}
	pools := []api.Pool{}
	for _, n := range s.Nodes {
		pools = append(pools, n.Pools...)
	}
	defer noteAlerts(e, pools, alertsOfPool)
	return e.show(pools, func(w io.Writer) {
		listPools(w, pools)
		if widthOf(e.Out) > 0 || len(s.Classes) > 1 { // else omit it: scripts may parse each line as a pool
			showCapacities(w, s)
		}
	})
}

// listPools writes a table of pools. Scripts select its columns by position, so add new columns at the end.
func listPools(w io.Writer, pools []api.Pool) {
	row(w, "NODE", "PATH", "SIZE", "FREE", "PROMISED", "IN TRASH", "STATE", "ID", "SNAPSHOTS", "FULL IN", "CLASS")
	for _, p := range pools {
		state := p.State
		if p.Drained {
			state += ", evacuating"
		}
		if p.Failing {
			state += ", failing"
		}
		promised := humanize.Size(p.Promised)
		if p.Size > 0 {
			promised += fmt.Sprintf(" (%.2f x)", float64(p.Promised)/float64(p.Size))
		}
		snapshots := int64(-1)
		if p.Snapshots != nil {
			snapshots = *p.Snapshots
		}
		row(w, p.Node, p.Path, humanize.Size(p.Size), humanize.Size(p.Free), promised, humanize.Size(p.Trash), state,
			p.ID, humanize.Size(snapshots),
			fullIn(p), p.Class)
	}
	for _, p := range pools {
		if p.Warning != "" {
			fmt.Fprintf(w, "%s on %s: %s\n", p.Path, p.Node, p.Warning)
		}
		if p.Bounds.Size > 0 || p.Bounds.Reserve > 0 {
			fmt.Fprintf(w, "%s on %s: it has %s\n", p.Path, p.Node, describeBounds(p.Bounds))
		}
		for _, layer := range p.AllLayers() {
			fmt.Fprintf(w, "%s on %s: %s\n", p.Path, p.Node, describeLayer(layer))
		}
		if p.RepairedBytes > 0 {
			fmt.Fprintf(w, "%s on %s: corrupt data was repaired, %s in all\n", p.Path, p.Node,
				humanize.Size(p.RepairedBytes))
		}
	}
}

// fullIn says how soon a pool will be full if it keeps filling at its present rate.
func fullIn(p api.Pool) string {
	switch {
	case p.DaysLeft == nil:
		return "not known yet"
	case *p.DaysLeft < 0:
		return "over a year"
	case *p.DaysLeft == 1:
		return "1 day"
	}
	return fmt.Sprintf("%d days", *p.DaysLeft)
}

type poolAddCmd struct {
	Path  string `arg:"" help:"An empty directory, or a blank block device, on the node."`
	Node  string `help:"The node's name; by default the one that is asked." placeholder:"NAME"`
	Class string `help:"Its class: ssd, hdd or any other word. By default ssd or hdd, as detected." placeholder:"CLASS"`
}

func (poolAddCmd) examples() []example {
	return []example{{line: "pmsapp pool add /srv/pool2"}}
}

// Help implements kong.HelpProvider.
func (poolAddCmd) Help() string {
	return "A device needs at least 8 MiB, and blocks of 512 or 4096 bytes. For a trial, a regular file can be the " +
		"device.\n\n" +
		"A pool's disk never spins down.\n\n" +
		"If a blank disk has the path of a missing pool, you can add it only with pmsapp pool replace."
}

func (cmd poolAddCmd) Run(e *env, c *api.Client) error {
	p, err := c.AddPool(e.ctx, api.NewPool{Node: cmd.Node, Path: cmd.Path, Class: cmd.Class})
	if err != nil {
		return err
	}
	return e.showNewPool(p)
}

func (e *env) showNewPool(p api.Pool) error {
	defer e.noteFindings(p.Path, p.AllFindings())

	return e.show(p, func(w io.Writer) {
		when := "now"
		if p.Existed {
			when = "already, so no space was added"
		}
		fmt.Fprintf(w, "%s on %s is a pool %s (%s free).\n", p.Path, p.Node, when, humanize.Size(p.Free))
		if p.Class != "" {
			fmt.Fprintf(w, "It has the class %s.\n", p.Class)
		}
		if p.Bounds.OnSystemDisk {
			fmt.Fprintf(w, "It is on the system's disk, and has %s.\n", describeBounds(p.Bounds))
		}
		if p.Warning != "" {
			fmt.Fprintf(w, "Warning: %s.\n", p.Warning)
		}
	})
}

type poolEvacuateCmd struct {
	Node   string `arg:"" help:"The node's name."`
	Path   string `arg:"" help:"The pool's path."`
	Cancel bool   `help:"Cancel the drain: the remaining replicas stay."`
}

func (poolEvacuateCmd) examples() []example {
	return []example{{line: "pmsapp pool evacuate node2 /srv/pool1"}}
}

func (cmd poolEvacuateCmd) Run(e *env, c *api.Client) error {
	out, err := c.BeginDrain(e.ctx, cmd.Node, api.Drain{Pool: cmd.Path, Cancel: cmd.Cancel})
	if err != nil {
		return err
	}
	if cmd.Cancel {
		return e.done("%s on %s is not evacuated any more.", cmd.Path, cmd.Node)
	}
	e.printLastCopies(out)
	return e.done("%s on %s is being evacuated%s; pmsapp status shows how many replicas are left.", cmd.Path,
		cmd.Node, waitsFor(out))
}
