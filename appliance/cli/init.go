package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

type initCmd struct {
	poolFlag
	Virtual string `help:"A free IPv4 address, which becomes the virtual address." type:"ip" placeholder:"ADDRESS"`

	Restore string   `help:"A backup of a catalog (pmsapp catalog backup): form a new cluster from it. Its volumes wait for pmsapp volume force." placeholder:"FILE" type:"path"`
	Link    []string `help:"An address of this machine on a direct cable to another node; repeat it for each cable." placeholder:"ADDRESS"`
	Encrypt bool     `help:"Encrypt the disks of this cluster, as pmsapp encryption on does."`
	Sheet   string   `help:"A file with a recovery sheet: that of the catalog, for --restore, or the newest one for the disks, which encrypts them." type:"existingfile" placeholder:"FILE"`

	FormerClusterOff bool `help:"With --restore, and without the key of its secrets: confirm that the other nodes are off, and stay off until they have joined again."`

	NoSnapshots bool `help:"Do not make the schedule hourly, which keeps 24 hourly and 7 daily snapshots of every volume."`
}

func (initCmd) examples() []example {
	return []example{
		{line: "pmsapp init --pool /dev/disk/by-id/DISK --virtual 192.168.1.10"},
		{line: "pmsapp init --restore FILE"},
	}
}

// Help implements kong.HelpProvider.
func (initCmd) Help() string {
	return "With --restore, --yes goes on even if nodes of the old cluster still run. They are superseded, and stop " +
		"serving.\n\n" +
		"To use --encrypt in a script, save the recovery sheet to a file, and repeat the command with --sheet FILE. " +
		"On a node, put that file in /run, so that it is never written to a disk."
}

func (cmd initCmd) Run(e *env) error {
	if cmd.FormerClusterOff && cmd.Restore == "" {
		return usageError{error: errors.New("--former-cluster-off needs --restore")}
	}

	if cmd.Pool != nil || cmd.Virtual != "" {
		return cmd.beginByPlan(e)
	}

	return setup.WithLinks(e.Config, cmd.Link, func(c config.Config) error { return cmd.begin(e, c) })
}

// beginByPlan makes the first node as the set-up page does.
func (cmd initCmd) beginByPlan(e *env) error {
	if cmd.Restore != "" || cmd.Encrypt || cmd.Sheet != "" {
		return usageError{error: errors.New("--pool and --virtual do not go with --restore, --encrypt or --sheet: " +
			"leave them out, and use pmsapp pool add and pmsapp virtual-address set afterwards")}
	}

	p := setup.Plan{Pools: cmd.Pool, Links: cmd.Link, Snapshots: !cmd.NoSnapshots, Zone: localZone("/etc")}
	if cmd.Virtual != "" {
		p.Virtual = &cmd.Virtual
	}

	c, err := e.agreeOnPlan(&p)
	if err != nil {
		return err
	}

	made, err := setup.Apply(e.ctx, e.Config, p)
	if err != nil {
		return err
	}

	return cmd.show(e, c, made)
}

func (cmd initCmd) begin(e *env, c config.Config) error {
	if err := e.acceptPools(c.Pools); err != nil {
		return err
	}
	backup, keys, err := cmd.readBackupAndKeys(e, c)
	if err != nil {
		return err
	}
	if err := cmd.checkFormerCluster(e, c, backup); err != nil {
		return err
	}
	var schedule []catalog.Body
	if cmd.Restore == "" && !cmd.NoSnapshots {
		schedule = setup.FirstSchedule(localZone("/etc"), time.Now())
	}
	var made bootstrap.Made
	if len(keys) == 0 {
		made, err = bootstrap.Init(e.ctx, c, backup, schedule...)
	} else if made, err = bootstrap.InitEncrypted(e.ctx, c, backup, keys, schedule...); err == nil {
		err = made.Install(e.ctx, c.State)
	}
	if err != nil {
		return err
	}

	return cmd.show(e, c, made)
}

// show reports the first node.
func (cmd initCmd) show(e *env, c config.Config, made bootstrap.Made) error {
	e.arrangeLocalPools(c.Pools)

	return e.show(made, func(w io.Writer) {
		if made.Pending != nil {
			fmt.Fprintln(w, "Until a second node has joined, each start of this machine needs the recovery sheet.")
		}
		if made.Backup != nil {
			printAfterRestore(w, made, e.Config)
			return
		}
		fmt.Fprintf(w, "%s is the first node of cluster %s.\n", c.Name, made.Cluster)
		fmt.Fprintf(w, "The admin token is in %s.\n", made.TokenFile)
		if !cmd.NoSnapshots {
			fmt.Fprintln(w, "The schedule hourly takes snapshots of all volumes: see pmsapp schedule list.")
		}
		printPoolHint(w, c.Pools, e.Config)
		printStartCommand(w, e.Config)
	})
}

// acceptPools returns an error if the pools of a new node would do a harm that the admin does not accept.
func (e *env) acceptPools(pools []string) error {
	if e.Yes || slices.Contains(e.Accept, api.UnsafePlace) {
		return nil
	}

	ctx, _ := api.WithAcceptance(e.ctx, "") // Only an unknown kind makes it fail.
	if refusal, isRefused := errors.AsType[*api.Error](bootstrap.RefuseUnsafePools(ctx, pools)); isRefused {
		return e.confirmHarms(refusal)
	}

	return nil
}

// printStartCommand prints the command that starts the node.
func printStartCommand(w io.Writer, file string) { fmt.Fprintf(w, "Now: %s\n", startCommand(file)) }

// startCommand returns the command that starts the node. For the default configuration file, that command starts the
// systemd service, because a node that was started by hand would not come back after a reboot.
func startCommand(file string) string {
	if file == defaultConfig {
		return "systemctl enable --now pmsapp (without the service: pmsapp serve)"
	}
	return "pmsapp serve --config " + file
}

// printPoolHint says how to add a pool to a node that has none. Without this hint, users would notice the missing pool
// only when they create a volume.
func printPoolHint(w io.Writer, pools []string, file string) {
	if len(pools) == 0 {
		fmt.Fprintf(w, "It has no pool yet: name an empty directory in pools in %s or, once it runs, type pmsapp "+
			"pool add DIRECTORY.\n", file)
	}
}

// printAfterRestore prints what the user has to do after a cluster was restored from a backup.
func printAfterRestore(w io.Writer, made bootstrap.Made, config string) {
	fmt.Fprintf(w, "Cluster %s is restored here, from %s.\n", made.Cluster, describeBackup(*made.Backup))
	fmt.Fprintf(w, "Its keys are new. Stop the hosts that still use nodes of the old cluster.\n")
	fmt.Fprintf(w, "The admin token, a new one too, is in %s.\n", made.TokenFile)
	printStartCommand(w, config)
	if len(made.Absent) > 0 {
		fmt.Fprintf(w, "Then let %s join under the same names, each with its pools as they are; pmsapp status shows "+
			"how. A machine with an empty state directory needs pmsapp node token here, and pmsapp join there.\n",
			strings.Join(made.Absent, ", "))
	}
	if virtual := made.Dropped.Virtual; virtual.IsSet() {
		fmt.Fprintf(w, "The virtual address is now that of pmsapp.toml. Unless this is a trial, give the hosts "+
			"theirs back: pmsapp virtual-address set %s\n", virtual.Portal.Addr())
	}
	if made.Dropped.Backup != nil {
		fmt.Fprintln(w, "The catalog's backups are now copied as pmsapp.toml says: see pmsapp catalog copies show.")
	}
	if made.WithoutSecrets {
		fmt.Fprintln(w,
			"The backup's secrets are not restored, because their key is missing. What needs one is closed.")
	}
	for _, line := range made.SetAgain {
		fmt.Fprintln(w, escapeControls(line))
	}
	fmt.Fprintf(w, "No volume is served until pmsapp volume force names the replica that it goes on with.\n")
}

// defaultConfig is the default of --config: the file that the service of packaging/systemd/pmsapp.service reads.
const defaultConfig = "/etc/pmsapp/pmsapp.toml"
