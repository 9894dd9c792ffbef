package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// cloneCmds are the commands about clones.
type cloneCmds struct {
	Create  cloneCreateCmd  `cmd:"" help:"Clone a snapshot: create a volume that shares its data."`
	List    cloneListCmd    `cmd:"" help:"List the clones."`
	Flatten cloneFlattenCmd `cmd:"" help:"Copy the data that a clone shares with its source snapshot, so that it becomes independent."`
}

// cloneFlags are the flags of the commands that create a clone.
type cloneFlags struct {
	Replicas   int    `help:"How many copies, each on a node of its own: 1 to 3. By default as many as the source volume has." placeholder:"N"`
	Durability string `enum:",disk,memory" default:"" help:"What an acknowledged write means: disk or memory, as for volume create. By default that of the source volume." placeholder:"disk|memory"`

	Class string `help:"The class of its pools, or any. By default that of the source volume. It begins in the pools of its source, and then moves." placeholder:"CLASS|any"`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
	Scratch       bool `help:"When it is deleted, it does not go to the trash."`
	Replace       bool `help:"Make a scratch clone, in place of one with this name to which no host is logged in. It keeps the hosts of that one."`
	labelFlags
	Initiator []string `help:"Export it to the host with this iSCSI name at once; repeat it for several." type:"initiators" placeholder:"IQN"`
	Host      []string `help:"Make it a LUN of this host, a name of host list, at once; repeat it for several." placeholder:"HOST"`
	Address   []string `sep:"none" help:"Export it at once, to hosts at this address, network or @GROUP only; repeat it for several." type:"networks" placeholder:"ADDRESS"`
	LUN       *uint16  `name:"lun" help:"Its number for the one --host, 0 to 16383; by default one that no other volume has had there." placeholder:"N"`
	Export    bool     `help:"Let the hosts of the source volume use it, too, as one more LUN or share."`
}

// request returns the request for a clone of a volume.
func (f cloneFlags) request(source, name string) (api.NewClone, error) {
	n := api.NewClone{Source: source, Name: name, Replicas: f.Replicas, Durability: f.Durability, Class: f.Class,
		OverSubscribe: f.OverSubscribe, Note: f.Note, Labels: f.Label, Hosts: f.Host, LUN: f.LUN, SameHosts: f.Export,
		Scratch: f.Scratch, Replace: f.Replace}
	if len(f.Initiator)+len(f.Address) > 0 {
		n.Export = &api.NewExport{Initiators: f.Initiator, Addresses: f.Address}
	}
	ways := 0
	for _, chosen := range []bool{f.Export, n.Export != nil, len(f.Host) > 0} {
		if chosen {
			ways++
		}
	}
	switch {
	case ways > 1:
		return n, usageError{error: errors.New("choose one of --export, --initiator and --host")}
	case f.LUN != nil && len(f.Host) != 1:
		return n, usageError{error: errors.New("--lun is the clone's number for one host: name that with --host")}
	}
	return n, nil
}

type cloneCreateCmd struct {
	Volume   string `arg:"" help:"The volume that has the snapshot."`
	Snapshot string `arg:"" help:"The snapshot's name, or latest for the newest one."`
	Name     string `arg:"" help:"The clone's name: letters, digits, and - _ . between them."`
	cloneFlags
}

func (cloneCreateCmd) examples() []example {
	return []example{
		{"Make a new volume from a snapshot, for the hosts of the old one:",
			"pmsapp clone create vm1 gold web1 --export"},
		{"Renew a throw-away copy:", "pmsapp clone create vm1 latest test1 --replace --host pve1"},
	}
}

// Help implements kong.HelpProvider.
func (cloneCreateCmd) Help() string {
	return "Rebuilding a replica of the clones' source needs space for both the old and the new replica.\n\n" +
		"Twenty clones that have each changed 1 % of a template need 1.2 times its space if the changes are " +
		"contiguous, and 4 times if they are scattered. Data that clones share becomes free only when the last of " +
		"them is flattened or purged."
}

func (cmd cloneCreateCmd) Run(e *env) error {
	n, err := cmd.request(cmd.Volume, cmd.Name)
	if err != nil {
		return err
	}
	n.Snapshot = cmd.Snapshot
	return e.clone(n)
}

// clone creates a clone, and says what was created.
func (e *env) clone(n api.NewClone) error {
	return e.call(func(c *api.Client) error {
		v, err := c.CreateClone(e.ctx, n)
		if err != nil {
			return err
		}
		return e.show(v, func(w io.Writer) { printClone(w, v, n) })
	})
}

func printClone(w io.Writer, v api.Volume, n api.NewClone) {
	from := "what " + n.Source + " is now"
	if n.Snapshot == api.LatestSnapshot && v.Source != nil {
		n.Snapshot = v.Source.Snapshot
	}
	if n.Snapshot != "" {
		from = "snapshot " + n.Snapshot + " of " + n.Source
	}
	fmt.Fprintf(w, "%s has %s, and begins as %s. It can be used at once.\n", v.Name, humanize.Size(v.Size), from)
	if n.Flatten && v.Source != nil {
		fmt.Fprintf(w, "Its data is copied in the background: pmsapp clone list shows how far that is.\n")
	}
	if v.Share && n.SameHosts {
		fmt.Fprintf(w, "The clients of %s may mount it: pmsapp share show %s has the address.\n", n.Source, v.Name)
	} else if v.Share {
		fmt.Fprintf(w, "pmsapp share export %s --client NETWORK lets clients mount it.\n", v.Name)
	} else if v.LUN == nil && len(v.Maps) == 0 {
		fmt.Fprintf(w, mapAdvice, v.Name)
	}
	showExports(w, v)
	if v.Hint != "" {
		fmt.Fprintln(w, v.Hint)
	}
}

type cloneListCmd struct{}

func (cloneListCmd) Run(e *env, c *api.Client) error {
	s, err := e.lastKnownStatus(c)
	if err != nil {
		return err
	}
	clones := []api.Volume{}
	for _, v := range s.Volumes {
		if v.Source != nil {
			clones = append(clones, v)
		}
	}
	return e.show(clones, func(w io.Writer) {
		row(w, "CLONE", "SOURCE VOLUME", "SOURCE SNAPSHOT", "SIZE", "USED", "STATE", "FLATTEN")
		for _, v := range clones {
			row(w, v.Name, v.Source.Volume, sourceSnapshot(v.Source), humanize.Size(v.Size), usedBytes(v.Used),
				v.State,
				flattenProgress(v.Flatten))
		}
	})
}

// sourceSnapshot names the snapshot that a clone shares data with.
func sourceSnapshot(s *api.CloneSource) string {
	if s.Deleted {
		return s.Snapshot + " (deleted)"
	}
	return s.Snapshot
}

// flattenProgress returns the progress of flattening a clone as a percentage, or the error if the flattening has
// failed. It returns "" if nothing is being copied.
func flattenProgress(f *api.Flattening) string {
	switch {
	case f == nil || f.Total == 0:
		return ""
	case f.Error != "":
		return "failed: " + f.Error
	}
	return fmt.Sprintf("%d%%", 100*f.Done/f.Total)
}

// showSource prints the source snapshot of a clone, and the progress of its flattening. It prints nothing for a volume
// that is not a clone.
func showSource(line func(k, format string, a ...any), v api.Volume) {
	if v.Source == nil {
		return
	}
	line("clone of", "snapshot %s of %s", sourceSnapshot(v.Source), v.Source.Volume)
	switch f := v.Flatten; {
	case f == nil:
	case f.Error != "":
		line("flatten", "failed, and is tried again: %s", f.Error)
	default:
		line("flatten", "%s of %s done", humanize.Size(f.Done), humanize.Size(f.Total))
	}
}

type cloneFlattenCmd struct {
	Name string `arg:"" help:"The clone's name."`
	Stop bool   `help:"Stop flattening. What was copied stays copied."`
}

func (cloneFlattenCmd) examples() []example {
	return []example{{line: "pmsapp clone flatten web1"}}
}

// Help implements kong.HelpProvider.
func (cloneFlattenCmd) Help() string {
	return "After flattening the linked clones of a Proxmox template, remove the template's prefix, such as " +
		"base-100-disk-0/, from the disk names in the clones' configurations. Otherwise qm disk rescan lists " +
		"these disks twice."
}

func (cmd cloneFlattenCmd) Run(e *env, c *api.Client) error {
	v, err := c.FlattenVolume(e.ctx, cmd.Name, api.Flatten{Stop: cmd.Stop})
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) {
		switch {
		case v.Source == nil:
			fmt.Fprintf(w, "%s has all of its data itself: there is nothing to copy.\n", v.Name)
		case cmd.Stop:
			fmt.Fprintf(w, "%s goes on sharing data with snapshot %s of %s.\n", v.Name, sourceSnapshot(v.Source),
				v.Source.Volume)
		default:
			fmt.Fprintf(w, "%s copies what it shares with snapshot %s of %s, while hosts use it. pmsapp clone "+
				"list shows how far it is.\n", v.Name, sourceSnapshot(v.Source), v.Source.Volume)
		}
	})
}

// sharedBy returns a sentence about the clones that share the data of a volume or snapshot that is being deleted, and
// about the consequences. It returns "" if there are no such clones.
func sharedBy(clones []api.Reader) string {
	var names []string
	for _, r := range clones {
		name := r.Volume
		if r.Deleted {
			name += " (in the trash)"
		}
		names = append(names, name)
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("Its clone %s keeps working. The space that they share is freed when %s is purged or "+
			"flattened.", names[0], clones[0].Volume)
	}
	return fmt.Sprintf("Its clones keep working: %s. The space that they share is freed when the last of them is "+
		"purged or flattened.", strings.Join(names, ", "))
}
