package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type volumeResizeCmd struct {
	Volume string  `arg:"" help:"The volume's name."`
	Size   newSize `arg:"" help:"Its new size, as in 20G; +5G makes it larger by that."`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
}

func (volumeResizeCmd) examples() []example {
	return []example{{line: "pmsapp volume resize vm1 +10G"}}
}

func (cmd volumeResizeCmd) Run(e *env, c *api.Client) error {
	size, err := cmd.Size.from(e, c, cmd.Volume)
	if err != nil {
		return err
	}
	v, err := c.ResizeVolume(e.ctx, cmd.Volume, api.NewSize{Size: size, OverSubscribe: cmd.OverSubscribe})
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) { fmt.Fprintf(w, "%s has %s.\n", v.Name, humanize.Size(v.Size)) })
}

// from returns the new size of a volume in bytes. It asks for the present size only if the new one depends on it.
func (n newSize) from(e *env, c *api.Client, volume string) (int64, error) {
	if !n.more {
		return n.bytes, nil
	}
	v, err := findVolume(e, c, volume)
	return n.of(v.Size), err
}
