package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/disks"
	"github.com/pmsapp/pmsapp/appliance/storage/joined"
	"github.com/pmsapp/pmsapp/appliance/storage/smart"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// diskCmds are the commands about disks.
type diskCmds struct {
	List     diskListCmd     `cmd:"" help:"List the disks of all nodes, used or free, with their health."`
	Examine  diskExamineCmd  `cmd:"" group:"For services:" alias:"smart" help:"Read the SMART data of this machine's disks now, as root."`
	Announce diskAnnounceCmd `cmd:"" group:"For services:" alias:"partprobe" help:"Make this machine's kernel read the partitions of new pools now, as root."`
	LVMJob   diskLVMJobCmd   `cmd:"" name:"lvm-job" hidden:"" help:"Be the service pmsapp-lvm, which joins disks."`
}

type diskListCmd struct{}

// Help implements kong.HelpProvider.
func (diskListCmd) Help() string {
	return "A disk counts as failing if its SMART status, an attribute or a self-test says so. It also does after an " +
		"unreadable sector, 100 reallocated sectors, or 10 uncorrected errors. A failed self-test counts until the " +
		"disk passes a long one (smartctl --test=long DISK). With or without SMART, a disk is also failing if its " +
		"pool needed repairs on three occasions, or in 32 separate ranges, within 180 days."
}

func (diskListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Disks(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) { listDisks(w, all) })
}

// listDisks writes a table of disks, and below it what does not fit into a cell.
func listDisks(w io.Writer, all api.Disks) {
	figure := func(n *int64, unit string) string {
		if n == nil {
			return "-"
		}
		return fmt.Sprint(*n, unit)
	}
	row(w, "NODE", "DISK", "SIZE", "MODEL", "SERIAL", "HEALTH", "WEAR", "TEMP", "ERRORS", "USE")
	var notes []string
	noted := map[string][]string{} // the disks to which each note applies
	for _, d := range all.Disks {
		row(w, d.Node, d.Name, humanize.Size(d.Size), d.Model, d.Serial, d.Health,
			figure(d.Wear, " %"), figure(d.Celsius, " C"), figure(d.Errors, ""), diskUse(d))
		for _, note := range []string{strings.Join(d.Faults, "; "), d.Note} {
			if note != "" && noted[note] == nil {
				notes = append(notes, note)
			}
			noted[note] = append(noted[note], d.Name+" on "+d.Node)
		}
	}
	for _, note := range notes {
		fmt.Fprintf(w, "%s: %s\n", strings.Join(noted[note], ", "), note)
	}
	for _, p := range all.Unwatched {
		place := "the state directory"
		if p.Pool != "" {
			place = "pool " + humanize.Word(p.Pool)
		}
		fmt.Fprintf(w, "%s finds no disk below %s, so it cannot warn when that disk fails.\n", p.Node, place)
	}
	if len(all.Silent) > 0 {
		fmt.Fprintf(w, "%s did not answer.\n", humanize.Names(all.Silent))
	}
}

func diskUse(d api.NodeDisk) string {
	switch d.Use {
	case api.DiskPool:
		return "pool " + strings.Join(d.Pools, ", ")
	case api.DiskFree:
		return "free: " + d.Path
	}
	return d.Use + ": " + d.Holds
}

type diskExamineCmd struct{}

// examineLimit is how long a disk may take to answer smartctl.
const examineLimit = 30 * time.Second

func (diskExamineCmd) Run(e *env) error {
	if os.Geteuid() != 0 {
		return errors.New("only root may ask disks for their health: use sudo")
	}
	program, err := exec.LookPath("smartctl")
	if err != nil {
		return errors.New("smartctl is not there: install the package smartmontools")
	}
	own, err := disks.LocalDisks("/")
	if err != nil {
		return err
	}
	outcomes, err := smart.Examiner{Program: program, Dir: smart.Dir, Timeout: examineLimit}.Examine(e.ctx, own)
	if err != nil {
		return fmt.Errorf("examining the disks: %w", err)
	}
	byName := map[string]smart.Outcome{}
	for i, d := range own {
		byName[d.Name()] = outcomes[i]
	}
	return e.show(byName, func(w io.Writer) {
		row(w, "DISK", "OUTCOME")
		for _, d := range own {
			row(w, d.Name(), string(byName[d.Name()]))
		}
	})
}

type diskAnnounceCmd struct{}

func (diskAnnounceCmd) examples() []example {
	return []example{{"Let lsblk and Proxmox show the partition of a new pool at once:", "pmsapp disk announce"}}
}

func (diskAnnounceCmd) Run(*env) error {
	if os.Geteuid() != 0 {
		return errors.New("only root may make the kernel read partitions: use sudo")
	}
	own, err := disks.LocalDisks("/")
	for _, d := range own {
		err = errors.Join(err, disks.Announce(d))
	}
	return err
}

// diskLVMJobCmd is the service pmsapp-lvm, whose socket is standard input and output.
type diskLVMJobCmd struct{}

func (diskLVMJobCmd) Run(e *env) error { return joined.ThisMachine().Answer(e.ctx, e.In, e.Out) }
