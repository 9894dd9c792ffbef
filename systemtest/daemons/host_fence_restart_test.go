package daemons

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var restarts = flag.Int("restarts", 4, "how often the node restarts after a rollback")

// nodePath is a host's path to a disk by a node's own address. Its methods may be called by any goroutine.
type nodePath struct {
	cfg     initiator.Config
	lun     uint16
	session *initiator.Session
}

// logIn makes one attempt, unless the path has a session.
func (p *nodePath) logIn(ctx context.Context) (err error) {
	if p.session == nil {
		p.session, err = initiator.Dial(ctx, p.cfg)
	}

	return err
}

func (p *nodePath) close() {
	if p.session != nil {
		p.session.Close()
		p.session = nil
	}
}

// ask repeats a command, and the login, until it succeeds or is refused for good.
func (p *nodePath) ask(ctx context.Context, cdb, in []byte) error {
	ctx, cancel := context.WithTimeout(ctx, local.Timeout)
	defer cancel()

	// The pause is short, so that logins meet a node that is still replaying its log.
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		if p.logIn(ctx) != nil {
			continue
		}

		done := make(chan struct{})
		c := &initiator.Command{LUN: initiator.LUN(int(p.lun)), CDB: cdb, DataIn: in,
			Done: func(*initiator.Command) { close(done) }}
		p.session.Submit(c)
		<-done

		switch sense := initiator.ParseSense(c.Sense); {
		case c.Err != nil:
			p.close()
		case c.Status == initiator.StatusGood:
			return nil
		case sense.Key == initiator.KeyIllegalRequest:
			return &initiator.StatusError{Op: cdb[0], Status: c.Status, Sense: sense}
		}
	}

	return ctx.Err()
}

func (p *nodePath) open(ctx context.Context) error {
	return p.ask(ctx, []byte{0x12, 0, 0, 0, 36, 0}, make([]byte, 36))
}

func (p *nodePath) read(ctx context.Context) error {
	return p.ask(ctx, []byte{0x28, 0, 0, 0, 0, 0, 0, 0, 1, 0}, make([]byte, 512))
}

// multipathSite has the volumes "own", with a target of its own, and "mapped". Both have the snapshot "monday", and
// belong to the host "h", which uses the nodes' own addresses.
type multipathSite struct {
	*testsite.Site
	mapping api.Map
}

func newMultipathSite(t *testing.T, nodes int, replicas ...string) multipathSite {
	c := testsite.New(t, testsite.Options{Nodes: nodes})
	v := api.NewVolume{Size: 1 << 20, Replicas: min(nodes, 2), Nodes: replicas}

	c.Succeeds(c.Client().AddHost(c.Ctx, api.NewHost{Name: "h", IQNs: []string{testsite.HostIQN}, Paths: "nodes",
		Addresses: []string{"127.0.0.0/8"}}))

	v.Name, v.Hosts = "mapped", []string{"h"}
	mapped, err := program.CreateVolume(c.Ctx, c.Cluster, v)
	c.Must(err)

	v.Name, v.Hosts, v.Export = "own", nil, &api.NewExport{Everybody: true, Paths: "nodes"}
	c.CreateVolume(v)
	c.Succeeds(c.Client().CreateSnapshots(c.Ctx, api.NewSnapshot{Volumes: []string{"own", "mapped"}, Name: "monday"}))

	return multipathSite{c, mapped.Maps[0]}
}

func (c multipathSite) rollBackBoth() {
	for _, volume := range []string{"own", "mapped"} {
		reuse{Site: c.Site}.rollBack(volume, api.RollbackRequest{})
	}
}

// pathsAt returns a path to each volume by one node. The ISID is that of Linux' session with this number. For 0 it is
// random, as that of QEMU.
func (c multipathSite) pathsAt(node int, session byte) []*nodePath {
	cfg := initiator.Config{Portal: c.Nodes[node].Config.Address.Portal, Initiator: testsite.HostIQN,
		Target: targets.TargetName("own"), Log: slog.New(slog.DiscardHandler)}
	if session != 0 {
		cfg.ISID = iscsi.ISID{0x00, 0x02, 0x3d, 5: session}
	}

	own, mapped := &nodePath{cfg: cfg, lun: targets.DefaultLUN}, &nodePath{cfg: cfg, lun: c.mapping.LUN}
	mapped.cfg.Target = c.mapping.Target

	c.T.Cleanup(own.close)
	c.T.Cleanup(mapped.close)

	return []*nodePath{own, mapped}
}

// together begins a step on all paths at once. The function that it returns waits, and has the failures.
func together(ctx context.Context, paths []*nodePath, step func(*nodePath, context.Context) error) func() []error {
	var work sync.WaitGroup

	results := make([]error, len(paths))
	for i, p := range paths {
		work.Go(func() {
			if err := step(p, ctx); err != nil {
				results[i] = fmt.Errorf("%s at %s, with the ISID %x: %w", p.cfg.Target, p.cfg.Portal, p.cfg.ISID, err)
			}
		})
	}

	return func() []error {
		work.Wait()
		return slices.DeleteFunc(results, func(err error) bool { return err == nil })
	}
}

func (c multipathSite) expectAll(paths []*nodePath, step func(*nodePath, context.Context) error, when string) {
	c.T.Helper()

	if failed := together(c.Ctx, paths, step)(); len(failed) > 0 {
		c.T.Fatalf("%s: expected each path to work, got %v", when, failed)
	}
}

func (c multipathSite) leadFrom(node int) {
	name := c.Nodes[node].Config.Name

	c.Retry("a hand-over", func(ctx context.Context) error {
		status, err := c.Client().Status(ctx, false)
		if err != nil || status.Leader == name {
			return err
		}

		return c.Client().Transfer(ctx, name)
	})
}

// TestNoInnocentHostLosesItsDiskInRestartsAfterARollback has guests that run on through each restart, and a host that
// boots during it.
func TestNoInnocentHostLosesItsDiskInRestartsAfterARollback(t *testing.T) {
	t.Parallel()

	c := newMultipathSite(t, 1)
	c.rollBackBoth()

	running := slices.Concat(c.pathsAt(0, 0), c.pathsAt(0, 0), c.pathsAt(0, 1))
	c.expectAll(running, (*nodePath).open, "after the rollback")

	lost := 0

	for round := range *restarts {
		c.Must(c.Terminate(0, local.Timeout))

		booting := c.pathsAt(0, byte(2+round%200))
		opened, resumed := together(c.Ctx, booting, (*nodePath).open), together(c.Ctx, running, (*nodePath).read)
		c.Must(c.Start(0))

		failed := slices.Concat(opened(), resumed(), together(c.Ctx, booting, (*nodePath).read)())
		lost += len(failed)

		if len(failed) > 0 {
			t.Errorf("expected all hosts to have their disks after restart %d, got %v", round+1, failed)
		}

		for _, p := range booting {
			p.close()
		}
	}

	t.Logf("%d innocent hosts have lost a disk in %d restarts", lost, *restarts)
}

func TestHostThatBootsBeforeTheQuorumIsNotBarredByAnOldRollback(t *testing.T) {
	t.Parallel()

	c := newMultipathSite(t, 2)
	c.rollBackBoth()
	c.Must(c.Terminate(1, local.Timeout))
	c.Must(c.Terminate(0, local.Timeout))

	c.Must(c.Start(0))
	c.Retry("the node's start", func(ctx context.Context) error {
		_, err := c.ClientOf(0).Status(ctx, false)
		return err
	})

	paths := c.pathsAt(0, 1)
	if failed := together(c.Ctx, paths, (*nodePath).logIn)(); len(failed) != len(paths) {
		t.Errorf("expected no session without a quorum, got only the failures %v", failed)
	}

	opened := together(c.Ctx, paths, (*nodePath).open)
	c.Must(c.Start(1))

	if failed := opened(); len(failed) > 0 {
		t.Fatalf("expected the host to find its disks, got %v", failed)
	}

	c.AwaitHealthy()
	c.leadFrom(0)
	c.expectAll(paths, (*nodePath).read, "with a quorum")
}

func TestNodeThatServesWithoutAQuorumAdmitsItsHosts(t *testing.T) {
	t.Parallel()

	const server = 1

	c := testsite.New(t, testsite.Options{Nodes: 3})
	c.CreateVolume(api.NewVolume{Name: "own", Size: 1 << 20, Replicas: 1, Nodes: []string{"node2"},
		Export: &api.NewExport{Everybody: true, Paths: "nodes"}})

	site := multipathSite{Site: c}
	site.leadFrom(0)
	c.Insist("volume set own --server node2")
	site.expectAll(site.pathsAt(server, 1)[:1], (*nodePath).read, "with a quorum")

	c.Must(c.Kill(2))
	c.Must(c.Kill(0))
	site.expectAll(site.pathsAt(server, 2)[:1], (*nodePath).read, "without a quorum")

	c.Must(c.Start(0))
	c.Must(c.Start(2))
}

// TestForceBarsEachPathOfAHostAndStatusNamesIt includes a standby path, which has never had data.
func TestForceBarsEachPathOfAHostAndStatusNamesIt(t *testing.T) {
	t.Parallel()

	const stale, newest = 1, 2

	c := newMultipathSite(t, 3, "node2", "node3")
	c.leadFrom(0)

	active := c.pathsAt(0, 1)
	c.expectAll(active, (*nodePath).read, "at first")

	c.Must(c.Kill(stale))
	for _, p := range active {
		d := keptDisk{site: c.Site, lun: p.lun, session: p.session}
		d.write(2)
	}

	c.Must(c.Kill(newest))
	c.Must(c.Start(stale))

	c.leadFrom(0)

	standby := c.pathsAt(stale, 2)
	c.expectAll(slices.Concat(active, standby), (*nodePath).open, "before the force")

	for _, volume := range []string{"own", "mapped"} {
		c.Retry("the force", func(ctx context.Context) error {
			_, err := c.Client().ForceVolume(ctx, volume, api.Force{Replica: "node2", Confirm: volume})
			return err
		})
	}

	for _, p := range slices.Concat(active, standby) {
		if err := p.read(c.Ctx); !isRefusal(err) {
			t.Errorf("expected a refusal from %s at %s, got %v", p.cfg.Target, p.cfg.Portal, err)
		}
	}

	next := c.pathsAt(0, 3)
	c.expectAll(next, (*nodePath).open, "after a new login")
	c.expectAll(next, (*nodePath).read, "after a new login")

	for _, p := range active {
		p.close()
	}

	c.AwaitStatus("warnings that name the host", func(s api.Status) bool {
		return barsHost(s, "lun-barred") && barsHost(s, "target-barred")
	})

	for _, p := range standby {
		p.close()
	}

	c.AwaitStatus("the end of the warnings", func(s api.Status) bool {
		return !testsite.HasAlert(s, "lun-barred") && !testsite.HasAlert(s, "target-barred")
	})
}

func TestRollbackNamesAHostThatHasLoggedOutOfSeveralPaths(t *testing.T) {
	t.Parallel()

	c := newMultipathSite(t, 2)
	wary := c.ClientOf(0)
	wary.Accept = nil

	logInAndOut := func(node int) {
		paths := c.pathsAt(node, byte(1+node))
		c.expectAll(paths, (*nodePath).open, "at the login")

		for _, p := range paths {
			p.close()
		}
	}

	expectHarm := func(want bool, when string) {
		t.Helper()

		for _, volume := range []string{"own", "mapped"} {
			c.Await(when, func(ctx context.Context) (bool, error) {
				_, err := wary.RestoreSnapshot(ctx, volume, "monday", api.RollbackRequest{})

				refusal, isRefused := errors.AsType[*api.Error](err)
				isNamed := isRefused && slices.ContainsFunc(refusal.Harms, func(h api.Harm) bool {
					return h.Kind == api.CutsHost && slices.Equal(h.Hosts, []string{"h"})
				})
				if (err == nil || isNamed) && isNamed != want {
					t.Fatalf("%s of %s: expected the host to be named: %v, got %v", when, volume, want, err)
				}

				return err == nil || isNamed, nil
			})
		}
	}

	logInAndOut(0)
	expectHarm(false, "a rollback after one path")

	logInAndOut(0)
	logInAndOut(1)
	expectHarm(true, "a rollback after two paths")

	c.Must(c.Terminate(1, local.Timeout))
	c.Must(c.Start(1))
	c.AwaitHealthy()
	expectHarm(true, "a rollback after a node's restart")

	for _, volume := range []string{"own", "mapped"} {
		c.Insist("snapshot rollback --yes", volume, "monday")
	}

	expectHarm(false, "a further rollback")
}

func isRefusal(err error) bool {
	_, is := errors.AsType[*initiator.StatusError](err)
	return is
}

func barsHost(s api.Status, kind string) bool {
	return slices.ContainsFunc(s.Alerts, func(a api.Alert) bool {
		return a.Kind == kind && bytes.Contains(*a.Arguments, []byte(`["h"]`))
	})
}
