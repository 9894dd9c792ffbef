package web

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// shownLines returns the commands and tokens that the guide offers for copying, once there are as many as expected.
func (o office) shownLines(count int) []string {
	o.t.Helper()

	const lines = `[...document.querySelectorAll('.guide .line code')].map(e => e.textContent)`
	o.until("the lines of the guide", lines+`.length === %d`, count)

	return o.list(lines)
}

// runsShownCommand types the only command of the guide on a node, and returns what it prints.
func (o office) runsShownCommand(node int, input string) string {
	o.t.Helper()

	return o.runsOn(node, o.shownLines(1)[0], input)
}

// runsOn gives a command to a shell on the machine of a node. The test stands in for systemd, and for the usual paths.
func (o office) runsOn(node int, command, input string) string {
	o.t.Helper()

	if !slices.ContainsFunc(linesOfGuides, func(l shownLine) bool { return l.isFor(command) }) {
		o.t.Errorf("expected %q in linesOfGuides", command)
	}

	switch command {
	case "systemctl stop pmsapp":
		o.Must(o.Terminate(node, wait))
		return ""
	case "systemctl start pmsapp":
		o.Must(o.Start(node))
		return ""
	}

	n := o.Nodes[node]
	script := `pmsapp() { "$PROGRAM" "$@"; }; ` + strings.ReplaceAll(command, "/var/lib/pmsapp", n.Config.State)
	if !strings.HasPrefix(command, "pmsapp ") && !strings.HasPrefix(command, "cat /var/lib/pmsapp/") {
		o.t.Fatalf("expected a command that concerns only this node, got %q", command)
	}

	shell := exec.CommandContext(o.Ctx, "/bin/sh", "-c", script)
	shell.Env = append(os.Environ(), "PROGRAM="+o.Binary, "PMSAPP_CONFIG="+n.File)
	shell.Stdin = strings.NewReader(input)

	output, err := shell.CombinedOutput()
	if err != nil {
		o.t.Fatalf("expected %q to work as it is shown, got %v: %s", command, err, output)
	}

	return string(output)
}

// joinsAsShown lets a new machine join with the token and the command that the open guide shows.
func (o office) joinsAsShown() (name string) {
	o.t.Helper()

	added, err := o.Add()
	o.Must(err)

	o.press("Create join token")
	lines := o.shownLines(2)
	if strings.Contains(lines[1], "--witness") {
		n := o.Nodes[added]
		n.Config.Pools = nil

		text, err := n.Config.Text()
		o.Must(err)
		o.Must(os.WriteFile(n.File, text, 0o600))
	}

	o.runsOn(added, lines[1], lines[0]+"\n")
	o.Must(o.Start(added))

	return o.Nodes[added].Name
}

// TestVolumesThatAreLostUnderOneLeaderCanBeGivenUp makes the calls of the guide for each kind of export.
func TestVolumesThatAreLostUnderOneLeaderCanBeGivenUp(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	s := testsite.New(t, testsite.Options{Nodes: 3, NFS: true, Change: func(_ int, c *config.Config) { steady(c) }})
	s.Insist("leader transfer node1")
	for _, name := range []string{"mapped", "unused"} {
		s.CreateVolume(api.NewVolume{Name: name, Size: 1 << 20, Replicas: 1, Nodes: []string{"node2"}})
	}
	s.CreateVolume(api.NewVolume{Name: "busy", Size: 1 << 20, Replicas: 1, Nodes: []string{"node2"},
		Export: &api.NewExport{Initiators: []string{"iqn.2026-11.test:host"}}})
	s.Succeeds(s.Client().AddHost(s.Ctx, api.NewHost{Name: "esx", IQNs: []string{"iqn.2026-11.test:other"}}))
	s.Succeeds(s.Client().MapLUN(s.Ctx, api.NewMap{Volume: "mapped", Host: "esx"}))
	s.Succeeds(s.Client().CreateShare(s.Ctx,
		api.NewVolume{Name: "files", Size: 64 << 20, Replicas: 1, Nodes: []string{"node2"}}))
	s.Insist("share export files --client 127.0.0.1 --yes")

	busy := host(t, s.Cluster, "busy")
	s.Must(busy.WriteAt(s.Ctx, guestData()[:4096], 0))

	_, err := s.Client().WithdrawVolume(s.Ctx, "busy", api.Withdraw{Confirm: "busy"})
	if !errors.Is(err, api.ErrConflict) {
		t.Fatalf("expected that an available volume keeps its export, got %v", err)
	}

	before := s.AwaitHealthy()
	s.Must(s.Kill(1))
	go busy.WriteAt(t.Context(), guestData()[:4096], 0) // It waits until the test ends.

	for _, name := range []string{"busy", "files", "mapped"} {
		s.Insist("volume force-unexport --yes", name)
	}

	after := s.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
	if after.Epoch != before.Epoch {
		t.Errorf("expected the leader to stay in the epoch %d, got %d", before.Epoch, after.Epoch)
	}

	for _, name := range []string{"unused", "busy", "files", "mapped"} {
		s.Retry("deleting "+name, func(ctx context.Context) error { return s.Client().DeleteVolume(ctx, name, true) })
	}
	s.AwaitStatus("no volume", func(s api.Status) bool { return s.Leader != "" && len(s.Volumes) == 0 })
}

func TestReplacementOfANodeLeadsPastItsLostVolume(t *testing.T) {
	t.Parallel()

	o := newOfficeAt(t, testsite.Options{Nodes: 3}, 2, 0)
	o.Insist("leader transfer node1")
	o.createFilled("lone", "node2")
	o.AwaitHealthy()
	o.Must(o.Kill(1))

	o.sees("Node node2 is offline")
	o.guide("Replace a node")
	o.picks("node2")
	o.isAt("Let the new machine join")
	o.until("no old node as the new machine", `!document.body.innerText.includes('is the new machine')`)
	o.look("no old node is offered")
	added := o.joinsAsShown()
	o.isAt("Decide on the unavailable volumes")
	replacement := o.list(`[location.hash]`)[0]

	o.press("Decide on lone…")
	o.press("Give the volume up…")
	for _, step := range []string{"Remove its exports", "Delete it"} {
		o.isAt(step)
		o.types("Type lone to confirm", "lone")
		o.submit()
	}
	o.sees("lone is deleted.")

	o.goesTo(replacement)
	o.sees(added + " takes the place of node2")
}

func TestAdminWithAPasswordForcesQuorumAndAddsAWitnessAsShown(t *testing.T) {
	t.Parallel()

	o := newOfficeAt(t, testsite.Options{Nodes: 2}, 2, 0)
	o.Succeeds(o.Client().AddUser(o.Ctx, api.NewUser{Name: "anna", Role: "admin", Password: officePassword}))
	o.leaves(func() { o.press("Log out") })
	o.types("User", "anna")
	o.types("Password or token", officePassword)
	o.press("Log in")
	o.sees("Capacity")

	o.AwaitHealthy()
	o.Must(o.Kill(1))
	o.press("Force quorum…")
	o.sees("your rights cannot be checked")
	o.look("forcing quorum needs a token")

	o.types("Token", "wrong")
	o.do("pressing Enter", chromedp.KeyEvent("\r"))
	o.sees("does not know the token")
	o.types("Token", o.runsShownCommand(0, ""))
	o.leaves(func() { o.press("Continue with the token") })

	o.ticks("pmsApp is off on node2")
	o.ticks("Nobody has forced quorum there")
	o.press("Force quorum")
	o.sees("node1 leads.")
	o.reads(o.disk)

	o.guide("Add a node")
	o.ticks("For a witness")
	o.sees(o.joinsAsShown() + " is a member of the cluster")
}
