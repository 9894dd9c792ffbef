package clustersetup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/cluster"
)

// These are the steps of an agent. The first two change nothing.
const (
	stepLook    = "look"
	stepCheck   = "check"
	stepInstall = "install"
	stepStart   = "start"
	stepAwait   = "await"
	stepToken   = "token"
	stepConnect = "connect"
	stepFinish  = "finish"
)

// request asks an agent for one step.
type request struct {
	Step string `json:"step"`
	// Plan is that of the agent's machine. For stepToken it is that of the machine that joins.
	Plan              *setup.Plan          `json:"plan"`
	Nodes             []string             `json:"nodes"` // the nodes to wait for
	Homes             []api.NewHomeAddress `json:"homes"`
	Storage           string               `json:"storage"`
	NoFirewall        bool                 `json:"no_firewall"`
	AcceptsUnsafe     bool                 `json:"accepts_unsafe"`
	NeedsWitnessToken bool                 `json:"needs_witness_token"`
}

// answer has the results of all steps. Each fills only its own fields.
type answer struct {
	Error string `json:"error"`

	Survey       setup.Survey `json:"survey"`
	Pools        []string     `json:"pools"`   // those in the configuration file
	Cluster      string       `json:"cluster"` // empty: the machine is no node
	IsWitness    bool         `json:"is_witness"`
	StorageNodes []string     `json:"storage_nodes"` // of its cluster, as far as the machine knows them

	Findings []check.Finding `json:"findings"`
	Lines    []string        `json:"lines"` // more of the plan, or what is left to do
	Token    string          `json:"token"`
	URL      string          `json:"url"`
}

// Agent does the steps of a set-up on this machine.
type Agent struct {
	File   string                      // the node's configuration file
	Client func() (*api.Client, error) // connects to this machine's node
	Start  func(context.Context) error // enables and starts the node's service
}

// step is one request, while the agent works on it.
type step struct {
	Agent
	request
	config config.Config
	out    answer
}

// Serve answers requests until its input ends.
func (a Agent) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		s := step{Agent: a}
		if err := json.Unmarshal(lines.Bytes(), &s.request); err != nil {
			return err
		}

		if err := s.run(ctx); err != nil {
			s.out.Error = err.Error()
		}

		fmt.Fprint(out, marker)
		if err := json.NewEncoder(out).Encode(s.out); err != nil {
			return err
		}
	}

	return nil
}

func (s *step) run(ctx context.Context) (err error) {
	if s.config, err = config.Load(s.File); err != nil {
		return err
	}

	switch s.Step {
	case stepLook:
		return s.look(ctx)
	case stepCheck:
		return s.check(ctx)
	case stepInstall:
		_, err = setup.Apply(ctx, s.File, *s.Plan)

		return err
	case stepStart:
		return s.start(ctx)
	}

	return s.callCluster(ctx)
}

// look describes the machine, and the cluster that it belongs to.
func (s *step) look(ctx context.Context) (err error) {
	s.out.Pools = s.config.Pools
	if s.out.Survey, _, err = setup.Look(ctx, s.File); err != nil {
		return err
	}

	id, isWitness, err := cluster.PeekIdentity(s.config.State)
	if errors.Is(err, cluster.ErrNoCluster) {
		return nil
	}

	s.out.Cluster, s.out.IsWitness = id.String(), isWitness
	for _, n := range catalogcache.ReadNodes(s.config.State) {
		if !n.Witness {
			s.out.StorageNodes = append(s.out.StorageNodes, n.Name)
		}
	}

	return err
}

// check checks the plan of a new machine, and says what will change in Proxmox.
func (s *step) check(ctx context.Context) (err error) {
	if _, _, vacant := cluster.PeekIdentity(s.config.State); vacant != nil {
		if s.config, s.out.Findings, err = setup.Check(ctx, s.File, *s.Plan); err != nil {
			return err
		}

		strict, _ := api.WithAcceptance(ctx, "") // Only an unknown kind makes it fail.
		if err := bootstrap.RefuseUnsafePools(strict, s.config.Pools); err != nil && !s.AcceptsUnsafe {
			return err
		}
	}

	if rules := s.missingRules(); rules != "" && !s.NoFirewall {
		s.out.Lines = []string{"  firewall, unless you give --no-firewall: " + rules}
	}

	return s.planStorage(ctx)
}

// missingRules returns the command that opens the node's ports in the firewall of Proxmox, or "".
func (s *step) missingRules() string { return check.FirewallCommand(os.DirFS("/"), s.config) }

// start opens the firewall, which would keep the next machine from joining, and starts the node.
func (s *step) start(ctx context.Context) error {
	if rules := s.missingRules(); rules != "" && !s.NoFirewall {
		if _, err := output(exec.CommandContext(ctx, "sh", "-c", rules)); err != nil {
			return fmt.Errorf("adding the firewall's rules: %w", err)
		}
	}

	return s.Start(ctx)
}

// output runs a program, and returns its standard output. The error has what the program has said.
func output(cmd *exec.Cmd) ([]byte, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}

	return out, err
}
