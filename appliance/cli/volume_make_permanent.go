package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type volumeKeepCmd struct {
	Volume string `arg:"" help:"The name of a scratch volume."`
}

func (volumeKeepCmd) examples() []example {
	return []example{{line: "pmsapp volume make-permanent vm1"}}
}

func (cmd volumeKeepCmd) Run(e *env, c *api.Client) error {
	v, err := c.KeepVolume(e.ctx, cmd.Volume)
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) { fmt.Fprintf(w, "%s goes to the trash when it is deleted.\n", v.Name) })
}

// scratch looks up a volume or a share, and reports whether its deletion bypasses the trash. Two kinds of volumes
// bypass the trash: scratch volumes, and volumes whose restore or import is not complete. A failed lookup is ignored,
// because the deletion that follows reports the error.
func (e *env) scratch(c *api.Client, name string) (api.Volume, bool) {
	v, err := c.Volume(e.ctx, name)
	return v, err == nil && (v.Scratch || v.Restoring != nil || v.Importing != nil)
}

// skippedTrash tells whether a deleted scratch volume has really bypassed the trash. It goes to the trash after all if
// it has a locked snapshot.
func (e *env) skippedTrash(c *api.Client, v api.Volume) bool {
	all, _ := c.Trash(e.ctx) // ignore errors: a token with the role plugin may not list the whole trash
	return !slices.ContainsFunc(all, func(t api.Trashed) bool { return t.ID == v.ID && !t.Purged })
}
