package appliances

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// network is the prefix of the test's addresses. virtual is the virtual IP address, which follows the leader.
const (
	network = "192.0.2."
	virtual = network + "10"
)

// site is the site under test: two appliances and a witness.
type site struct {
	image   []string
	node1   machine
	node2   machine
	witness machine
	copy    machine // a machine of other hardware that has a copy of node1's disks
	used    string  // the join token that node2 has used up

	// source has the commands of cloud-init that give each machine an apt source, as lines of runcmd. It may be empty.
	source string
}

// settings returns the example settings of a first node from docs/APPLIANCE.md, with the addresses of this test's
// network.
func settings(t *testing.T) string {
	t.Helper()
	manual, err := os.ReadFile(top + "/docs/APPLIANCE.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`(?m)^    #cloud-config\n(    .*\n)+`).FindString(string(manual))
	if !strings.Contains(example, "- appliance init\n") {
		t.Fatalf("the manual has another example: %q", example)
	}
	return strings.ReplaceAll(strings.ReplaceAll("\n"+example, "\n    ", "\n")[1:], "192.168.1.", network)
}

// joining returns the settings of a node that joins the cluster.
func joining(t *testing.T, name, token string) map[string]string {
	t.Helper()
	return map[string]string{"user-data": strings.NewReplacer("hostname: node1", "hostname: "+name, "appliance init",
		"appliance join "+token).Replace(settings(t))}
}

// withSource adds the site's apt source to the settings of a machine.
func (s *site) withSource(seed map[string]string) map[string]string {
	seed["user-data"] = strings.Replace(seed["user-data"], "runcmd:\n", "runcmd:\n"+s.source, 1)
	return seed
}

// token has the node make a join token, and returns it.
func (m machine) token(flags string) string {
	m.Helper()
	var made struct{ Token string }
	if err := json.Unmarshal([]byte(m.Run("pmsapp node token --json "+flags)), &made); err != nil {
		m.Fatal(err)
	}
	return made.Token
}

// waitHealthy waits until every node is up and every replica is in sync.
func (m machine) waitHealthy() {
	m.Helper()
	m.Run("pmsapp cluster wait --for 4m")
}

// TestAppliances runs a site while a host writes and reads. An appliance loses its power, a copy of its disks is
// started as a second machine, and all machines are upgraded. Machines with wrong settings are started in the same
// network.
func TestAppliances(t *testing.T) {
	prepared, inside := container.Inside(t, func() string {
		packages := debianPackages(t)
		return tree(t, packages) + "\n" + packages
	})
	if !inside {
		return
	}
	kept, packages, _ := strings.Cut(prepared, "\n")
	s := site{image: install(t, kept, packages)}
	s.setUp(t)
	h := startHost(t, "vm1")
	h.waitForProgress(t)
	t.Run("power", func(t *testing.T) { s.losesPower(t, h) })
	// Starting machines takes most of the time, so tests with machines of their own take turns.
	parts := map[string]func(*testing.T){"move": s.moves, "key": s.addsSSHKey}
	for _, name := range turn.Pick(t, []string{"move", "key"}, 1) {
		t.Run(name, parts[name])
	}
	reported := s.startMisconfigured(t)
	t.Run("copy", func(t *testing.T) { s.copied(t, h) })
	t.Run("wrong settings", reported)
	t.Run("old token", s.tokenExpires)
	t.Run("upgrade", func(t *testing.T) { s.upgraded(t, h, packages) })
}

// setUp does what an admin does, as the manual describes it, from the images until a host has its disk.
func (s *site) setUp(t *testing.T) {
	began, steps := time.Now(), 0
	step := func(what string, do func()) {
		steps++
		do()
		t.Logf("%d. %s: done %v after the first", steps, what, time.Since(began).Round(time.Second))
	}
	var forWitness string
	step("start the first appliance with its settings", func() {
		s.node1 = newMachine(t, s.image, hardware{name: "node1", address: network + "11", disk: true,
			seed: s.withSource(map[string]string{"user-data": settings(t)})})
		s.node1.Boot()
		s.node1.WaitReady()
		s.node1.waitHealthy()
	})
	step("have it make two tokens", func() { s.used, forWitness = s.node1.token(""), s.node1.token("--witness") })
	step("start the second appliance", func() {
		s.node2 = newMachine(t, s.image, hardware{name: "node2", address: network + "12", disk: true,
			seed: s.withSource(joining(t, "node2", s.used))})
		s.node2.Boot()
	})
	step("start the witness", func() {
		s.witness = newMachine(t, s.image, hardware{name: "witness", address: network + "13",
			seed: s.withSource(map[string]string{"user-data": "#cloud-config\nhostname: witness\nruncmd:\n" +
				"- appliance join " + forWitness + " --witness\n"})})
		s.witness.Boot()
		s.witness.WaitReady()
		s.node2.WaitReady()
		s.node1.waitHealthy()
	})
	step("make a volume", func() { s.node1.Run("pmsapp volume create vm1 --size 64M --replicas 2") })
	step("export it", func() { s.node1.Run("pmsapp lun export vm1 --everybody --yes") })
	step("write to it", func() {
		container.Run(t, "qemu-io", "-f", "raw", "-c", "write -P 7 63M 1M", "iscsi://"+virtual+
			"/iqn.2026-11.app.pmsapp:vm1/1")
	})
	if steps > 12 {
		t.Error("too many steps")
	}
}

// losesPower cuts the power of the node that serves. The node comes back by itself. Its disks are copied while it is
// off.
func (s *site) losesPower(t *testing.T, h *host) {
	m := s.node1.in(t)
	h.busy(t, m.CutPower)
	s.copy = s.node1.clone("copy")
	h.waitForProgress(t)
	m.Boot()
	m.WaitReady()
	m.waitHealthy()
	h.waitForProgress(t)
	h.report(t)
}

// moves puts the witness' disk into another machine, which must have the witness' address and keep it.
func (s *site) moves(t *testing.T) {
	s.witness.CutPower()
	s.witness = s.witness.clone("moved")
	m := s.witness.in(t)
	m.Boot()
	m.WaitReady()
	m.waitHealthy()
	const asks = "ls /var/lib/pmsapp-appliance; grep -l Duplicate /etc/systemd/network/*.network"
	m.Expect("nobody is asked for its address any more", asks, "machine\n")
	m.Run("systemctl restart systemd-networkd")
	m.waitHealthy()

	// Whoever has lost the admin token gets in at the console of any machine.
	if output := m.types("token", "kept in my mind"); !strings.Contains(output,
		"console is a user, with the role admin") {
		t.Error(output)
	}
}

// copied starts the copy of a node, which has the node's fixed address, while the node runs. The copy must serve
// nothing, disturb nothing and say what it is. Then it is made a machine of its own.
func (s *site) copied(t *testing.T, h *host) {
	m, original := s.copy.in(t), s.node1.in(t)
	was := original.Run(program)
	m.Boot()
	m.WaitReady()
	m.shows("Another machine has this one's address, "+s.node1.address, `type "address"`)
	h.waitForProgress(t)
	m.types("address", network+"21/24", "")
	m.shows("Another machine runs with the same identity", `type "new"`)
	m.Expect("it serves nothing", "ss --no-header --listening --tcp sport = :3260 or sport = :7460", "")
	h.waitForProgress(t)
	original.waitHealthy()
	original.Expect("its original goes on", program, was)
	m.types("new", "yes")
	m.shows("https://"+network+"21:7443", "Claim code: ")
	m.Run("test -s /var/lib/pmsapp.copied-*/identity && test ! -e /var/lib/pmsapp/identity")
	m.CutPower()
}
