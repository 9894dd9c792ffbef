package vsphere

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
)

// clusterFlags say how a command reaches the cluster as an admin.
type clusterFlags struct {
	API        []string `name:"api" help:"The address of a node, if this machine is none." placeholder:"HOST:PORT" and:"remote"`
	TokenFile  string   `help:"The file with an admin's token, if this machine is no node. The token is not stored." placeholder:"FILE" and:"remote"`
	NodeConfig string   `help:"The configuration file of this machine's node." default:"/etc/pmsapp/pmsapp.toml" placeholder:"FILE"`
}

// adminClient returns a client with an admin's rights, and its addresses.
func (f clusterFlags) adminClient(ctx context.Context) (*api.Client, []string, error) {
	read := api.ReadToken
	if len(f.API) == 0 {
		node, err := config.Load(f.NodeConfig)
		if err != nil {
			return nil, nil, fmt.Errorf("%w; use sudo, and if this machine is no node, give --api and --token-file",
				err)
		}
		f.API = []string{ownaddress.ListeningAPI(ctx, node)}
		f.TokenFile, read = filepath.Join(node.State, admintoken.NodeFileName), admintoken.Read
	}
	token, err := read(f.TokenFile)
	if err != nil {
		return nil, nil, err
	}
	client, err := api.NewClient(f.API, token)
	if err != nil {
		return nil, nil, err
	}
	client.Retry = 10 * time.Second
	return client, f.API, nil
}

type setupCmd struct {
	Hosts []string `arg:"" optional:"" name:"host" help:"All ESXi hosts, not vCenter; by default those of the last set-up. HOST=FINGERPRINT confirms a certificate by its SHA-256 fingerprint."`
	User  string   `help:"The connector's account on the hosts; by default that of the last set-up, or pmsapp." placeholder:"NAME"`
	Name  string   `help:"The connector's name in the cluster; by default that of the last set-up, or of this machine." placeholder:"NAME"`
	clusterFlags
}

// Run tries all hosts and the cluster before it changes anything.
func (cmd setupCmd) Run(e *env) error {
	old, err := loadConfig(e.config)
	if err != nil && !errors.Is(err, errNoSetup) {
		return err
	}
	hosts, err := cmd.wantedHosts(old)
	if err != nil {
		return err
	}
	machine, _ := os.Hostname() // without it, the cluster asks for a name
	machine, _, _ = strings.Cut(machine, ".")
	next := Config{Name: cmp.Or(cmd.Name, old.Name, machine), Setup: rand.Text(), Hosts: hosts}
	if old.Name != "" && old.Name != next.Name {
		return fmt.Errorf("this machine has the connector %s: run pmsapp-vsphere remove first", old.Name)
	}
	admin, addresses, err := cmd.adminClient(e.ctx)
	if err != nil {
		return err
	}
	defer admin.Close()
	status, err := admin.Status(e.ctx, false)
	if err != nil {
		return err
	}
	for _, n := range status.Nodes {
		if !slices.Contains(addresses, n.API) {
			addresses = append(addresses, n.API)
		}
	}
	next.API = addresses
	ask := newPrompter(e)
	for i := range next.Hosts {
		if err := ask.tryHost(&next.Hosts[i]); err != nil {
			return fmt.Errorf("%s: %w; nothing was changed", next.Hosts[i].Address, err)
		}
	}
	if err := os.MkdirAll(filepath.Dir(e.config), 0o700); err != nil {
		return err
	}
	if next.Token, err = register(e.ctx, admin, next.Name, old.Name != ""); err != nil {
		return err
	}
	if err := next.save(e.config); err != nil {
		return err
	}
	if err := e.restartService(serviceStartup); err != nil {
		return err
	}
	e.print("The connector " + next.Name + " is set up. This is what it finds:")
	return runCmd{DryRun: true}.Run(e)
}

// serviceStartup is the time in which the service reads its files. It is shorter than the unit's RestartSec.
const serviceStartup = 3 * time.Second

// restartService fails, with the service's log, if the service has ended within a time. systemd reports a successful
// restart as soon as there is a process.
func (e *env) restartService(within time.Duration) error {
	if e.config != serviceConfig {
		return nil
	}
	if err := e.systemctl("restart"); err != nil {
		return err
	}

	select {
	case <-e.ctx.Done():
		return e.ctx.Err()
	case <-time.After(within):
	}

	if err := e.systemctl("status"); err != nil {
		return fmt.Errorf("the configuration is saved, but the service does not run: %w", err)
	}
	return nil
}

// wantedHosts returns the hosts of the command line, with what the last set-up knew of them.
func (cmd setupCmd) wantedHosts(old Config) (all []HostConfig, err error) {
	if len(cmd.Hosts) == 0 {
		if cmd.Hosts = old.addresses(); len(cmd.Hosts) == 0 {
			return nil, errors.New("name the ESXi hosts, as in pmsapp-vsphere setup 192.168.1.21 192.168.1.22")
		}
	}
	for _, arg := range cmd.Hosts {
		h, err := parseHost(arg)
		if err != nil {
			return nil, err
		}
		if slices.Contains(Config{Hosts: all}.addresses(), h.Address) {
			return nil, fmt.Errorf("%s is named twice", h.Address)
		}
		var was HostConfig
		if i := slices.Index(old.addresses(), h.Address); i >= 0 {
			was = old.Hosts[i]
		} else if len(old.Hosts) > 0 {
			was.User = old.Hosts[0].User
		}
		h.Fingerprint, h.User = cmp.Or(h.Fingerprint, was.Fingerprint), cmp.Or(cmd.User, was.User, "pmsapp")
		if h.User == was.User {
			h.Password = was.Password
		}
		all = append(all, h)
	}
	return all, nil
}

// register makes the cluster expect the connector, and returns a new token for it, which can only read and report.
// isOwn says that this machine has had the connector before.
func register(ctx context.Context, admin *api.Client, name string, isOwn bool) (token string, err error) {
	all, err := admin.Connectors(ctx)
	if err != nil {
		return "", err
	}
	if !isOwn && slices.ContainsFunc(all, func(c api.Connector) bool { return c.Name == name }) {
		return "", fmt.Errorf("the cluster has a connector named %s: choose another name with --name, or retire that "+
			"one with pmsapp connector remove %s", name, name)
	}
	c, err := admin.AddConnector(ctx, name)
	if err != nil {
		return "", err
	}
	if err := admin.RemoveToken(ctx, c.Token); err != nil && !errors.Is(err, api.ErrNotFound) {
		return "", err
	}
	made, err := admin.AddToken(ctx, api.NewAccess{Name: c.Token, Role: "read-only"})
	return made.Token, err
}
