package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type poolSetCmd struct {
	Node  string `arg:"" help:"The node's name."`
	Path  string `arg:"" help:"The pool's path."`
	Class string `help:"Its class: ssd, hdd or any other word; auto: as the node's configuration or the disk says. Volumes that name another class move out of it." placeholder:"CLASS|auto"`

	Size    *sizeOrNone `help:"For a directory or a thin volume: the most that it may take, as in 200G." placeholder:"SIZE|none"`
	Reserve *sizeOrNone `help:"How much of its file system or thin pool it leaves free, as in 10G." placeholder:"SIZE|none"`
}

func (poolSetCmd) examples() []example {
	return []example{
		{line: "pmsapp pool set node2 /srv/pool2 --class archive"},
		{line: "pmsapp pool set node2 /srv/pmsapp --size 200G"},
	}
}

// Help implements kong.HelpProvider.
func (poolSetCmd) Help() string {
	return "A class name has up to 32 lower-case letters, digits, - and _.\n\n" +
		"A new pool gets a reserve if it is a thin volume, or on the file system of the system or of the state " +
		"directory. The reserve is a tenth of that file system or thin pool, and at least 1 GiB or two fifths of a " +
		"small one. It is at most 16 GiB, and at most half of what is free.\n\n" +
		"Such a pool also sizes itself, so --size is only an upper bound. A pool at its size is full, and deletes " +
		"scheduled snapshots."
}

func (cmd poolSetCmd) Run(e *env) error {
	setsBounds := cmd.Size != nil || cmd.Reserve != nil
	if cmd.Class == "" && !setsBounds {
		return usageError{error: errors.New("give --class, --size or --reserve")}
	}

	return e.call(func(c *api.Client) (err error) {
		var p api.Pool
		if setsBounds {
			p, err = c.SetPoolBounds(e.ctx, api.SetPoolBounds{Node: cmd.Node, Pool: cmd.Path,
				Size: (*int64)(cmd.Size), Reserve: (*int64)(cmd.Reserve)})
		}
		if err == nil && cmd.Class != "" {
			p, err = c.SetPoolClass(e.ctx, cmd.Node, api.PoolClass{Pool: cmd.Path, Class: cmd.Class})
		}
		if err != nil {
			return err
		}

		return e.show(p, func(w io.Writer) {
			if setsBounds {
				fmt.Fprintf(w, "%s on %s has %s.\n", p.Path, p.Node, describeBounds(p.Bounds))
			}

			switch {
			case cmd.Class == "":
			case p.Class == "":
				fmt.Fprintf(w, "%s on %s has no class, because the kind of its disk is not known.\n", p.Path, p.Node)
			default:
				fmt.Fprintf(w, "%s on %s has the class %s.\n", p.Path, p.Node, p.Class)
			}
		})
	})
}

func describeBounds(b api.PoolBounds) string {
	size, reserve := "no size of its own", "no reserve"

	switch {
	case b.Automatic > 0 && b.Size > 0:
		size = "an automatic size of at most " + humanize.Bytes(b.Size)
	case b.Size > 0:
		size = "the size " + humanize.Bytes(b.Size)
	case b.Automatic > 0:
		size = "an automatic size"
	}

	if b.Reserve > 0 {
		reserve = "a reserve of " + humanize.Bytes(b.Reserve) + " for the other data on its disk"
	}

	return size + ", and " + reserve
}
