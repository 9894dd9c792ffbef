package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/internal/container"
)

type setupCmd struct {
	Issue   string `help:"A file that gets the claim code, too: one that the console shows above its login." type:"path" placeholder:"FILE"`
	Service string `help:"Enable and start this systemd service at the end. By default pmsapp.service, if it is installed; none runs the node in this terminal instead." placeholder:"UNIT"`

	clusterFlags
	Agent bool `hidden:"" help:"Do the steps that pmsapp setup --nodes sends to this machine."`
}

func (setupCmd) examples() []example {
	return []example{{line: "pmsapp setup --nodes pve1,pve2 --witness admin@nas --virtual 192.168.1.10"}}
}

const (
	// nodeService runs a node, with the configuration file usualConfig. Packages and docs/INSTALL.md install it.
	nodeService = "pmsapp.service"
	usualConfig = "/etc/pmsapp/pmsapp.toml"
	// setupService runs `pmsapp setup` as a service.
	setupService = "pmsapp-setup.service"
	// noService is the value of --service that runs the node in this terminal, even if there is a service.
	noService = "none"
)

// Help implements kong.HelpProvider.
func (setupCmd) Help() string {
	return "With --nodes, nothing changes until you agree to the plan. After any failure, repeat the command. Users " +
		"other than root need sudo. --yes accepts no unknown host key."
}

// Run makes this machine a node, and starts the node: as a service or, if there is none, in this process.
func (cmd setupCmd) Run(e *env) error {
	switch {
	case cmd.Agent:
		return e.runSetupAgent()
	case !reflect.ValueOf(cmd.clusterFlags).IsZero():
		return cmd.setUpCluster(e)
	}

	unit := cmd.Service
	switch unit {
	case noService:
		unit = ""
	case "":
		if unit = installedService(e.ctx, e.Config, exists("/run/systemd/system"), askSystemctl); unit != "" &&
			isServiceActive(e.ctx, setupService) {
			return fmt.Errorf("the set-up runs already, as the service %s: journalctl -u %[1]s shows its address "+
				"and the claim code", strings.TrimSuffix(setupService, ".service"))
		}
	}
	o := setup.Options{File: e.Config, Out: e.Err, Issue: cmd.Issue, Service: unit}
	enable := func(ctx context.Context) error { return systemctl(ctx, "enable", "--", unit) }
	started, reinstalled := false, false
	o.Reinstalled = func() { reinstalled = true }
	start := func(ctx context.Context) error {
		started = true
		return systemctl(ctx, "start", "--no-block", "--", unit)
	}
	if unit != "" {
		o.Enable, o.Start = enable, start
	}
	err := setup.Run(e.ctx, o)
	switch {
	case errors.Is(err, context.Canceled):
		return nil // the user has interrupted the command
	case err != nil:
		return err
	case unit == "":
		if !container.Inside() {
			fmt.Fprintln(e.Err, setup.InTerminal)
		}
		go printFingerprint(e, startWithin) // ends with the command at the latest; the node reports its own errors
		return e.runNode()
	case !started && cmd.Service != "":
		return e.done("This machine is a node already.")
	case !started: // this machine was a node already, so just enable and start its service
		if err := errors.Join(enable(e.ctx), start(e.ctx)); err != nil {
			return err
		}
	}

	err = awaitService(e, unit, startWithin)
	printProxmoxCommands(e, reinstalled)
	if err != nil {
		return err
	}
	return e.done("This machine is a node. The service %s runs it, also after the machine has restarted.", unit)
}

// printProxmoxCommands prints the commands for the storage and the firewall, if this machine is a Proxmox host. For a
// reinstalled host the storage is left out, because its Proxmox cluster already has that storage.
func printProxmoxCommands(e *env, reinstalled bool) {
	c, err := config.Load(e.Config)
	if command := setup.ProxmoxCommand(c, "/"); err == nil && command != "" && !reinstalled {
		fmt.Fprintf(e.Err, "When all nodes have joined, type this on one Proxmox host that is a node:\n  %s\n", command)
	}
	if command := check.FirewallCommand(os.DirFS("/"), c); err == nil && command != "" {
		fmt.Fprintf(e.Err, "Type this once, so that the firewall of Proxmox lets the nodes talk whenever it is on:\n"+
			"  %s\n", command)
	}
}

// startWithin is how long the set-up waits for the web interface of a node that is starting.
const startWithin = time.Minute

// awaitService waits until the node that a service runs answers. If it does not, the service's log says why.
func awaitService(e *env, unit string, limit time.Duration) error {
	err := printFingerprint(e, limit)
	if err == nil {
		return nil
	}

	// If journalctl fails, its output says so.
	log, _ := exec.CommandContext(e.ctx, "journalctl", "--boot", "--lines=12", "--output=cat", "--unit="+unit).
		CombinedOutput()
	for line := range strings.Lines(string(log)) {
		e.printNotice(escapeControls(strings.TrimSpace(line)))
	}
	return fmt.Errorf("this machine is a node, but the node does not answer (%v): correct what journalctl -u %s "+
		"reports; the service keeps trying", err, unit)
}

// printFingerprint waits for the node's web interface, and prints the fingerprint of its certificate. Users compare it
// with the one that their browser shows.
func printFingerprint(e *env, limit time.Duration) error {
	c, err := config.Load(e.Config)
	if err != nil {
		return err
	}
	if strings.HasSuffix(c.Address.API, ":0") {
		return nil // only the node knows the port that it has picked
	}

	ctx, cancel := context.WithTimeout(e.ctx, limit)
	defer cancel()
	print, err := setup.NodeFingerprint(ctx, dialAddress(c.Address.API))
	if err != nil {
		return err
	}

	fmt.Fprintf(e.Err, "The web interface of this node has a certificate with this SHA-256 fingerprint:\n  %s\n", print)
	return nil
}

// installedService returns the name of the service that runs a node with this configuration file, or "" if there is
// none. The parameter booted says whether this machine was booted with systemd. The callback ask runs systemctl with
// its arguments, and returns the output.
func installedService(ctx context.Context, config string, booted bool,
	ask func(context.Context, ...string) (string, error)) string {
	if !booted || config != usualConfig {
		return ""
	}
	state, err := ask(ctx, "show", "--property=LoadState", "--value", "--", nodeService)
	if err != nil || strings.TrimSpace(state) != "loaded" {
		return ""
	}
	return nodeService
}

// isServiceActive reports whether a service is running.
func isServiceActive(ctx context.Context, unit string) bool {
	_, err := askSystemctl(ctx, "is-active", "--quiet", "--", unit)
	return err == nil
}

func systemctl(ctx context.Context, args ...string) error {
	_, err := askSystemctl(ctx, args...)
	return err
}

// askSystemctl runs systemctl with args, and returns its output.
func askSystemctl(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}
