package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/setup/clustersetup"
)

// clusterFlags has the fields of clustersetup.Options.
type clusterFlags struct {
	Nodes      []string `help:"The storage nodes, as ssh reaches them." placeholder:"[USER@]HOST"`
	Witness    string   `help:"The witness; - prints its join token instead." placeholder:"[USER@]HOST"`
	Virtual    string   `help:"A free IPv4 address, which becomes the virtual address." type:"ip" placeholder:"ADDRESS"`
	Pool       []string `sep:"none" help:"A blank disk, a directory or free space; repeat it for several." placeholder:"[HOST=]PATH"`
	Home       []string `help:"The home addresses of --nodes, in their order." placeholder:"ADDRESS"`
	Package    []string `sep:"none" help:"A Debian package for machines without pmsApp; repeat it for several." type:"existingfile" placeholder:"FILE"`
	Storage    string   `help:"The storage's name in Proxmox; by default pms." placeholder:"NAME"`
	NoFirewall bool     `help:"Add no rules to Proxmox' firewall."`
}

// setUpCluster sets up all machines that the flags name.
func (cmd setupCmd) setUpCluster(e *env) error {
	o := clustersetup.Options(cmd.clusterFlags)
	if err := o.Validate(); err != nil {
		return usageError{error: err}
	}

	admin := clustersetup.Admin{
		Print:         e.printLines,
		Choose:        e.chooser(),
		Confirm:       func(effect string) error { return e.confirmIrreversible(effect, "Go on?", nil) },
		AcceptsUnsafe: e.Yes || slices.Contains(e.Accept, api.UnsafePlace),
		Zone:          localZone("/etc"),
	}
	if t := e.promptTerminal(); t != nil {
		admin.AskSecret = func(prompt string) (string, error) { return e.askHidden(t, prompt) }
	}

	result, err := clustersetup.Run(e.ctx, o, admin)
	if err != nil {
		return errors.New(escapeLines(err.Error()))
	}

	return e.show(result, func(w io.Writer) {
		fmt.Fprintf(w, "The cluster works. Its web interface is at %s\n", escapeControls(result.URL))
		fmt.Fprintln(w, "To log in, type pmsapp admin token on the first node.\n\nWhat is left to do:")

		for _, item := range result.Todo {
			fmt.Fprintln(w, "-", escapeControls(item))
		}
	})
}

// escapeLines is escapeControls for a text that keeps its line breaks.
func escapeLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = escapeControls(lines[i])
	}

	return strings.Join(lines, "\n")
}

// runSetupAgent does the steps that another pmsapp sends on standard input.
func (e *env) runSetupAgent() error {
	start := func(ctx context.Context) error { return systemctl(ctx, "enable", "--now", "--", nodeService) }

	return clustersetup.Agent{File: e.Config, Client: e.client, Start: start}.Serve(e.ctx, e.In, e.Out)
}
