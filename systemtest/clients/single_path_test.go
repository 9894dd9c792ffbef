package clients

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// guest is qemu-io, which keeps a disk open with one path, and writes and reads it.
type guest struct {
	t      *testing.T
	rounds atomic.Int64 // how often it has read back what it had written
	stop   func()       // ends it, and waits for that
}

func startGuest(t *testing.T, url string) *guest {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, "sh", "-c", `exec qemu-io -f raw -t none "$0" 2>&1`, url)
	in, err := cmd.StdinPipe()
	testsite.Must(t, err)
	out, err := cmd.StdoutPipe()
	testsite.Must(t, err)
	p := child.Start(t, cmd)
	g, ended := &guest{t: t}, make(chan struct{})
	g.stop = func() { cancel(); <-ended }
	t.Cleanup(g.stop)
	go func() {
		defer close(ended)
		err := g.work(in, bufio.NewScanner(out))
		if ctx.Err() == nil {
			t.Errorf("the guest at %s: %v", url, err)
		}
		cancel()
		<-p.Done()
	}()
	return g
}

// work returns at the first error that the guest sees.
func (g *guest) work(in io.Writer, out *bufio.Scanner) error {
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for ; ; <-pace.C {
		for _, op := range []string{"write", "read"} {
			fmt.Fprintf(in, "%s -P %d 0 64k\n", op, g.rounds.Load()%256)
			// libiscsi also prints what it repeats by itself, such as a command that has got a unit attention.
			for output := ""; !strings.Contains(output, " ops; "); {
				more := out.Scan()
				output += out.Text() + "\n"
				if !more || strings.Contains(output, op+" failed") || strings.Contains(output, "verification failed") {
					return fmt.Errorf("%s: %s", op, output)
				}
			}
		}
		g.rounds.Add(1)
	}
}

// goesOn waits until the guest has done some more work.
func (g *guest) goesOn(when string) {
	g.t.Helper()
	before := g.rounds.Load()
	testsite.Must(g.t, local.Wait(g.t.Context(), "the guest to go on "+when, local.Timeout,
		func(context.Context) (bool, error) { return g.rounds.Load() > before+3 || g.t.Failed(), nil }))
	if g.t.Failed() {
		g.t.FailNow()
	}
}

// TestSinglePath: an admin wants node2 to serve a volume, but its host is QEMU, which has only one path. The guest
// never gets an error. At the virtual address it is relayed, also while the leader changes. At the leader's own portal
// it makes the volume return there, and node2 gets it when all hosts have sessions with node2. The headline is red
// while a connected host cannot use the volume.
func TestSinglePath(t *testing.T) {
	t.Parallel()
	needs(t, "qemu-utils qemu-block-extra", "qemu-io")
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	ctx, client := t.Context(), c.Client()
	c.CreateVolume(api.NewVolume{Name: "v", Size: 4 << 20, Replicas: 2})
	lun, err := client.Export(ctx, api.NewLUN{Volume: "v", Paths: "nodes", Everybody: true})
	c.Must(err)
	first := served(c, "").Leader
	wished := c.Nodes[1-c.Index(first)].Name
	await := func(what string, is func(api.Status) bool) {
		t.Helper()
		c.Within(3*local.Timeout).AwaitStatus(what, func(s api.Status) bool {
			return len(s.Volumes) == 1 && s.Volumes[0].Served && is(s)
		})
	}
	isWell := func(server string) func(api.Status) bool {
		return func(s api.Status) bool { return s.Volumes[0].ServedBy == server && s.Safety.Level == "good" }
	}
	logIn := func(node string) *initiator.Session {
		t.Helper()
		s, err := initiator.Dial(ctx, initiator.Config{Portal: c.Nodes[c.Index(node)].Config.Address.Portal,
			Initiator: "iqn.2026-11.app.pmsapp:multipath", Target: lun.Target, Log: slog.New(slog.DiscardHandler)})
		c.Must(err)
		t.Cleanup(func() { s.Close(); <-s.Done() })
		return s
	}
	_, err = client.SetServer(ctx, "v", wished)
	c.Must(err)
	await(wished+" to serve the volume", isWell(wished))

	// A host that sends no command does not make the leader recall the volume.
	idle := logIn(first)
	st, err := client.Status(ctx, false)
	c.Must(err)
	isWarning := func(a api.Alert) bool { return a.Kind == "host-path" }
	if st.Safety.Level != "bad" || !slices.ContainsFunc(st.Alerts, isWarning) {
		t.Errorf("a host has no session with the server, and the status says: %+v, %+v", st.Safety, st.Alerts)
	}
	idle.Logout(ctx)

	at := func(portal string) string { return fmt.Sprintf("iscsi://%s/%s/%d", portal, lun.Target, lun.Number) }
	g := startGuest(t, at(c.Virtual))
	g.goesOn("after its start")
	await(wished+" to go on serving the volume", isWell(wished))
	c.Must(c.Terminate(c.Index(first), local.Timeout))
	g.goesOn("after the end of the leader")
	c.Must(c.Start(c.Index(first)))
	await("the restart of "+first, isWell(wished))
	c.Must(client.Transfer(ctx, first))
	await(first+" to relay the guest", func(s api.Status) bool { return s.Leader == first && isWell(wished)(s) })
	g.goesOn("after the hand-over")
	g.stop()

	g = startGuest(t, at(c.Nodes[c.Index(first)].Config.Address.Portal))
	g.goesOn("at the leader's own portal")
	await("the leader to serve the volume, and to warn that the guest has no failover path", func(s api.Status) bool {
		losses := s.Safety.IfDies
		losesGuest := len(losses) == 1 && losses[0].Node == first && len(losses[0].Hosts) == 1

		return s.Volumes[0].ServedBy == first && s.Safety.Level == "warn" && losesGuest
	})

	logIn(first)
	g.stop()
	logIn(wished)
	await(wished+" to serve the host with multipath", isWell(wished))
}
