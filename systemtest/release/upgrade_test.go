package release

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const secret = "secret-of-a-host"

// waitHealthy waits until every node votes and every replica is in sync.
func waitHealthy(c *testsite.Site) api.Status {
	c.T.Helper()
	return c.Within(2 * time.Minute).AwaitHealthy()
}

// restart gives a node another program. The cluster is whole before and afterwards.
func restart(c *testsite.Site, i int, bin string) {
	c.T.Helper()
	waitHealthy(c)
	c.Must(c.Terminate(i, local.Timeout))
	if former := cmp.Or(c.Nodes[i].Binary, c.Binary); former != bin {
		expectSameReplay(c, i, former, bin)
	}
	c.Nodes[i].Binary = bin
	c.Must(c.Start(i))
	waitHealthy(c)
}

// allUpgraded waits until the catalog says that each node has this release. A node reports its release a moment after
// it has started, and its replicas may be in sync before. The former programs must have left equal catalogs.
func allUpgraded(c *testsite.Site) {
	c.T.Helper()
	c.Within(time.Minute).Await("all nodes to report this release", func(ctx context.Context) (bool, error) {
		u, err := c.Client().Upgrade(ctx)
		return err == nil && len(u.Waits) == 0, nil
	})
	c.ExpectEqualCatalogs()
}

// command runs the command line like a script does.
func command(bin string, c *testsite.Site, stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.Ctx, time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, bin, args...)
	testsite.OnHost(0, 1)(c.Cluster, cmd)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()

	return string(out), err
}

// script runs the everyday commands of a user's script. A program keeps only backups that it could restore. unread is
// what it says about a backup that it cannot read, or empty if it can read all.
func script(t *testing.T, bin string, c *testsite.Site, unread string) {
	t.Helper()
	for _, line := range []string{
		"status", "status --json", "status --local", "node list", "node list --json", "node token",
		"node token --witness --json", "pool list",
		"volume create new --size 16M", "volume show new", "volume list --json",
		"volume resize new 32M --over-subscribe", "volume scrub new", "volume scrub new --stop",
		"volume set new --durability memory", "volume set new --durability disk",
		"lun export new --initiator iqn.2000-01.com.example:a --initiator iqn.2000-01.com.example:B --paths nodes",
		"lun export new --chap-user u --change", "lun list", "lun list --json", "lun unexport new",
		"host add h2 --iqn iqn.2000-01.com.example:c --chap-user u", "lun map new h2 --lun 5 --read-only", "host list",
		"lun verify", "lun unmap new h2", "host remove h2",
		"volume delete new", "volume list --trash", "volume restore new --as newer",
		"volume delete newer --purge --yes",
		"share create files --size 16M --replicas 1", "share export files --client 192.0.2.0/24 --squash none",
		"share export files --client 192.0.2.7 --read-only", "share show files", "share list --json",
		"share resize files 32M", "share unexport files --client 192.0.2.7", "share unexport files",
		"share delete files --purge --yes",
		"resync", "resync limit 100", "resync limit 0", "resync pause", "resync resume", "event list --limit 5",
		"event list --json --after 1",
	} {
		scriptLine(t, bin, c, line)
	}
	waitHealthy(c) // a standby must be in sync, or the leader cannot hand over
	scriptLine(t, bin, c, "leader transfer")
	out, err := command(bin, c, "", "catalog", "backup", t.TempDir()+"/catalog")
	if (err != nil) != (unread != "") || !strings.Contains(out, unread) {
		t.Errorf("%s catalog backup: %v: %s", bin, err, out)
	}
}

// harmfulLines are the lines of script for which the changelog has an upgrade step. The hosts of the test have no
// second path, so a hand-over is among them.
var harmfulLines = []string{"volume set new --durability memory", "share unexport files --client 192.0.2.7",
	"leader transfer"}

// scriptLine runs a line of script. The former program cannot accept harms, so this one repeats what is refused.
func scriptLine(t *testing.T, bin string, c *testsite.Site, line string) {
	t.Helper()

	out, err := command(bin, c, secret+"\n", strings.Fields(line)...)
	if bin != program.Build(t) && slices.Contains(harmfulLines, line) && strings.Contains(out, api.AcceptHeader) {
		out, err = command(program.Build(t), c, "", strings.Fields(line)...)
	}

	if err != nil {
		t.Errorf("%s %s: %v: %s", bin, line, err, out)
	}
}

// share is a client of a share that has one file.
type share struct {
	*nfsclient.Client
	file nfs3.Handle
}

// store makes the cluster store something of each kind.
func store(t *testing.T, c *testsite.Site) share {
	t.Helper()
	for _, v := range []api.NewVolume{{Name: "load", Size: 64 << 20, Replicas: 2},
		{Name: "mapped", Size: 16 << 20, Replicas: 2},
		{Name: "gone", Size: 16 << 20, Replicas: 2}, {Name: "volatile", Size: 16 << 20, Replicas: 2,
			Durability: api.Memory}} {
		c.CreateVolume(v)
	}
	_, err1 := c.Client().Export(t.Context(), api.NewLUN{Volume: "load", CHAPUser: "host", CHAPSecret: secret})
	_, err2 := c.Client().AddHost(t.Context(), api.NewHost{Name: "h", IQNs: []string{"iqn.2000-01.com.example:h"}})
	_, err3 := c.Client().MapLUN(t.Context(), api.NewMap{Volume: "mapped", Host: "h"})
	_, err4 := c.Client().CreateShare(t.Context(), api.NewVolume{Name: "share", Size: 64 << 20, Replicas: 2})
	_, err5 := c.Client().SetShareRule(t.Context(), "share",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	if err := errors.Join(err1, err2, err3, err4, err5, c.Client().DeleteVolume(t.Context(), "gone", false)); err !=
		nil {
		t.Fatal(err)
	}
	cl := nfsclient.New(nfsclient.Dial(c.Nodes[0].Config.Address.NFS))
	t.Cleanup(cl.Close)
	var root nfs3.Handle
	c.Retry("a mount", func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		root, _, err = cl.Mount(ctx, "/share")
		return err
	})
	f, err := cl.Create(t.Context(), nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "file"}, How: nfs3.Guarded})
	if err == nil {
		_, err = cl.Write(t.Context(), f.File, 0, bytes.Repeat([]byte("old "), 3000), nfs3.FileSync)
	}
	if err != nil {
		t.Fatal(err)
	}
	return share{cl, f.File}
}

// kept checks that the file still has what store has written.
func (s share) kept(t *testing.T, c *testsite.Site) {
	t.Helper()
	for range 5 { // the client uses the address of the first node, so that one must lead
		if st := waitHealthy(c); st.Leader == c.Nodes[0].Name {
			break
		}
		if err := c.Client().Transfer(t.Context(), c.Nodes[0].Name); err != nil {
			t.Log(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	got, err := s.Read(ctx, s.file, 0, 12000)
	if err != nil || !bytes.Equal(got.Data, bytes.Repeat([]byte("old "), 3000)) {
		t.Fatalf("the file of the share has %d bytes, %v", len(got.Data), err)
	}
}

// TestCommandLinesWorkInEachMixture upgrades a cluster of the newest release to this program and half of it back, node
// by node and under load. In between, both command lines fill the log, which both programs have to replay alike.
func TestCommandLinesWorkInEachMixture(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}
	old, now := program.Release(t, Newest), program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: old, Nodes: 3, Witness: true, NFS: true})
	files := store(t, c)
	l := startLoad(t, c, "load", iscsi.Credentials{Name: "host", Secret: []byte(secret)})
	b := newDelegatedVolume(t, c)
	run := func(i int, bin string) {
		t.Helper()
		restart(c, i, bin)
		l.waitForProgress(t)
		b.waitForProgress(t)
	}
	script(t, old, c, "") // Then both programs replay a log with all its commands.
	if out, err := command(now, c, "", "cluster", "upgrade", "check"); err != nil {
		t.Errorf("expected this program to fit into the cluster, got %v: %s", err, out)
	}
	run(1, now)
	// There is one storage node of each release now, and a witness of the old one.
	script(t, old, c, "")
	script(t, now, c, "")
	run(0, now)
	files.kept(t, c)
	if out, err := command(now, c, "", "cluster", "wait"); err != nil { // the package waits so before a restart
		t.Errorf("under a new leader the witness of the old release is not counted: %v: %s", err, out)
	}
	run(0, old) // go back to the old program
	files.kept(t, c)
	run(0, now)
	run(2, now)
	script(t, old, c, "")
	files.kept(t, c)

	allUpgraded(c)
	if _, err := c.Client().FinishUpgrade(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().RenameVolume(t.Context(), "volatile", api.Rename{Name: "renamed"}); err != nil {
		t.Error(err)
	}
	b.moves(t, now)
	script(t, old, c, "this was written by a newer release")
	waitHealthy(c)
	l.waitForProgress(t)
	if _, err := c.Client().RestoreVolume(t.Context(), "gone", api.Restore{}); err != nil {
		t.Error(err)
	}
	// After the upgrade is finished, the old program is refused, and that disturbs nothing.
	c.Must(c.Terminate(2, local.Timeout))
	c.Nodes[2].Binary = old
	c.Must(c.Start(2))
	l.waitForProgress(t)
	c.Must(c.Kill(2))
	c.Nodes[2].Binary = now
	c.Must(c.Start(2))
	files.kept(t, c)
	l.waitForProgress(t)
	b.waitForProgress(t)
}
