package stored

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// root is the site's directory, as its programs see it.
const root = "/proc/self/cwd"

// These are the files of a site besides the nodes' directories.
const (
	manifestFile  = "manifest.json"
	catalogCopy   = "catalog.backup"
	repositoryDir = "repository"
)

// The ports lie below those that the kernel and local.Cluster hand out.
const clusterPort, apiPort, iscsiPort, nfsPort = 17460, 17440, 13260, 12049

// virtualHost is the last byte of the virtual address. The nodes have 1 to 3.
const virtualHost = 100

// timeout bounds each wait and each command. Only a hang takes so long.
const timeout = 3 * time.Minute

// site is a cluster in a directory. Unlike a testsite.Site it can begin with stored files. Its methods end the test if
// they fail, and those that change data keep the manifest up to date.
type site struct {
	manifest
	t       *testing.T
	dir     string
	binary  string // the program of the nodes and of the admin
	running map[string]*child.Process
	client  *api.Client

	wasKilled bool // the first node has lost the checksums of the last writes (killAfterLastWrites)
}

func newSite(t *testing.T, binary string) *site {
	return &site{t: t, dir: t.TempDir(), binary: binary, running: map[string]*child.Process{}}
}

func (s *site) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

func (s *site) address(host, port int) string { return fmt.Sprintf("%s.%d:%d", s.Network, host, port) }

// apiAddress has another port for each node, since each also listens with that port at the virtual address.
func (s *site) apiAddress(host int) string { return s.address(host, apiPort+host) }

func configOf(node string) string { return filepath.Join(root, node, "pmsapp.toml") }

func (s *site) must(err error) {
	s.t.Helper()
	testsite.Must(s.t, err)
}

// retry repeats a call until it succeeds.
func (s *site) retry(what string, call func(context.Context) error) {
	s.t.Helper()

	s.must(local.Wait(s.t.Context(), what, timeout, func(ctx context.Context) (bool, error) {
		err := call(ctx)
		return err == nil, err
	}))
}

// claimNetwork waits until no other test on this machine uses the site's addresses, and keeps them for this one.
func (s *site) claimNetwork() {
	s.t.Helper()

	var claim net.Listener
	s.retry("another test to release "+s.Network+".0/24", func(context.Context) (err error) {
		claim, err = net.Listen("unix", "@pmsapp-"+s.Network)
		return err
	})

	s.t.Cleanup(func() { claim.Close() })
}

func (s *site) command(ctx context.Context, node string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.binary, slices.Concat(args, []string{"--config", configOf(node)})...)
	cmd.Dir = s.dir

	return cmd
}

// run types a command on the first node, and returns its standard output. The arguments are split at spaces.
func (s *site) run(format string, args ...any) []byte {
	s.t.Helper()

	return s.runOn(s.Nodes[0], format, args...)
}

// runOn repeats a command until it succeeds, because on a busy machine a node may be out of reach for a moment.
func (s *site) runOn(node, format string, args ...any) (out []byte) {
	s.t.Helper()

	line := fmt.Sprintf(format, args...)
	s.retry("pmsapp "+line, func(ctx context.Context) (err error) {
		var message bytes.Buffer
		cmd := s.command(ctx, node, strings.Fields(line)...)
		cmd.Stdin = strings.NewReader(s.Passphrase + "\n")
		cmd.Stderr = &message

		if out, err = cmd.Output(); err != nil {
			return fmt.Errorf("%w: %s", err, &message)
		}

		return nil
	})

	return out
}

// start starts nodes, and returns at once.
func (s *site) start(nodes ...string) {
	s.t.Helper()

	for _, node := range nodes {
		process := child.Start(s.t, s.command(context.Background(), node, "serve"))
		s.running[node] = process

		s.t.Cleanup(func() {
			if s.t.Failed() {
				s.t.Logf("the log of %s ends with:\n%s", node, process.Output())
			}
		})
	}

	token, err := api.ReadToken(s.path(s.Nodes[0], "state", "admin.token"))
	s.must(err)

	client, err := api.NewClient([]string{s.apiAddress(1)}, token)
	s.must(err)
	s.t.Cleanup(client.Close)

	// A shutdown cuts the hosts off that have just used the site.
	client.Retry, client.Accept = timeout, []api.HarmKind{api.WidensAccess, api.CutsHost}
	s.client = client
}

// kill ends all nodes at the same moment, so that none reacts to the end of another.
func (s *site) kill() {
	for _, process := range s.running {
		process.Signal(syscall.SIGSTOP)
	}
	for _, process := range s.running {
		process.Kill()
	}

	clear(s.running)
}

// shutDown closes all volumes, and stops all nodes.
func (s *site) shutDown() {
	s.t.Helper()

	for _, process := range s.running {
		process.ExpectExit()
	}

	// The call fails if it cannot reach a node. That node then stops by the signal of a service manager.
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	if err := s.client.ShutdownCluster(ctx); err != nil {
		s.t.Log("shutting down:", err)
	}

	for _, process := range s.running {
		process.Signal(syscall.SIGTERM)
	}
	for node, process := range s.running {
		select {
		case <-process.Done():
		case <-time.After(timeout):
			s.t.Fatalf("expected %s to stop, but it still runs", node)
		}
	}

	clear(s.running)
}

func (s *site) awaitStatus(what string, accepts func(api.Status) bool) (status api.Status) {
	s.t.Helper()

	s.retry(what, func(ctx context.Context) (err error) {
		if status, err = s.client.Status(ctx, false); err != nil || accepts(status) {
			return err
		}

		return fmt.Errorf("the status is %+v", status)
	})

	return status
}

// awaitHealthy waits until all nodes vote, and all replicas are in sync and have all snapshots.
func (s *site) awaitHealthy() {
	s.t.Helper()

	lacksSnapshots := func(v api.Volume) bool {
		return slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Missed > 0 })
	}

	s.awaitStatus("a healthy cluster", func(status api.Status) bool {
		return len(status.Nodes) == len(s.running) && testsite.IsHealthy(status) &&
			!slices.ContainsFunc(status.Volumes, lacksSnapshots)
	})
}

// corrupt changes one byte of the block in a node's pool that has these bytes, whatever the kind of the pool.
func (s *site) corrupt(node string, data []byte) {
	s.t.Helper()

	changed := 0
	s.must(filepath.WalkDir(s.path(node, "pool"), func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}

		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer file.Close()

		buffer := make([]byte, mib)
		for at := int64(0); err == nil; at += mib {
			var n int
			n, err = file.ReadAt(buffer, at)

			if i := bytes.Index(buffer[:n], data); i >= 0 {
				_, err = file.WriteAt([]byte{'!'}, at+int64(i))
				changed++
			}
		}
		if err == io.EOF {
			return nil
		}

		return err
	}))

	if changed == 0 {
		s.t.Fatalf("expected the pool of %s to have the block %.40q, but it has none", node, data)
	}
}
