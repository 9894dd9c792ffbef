package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
)

// Config describes the cluster to run.
type Config struct {
	Binary  string // the program pmsapp
	Dir     string // for the nodes' directories; it is created if it does not exist
	Nodes   int    // how many nodes there are, 1 to 7
	Witness bool   // the last node is a witness
	// The first three bytes of the nodes' addresses, as in "127.0.0"; another network is used if this one is taken.
	Network string
	NFS     bool // every node and the virtual address serve NFS, all at the same port
	// Thrifty makes WaitStatus back off between polls, as Wait does, to save CPU time. By default WaitStatus polls
	// often, so that the time that it takes can be used as a measurement.
	Thrifty bool
	// Change modifies the configuration of a node before it is written. It may be nil.
	Change func(node int, c *config.Config)
	// Ended is called, on another goroutine, when a node exits unexpectedly. It may be nil.
	Ended func(n *Node, how *os.ProcessState)
	Log   *slog.Logger
}

// Node is one node of the cluster.
type Node struct {
	Name   string
	Config config.Config
	File   string // the path of its configuration file
	Log    string // the path of its log
	Binary string // the program that it runs; empty: the one of the cluster
	dir    string
	proc   *Process // nil before the first start
}

// virtualHost is the last byte of the virtual address. Those of the nodes are 1 to 7.
const virtualHost = 100

// Cluster is a cluster of processes. Its methods must not be called concurrently.
type Cluster struct {
	Virtual string // the virtual address with the port for iSCSI
	NFS     uint16 // the port for shares; 0: they are not served
	Nodes   []*Node
	copies  []*Node // copies of nodes, which do not belong to the cluster
	network *network
	cfg     Config
	starter *starter
	client  *api.Client
}

// New writes the configuration of a cluster that has addresses of its own. It starts nothing. Close has to be called,
// also if no node was started.
func New(cfg Config) (*Cluster, error) {
	if cfg.Nodes < 1 || cfg.Nodes > 7 {
		return nil, fmt.Errorf("%d nodes: a cluster has 1 to 7", cfg.Nodes)
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("finding %s: %w", cfg.Dir, err)
	}
	cfg.Dir = dir
	c := &Cluster{cfg: cfg}
	if c.network, err = claimNetwork(cfg.Network); err != nil {
		return nil, err
	}
	if err := c.configure(); err != nil {
		c.network.release()
		return nil, err
	}
	c.starter = newStarter()
	return c, nil
}

func (c *Cluster) configure() (err error) {
	if c.Virtual, err = c.network.address(virtualHost); err != nil {
		return err
	}
	if c.cfg.NFS {
		hosts := []int{virtualHost}
		for i := range c.cfg.Nodes {
			hosts = append(hosts, i+1)
		}
		if c.NFS, err = c.network.port(hosts...); err != nil {
			return err
		}
	}
	for i := range c.cfg.Nodes {
		n, err := c.newNode(i)
		if err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, n)
	}
	return nil
}

func (c *Cluster) newNode(i int) (*Node, error) {
	name := fmt.Sprintf("node%d", i+1)
	dir := filepath.Join(c.cfg.Dir, name)
	n := &Node{Name: name, dir: dir, File: filepath.Join(dir, "pmsapp.toml"), Log: filepath.Join(dir, "log")}
	n.Config = config.Default()
	n.Config.Name, n.Config.State = name, filepath.Join(dir, "state")
	if !c.isWitness(i) {
		n.Config.Pools = []string{filepath.Join(dir, "pool")}
	}
	for _, a := range []*string{&n.Config.Address.Cluster, &n.Config.Address.API, &n.Config.Address.Portal} {
		p, err := c.network.address(i + 1)
		if err != nil {
			return nil, err
		}
		*a = p
	}
	if c.NFS != 0 {
		n.Config.Address.NFS = fmt.Sprintf("%s.%d:%d", c.network.prefix, i+1, c.NFS)
	}
	n.Config.Virtual.Portal = c.Virtual
	if c.cfg.Change != nil {
		c.cfg.Change(i, &n.Config)
	}
	if err := n.Config.Validate(); err != nil {
		return nil, err
	}
	for _, d := range append([]string{dir, n.Config.State}, n.Config.Pools...) {
		if info, err := os.Stat(d); err == nil && !info.IsDir() {
			continue // this is a block device
		}
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("making a node's directory: %w", err)
		}
	}
	text, err := n.Config.Text()
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(n.File, text, 0o600); err != nil {
		return nil, fmt.Errorf("writing a node's configuration: %w", err)
	}
	return n, nil
}

// Add writes the configuration of one more storage node, and returns its index. Join makes it a node of the cluster.
func (c *Cluster) Add() (int, error) {
	n, err := c.newNode(len(c.Nodes))
	if err != nil {
		return 0, err
	}
	c.Nodes = append(c.Nodes, n)
	return len(c.Nodes) - 1, nil
}

func (c *Cluster) isWitness(i int) bool { return c.cfg.Witness && i == c.cfg.Nodes-1 }

// Form creates the cluster on the first node and starts it. Then the other nodes join, one after the other.
func (c *Cluster) Form(ctx context.Context) error {
	first := c.Nodes[0]
	// Callers make the schedules that they want. Releases before 0.7.0 make none, and refuse the flag.
	err := c.command(ctx, "init", "--no-snapshots", "--config", first.File)
	if err != nil {
		err = c.command(ctx, "init", "--config", first.File)
	}
	if err != nil {
		return err
	}
	if err := c.Start(0); err != nil {
		return err
	}
	if err := c.connect(); err != nil {
		return err
	}
	if _, err := c.WaitStatus(ctx, "a leader", Timeout, func(s api.Status) bool {
		return s.Leader != "" && s.Epoch > 0
	}); err != nil {
		return err
	}
	for i := range c.Nodes[1:] {
		if err := c.Join(ctx, i+1); err != nil {
			return err
		}
	}
	return nil
}

// Join makes a node join the cluster, starts it, and waits until it is a voter and its pools are known.
func (c *Cluster) Join(ctx context.Context, i int) error {
	n := c.Nodes[i]
	t, err := c.client.NewToken(ctx, c.isWitness(i))
	if err != nil {
		return fmt.Errorf("making a token for %s: %w", n.Name, err)
	}
	args := []string{"join", t.Token, "--config", n.File}
	if c.isWitness(i) {
		args = append(args, "--witness")
	}
	if err := c.command(ctx, args...); err != nil {
		return err
	}
	if err := c.Start(i); err != nil {
		return err
	}
	_, err = c.WaitStatus(ctx, n.Name+" to be a voter with its pool", Timeout, func(s api.Status) bool {
		for _, m := range s.Nodes {
			if m.Name == n.Name {
				return m.Voter && m.State == api.NodeAlive && len(m.Pools) >= len(n.Config.Pools)
			}
		}
		return false
	})
	return err
}

// LoseState removes the state directory of a node that is not running, as if its disk had failed. The pools stay.
func (c *Cluster) LoseState(i int) error {
	n := c.Nodes[i]
	if n.Running() {
		return fmt.Errorf("%s runs", n.Name)
	}
	if err := os.RemoveAll(n.Config.State); err != nil {
		return fmt.Errorf("removing the state of %s: %w", n.Name, err)
	}
	return nil
}

// Restore creates the cluster again on the first node, which must have no state, from a backup of the catalog. Then it
// starts that node. The other nodes must be off. The flags are further ones for pmsapp init.
func (c *Cluster) Restore(ctx context.Context, backup string, flags ...string) error {
	args := append([]string{"init", "--restore", backup, "--former-cluster-off", "--config", c.Nodes[0].File}, flags...)
	if err := c.command(ctx, args...); err != nil {
		return err
	}
	if err := c.Start(0); err != nil {
		return err
	}
	c.client.Close() // the restored cluster has another token
	if err := c.connect(); err != nil {
		return err
	}
	_, err := c.WaitStatus(ctx, "a leader", Timeout, func(s api.Status) bool {
		return s.Leader != "" && s.Epoch > 0
	})
	return err
}

// command runs a command of pmsapp, and waits until it has ended.
func (c *Cluster) command(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, c.cfg.Binary, args...)
	cmd.Env = append(os.Environ(), "PMSAPP_ACCEPT="+string(api.UnsafePlace)) // /tmp may be in memory.

	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("pmsapp %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return nil
}

// TokenFile returns the path of the file with the admin token.
func (c *Cluster) TokenFile() string { return filepath.Join(c.Nodes[0].Config.State, "admin.token") }

// Client returns a client for the API, which calls any node that answers.
func (c *Cluster) Client() *api.Client { return c.client }

func (c *Cluster) connect() error {
	token, err := api.ReadToken(c.TokenFile())
	if err != nil {
		return err
	}
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Config.Address.API)
	}
	if c.client, err = api.NewClient(addrs, token); err != nil {
		return err
	}
	c.client.Retry = 15 * time.Second
	c.client.Accept = api.HarmKinds() // The cluster and its hosts belong to the caller.
	return nil
}

// Index returns the index of the node with a name, or -1.
func (c *Cluster) Index(name string) int {
	for i, n := range c.Nodes {
		if n.Name == name {
			return i
		}
	}
	return -1
}

// Start starts a node that is not running, and returns at once.
func (c *Cluster) Start(i int) error { return c.start(c.Nodes[i]) }

func (c *Cluster) start(n *Node) error {
	if n.Running() {
		return fmt.Errorf("%s runs already", n.Name)
	}
	p, err := c.starter.start(cmp.Or(n.Binary, c.cfg.Binary), []string{"serve", "--config", n.File}, n.Log,
		func(how *os.ProcessState) {
			if c.cfg.Ended != nil {
				c.cfg.Ended(n, how)
			}
		})
	if err != nil {
		return err
	}
	n.proc = p
	c.cfg.Log.Debug("node started", "node", n.Name, "pid", p.PID())
	return nil
}

// Running reports whether the node's process is running.
func (n *Node) Running() bool {
	if n.proc == nil {
		return false
	}
	select {
	case <-n.proc.Done():
		return false
	default:
		return true
	}
}

// Err returns the exit error of the node's process. It returns nil if the process has exited with status 0, is still
// running, or was never started.
func (n *Node) Err() error {
	if n.proc == nil || n.Running() {
		return nil
	}
	return n.proc.Err()
}

// PID returns the id of the node's process, or 0 if it is not running.
func (n *Node) PID() int {
	if !n.Running() {
		return 0
	}
	return n.proc.PID()
}

// Kill kills a node (SIGKILL), and waits until its process has ended.
func (c *Cluster) Kill(i int) error { return c.end(i, syscall.SIGKILL, 10*time.Second) }

// Terminate stops a node gracefully (SIGTERM). If the node has not exited within the time limit, it is killed, and an
// error is returned.
func (c *Cluster) Terminate(i int, limit time.Duration) error {
	return c.end(i, syscall.SIGTERM, limit)
}

// Pause stops all threads of a node's process (SIGSTOP), and Resume lets them continue (SIGCONT).
func (c *Cluster) Pause(i int) error  { return c.signal(i, syscall.SIGSTOP) }
func (c *Cluster) Resume(i int) error { return c.signal(i, syscall.SIGCONT) }

func (c *Cluster) signal(i int, s syscall.Signal) error {
	if !c.Nodes[i].Running() {
		return fmt.Errorf("%s does not run: %w", c.Nodes[i].Name, os.ErrProcessDone)
	}
	return c.Nodes[i].proc.Signal(s)
}

func (c *Cluster) end(i int, s syscall.Signal, limit time.Duration) error {
	n := c.Nodes[i]
	if !n.Running() {
		return nil
	}
	if err := n.proc.Signal(s); err != nil {
		return err
	}
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-n.proc.Done():
		return nil
	case <-t.C:
	}
	err := fmt.Errorf("%s did not end within %v of signal %v; it was killed", n.Name, limit, s)
	return errors.Join(err, n.proc.Signal(syscall.SIGKILL))
}

// Close stops all nodes, gracefully if possible, and waits until their processes have ended.
func (c *Cluster) Close() {
	if c.client != nil {
		c.client.Close()
	}
	all := slices.Concat(c.Nodes, c.copies)
	for _, n := range all {
		if n.Running() {
			n.proc.Signal(syscall.SIGCONT)
			n.proc.Signal(syscall.SIGTERM)
		}
	}
	limit := time.After(5 * time.Second)
	for _, n := range all {
		if n.proc == nil {
			continue
		}
		select {
		case <-n.proc.Done():
			continue
		case <-limit:
		}
		n.proc.Signal(syscall.SIGKILL)
		<-n.proc.Done()
		limit = time.After(0)
	}
	c.starter.close()
	c.network.release()
}
