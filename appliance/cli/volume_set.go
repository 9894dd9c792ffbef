package cli

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type volumeSetCmd struct {
	Volume     string `arg:"" help:"The volume's name."`
	Durability string `enum:",disk,memory" default:"" placeholder:"disk|memory" help:"Where a write is when it is acknowledged. With memory, unflushed writes are lost if all replicas lose power or restart at once, and each host must rescan the disk after the change."`

	Server string `help:"The storage node that serves the volume. leader: whichever node leads. auto: the node whose home address its hosts use, or else the leader." placeholder:"NODE|leader|auto"`

	useFlag

	newClassFlag

	Note     *string           `help:"Any text." placeholder:"TEXT"`
	Label    map[string]string `help:"A name and any text; repeat it for several: those are all that it has then." mapsep:"none" placeholder:"NAME=TEXT"`
	NoNote   bool              `help:"Remove its note."`
	NoLabels bool              `help:"Remove its labels."`
}

func (volumeSetCmd) examples() []example {
	return []example{
		{line: `pmsapp volume set vm1 --note "web shop" --label owner=anna`},
		{line: "pmsapp volume set vm1 --class ssd"},
		{line: "pmsapp volume set vm1 --durability memory"},
		{line: "pmsapp volume set vm1 --server node2"},
		{line: "pmsapp volume set vm1 --use exclusive"},
	}
}

// settings converts the command's flags into the volume settings to change.
func (cmd volumeSetCmd) settings() api.VolumeSettings {
	s := api.VolumeSettings{Note: cmd.Note, Labels: cmd.Label, Use: cmd.Use, Class: cmd.Class, Server: cmd.Server,
		Durability: cmd.Durability}
	if cmd.NoNote {
		s.Note = new("")
	}
	if cmd.NoLabels {
		s.Labels = map[string]string{}
	}
	return s
}

// Help implements kong.HelpProvider.
func (volumeSetCmd) Help() string {
	return "With --server auto, mapped volumes and exports with --paths redirect do not follow their hosts.\n\n" +
		"With --durability memory, if the node of one replica restarts while another replica is offline, the volume " +
		"waits for the offline one, unless the volume had no writes for 30 s. pmsapp volume force ends the wait, and " +
		"loses what was not flushed.\n\n" +
		"Unless a volume is shared, pmsApp accepts writes from only one of several Windows hosts: the one that wrote " +
		"first. After a failover, that can be a different host. This safeguard needs Windows' default iSCSI names. " +
		"Volumes that were restored, or made before 0.7.0, have it only with --use exclusive. To move the disk to " +
		"another host, disconnect the first host, and then reconnect the other one."
}

func (cmd volumeSetCmd) Run(e *env) error {
	s := cmd.settings()
	if reflect.ValueOf(s).IsZero() {
		return usageError{error: errors.New(
			"name what is to change: --class, --durability, --server, --use, --note or --label")}
	}
	return e.call(func(c *api.Client) error {
		v, err := c.SetVolume(e.ctx, cmd.Volume, s)
		if err != nil {
			return err
		}
		return e.show(v, func(w io.Writer) { printSettings(w, s, v) })
	})
}

// printSettings prints the resulting values of the settings that a command has changed.
func printSettings(w io.Writer, s api.VolumeSettings, v api.Volume) {
	if s.Note != nil || s.Labels != nil {
		fmt.Fprintf(w, "name\t%s\n", v.Name)
		showLabels(func(k, format string, a ...any) { fmt.Fprintf(w, k+"\t"+format+"\n", a...) }, v.Note, v.Labels)
	}
	if s.Use != "" {
		fmt.Fprintf(w, "%s is %s.\n", v.Name, v.Use)
	}
	if s.Class != "" {
		printClass(w, v)
	}
	if s.Server != "" {
		printServer(w, v)
	}
	if s.Durability != "" {
		fmt.Fprintf(w, "%s has the durability %s. %s\n", v.Name, v.Durability, describeDurability(v))
	}
}

// showSettings prints a volume's class, durability and scratch flag for `volume show`. It leaves out settings that have
// their default values.
func showSettings(line func(k, format string, a ...any), v api.Volume) {
	showClass(line, v)
	showDurability(line, v)
	if v.Scratch {
		line("scratch", "it does not go to the trash when it is deleted")
	}
}

// hasSeveralSettings tells whether more than one of the settings of a command is given.
func hasSeveralSettings(given ...bool) bool {
	return len(slices.DeleteFunc(given, func(is bool) bool { return !is })) > 1
}

// durabilityFlag is the flag of the commands that create volumes and shares.
type durabilityFlag struct {
	Durability string `enum:"disk,memory" default:"disk" help:"Where a write is when it is acknowledged: on the disk of every in-sync replica, or in the memory of each. With memory, writes that hosts have not flushed are lost if all replicas lose power or restart at once."`
}

// showDurability prints the durability of a volume, unless every acknowledged write is on stable media, which is
// usual.
func showDurability(line func(k, format string, a ...any), v api.Volume) {
	if v.Durability == api.Memory || v.Cached {
		line("durability", "%s: %s", v.Durability, describeDurability(v))
	}
	if v.Losses > 0 {
		line("unflushed lost", "%d times all replicas had restarted, or failed to flush, with writes that hosts had "+
			"not flushed", v.Losses)
	}
}

// describeDurability says which acknowledged writes of a volume could still be lost.
func describeDurability(v api.Volume) string {
	switch {
	case v.Durability == api.Memory:
		return "What hosts have written and not flushed (SYNCHRONIZE CACHE, FUA, NFS COMMIT) is lost if all in-sync " +
			"replicas lose power, or restart, at once; it is flushed every few seconds. " +
			"A host that has the disk open must look at it again, or it never flushes."
	case v.Cached:
		return "What was acknowledged before is being flushed."
	}
	return "Every acknowledged write is on stable media of all in-sync replicas."
}

type useFlag struct {
	Use string `enum:",shared,exclusive" default:"" placeholder:"shared|exclusive" help:"exclusive: each host has one connection, and no two hosts use the volume at the same time; reads are faster then. shared: several hosts may use it at once."`
}
