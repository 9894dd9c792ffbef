package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// classFlag is the flag of the commands that create volumes and shares.
type classFlag struct {
	Class string `help:"Put it only into pools of this class, such as ssd or hdd. By default it gets the fastest class that has space." placeholder:"CLASS"`
}

// newClassFlag is the flag of the commands that change volumes and shares.
type newClassFlag struct {
	Class string `help:"Move it to pools of this class, such as ssd or hdd, while it is in use; any: it may lie in any pool." placeholder:"CLASS|any"`
}

// setClass changes the class of a volume or a share. The parameter more says that the CLI command also changes another
// setting, and prints a result for that. With --json, setClass then prints nothing, so that the output is a single JSON
// value.
func (e *env) setClass(c *api.Client, name, class string, more bool) error {
	v, err := c.SetVolumeClass(e.ctx, name, api.VolumeClass{Class: class})
	if err != nil || more && e.JSON {
		return err
	}
	return e.show(v, func(w io.Writer) { printClass(w, v) })
}

// printClass prints a volume's new class, and whether its replicas still have to move to pools of that class.
func printClass(w io.Writer, v api.Volume) {
	switch {
	case v.Class == "":
		fmt.Fprintf(w, "%s may lie in pools of any class.\n", v.Name)
	case isInClass(v):
		fmt.Fprintf(w, "%s has the class %s, and lies in pools of it.\n", v.Name, v.Class)
	default:
		fmt.Fprintf(w, "%s has the class %s. It moves there while hosts use it: pmsapp volume show %[1]s shows "+
			"how far that is.\n", v.Name, v.Class)
	}
}

// isInClass tells whether all replicas of a volume are in pools of the volume's class.
func isInClass(v api.Volume) bool {
	for _, r := range v.Replicas {
		if r.Class != v.Class {
			return false
		}
	}
	return true
}

// showClass prints the class of pools to which a volume is restricted. It prints nothing for an unrestricted volume.
func showClass(line func(k, format string, a ...any), v api.Volume) {
	switch {
	case v.Class == "":
	case isInClass(v):
		line("class", "%s", v.Class)
	default:
		line("class", "%s: not all replicas lie in pools of it yet", v.Class)
	}
}

// showCapacities prints the usable free space in each class of pools.
func showCapacities(w io.Writer, s api.Status) {
	offline, unreported := unavailablePools(s)

	for _, c := range s.Classes {
		text := fmt.Sprintf("%s of %s available with %d replicas", humanize.Size(c.Free), humanize.Size(c.Size),
			c.Replicas)
		if c.Replicas == 1 {
			text = fmt.Sprintf("%s of %s available with 1 replica", humanize.Size(c.Free), humanize.Size(c.Size))
		}
		switch {
		case c.Class != api.AnyClass && c.Nodes < c.Replicas:
			text = "only one node has it"
		case c.Size == 0 && offline > 0:
			text = "the free space is not known while a pool is offline"
		case c.Size == 0 && unreported > 0:
			text = "the free space is not known until all nodes have reported their pools"
		case c.Full:
			text += fmt.Sprintf(", because a volume lies in a full pool; a new volume has space for %s",
				humanize.Size(c.Largest))
		case c.Largest < c.Free/10*9:
			text += fmt.Sprintf(", at most %s for one volume", humanize.Size(c.Largest))
		}
		fmt.Fprintf(w, "Class %s: %s.\n", c.Class, text)
	}
}

// unavailablePools counts the pools that are offline, and those whose node is alive but has not reported them in time.
func unavailablePools(s api.Status) (offline, unreported int) {
	for _, n := range s.Nodes {
		for _, p := range n.Pools {
			switch {
			case p.State == api.PoolUnknown && n.State == api.NodeAlive:
				unreported++
			case p.State != api.PoolOK:
				offline++
			}
		}
	}

	return offline, unreported
}
