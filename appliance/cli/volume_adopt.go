package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

type volumeAdoptCmd struct {
	ID    string `arg:"" help:"The volume's id, as status shows it."`
	Name  string `required:"" help:"Its name from now on."`
	Block *int   `help:"The logical block in bytes that it was created with. Only volumes from before release 0.7.0 need it." type:"bytes" enum:"512,4096" placeholder:"512|4096"`

	durabilityFlag
}

func (volumeAdoptCmd) examples() []example {
	return []example{{line: "pmsapp volume adopt ID --name vm1"}}
}

// Validate points to the command that imports disk images. It runs before the check for missing flags.
func (cmd volumeAdoptCmd) Validate() error {
	if _, err := ids.Parse(cmd.ID); err == nil || !exists(cmd.ID) && diskprobe.FormatByName(cmd.ID) == "" {
		return nil
	}

	return fmt.Errorf("%q is no id of a volume; a disk image is imported by pmsapp volume create %s --from %s", cmd.ID,
		humanize.Word(cmp.Or(cmd.Name, "NAME")), humanize.Word(cmd.ID))
}

func (cmd volumeAdoptCmd) Run(e *env, c *api.Client) error {
	v, err := c.AdoptVolume(e.ctx, cmd.ID, api.Adopt{Name: cmd.Name, Logical: *cmp.Or(cmd.Block, new(0)),
		Durability: cmd.Durability})
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) {
		fmt.Fprintf(w, "%s is known again, with %s and %s. If other nodes may have more of it, repeat this when "+
			"they are there. pmsapp volume force %s lists its replicas, and names the one that it goes on with.\n",
			v.Name, humanize.Size(v.Size), plural(len(v.Replicas), "replica"), v.Name)
	})
}
