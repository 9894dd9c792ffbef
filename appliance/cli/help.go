package cli

import (
	"cmp"
	"fmt"
	"go/doc/comment"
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
  setup        Set up a whole cluster, or this machine in a browser.
  node         Add, restart and replace nodes.
  pool         Add and replace disks.
  cluster      Shut down or upgrade the whole cluster.
  user         Give people their own logins and roles.

Examples:
  pmsapp host add pve1 --iqn iqn.1993-08.org.debian:01:ab --address 192.168.1.21
  pmsapp volume create vm1 --size 100G --host pve1
  pmsapp snapshot create vm1 --name before-upgrade
  pmsapp backup restore vm1 latest --as vm1-old
  pmsapp node maintenance node1

Run "pmsapp <command> --help" for the flags and examples of a command.
Run "pmsapp --help-all" for all commands, and the flags that they share.
`

// example is a command line that the help shows.
type example struct {
	purpose string // a sentence above it; empty if the command's summary and flags already say what the line does
	line    string
}

// exampleProvider is a command with examples. TestExamples requires them of each command that needs arguments.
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

// addExamples completes the help of each command with its aliases and its examples.
func addExamples(app *kong.Application) {
	addAliases(app.Node)

	for _, command := range app.Leaves(false) {
		command.Detail += formatExamples(app, command)
	}
}

// formatExamples returns the paragraphs with a command's examples, of which those without a purpose come first. If two
// commands share a type, each shows only the examples that call it.
func formatExamples(app *kong.Application, command *kong.Node) string {
	var plain, explained string

	for _, e := range examplesOf(command) {
		_, called, _ := resolveAliases(app.Node, strings.Fields(e.line)[1:])
		if called != command {
			continue
		}

		if e.purpose == "" {
			plain += "\n\t" + e.line
		} else {
			explained += "\n\n" + e.purpose + "\n\n\t" + e.line
		}
	}

	switch strings.Count(plain, "\n") {
	case 0:
		return explained
	case 1:
		return "\n\nExample:\n" + plain + explained
	default:
		return "\n\nExamples:\n" + plain + explained
	}
}

func helpLayout() kong.HelpOptions {
	return kong.HelpOptions{Compact: true, NoExpandSubcommands: true, ValueFormatter: kong.DefaultHelpValueFormatter}
}

// commonFlagsLine ends the help of each command. TestHelpNamesTheCommonFlagsInOneLine keeps it complete.
const commonFlagsLine = "Common flags (see --help-all): --config --api --token-file --json --yes --accept"

// printHelp is the program's kong.HelpPrinter. It prints the help of the named command, and only names the flags that
// all commands share. If no command is named, it prints the short overview everydayHelp.
func printHelp(layout kong.HelpOptions, k *kong.Context) error {
	if k.Selected() == nil {
		_, err := io.WriteString(k.Stdout, everydayHelp)
		return err
	}

	for _, flag := range k.Model.Flags {
		flag.Hidden = true
	}

	if err := printFlagsThenDetail(layout, k); err != nil {
		return err
	}

	_, err := fmt.Fprintf(k.Stdout, "\n%s\n", commonFlagsLine)
	return err
}

// printFlagsThenDetail prints kong's help, but with a command's longer text and its examples below the flags.
func printFlagsThenDetail(layout kong.HelpOptions, k *kong.Context) error {
	addExamples(k.Model)

	command := cmp.Or(k.Selected(), k.Model.Node)
	detail := command.Detail
	command.Detail = ""

	err := kong.DefaultHelpPrinter(layout, k)
	if err != nil || detail == "" {
		return err
	}

	paragraphs := new(comment.Parser).Parse(detail)
	printer := comment.Printer{TextCodePrefix: "    "}

	_, err = fmt.Fprintf(k.Stdout, "\n%s", printer.Text(paragraphs))
	return err
}

// helpAllFlag is the flag --help-all. Without a command it lists all commands, whereas --help lists only the everyday
// ones. With or without a command, it explains the common flags.
type helpAllFlag bool

// BeforeReset is called by kong before it checks the rest of the command line, so --help-all needs no command.
func (helpAllFlag) BeforeReset(k *kong.Context) error {
	common := &kong.Group{Key: "common", Title: "Common flags:"}
	for _, flag := range k.Model.Flags {
		flag.Group = common
	}

	if err := printFlagsThenDetail(helpLayout(), k); err != nil {
		return err
	}

	k.Exit(0)
	return nil
}
