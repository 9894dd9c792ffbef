package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"
)

// everydayHelp is what `pmsapp --help` prints. TestEverydayHelp limits it to 18 commands, and parses its examples.
const everydayHelp = `Usage: pmsapp <command> [flags]

Shared storage from the local disks of your hosts.

Health:
  status       Show the health of the cluster, and what to do next.
  check        Find mistakes in the configuration and on this machine.
  event        Show the events. "audit" shows changes and logins.
  top          Show how fast hosts read and write.
  notify       Send warnings by email, chat or webhook.

Storage:
  volume       Create, resize and delete replicated disks.
  lun          Give volumes to hosts by iSCSI.
  host         Add hypervisor hosts, and print their set-up scripts.
  share        Create NFS shares, and give them to clients.

Protection:
  snapshot     Take snapshots of volumes, and roll back to them.
  schedule     Make snapshots and backups regularly.
  backup       Back up volumes, and restore them.
  repository   Add a bucket, a NAS or a USB disk for backups.

Cluster:
  setup        Make this machine a node, in a browser.
  node         Add, restart and replace nodes.
  pool         Add and replace disks.
  cluster      Shut down or upgrade the whole cluster.
  user         Give people their own logins and roles.

Examples:
  pmsapp volume create vm1 --size 100G
  pmsapp snapshot create vm1 --name before-upgrade
  pmsapp backup restore vm1 latest --as vm1-old
  pmsapp node maintenance node1

Run "pmsapp <command> --help" for the flags and examples of a command.
Run "pmsapp --help-all" for all commands, and the flags that they share.
`

// example is a command line that the help shows, below a sentence that says what it is for.
type example struct {
	purpose string
	line    string
}

// exampleProvider is a command with examples. TestExamples requires them of each command that is not hidden.
type exampleProvider interface {
	examples() []example
}

// examplesOf returns the examples that the type of a command declares.
func examplesOf(command *kong.Node) []example {
	provider, hasExamples := command.Target.Addr().Interface().(exampleProvider)
	if !hasExamples {
		return nil
	}

	return provider.examples()
}

// addExamples completes the help of each command with its aliases and its examples. If two commands share a type, each
// shows only the examples that call it.
func addExamples(app *kong.Application) {
	addAliases(app.Node)

	for _, command := range app.Leaves(false) {
		for _, e := range examplesOf(command) {
			_, called, _ := resolveAliases(app.Node, strings.Fields(e.line)[1:])
			if called == command {
				command.Detail += fmt.Sprintf("\n\n%s\n\n\t%s", e.purpose, e.line)
			}
		}
	}
}

func helpLayout() kong.HelpOptions {
	return kong.HelpOptions{Compact: true, NoExpandSubcommands: true, ValueFormatter: kong.DefaultHelpValueFormatter}
}

// printHelp is the program's kong.HelpPrinter. It prints the help of the named command, with examples. If no command is
// named, it prints the short overview everydayHelp.
func printHelp(layout kong.HelpOptions, k *kong.Context) error {
	if k.Selected() == nil {
		_, err := io.WriteString(k.Stdout, everydayHelp)
		return err
	}
	addExamples(k.Model)
	return kong.DefaultHelpPrinter(layout, k)
}

// helpAllFlag is the flag --help-all. Without a command it lists all commands, whereas --help lists only the common
// ones. After a command the two flags are equivalent.
type helpAllFlag bool

// BeforeReset is called by kong before it checks the rest of the command line, so --help-all needs no command.
func (helpAllFlag) BeforeReset(k *kong.Context) error {
	addExamples(k.Model)
	if err := kong.DefaultHelpPrinter(helpLayout(), k); err != nil {
		return err
	}
	k.Exit(0)
	return nil
}
