package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// judged returns what node restart waits for on a node of a frozen cluster, and the cautions that it would print.
func (n *localNode) judged(t *testing.T, node string, change func(*facts)) (lack, cautions string) {
	t.Helper()
	z := newFrozen()
	z.asked = node
	change(&z.f)
	z.freeze()
	c, _ := connect(t, z.server)
	lack, err := n.judge(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return lack, strings.Join(n.cautions, " ")
}

// TestUnattendedRestart: in each state of TestReadiness the leader's restart waits whenever a person is refused. Where
// a person only gets a caution, it waits or prints that, as this table says.
func TestUnattendedRestart(t *testing.T) {
	want := map[string]struct{ waits, prints string }{
		"there is no witness":           {prints: "While node1 is restarted everything stops."},
		"node2 is a witness, too":       {prints: "Note that no other storage node could take over."},
		"a replica is missing":          {prints: "Note that vm1 has 2 of 3 replicas."},
		"vm1 has one replica":           {prints: "hosts that use vm1 wait"},
		"node2 is in maintenance":       {waits: "node2 is in maintenance"},
		"the witness is in maintenance": {waits: "witness is in maintenance"},
		"virtual.portal differs":        {waits: "hosts would lose their storage"},
		"node2 cannot take the address": {waits: "hosts would lose their storage"},
		"node2 serves no shares":        {waits: "hosts would lose their storage"},
		"node2 steps down":              {waits: "no other storage node could take over"},
	}
	for _, state := range readinessStates {
		lack, cautions := new(localNode).judged(t, "node1", state.change)
		x := want[state.name]
		delete(want, state.name)
		isRefused := strings.HasSuffix(state.want, "R")
		if (lack != "") != (isRefused || x.waits != "") || !strings.Contains(lack, x.waits) {
			t.Errorf("%s: it waits for %q", state.name, lack)
		}
		if lack == "" && ((cautions != "") != (x.prints != "") || !strings.Contains(cautions, x.prints)) {
			t.Errorf("%s: it prints %q", state.name, cautions)
		}
	}
	if len(want) > 0 {
		t.Errorf("there are no such states: %v", want)
	}
}

// TestRestartAsksAboutItsNode: what speaks against the restart of one node does not hold up another one, and a node in
// maintenance restarts when it may be shut down, with or without its vote.
func TestRestartAsksAboutItsNode(t *testing.T) {
	separated := func(f *facts) { f.Partitions = [][2]string{{"node1", "node2"}} }
	pair := func(more func(*facts)) func(*facts) {
		return func(f *facts) {
			f.Nodes, f.State.Maintenance = f.Nodes[:2], ids.Node{2}
			f.Nodes[1].Votes = false
			more(f)
		}
	}
	asItIs := func(*facts) {}
	turn := func(f *facts) {
		f.State.APITokens = []catalog.APIToken{{Name: turnName, Made: f.Now, Expires: f.Now.Add(turnLasts)}}
	}
	back := func(f *facts) { f.Nodes[1].Machine.Started = time.Unix(1, 0) }
	for name, x := range map[string]struct {
		own         localNode
		node, waits string
		change      func(*facts)
	}{
		"the witness connects the others": {node: "witness", waits: "no quorum", change: separated},
		"its address was corrected": {node: "node2",
			change: func(f *facts) { f.Nodes[1].Virtual.Portal = "192.0.2.200:3260" }},
		"the leader has its former name": {node: "node9", waits: "does not know node9", change: asItIs},
		"it counts as dead": {node: "node2", waits: "node2 is dead",
			change: func(f *facts) { dies(&f.Nodes[1]) }},

		"it has handed its vote over": {node: "node2", change: pair(asItIs)},
		"the other has the only vote": {node: "node1", waits: "node2 has no vote", change: pair(asItIs)},
		"it still has its vote": {node: "node2", waits: "has not handed its vote over",
			change: pair(func(f *facts) { f.Nodes[1].Votes = true })},
		"the restart is to repair its pool": {node: "node2",
			change: pair(func(f *facts) { f.Nodes[1].Pools[0].State = health.PoolAbsent })},
		"another node has the turn": {node: "node2", waits: "is being restarted", change: pair(turn)},
		"it has the turn":           {own: localNode{hasTurn: true}, node: "node2", change: pair(turn)},
		"the other replica fails in its turn": {own: localNode{hasTurn: true}, node: "node2", waits: "only good copy",
			change: pair(func(f *facts) { turn(f); f.Volumes[0].Replicas[0].State = health.Stale })},
		"it is not back": {own: localNode{isRestarted: true}, node: "node2", waits: "node2 does not answer",
			change: pair(func(f *facts) { dies(&f.Nodes[1]) })},
		"it is back, without its vote": {own: localNode{isRestarted: true}, node: "node2", change: pair(back)},
	} {
		lack, _ := x.own.judged(t, x.node, x.change)
		if (lack == "") != (x.waits == "") || !strings.Contains(lack, x.waits) {
			t.Errorf("%s: it waits for %q, not for %q", name, lack, cmp.Or(x.waits, "nothing"))
		}
	}
}

// TestOnlyCopyByFault: the restart waits if a volume has another replica, which does not help at present.
func TestOnlyCopyByFault(t *testing.T) {
	s := api.Status{Volumes: []api.Volume{{Name: "one", Replicas: make([]api.Replica, 1)},
		{Name: "two", Replicas: make([]api.Replica, 2)}}}
	for volume, waits := range map[string]bool{"one": false, "two": true} {
		r := api.Readiness{Cautions: []api.Obstacle{{Kind: api.ObstacleOnlyCopy, Volumes: []string{volume}}}}
		if lack := unattendedWaits(r, s, "node1"); (lack != "") != waits {
			t.Errorf("%s: %q", volume, lack)
		}
	}
}

// TestOwnVoteIsNoObstacle: the vote that a node has handed over for its maintenance does not forbid its own restart.
func TestOwnVoteIsNoObstacle(t *testing.T) {
	z := newFrozen()
	z.f.Nodes, z.f.State.Maintenance = z.f.Nodes[:2], ids.Node{2}
	z.f.Nodes[1].Votes = false
	z.freeze()
	s := api.Status{Leader: "node1", Maintenance: &api.Maintenance{Node: "node2"}, Nodes: []api.Node{
		{Name: "node1", State: api.NodeAlive, Voter: true}, {Name: "node2", State: api.NodeAlive, Maintenance: true}}}
	c, _ := connect(t, z.server)
	for node, may := range map[string]bool{"node1": false, "node2": true} {
		if _, err := mayRestart(t.Context(), c, s, node); (err == nil) != may {
			t.Errorf("%s: got %v, want that it may restart: %t", node, err, may)
		}
	}
	if v := health.Readiness(z.f, ids.Node{2}, health.Restart); len(v.Refusals) > 0 {
		t.Errorf("programs that ask by REST are told %+v", v.Refusals)
	}
}

// TestCautionsReachPrograms: with --json the commands that allow a restart give the cautions that a person would read.
func TestCautionsReachPrograms(t *testing.T) {
	z := newFrozen()
	z.f.State.Maintenance = ids.Node{2}
	z.freeze()
	_, flags := connect(t, z.server)
	for line, part := range map[string]string{"cluster wait": `"kind": "maintenance"`,
		"cluster upgrade check node1": `"kind": "maintenance"`, "cluster upgrade check": `"next": "node2"`} {
		if output, ok := typedLine(t, line+" --json", flags); !ok || !strings.Contains(output, part) {
			t.Errorf("%s: %s", line, output)
		}
	}
}

// TestOwnTokenIsReadAgain: a command that has read the node's token just before the node made a new one goes on.
func TestOwnTokenIsReadAgain(t *testing.T) {
	valid, dir := new(string), t.TempDir()
	flags, token := serveAPI(t, newFrozen().server(valid))
	*valid = token
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("pmsapp.toml", "name = 'node1'\nstate = '"+dir+"'\n[address]\napi = '"+flags[1]+"'\n")
	former, err := api.AnotherToken(token)
	if err != nil {
		t.Fatal(err)
	}
	write(admintoken.NodeFileName, former)
	e := &env{globals: &globals{Config: filepath.Join(dir, "pmsapp.toml")}, ctx: t.Context()}
	if err := e.call(func(c *api.Client) error {
		write(admintoken.NodeFileName, token)
		_, err := c.Status(t.Context(), true)
		return err
	}); err != nil {
		t.Error(err)
	}
}

func TestRestartIntoAReleaseThatDoesNotFitIsRefused(t *testing.T) {
	z := newFrozen()
	z.freeze()
	for id, n := range z.f.State.Nodes {
		n.Version = catalog.OldestProgram - 1
		z.f.State.Nodes[id] = n
	}
	c, _ := connect(t, z.server)

	lack, err := new(localNode).judge(t.Context(), c)

	if want := "stop pmsApp on all nodes"; err != nil || !strings.Contains(lack, want) {
		t.Errorf("the restart waits for %q with the error %v, want %q", lack, err, want)
	}
}
