package clustersetup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/setup"
)

// pluginModule is the part of the package pmsapp-proxmox that adds the storage.
const pluginModule = "/usr/share/perl5/PmsApp/Setup.pm"

// pluginAnswer is what that module prints.
type pluginAnswer struct {
	Exists bool     `json:"exists"` // Proxmox has the storage
	Todo   []string `json:"todo"`
}

// callPlugin asks the plugin about the storage. With a token, it adds the storage first. pvesm is not used, because it
// takes the token only as an argument, which all users of the host can see.
func (s *step) callPlugin(ctx context.Context, token string) (a pluginAnswer, _ error) {
	if _, err := os.Stat(pluginModule); err != nil {
		return a, errors.New("the plugin is missing or too old: type apt install ./pmsapp-proxmox_*_all.deb there")
	}

	in, _ := json.Marshal(map[string]string{"storage": s.Storage, "server": *s.Plan.Virtual, "token": token,
		"api": s.config.Address.API, "portal": s.config.Virtual.Portal, "step": s.Step}) // It cannot fail.

	cmd := exec.CommandContext(ctx, "perl", "-MPmsApp::Setup", "-e", "PmsApp::Setup::main")
	cmd.Stdin = bytes.NewReader(in)

	out, err := output(cmd)
	if err != nil {
		return a, err
	}

	err = json.Unmarshal(out, &a)

	return a, err
}

// planStorage says whether a Proxmox host gets the storage. It fails if another storage has the name.
func (s *step) planStorage(ctx context.Context) error {
	if !setup.IsProxmox() || s.Plan.Witness {
		return nil
	}

	found, err := s.callPlugin(ctx, "")
	if !found.Exists {
		s.report("  Proxmox gets the storage " + s.Storage + ", with a new token.")
	}

	return err
}

// addStorage gives a Proxmox host the storage, unless it has it.
func (s *step) addStorage(ctx context.Context, c *api.Client) error {
	if !setup.IsProxmox() {
		return nil
	}

	found, err := s.callPlugin(ctx, "")
	if err != nil {
		return err
	}

	s.report(found.Todo...)
	if rules := s.missingRules(); rules != "" {
		s.report("Open the firewall of Proxmox, or guests hang whenever it is on: " + rules)
	}

	if found.Exists {
		return nil
	}

	tokens, err := c.Tokens(ctx)
	if err != nil {
		return err
	}

	name := freeTokenName(s.Storage, tokens)
	made, err := c.AddToken(ctx, api.NewAccess{Name: name, Role: "plugin", Prefix: name + "-"})
	if err == nil {
		_, err = s.callPlugin(ctx, made.Token)
	}

	return err
}

// freeTokenName returns a name for the plugin's token, which with a hyphen is also its prefix. An existing token may
// belong to another Proxmox cluster, so its prefix is never shared.
func freeTokenName(storage string, tokens []api.Access) string {
	name := storage
	isTaken := func(t api.Access) bool { return t.Name == name || strings.HasPrefix(t.Prefix, name+"-") }

	for i := 2; slices.ContainsFunc(tokens, isTaken); i++ {
		name = fmt.Sprint(storage, i)
	}

	return name
}
