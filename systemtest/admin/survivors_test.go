package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// In these tests an admin takes each command, and the node on which to type it, from what the program has printed.

// largeSite is a site whose LUNs each have their own data.
type largeSite struct {
	site
	written map[string][]byte
}

func newLargeSite(t *testing.T, options testsite.Options) largeSite {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	options.LogsCommands = true

	return largeSite{site{testsite.New(t, options)}, map[string][]byte{}}
}

// fill makes a LUN on some nodes, and writes to it.
func (s largeSite) fill(name, nodes string) {
	s.T.Helper()

	create(s.Site, name, "--size", "8M", "--nodes", nodes, "--replicas", fmt.Sprint(strings.Count(nodes, ",")+1))
	s.Run("lun export --everybody --yes", name)
	s.overwrite(name)
}

func (s largeSite) overwrite(name string) {
	s.T.Helper()

	data := content(1 << 20)
	if before := s.written[name]; before != nil {
		data = before
		slices.Reverse(data)
	}
	copy(data, name)

	s.write(name, 0, data)
	s.written[name] = data
}

func (s largeSite) expectAllWrites() {
	s.T.Helper()

	for name, want := range s.written {
		compare(s.Site, name, want)
	}
}

// fillShare makes a share on two nodes, with a file that contains the share's name.
func (s largeSite) fillShare(name, nodes string) {
	s.T.Helper()

	s.Insist("share create --size 16M --replicas 2", name, "--nodes", nodes)
	s.Run("share export --insecure --client 127.0.0.0/8 --squash none --yes", name)

	client, root := s.mountAt(s.AwaitHealthy().Leader, name)
	file, err := client.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "file"}})
	s.Must(err)
	s.Succeeds(client.Write(s.Ctx, file.File, 0, []byte(name), nfs3.FileSync))
}

func (s largeSite) expectFile(leader, share string) {
	s.T.Helper()

	client, root := s.mountAt(leader, share)
	file, err := client.Lookup(s.Ctx, root, "file")
	s.Must(err)

	got, err := client.Read(s.Ctx, file.File, 0, 100)
	s.Must(err)
	if string(got.Data) != share {
		s.T.Errorf("expected %q in the file, got %q", share, got.Data)
	}
}

func (s largeSite) mountAt(node, share string) (client *nfsclient.Client, root nfs3.Handle) {
	client = nfsclient.New(nfsclient.Dial(s.Nodes[s.Index(node)].Config.Address.NFS))
	s.T.Cleanup(client.Close)

	s.Retry("a mount", func(ctx context.Context) (err error) {
		root, _, err = client.Mount(ctx, "/"+share)
		return err
	})

	return client, root
}

func (s largeSite) on(node string) *testsite.Site { return s.At(testsite.OnNode(s.Index(node))) }

// awaitAdvice waits until the status of a node matches a pattern, and returns the submatches.
func (s largeSite) awaitAdvice(node, pattern string) (match []string) {
	s.T.Helper()

	s.Await("the advice "+pattern, func(ctx context.Context) (bool, error) {
		out, failure := s.on(node).Command(ctx, "status --json").Output()

		var status api.Status
		err := json.Unmarshal(out, &status)
		if err != nil {
			return false, errors.Join(failure, err)
		}

		headline := status.Safety.Text + " " + status.Safety.Todo
		match = regexp.MustCompile(pattern).FindStringSubmatch(headline)

		return match != nil, fmt.Errorf("the headline is %q", headline)
	})
	s.T.Log(match[0])

	return match[1:]
}

// forceQuorum follows the advice until all survivors are members of a new cluster, and returns its leader.
func (s largeSite) forceQuorum(asked, missing string) string {
	s.T.Helper()

	advice := s.awaitAdvice(asked, "^Nodes "+missing+" are offline.* make sure that they are switched off. "+
		`Then stop pmsApp on (.*)\. Then force quorum on (\w+).*: pmsapp (.*)`)
	others, chosen, command := regexp.MustCompile(`node\d`).FindAllString(advice[0], -1), advice[1], advice[2]

	const wayOn = "make sure that they are switched off; "
	for _, early := range []string{"cluster force-quorum --yes", command + " --yes"} {
		for _, node := range []string{chosen, others[0]} {
			// If a survivor answers late, the refusal only points to the status.
			s.Retry("the refusal on "+node, func(context.Context) error {
				out := s.on(node).Refuses(wayOn, early)
				if !strings.Contains(out, "force quorum on "+chosen) {
					return fmt.Errorf("expected it to name %s, got %q", chosen, out)
				}

				return nil
			})
		}
	}

	for _, node := range others {
		s.Must(s.Terminate(s.Index(node), local.Timeout))
	}

	out := s.on(chosen).Run(command + " --yes")
	if !strings.Contains(out, "pmsapp node rejoin") || !strings.Contains(out, "pmsapp volume force --all") {
		s.T.Errorf("expected the remaining steps, got %q", out)
	}
	s.on(chosen).Run("volume force --all --yes") // too early, so it finds nothing to force

	for _, node := range others {
		s.Must(s.Start(s.Index(node)))
		s.on(chosen).Run(s.awaitAdvice(chosen, "pmsapp (node rejoin "+node+")")[0])
	}

	return chosen
}

// forceVolumes forces all volumes that wait, of which only those in the list left may need a choice.
func (s largeSite) forceVolumes(leader string, left ...string) {
	s.T.Helper()

	admin := s.on(leader)
	all := s.awaitAdvice(leader, "pmsapp (volume force --all)")[0]
	admin.Refuses("all answer and agree", all)
	admin.Run(all + " --yes")

	for _, name := range left {
		listing := admin.Run(s.awaitAdvice(leader, "pmsapp (volume force "+name+")")[0])

		choice := regexp.MustCompile(`gone for good, take the one on (\w+)`).FindStringSubmatch(listing)
		if choice == nil {
			s.T.Fatalf("expected a replica to take, got %q", listing)
		}
		admin.Run("volume force --yes", name, "--replica", choice[1])
	}

	s.awaitAdvice(leader, "have not joined the new cluster.* Remove those that are gone for good")
}

func TestTwoOfFourNodesGoOnByTheAdvice(t *testing.T) {
	s := newLargeSite(t, testsite.Options{Nodes: 4})
	s.fill("first", "node1,node3")
	s.fill("second", "node2,node4")
	s.fill("shared", "node1,node2")
	s.fill("single", "node2")
	s.fill("single1", "node1")
	s.AwaitHealthy()

	// node1 falls behind, and starts again without a leader.
	s.Must(s.Terminate(0, local.Timeout))
	s.overwrite("second")
	s.on("node2").Insist("snapshot create second --name unknown-to-node1")
	s.overwrite("second")
	s.onNodes(s.Kill, 2, 3)

	// Until it steps down, node2 would send its catalog to node1.
	s.AwaitStatus("the leader to step down", func(status api.Status) bool { return status.Leader == "" })
	s.Must(s.Start(0))

	s.awaitAdvice("node1", "force quorum on node2")
	s.on("node1").Refuses("force quorum on node2", "node replace node3 node1")

	leader := s.forceQuorum("node2", "node3 and node4")
	s.on(leader).Refuses("pmsapp volume force --all", "node remove node3 --yes")

	admin := s.on(leader)
	admin.Run(s.awaitAdvice(leader, "pmsapp (volume force --all)")[0] + " --yes")
	admin.Run("volume force first --replica node1 --yes")
	s.expectAllWrites()

	admin.Insist("node remove node3 --yes")
	admin.Insist("node remove node4 --yes")
	if !strings.Contains(admin.Run("snapshot list second"), "unknown-to-node1") {
		t.Error("expected the snapshot that only the newest catalog has")
	}
}

func TestThreeOfSixNodesGoOnByTheAdvice(t *testing.T) {
	s := newLargeSite(t, testsite.Options{Nodes: 6, NFS: true})
	for _, pair := range []string{"node1,node2", "node1,node3", "node2,node3", "node1,node4", "node2,node5",
		"node3,node6"} {
		s.fill("on-"+strings.ReplaceAll(pair, ",", "-"), pair)
	}

	// Whichever node is chosen, one of the shares has no replica there.
	shares := map[string]string{"a": "node1,node2", "b": "node1,node3", "c": "node2,node3"}
	for name, nodes := range shares {
		s.fillShare(name, nodes)
	}

	// These keep their former replica on record, which might as well be a newer one that the catalog does not know.
	moved := [][2]string{{"node1", "node2"}, {"node1", "node3"}, {"node2", "node3"}}
	var movedNames []string
	for _, nodes := range moved {
		name := "moved-" + nodes[0] + "-" + nodes[1]
		movedNames = append(movedNames, name)

		s.fill(name, nodes[0]+",node6")
		s.Run("snapshot create --name before", name)
		s.Run("volume replica move", name, "--from", "node6", "--to", nodes[1])
	}
	s.Run("cluster wait")
	for name := range s.written {
		s.overwrite(name)
	}
	s.onNodes(s.Kill, 3, 4, 5)

	leader := s.forceQuorum("node3", "node4, node5 and node6")
	left := slices.Concat(movedNames, []string{"on-node1-node4", "on-node2-node5", "on-node3-node6"})
	left = slices.DeleteFunc(left, func(name string) bool { return strings.Contains(name, leader) })
	s.forceVolumes(leader, left...)
	s.expectAllWrites()
	for name := range shares {
		s.expectFile(leader, name)
	}

	for _, node := range []string{"node4", "node5", "node6"} {
		s.on(leader).Insist("node remove --yes", node)
	}
	s.AwaitHealthy()
	s.expectAllWrites()

	for _, name := range movedNames {
		if !strings.Contains(s.on(leader).Run("snapshot list", name), "before") {
			t.Errorf("expected %s to keep its snapshot", name)
		}
	}
}

func TestClusterOfSevenCanReplaceANode(t *testing.T) {
	s := newLargeSite(t, testsite.Options{Nodes: 7})
	s.fill("v", "node2,node7")
	s.Run("leader transfer node1")

	commands := regexp.MustCompile(`pmsapp (node \w+) NODE`).FindAllStringSubmatch(s.Run("node token"), -1)
	if len(commands) != 2 {
		t.Fatalf("expected a drain and a removal, got %q", commands)
	}
	s.Run(commands[0][1], "node7")
	s.Run("cluster wait")
	s.Must(s.Terminate(6, local.Timeout))
	s.Run(commands[1][1], "node7")

	added, err := s.Add()
	s.Must(err)
	s.Must(s.Join(s.Ctx, added))

	status, err := s.Client().Status(s.Ctx, false)
	s.Must(err)
	if len(status.Nodes) != 7 || slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return n.Name == "node7" }) {
		t.Errorf("expected seven nodes without node7, got %+v", status.Nodes)
	}
	s.expectAllWrites()
}
