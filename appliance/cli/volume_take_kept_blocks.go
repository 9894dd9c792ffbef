package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type volumeTakeKeptBlocksCmd struct {
	Name string `arg:"" help:"The name of the volume or share."`
}

func (volumeTakeKeptBlocksCmd) examples() []example {
	return []example{{line: "pmsapp volume take-kept-blocks vm1"}}
}

func (volumeTakeKeptBlocksCmd) Help() string {
	return "A replica that was away may have blocks that no other replica can read. If they might be outdated, the " +
		"snapshot kept-ID keeps them, and hosts get errors until you decide. The kept version may lack later writes, " +
		"so check the guest's file system afterwards. Blocks that can be read are never overwritten.\n\n" +
		"The snapshot expires a day after its blocks are taken, overwritten, or accepted as lost, unless you rename " +
		"it."
}

func (cmd volumeTakeKeptBlocksCmd) Run(e *env, c *api.Client) error {
	effect := "the unreadable blocks of " + cmd.Name + " get versions that may lack later writes"
	if err := e.confirmIrreversible(effect, "Take them?", nil); err != nil {
		return err
	}

	taken, err := c.TakeKeptBlocks(e.ctx, cmd.Name)
	if err != nil {
		return err
	}

	return e.show(taken, func(w io.Writer) {
		if taken.Bytes == 0 {
			fmt.Fprintf(w, "%s has no unreadable block of which a version is kept.\n", cmd.Name)
			return
		}

		fmt.Fprintf(w, "%s of %s can be read again. Check the files that have this data.\n",
			humanize.ExactSize(taken.Bytes), cmd.Name)
	})
}
