package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// mapAdvice is the format of the advice for a volume that no host can use yet.
const mapAdvice = "pmsapp lun map %s HOST gives it to a host that pmsapp host add has added.\n"

// lunCmds are the commands about LUNs.
type lunCmds struct {
	List     lunListCmd     `cmd:"" help:"List the LUNs."`
	Map      lunMapCmd      `cmd:"" help:"Give a volume to hosts."`
	Unmap    lunUnmapCmd    `cmd:"" help:"Unmap a LUN from a host; its data stays."`
	Export   lunExportCmd   `cmd:"" help:"Export a volume to machines that are no hosts."`
	Unexport lunUnexportCmd `cmd:"" help:"End the export of a volume; its data stays."`
	Verify   lunVerifyCmd   `cmd:"" help:"Check that hosts see the same LUNs at all portals."`
}

type lunListCmd struct{}

func (lunListCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		s, err := c.Status(e.ctx, false)
		if err != nil {
			return err
		}
		luns := []api.LUN{}
		for _, v := range s.Volumes {
			if v.LUN != nil {
				luns = append(luns, *v.LUN)
			}
		}
		maps, err := c.Maps(e.ctx)
		if err != nil {
			return err
		}
		all := struct {
			Exports []api.LUN `json:"exports"`
			Maps    []api.Map `json:"maps"`
		}{luns, maps}
		return e.show(all, func(w io.Writer) {
			row(w, "VOLUME", "TARGET", "LUN", "FOR", "CHAP", "PORTALS")
			hostRows := func(all []api.Map) {
				for _, m := range all {
					row(w, m.Volume, m.Target, fmt.Sprint(m.LUN), describeHostAccess(m), m.CHAPUser,
						strings.Join(m.HostPortals, ","))
				}
			}
			for _, l := range luns {
				hostRows(l.HostLUNs)
				if who := describeOwnRule(l); who != "" {
					row(w, l.Volume, l.Target, fmt.Sprint(l.Number), who, l.CHAPUser, strings.Join(l.HostPortals, ","))
				}
			}
			hostRows(maps)
		})
	})
}

type lunUnexportCmd struct {
	Volume string `arg:"" help:"The volume's name."`
}

func (lunUnexportCmd) examples() []example {
	return []example{{line: "pmsapp lun unexport vm1"}}
}

func (cmd lunUnexportCmd) Run(e *env, c *api.Client) error {
	out, err := c.EndExport(e.ctx, cmd.Volume)
	if err != nil {
		return err
	}
	return e.reportDisconnected(out, "%s is no longer exported; its data is kept.", cmd.Volume)
}

type lunMapCmd struct {
	Volume   string   `arg:"" help:"The volume's name."`
	Host     []string `arg:"" help:"The names of the hosts. All of them get the volume, or none does."`
	LUN      *uint16  `name:"lun" help:"Its number for this host, 0 to 16383; by default one that no other volume has had there." placeholder:"N"`
	ReadOnly bool     `name:"read-only" help:"These hosts may not write."`
	Change   bool     `help:"Set whether one host that has the volume may write: it may unless you add --read-only."`
}

func (lunMapCmd) examples() []example {
	return []example{
		{line: "pmsapp lun map vm1 pve1"},
		{"Forbid the writes of one host:", "pmsapp lun map vm1 pve1 --change --read-only"},
	}
}

// Help implements kong.HelpProvider.
func (lunMapCmd) Help() string {
	return "A volume that has a target of its own keeps it, and the hosts log in there. " +
		"In QEMU's iscsi:// URL, add 16384 to a LUN number above 255. ESXi offloads copies (XCOPY) only " +
		"between mapped volumes."
}

func (cmd lunMapCmd) Run(e *env) error {
	request := api.NewMap{Volume: cmd.Volume, LUN: cmd.LUN, ReadOnly: cmd.ReadOnly, Change: cmd.Change}
	if len(cmd.Host) == 1 {
		request.Host = cmd.Host[0]
	} else {
		request.Hosts = cmd.Host
	}

	return e.call(func(c *api.Client) error {
		m, err := c.MapLUN(e.ctx, request)
		if err != nil {
			return err
		}
		return e.show(m, func(w io.Writer) {
			fmt.Fprintf(w, "%s is LUN %d of %s for %s\n", m.Volume, m.LUN, m.Target, m.Host)
			for _, p := range m.HostPortals {
				fmt.Fprintf(w, "  %s\n", api.ISCSIURL(p, m.Target, m.LUN))
			}
			if others := cmd.Host[1:]; len(others) > 0 {
				fmt.Fprintf(w, "It is also a LUN of %s: pmsapp lun list has the numbers.\n", humanize.Names(others))
			}
			if m.Warning != "" {
				fmt.Fprintf(w, "Warning: %s\n", m.Warning)
			}
			if m.Hint != "" {
				fmt.Fprintln(w, m.Hint)
			}
			e.mentionScript(w, m.Volume+" --host "+m.Host)
		})
	})
}

type lunUnmapCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	Host   string `arg:"" help:"The host's name."`
}

func (lunUnmapCmd) examples() []example {
	return []example{{line: "pmsapp lun unmap vm1 pve1"}}
}

func (cmd lunUnmapCmd) Run(e *env, c *api.Client) error {
	out, err := c.EndMap(e.ctx, cmd.Volume, cmd.Host)
	if err != nil {
		return err
	}
	return e.reportDisconnected(out, "%s is no LUN of %s any more; its data is kept.", cmd.Volume, cmd.Host)
}
