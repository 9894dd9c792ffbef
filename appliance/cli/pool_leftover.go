package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

type poolLeftoverCmds struct {
	List   poolLeftoverListCmd   `cmd:"" help:"List the replicas that no volume uses, with their sizes."`
	Delete poolLeftoverDeleteCmd `cmd:"" help:"Delete a replica that no volume uses."`
}

type poolLeftoverListCmd struct{}

func (poolLeftoverListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Leftovers(e.ctx)
	if err != nil {
		return err
	}

	return e.show(all, func(w io.Writer) {
		row(w, "VOLUME", "NODE", "POOL", "USED", "NOTE")
		for _, l := range all {
			used, note := "-", "the volume has other replicas"
			if l.Used != nil {
				used = humanize.Size(*l.Used)
			}

			if l.MayBeLastCopy {
				note = "may be the last copy of its data"
			}

			row(w, l.Volume, l.Node, l.Pool, used, note)
		}
	})
}

type poolLeftoverDeleteCmd struct {
	Volume string `arg:"" help:"The volume's name or id, as the list shows it."`
	Node   string `required:"" help:"The node that has the replica."`
	Pool   string `help:"The path or id of its pool, if the node has several such replicas."`
}

func (poolLeftoverDeleteCmd) examples() []example {
	return []example{{line: "pmsapp pool leftover delete vm1 --node node2 --yes"}}
}

func (cmd poolLeftoverDeleteCmd) Run(e *env, c *api.Client) error {
	all, err := c.Leftovers(e.ctx)
	if err != nil {
		return err
	}

	l, err := cmd.choose(all)
	if err != nil {
		return err
	}

	effect := fmt.Sprintf("deleting the leftover replica of %s on %s destroys its data and its snapshots", l.Volume,
		l.Node)
	if l.MayBeLastCopy {
		effect += ", of which it may be the last copy"
	}

	if err := e.confirmIrreversible(effect, "Delete it?", nil); err != nil {
		return err
	}

	if err := c.DeleteLeftover(e.ctx, l.PoolID, l.VolumeID); err != nil {
		return err
	}

	return e.done("The leftover replica of %s on %s is deleted.", l.Volume, l.Node)
}

// choose returns the one leftover that the command names.
func (cmd poolLeftoverDeleteCmd) choose(all []api.Leftover) (api.Leftover, error) {
	const hint = "pmsapp pool leftover list shows those on the nodes that are online"

	all = slices.DeleteFunc(all, func(l api.Leftover) bool {
		isOfVolume := cmd.Volume == l.Volume || cmd.Volume == l.VolumeID
		isInPool := cmd.Pool == "" || input.DiskPath(cmd.Pool) == l.Pool || cmd.Pool == l.PoolID
		return !isOfVolume || !isInPool || cmd.Node != l.Node
	})

	switch len(all) {
	case 0:
		return api.Leftover{}, api.Errorf(api.ErrNotFound, hint, "node %q has no leftover replica of %q", cmd.Node,
			cmd.Volume)
	case 1:
		return all[0], nil
	}

	return api.Leftover{}, api.Errorf(api.ErrInvalid, hint, "node %q has %d leftover replicas of %q: add --pool",
		cmd.Node, len(all), cmd.Volume)
}
