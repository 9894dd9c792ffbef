package agedsite

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// Running returns the nodes whose daemons run.
func (s *Site) Running() (nodes []int) {
	for i, node := range s.Nodes {
		if node.Running() {
			nodes = append(nodes, i)
		}
	}

	return nodes
}

func (s *Site) console() int {
	running := s.Running()
	if len(running) == 0 || slices.Contains(running, s.Console) {
		return s.Console
	}

	return running[0]
}

// Command prepares a command of pmsapp on a node's machine. The line is split at spaces.
func (s *Site) Command(ctx context.Context, node int, line string) *exec.Cmd {
	args := append(strings.Fields(line), "--config", s.Nodes[node].File)

	return exec.CommandContext(ctx, s.Binary, args...)
}

// Try runs a command of pmsapp on a node's machine, and returns its standard output. An error has all output.
func (s *Site) Try(node int, format string, args ...any) (string, error) {
	ctx, cancel := context.WithTimeout(s.Ctx, Timeout)
	defer cancel()

	var stderr bytes.Buffer
	line := fmt.Sprintf(format, args...)
	cmd := s.Command(ctx, node, line)
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if bytes.Contains(stderr.Bytes(), []byte("\ngoroutine ")) || bytes.Contains(stderr.Bytes(), []byte("DATA RACE")) {
		s.T.Fatalf("expected pmsapp %s to succeed or to be refused, but it has crashed:\n%s", line, &stderr)
	}
	if err != nil {
		err = fmt.Errorf("node%d# pmsapp %s: %w\n%s%s", node+1, line, err, out, &stderr)
	}

	return string(out), err
}

// Run runs a command of pmsapp at the console, and returns its standard output. Like an admin, it repeats a command
// that fails, because many are refused for a moment after a failover.
func (s *Site) Run(format string, args ...any) string {
	s.T.Helper()

	deadline := time.Now().Add(local.Timeout)
	retry := time.NewTicker(time.Second)
	defer retry.Stop()

	for {
		out, err := s.Try(s.console(), format, args...)
		if err == nil || time.Now().After(deadline) {
			s.Must(err)
			return out
		}

		<-retry.C
	}
}

// Client returns a client of the console's API. Ask for it again after a node has stopped or joined.
func (s *Site) Client() *api.Client {
	s.T.Helper()

	node := s.Nodes[s.console()].Config

	var token string
	s.Retry("the token of "+node.Name, func(context.Context) (err error) {
		token, err = api.ReadToken(filepath.Join(node.State, "node.token"))
		return err
	})

	return s.clientWith(node.Address.API, token)
}

func (s *Site) clientWith(address, token string) *api.Client {
	key := address + " " + token
	if s.clients[key] == nil {
		client, err := api.NewClient([]string{address}, token)
		s.Must(err)

		client.Retry, client.Accept = 10*time.Second, api.HarmKinds()
		s.clients[key] = client
	}

	return s.clients[key]
}

// WaitStatus waits until the console has a leader and a status that the function accepts, and returns that status.
func (s *Site) WaitStatus(what string, accept func(api.Status) bool) (status api.Status) {
	s.T.Helper()

	s.Retry(what, func(ctx context.Context) (err error) {
		status, err = s.Client().Status(ctx, false)
		if err == nil && (status.Leader == "" || !accept(status)) {
			return fmt.Errorf("the leader is %q, and the warnings are:\n%s", status.Leader,
				strings.Join(status.Warnings, "\n"))
		}

		return err
	})

	return status
}

// WaitHealthy waits until all nodes are there, and all replicas are in sync and have their snapshots.
func (s *Site) WaitHealthy() {
	s.T.Helper()

	s.WaitStatus("all volumes to be healthy", func(status api.Status) bool {
		return !slices.ContainsFunc(status.Volumes, IsDegraded)
	})
	s.Run("cluster wait")
}

// IsDegraded reports whether a volume is not served, lacks a replica, or has one that is not in sync.
func IsDegraded(volume api.Volume) bool {
	return !testsite.InSync(volume) || len(volume.Replicas) < volume.Wanted
}

// Start starts the daemons of nodes, and returns at once.
func (s *Site) Start(nodes ...int) {
	s.T.Helper()

	for _, node := range nodes {
		s.Must(s.Cluster.Start(node))
	}
}

// AddNode lets a new storage node with an empty whole disk join, and returns its index.
func (s *Site) AddNode() int {
	s.T.Helper()

	node, err := s.Cluster.Add()
	s.Must(err)
	s.Join(node, "")

	return node
}

// Join runs `pmsapp join` with a new token and the flags on a machine without state, starts its daemon, and waits until
// the cluster knows its pools.
func (s *Site) Join(node int, flags string) {
	s.T.Helper()

	machine := s.Nodes[node]
	role := ""
	if len(machine.Config.Pools) == 0 {
		role = "--witness"
	}

	var made struct {
		Token string `json:"token"`
	}
	s.Must(json.Unmarshal([]byte(s.Run("node token --json %s", role)), &made))

	s.Retry("the join of "+machine.Name, func(context.Context) error {
		_, err := s.Try(node, "join %s %s %s", made.Token, role, flags)
		return err
	})
	s.Start(node)

	s.WaitStatus(machine.Name+" to be a member", func(status api.Status) bool {
		return slices.ContainsFunc(status.Nodes, func(n api.Node) bool {
			return n.Name == machine.Name && n.State == api.NodeAlive && len(n.Pools) >= len(machine.Config.Pools)
		})
	})
}
