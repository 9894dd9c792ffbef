package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type volumeCreateCmd struct {
	Name     string   `arg:"" help:"The volume's name: letters, digits, and - _ . between them."`
	Size     *size    `help:"Its size, as in 10G. It is required without --from." placeholder:"SIZE"`
	Replicas int      `help:"How many copies, each on a node of its own: 1 to 3. By default 2, or as many as there are --nodes." placeholder:"N"`
	Nodes    []string `help:"The nodes that get them; by default those with the most unprovisioned space." placeholder:"NODE"`
	Block    *int     `help:"The logical block in bytes; by default 512, or the sector size of the disk in --from. ESXi and XCP-ng need 512." type:"bytes" enum:"512,4096" placeholder:"512|4096"`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
	Scratch       bool `help:"When it is deleted, it does not go to the trash."`
	imageFlags
	classFlag
	durabilityFlag
	useFlag
	labelFlags
	Initiator []string `help:"Export it to the host with this iSCSI name at once; repeat it for several." type:"initiators" placeholder:"IQN"`
	Host      []string `help:"Make it a LUN of this host, a name of host list, at once; repeat it for several." placeholder:"HOST"`
	OwnTarget bool     `name:"own-target" help:"With --host: give it a target of its own, as lun export does."`
	Address   []string `sep:"none" help:"Export it at once, to hosts at this address, network or @GROUP only; repeat it for several." type:"networks" placeholder:"ADDRESS"`
}

func (volumeCreateCmd) examples() []example {
	return []example{
		{line: "pmsapp volume create vm1 --size 100G --host pve1,pve2"},
		{line: "pmsapp volume create vm1 --size 100G"},
		{line: "pmsapp volume create vm1 --from vm1.vmdk"},
		{line: "pmsapp volume create films --size 2T --class hdd"},
	}
}

// Validate checks the flags that depend on --from.
func (cmd volumeCreateCmd) Validate() error {
	switch {
	case cmd.From == "" && cmd.Size == nil:
		return errors.New("missing flags: --size=SIZE or --from=FILE")
	case cmd.From == "" && (cmd.Format != "" || len(cmd.Allow) > 0):
		return errors.New("--format and --allow are about an image, so they need --from")
	case cmd.From == "" && (cmd.Force || cmd.DryRun):
		return errors.New("--force and --dry-run are about an image, so they need --from")
	}
	return nil
}

// Help implements kong.HelpProvider.
func (volumeCreateCmd) Help() string {
	return "If the image of --from refers to other files by the paths of another machine, they are looked for in the " +
		"image's own folder. --format raw copies a file as it is."
}

func (cmd volumeCreateCmd) Run(e *env) error {
	n := api.NewVolume{Name: cmd.Name, Replicas: cmd.Replicas, Nodes: cmd.Nodes,
		Durability: cmd.Durability, Scratch: cmd.Scratch, Class: cmd.Class, Use: cmd.Use,
		OverSubscribe: cmd.OverSubscribe, Note: cmd.Note, Labels: cmd.Label, Hosts: cmd.Host}
	if cmd.Block != nil {
		n.Logical = *cmd.Block
	}
	if cmd.Size != nil {
		n.Size = int64(*cmd.Size)
	}
	if len(cmd.Initiator)+len(cmd.Address) > 0 {
		n.Export = &api.NewExport{Initiators: cmd.Initiator, Addresses: cmd.Address}
	}
	if cmd.OwnTarget {
		n.Export, n.Hosts = &api.NewExport{Hosts: cmd.Host, Initiators: cmd.Initiator, Addresses: cmd.Address}, nil
	}
	n.Replicas = n.ReplicaCount()
	if cmd.From != "" {
		return e.importImage(n, cmd.imageFlags)
	}

	n.Logical = cmp.Or(n.Logical, diskprobe.SectorSize)

	return e.call(func(c *api.Client) error {
		v, err := c.CreateVolume(e.ctx, n)
		if err != nil {
			return err
		}

		return e.showCreated(v, n.Logical)
	})
}

// noteRemark prints the remark on a new volume to standard error, where scripts do not parse it.
func (e *env) noteRemark(v api.Volume) {
	if v.Remark != "" && !e.JSON {
		e.note("Note: %s", escapeControls(v.Remark))
	}
}

// showCreated reports a new volume, which has this logical block size.
func (e *env) showCreated(v api.Volume, block int) error {
	if block == diskprobe.LargeSectorSize && e.promptTerminal() != nil {
		e.note("Warning: ESXi and XCP-ng cannot use a volume with blocks of 4096 bytes; they need --block 512")
	}

	defer e.noteRemark(v)

	return e.show(v, func(w io.Writer) {
		fmt.Fprintf(w, "%s has %s on", v.Name, humanize.Size(v.Size))
		for i, r := range v.Replicas {
			sep := ""
			if i > 0 {
				sep = " and"
			}
			fmt.Fprintf(w, "%s %s", sep, r.Node)
		}
		if v.LUN == nil && len(v.Maps) == 0 {
			fmt.Fprintf(w, ". "+mapAdvice, v.Name)
		} else {
			fmt.Fprintln(w, ".")
			showExports(w, v)
		}
		if v.Durability == api.Memory {
			fmt.Fprintf(w, "Its durability is memory. %s\n", describeDurability(v))
		}
	})
}
