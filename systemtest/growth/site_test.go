package growth

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const mib = 1 << 20

// diskSizes has the size of each node's disk. Each can hold all data, but the first two are then almost full.
var diskSizes = []int64{320 * mib, 336 * mib, 768 * mib, 384 * mib, 512 * mib, 448 * mib, 1024 * mib}

// site is a cluster whose nodes come and go. The client of the embedded site knows only node1, so this type has methods
// of its own for the status.
type site struct {
	*testsite.Site

	guests    []*guest
	snapshots []snapshot
}

func newSite(t *testing.T) *site {
	options := testsite.Options{Nodes: 1, NFS: true, Pool: testsite.SparseFiles(t, diskSizes...),
		Change: tolerateBusyMachine, Admin: onConsole, LogsCommands: true, Timeout: 3 * local.Timeout}

	return &site{Site: testsite.New(t, options)}
}

func tolerateBusyMachine(_ int, c *config.Config) {
	c.Timeouts.Cluster = config.ClusterTimeouts{Heartbeat: time.Second, Election: time.Second, Lease: time.Second}
	c.Timeouts.SnapshotHold = 7 * time.Second
	c.Resync.Floor = 1000 // On a busy machine the guests are always slow, and copies would crawl for their sake.
}

// console returns the node on which the admin types, which is the oldest one that runs.
func console(c *local.Cluster) int { return max(slices.IndexFunc(c.Nodes, (*local.Node).Running), 0) }

func onConsole(c *local.Cluster, cmd *exec.Cmd) { testsite.OnNode(console(c))(c, cmd) }

// call calls the API of the console. A node gets a new token with each start, so no client is kept.
func (s *site) call(use func(*api.Client) error) error {
	node := s.Nodes[console(s.Cluster)].Config

	token, err := api.ReadToken(filepath.Join(node.State, "node.token"))
	if err != nil {
		return err
	}

	client, err := api.NewClient([]string{node.Address.API}, token)
	if err != nil {
		return err
	}
	defer client.Close()

	client.Accept = api.HarmKinds()

	return use(client)
}

// awaitStatus waits for a status that the function accepts, and returns it.
func (s *site) awaitStatus(what string, accepts func(api.Status) bool) (status api.Status) {
	s.T.Helper()

	s.Retry(what, func(ctx context.Context) error {
		err := s.call(func(c *api.Client) (err error) {
			status, err = c.Status(ctx, false)
			return err
		})
		if err == nil && !accepts(status) {
			return fmt.Errorf("the headline is %+v\nthe problems are %+v\nthe volumes are %+v", status.Safety,
				status.Problems, status.Volumes)
		}

		return err
	})

	return status
}

// awaitCalm waits until all nodes vote, and each volume has exactly the replicas that it should have.
func (s *site) awaitCalm() api.Status {
	s.T.Helper()

	isChanging := func(v api.Volume) bool { return len(v.Replicas) != v.Wanted || len(v.Gone) > 0 }

	s.Insist("cluster wait")

	return s.awaitStatus("a calm cluster", func(status api.Status) bool {
		return status.Leader == status.Answered && status.Bound && testsite.IsHealthy(status) &&
			len(status.DownLinks) == 0 && !slices.ContainsFunc(status.Volumes, isChanging)
	})
}

// awaitAdvice waits until the status advises a command that begins with some words, and returns the whole command.
func (s *site) awaitAdvice(words string) (command string) {
	s.T.Helper()

	s.awaitStatus("the advice "+words, func(status api.Status) bool {
		command = adviceIn(status, words)
		return command != ""
	})

	return command
}

// follow runs a command that the status advises, and waits until the status has no more reason to.
func (s *site) follow(words string) {
	s.T.Helper()

	s.Insist(s.awaitAdvice(words))
	s.awaitCalm()
	s.awaitStatus("the end of the advice "+words, func(status api.Status) bool { return adviceIn(status, words) == "" })
}

func adviceIn(status api.Status, words string) string {
	for _, p := range status.Problems {
		if command := strings.TrimPrefix(p.Command, "pmsapp "); strings.HasPrefix(command, words) {
			return command
		}
	}

	return ""
}

// nodesOf names the nodes that have a replica of a volume, the oldest first.
func nodesOf(status api.Status, volume string) (nodes []string) {
	for _, r := range volumeIn(status, volume).Replicas {
		nodes = append(nodes, r.Node)
	}
	slices.Sort(nodes)

	return nodes
}

func volumeIn(status api.Status, name string) api.Volume {
	for _, v := range status.Volumes {
		if v.Name == name {
			return v
		}
	}

	return api.Volume{}
}
