// Package cli is the command line of pmsapp: its grammar, and what its commands print. Most commands call the REST
// API of a node. Those that work on this machine itself, such as serve, init and join, call packages below appliance.
//
// The code of the command `pmsapp X Y` is in the file X_Y.go if there is one, and otherwise in X.go. cli.go has the
// grammar, help.go the help, usage.go detects wrong calls, command_env.go has what all commands share (the client of
// the API, and how a result is printed), table_layout.go and sizes.go lay out tables and numbers.
//
// Package local runs a cluster on one machine, for the demo and for tests. Package demo shows a failover of such a
// cluster while programs write. Package diskimage reads and writes disk images, and package transfer copies them into
// and out of volumes. Package sitefile has the file of pmsapp site.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/version"
)

// globals are the flags of every command.
type globals struct {
	Config    string         `help:"The node's configuration file." default:"/etc/pmsapp/pmsapp.toml" env:"PMSAPP_CONFIG" type:"path" placeholder:"FILE"`
	API       []string       `help:"API addresses of the cluster, tried in turn; by default that of the node of --config." env:"PMSAPP_API" type:"host-port" placeholder:"HOST:PORT,..."`
	TokenFile string         `help:"The admin token; by default that of the node of --config." env:"PMSAPP_TOKEN_FILE" type:"path" placeholder:"FILE"`
	JSON      bool           `help:"Print JSON."`
	Yes       bool           `help:"Do not ask, and accept all harms that the cluster names, such as cutting off a host."`
	Accept    []api.HarmKind `help:"Accept only these harms: cuts-host, widens-access, reduces-protection, unsafe-place, empty-volume." env:"PMSAPP_ACCEPT" placeholder:"HARM"`

	Version versionFlag `help:"Print the release, its commit and date."`
	HelpAll helpAllFlag `help:"List all commands." hidden:""`
}

// versionFlag is the flag --version: it prints the release, commit and date of this program, and ends the program.
type versionFlag bool

// BeforeReset is called by kong before it checks the rest of the command line, so --version needs no command.
func (versionFlag) BeforeReset(k *kong.Kong) error {
	fmt.Fprintln(k.Stdout, version.Full())
	k.Exit(0)
	return nil
}

// grammar describes the command line to kong: all commands, their arguments and their flags.
type grammar struct {
	globals

	Serve serveCmd `cmd:"" group:"For services:" help:"Run this node."`
	Init  initCmd  `cmd:"" help:"Make this machine the first node of a new cluster."`
	Join  joinCmd  `cmd:"" help:"Make this machine a node of the cluster that gave the token."`
	Setup setupCmd `cmd:"" help:"Set up a whole cluster by ssh, or this machine in a browser."`
	Check checkCmd `cmd:"" help:"Check the configuration, this machine and the cluster for mistakes that would stop this node or lose data."`
	Demo  demoCmd  `cmd:"" help:"Run a demo: start three nodes on this machine, and kill one."`

	Drill    drillCmd   `cmd:"" alias:"failover-test" help:"Test a failover: make the leader fail on purpose, and measure the I/O pause."`
	Top      topCmd     `cmd:"" help:"Show live IOPS, throughput and latency, and the busiest clients and files."`
	Trace    traceCmd   `cmd:"" help:"Break down the latency of a slow volume: trace its requests for some seconds."`
	Status   statusCmd  `cmd:"" help:"Show the state of the cluster."`
	Task     taskCmds   `cmd:"" help:"Tasks: long-running work, such as resyncs, rebuilds and backups."`
	Support  supportCmd `cmd:"" alias:"support-bundle" help:"Create a support bundle: logs, states and goroutines of all nodes, without secrets."`
	Node     nodeCmds   `cmd:"" help:"Nodes."`
	Disk     diskCmds   `cmd:"" help:"Disks: the physical disks of the nodes, and their SMART health."`
	Pool     poolCmds   `cmd:"" help:"Pools: directories and block devices that hold replicas."`
	Volume   volumeCmds `cmd:"" help:"Volumes: replicated block devices."`
	Snapshot struct {
		snapshotCmds
		snapshotReadCmds
	} `cmd:"" help:"Snapshots: point-in-time copies of volumes."`
	Clone    cloneCmds    `cmd:"" help:"Clones: volumes that began as a snapshot."`
	Schedule scheduleCmds `cmd:"" help:"Schedules: snapshots that are made and deleted regularly."`

	Repository repositoryCmds `cmd:"" help:"Repositories: places outside the cluster that keep backups."`
	Backup     backupCmds     `cmd:"" help:"Backups: snapshots of volumes and shares, kept in a repository."`
	Standby    standbyCmds    `cmd:"" help:"The standby site: a copy of all volumes at another site, from which the guests can run."`
	Files      filesCmds      `cmd:"" help:"Files inside the disks of a guest, from an image of a backup or a snapshot."`

	Resync  resyncCmd   `cmd:"" help:"Background copies: pause or limit the resyncs, rebuilds and scrubs of all volumes."`
	Tune    tuneCmd     `cmd:"" help:"Timeouts of the whole cluster, towards hosts and between nodes."`
	LUN     lunCmds     `cmd:"" name:"lun" help:"LUNs: volumes exported by iSCSI."`
	Host    hostCmds    `cmd:"" help:"Hosts: initiators that LUNs are mapped to."`
	Share   shareCmd    `cmd:"" help:"Shares: volumes with files, exported by NFS."`
	Event   eventCmds   `cmd:"" help:"The event log."`
	Warning warningCmds `cmd:"" help:"Warnings that last until they are acknowledged."`
	Audit   auditCmds   `cmd:"" help:"The audit log: all changes and logins, with user and address."`
	User    userCmds    `cmd:"" help:"People who may use the API, each with a role."`
	Token   tokenCmds   `cmd:"" help:"Tokens with which programs may use the API. For machines that join: node token."`
	Notify  notifyCmds  `cmd:"" help:"Notifications of events and warnings, by email, chat or webhook."`
	CSI     csiCmds     `cmd:"" group:"For services:" name:"csi" help:"The driver for Kubernetes."`

	Heartbeat    heartbeatCmds      `cmd:"" help:"The heartbeat: calls to a monitoring service, which raises an alarm when they stop."`
	Connector    connectorCmds      `cmd:"" help:"Connectors for vSphere, which start the guests after a power cut."`
	SecondFactor secondFactorCmds   `cmd:"" alias:"2fa" help:"Two-factor authentication: the codes of an app (TOTP) that users need besides their passwords."`
	AddressGroup addressGroupCmds   `cmd:"" help:"Address groups: the addresses of several hosts under one name."`
	HomeAddress  homeAddressCmds    `cmd:"" alias:"floating-ip" help:"Home addresses: a floating IP for each node, by which a volume follows its host."`
	Encryption   encryptionCmds     `cmd:"" help:"The encryption of the disks, and of the traffic between replicas."`
	Unlock       unlockCmd          `cmd:"" group:"For repairs:" help:"Unlock the encrypted disks of this machine with the recovery sheet."`
	Certificate  webCertificateCmds `cmd:"" help:"A TLS certificate of your own, for the web interface."`

	VirtualAddress virtualAddressCmds `cmd:"" help:"The virtual address, which follows the leader."`
	UPS            upsCmds            `cmd:"" name:"ups" help:"The UPS of each node, for an orderly shutdown when the power fails."`

	Leader struct {
		Transfer transferCmd     `cmd:"" help:"Hand the leadership and all volumes over to another node."`
		Beside   leaderBesideCmd `cmd:"" name:"affinity" help:"Let the leadership move to the node on the busiest host's machine, or show why it stays."`
	} `cmd:"" help:"The leader."`
	HandOver transferCmd `cmd:"" name:"hand-over" help:"The same as leader transfer."`
	Admin    struct {
		Token adminTokenCmd `cmd:"" help:"Show this cluster's admin token on a node's own machine, or make a new one."`
	} `cmd:"" help:"Access for admins."`
	Catalog struct {
		Backup  catalogBackupCmd  `cmd:"" help:"Save the catalog to a file, for pmsapp init --restore."`
		Sheet   catalogSheetCmd   `cmd:"" help:"Print the recovery sheet whose key opens the secrets in the catalog's backups."`
		Confirm catalogConfirmCmd `cmd:"" help:"Prove that you have that sheet."`
		Compare catalogCompareCmd `cmd:"" group:"For repairs:" help:"Check that all nodes have the same catalog, and show what differs."`
		Copies  catalogCopiesCmds `cmd:"" help:"Copies of the catalog's daily backups, outside the cluster."`
	} `cmd:"" help:"The catalog: the cluster's configuration, with its nodes, volumes, hosts and shares."`
	Cluster clusterCmds `cmd:"" help:"The whole cluster."`
	Site    siteCmds    `cmd:"" help:"The configuration of the whole site as one file, for git and Ansible."`
}

// exited is the type of a panic that replaces os.Exit when the parser kong wants to end the process, as after --help.
// The function run recovers from the panic. The value is kong's exit status.
type exited int

// Exit statuses.
const (
	done      = 0
	failed    = 1 // the command was not carried out, or not to its end
	misuse    = 2 // a usage error, such as an unknown flag; nothing was tried
	different = 3 // site diff has found differences
)

// Run runs the command that args name, and returns the exit status. It prints an error to s.Err: as text that says
// what to do or, with --json, as {"error":{"code","message","hint"}}, the form that errors of the REST API have.
func Run(ctx context.Context, args []string, s Streams) int {
	err := run(ctx, args, s)
	if err == nil {
		return done
	}
	if errors.Is(err, errDifferent) {
		return different
	}
	status, asJSON := failed, slices.Contains(args, "--json")
	if wrong, ok := errors.AsType[usageError](err); ok {
		status = misuse
		if !asJSON {
			wrong.show(s.Err)
		}
	}
	if asJSON {
		printJSONError(s.Err, err)
	} else {
		fmt.Fprintln(s.Err, "pmsapp:", err)
	}
	return status
}

// printJSONError prints an error as JSON, for programs. An error that a node returned keeps its code. Any other has the
// code "usage" if the command line was invalid, and "failed" otherwise.
func printJSONError(w io.Writer, err error) {
	printed, wrong := &api.Error{Code: "failed", Message: err.Error()}, usageError{}
	switch {
	case errors.As(err, &wrong):
		printed.Code = "usage"
	case errors.As(err, &printed): // errors.As has stored the node's error in the variable printed
	}
	_ = writeJSON(w, struct { // if this fails, there is nowhere left to report it
		Error *api.Error `json:"error"`
	}{printed})
}

// run parses args, and runs the command that they name.
func run(ctx context.Context, args []string, s Streams) (err error) {
	var g grammar
	defer func() {
		if r := recover(); r != nil {
			if _, ok := r.(exited); !ok { // the type exited means that --help or --version is done
				panic(r)
			}
		}
	}()
	p, err := kong.New(&g, kong.Name("pmsapp"), kong.Description("Shared storage from the local disks of your hosts."),
		kong.Writers(s.Out, s.Err), kong.Exit(func(code int) { panic(exited(code)) }),
		kong.ConfigureHelp(helpLayout()), kong.Help(printHelp), valueParsers(), onlyCommandOf(asFlag(args)))
	if err != nil {
		return fmt.Errorf("building the command line: %w", err)
	}
	k, err := parse(p, asFlag(args))
	if err != nil {
		return err
	}

	e := &env{globals: &g.globals, Streams: s, ctx: ctx}
	if command, ok := k.Selected().Target.Addr().Interface().(clientCommand); ok {
		return e.call(func(c *api.Client) error { return command.Run(e, c) })
	}

	return k.Run(e)
}

// clientCommand is a command that has nothing to check or to ask before it calls the cluster, and so gets the client at
// once. The method Run of any other command takes only the env.
type clientCommand interface {
	Run(e *env, c *api.Client) error
}
