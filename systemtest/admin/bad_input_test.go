package admin

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// reload makes a node read another configuration, and waits until its log contains the expected text.
func reload(t *testing.T, n *local.Node, text []byte, shows string) {
	t.Helper()
	if err := os.WriteFile(n.File, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(n.PID(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if err := local.Wait(t.Context(), shows, local.Timeout, func(context.Context) (bool, error) {
		return strings.Contains(n.Tail(20), shows), nil
	}); err != nil {
		t.Fatal(err)
	}
}

// TestCommandsAtBadMoments does what an admin may do to a running cluster at a bad moment.
func TestCommandsAtBadMoments(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	first := c.Nodes[0].File
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, first, args...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	create(c, "v", "--size", "8M", "--replicas", "3")
	create(c, "w", "--size", "8M", "--nodes", "node1,node2")
	ok("lun", "export", "v", "--everybody", "--yes")

	t.Run("unexport under I/O", func(t *testing.T) {
		c := c.For(t)
		d := login(c, "v")
		ctx, cancel := context.WithCancel(t.Context())
		var load sync.WaitGroup
		writes := 0
		started := make(chan struct{})
		load.Go(func() {
			b := content(64 << 10)
			for ctx.Err() == nil {
				if err := d.WriteAt(ctx, b, 0); err == nil {
					if writes++; writes == 10 {
						close(started)
					}
				}
			}
		})
		<-started
		const host = "iqn.2026-11.test:admin"
		out := declined(t, bin, first, "lun", "unexport", "v")
		if want := host + " uses v, and would be cut off"; !strings.Contains(out, want) {
			t.Errorf("want the question to say %q, got: %s", want, out)
		}
		ok("lun", "export", "v", "--change", "--initiator", host)
		since := func() (all []time.Time) { // if a host had been disconnected, its session would be a new one
			s, err := c.Client().Sessions(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, x := range s.Sessions {
				all = append(all, x.Since)
			}
			return all
		}
		c.AwaitStatus("the host to be back", func(api.Status) bool { return len(since()) == 1 })
		before := since()
		ok("lun", "export", "v", "--add-initiator", "iqn.2026-11.test:other")
		if after := since(); !slices.EqualFunc(before, after, time.Time.Equal) {
			t.Errorf("one host more has ended the session of another: %v, %v", before, after)
		}
		begun := time.Now()
		ok("lun", "unexport", "v")
		t.Logf("unexport took %v", time.Since(begun))
		ok("lun", "export", "v", "--everybody", "--yes") // after this the host's writes continue
		was := login(c, "v")
		was.Close()
		cancel()
		load.Wait()
		d.Close()
	})

	t.Run("reload", func(t *testing.T) {
		good, err := os.ReadFile(first)
		if err != nil {
			t.Fatal(err)
		}
		n := c.Nodes[0]
		reload(t, n, []byte("[adress]\n"), "the configuration could not be read again, so the node keeps its present "+
			"settings")
		reload(t, n, append(good, "\nnonsense = = 1\n"...), "line ")
		reload(t, n, bytes.Replace(good, []byte(`noop_interval = "15s"`), []byte(`noop_interval = "20s"`), 1),
			"the configuration was read again")
		reload(t, n, good, "need a restart")
	})

	t.Run("an image larger than the volume", func(t *testing.T) {
		c := c.For(t)
		d := login(c, "v")
		defer d.Close()
		if err := d.WriteAt(t.Context(), make([]byte, 9<<20), 0); err == nil ||
			!strings.Contains(err.Error(), "outside the disk") {
			t.Error(err)
		}
		if _, err := exec.LookPath("qemu-img"); err != nil {
			t.Skip("qemu-img is not here")
		}
		image := filepath.Join(t.TempDir(), "image")
		if err := os.WriteFile(image, make([]byte, 9<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.CommandContext(t.Context(), "qemu-img", "convert", "-n", "-O", "raw", image,
			"iscsi://"+c.Virtual+"/"+targets.TargetName("v")+"/1").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "smaller") {
			t.Errorf("%v: %s", err, out)
		}
	})

	t.Run("a host that is not listed, a wrong secret", func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(secret, []byte("correct horse battery\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		ok("lun", "export", "w", "--initiator", "iqn.2026-01.test:a", "--chap-user", "u", "--chap-secret-file", secret)
		try := func(limit time.Duration, name, user, secret string) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			cfg := initiator.DiskConfig{Portals: []string{c.Virtual}, Initiator: name, Target: targets.TargetName("w"),
				LUN: targets.DefaultLUN, Log: slog.New(slog.DiscardHandler)}
			cfg.Own.Name, cfg.Own.Secret = user, []byte(secret)
			d, err := initiator.OpenDisk(ctx, cfg)
			if err == nil {
				d.Close()
			}
			return err
		}
		if err := try(20*time.Second, "iqn.2026-01.test:a", "u", "correct horse battery"); err != nil {
			t.Error(err)
		}
		for _, h := range [][3]string{{"iqn.2026-01.test:b", "u", "correct horse battery"},
			{"iqn.2026-01.test:a", "u", "wrong horse battery"},
			{"iqn.2026-01.test:a", "x", "correct horse battery"}, {"iqn.2026-01.test:a", "", ""}} {
			if try(time.Second, h[0], h[1], h[2]) == nil {
				t.Errorf("%q could log in", h)
			}
		}
	})

	t.Run("a node is removed", func(t *testing.T) {
		c := c.For(t)
		ok("leader", "transfer", "node1")
		refused(t, bin, first, []string{"node", "remove", "node3"}, "node3 is needed", "stop pmsapp there first")
		c.Must(c.Terminate(2, local.Timeout))
		c.AwaitStatus("node3's replica to leave", func(s api.Status) bool {
			return slices.ContainsFunc(s.Warnings, func(w string) bool {
				return strings.Contains(w, "2 of 3 replicas")
			})
		})
		ok("node", "remove", "node3")
		refused(t, bin, c.Nodes[2].File, []string{"serve"}, "was removed from the cluster",
			"put its state directory aside")
	})

	t.Run("no leader", func(t *testing.T) {
		c := c.For(t)
		c.Must(c.Kill(1))
		c.AwaitStatus("the leader to step down", func(s api.Status) bool { return s.Leader == "" })
		refused(t, bin, first, []string{"volume", "create", "x", "--size", "8M"}, "leader",
			"pmsapp cluster force-quorum")
		for _, list := range []string{"volume", "pool"} { // without a leader the lists may be outdated or empty
			if out, _ := pmsapp(t, bin, first, list, "list"); !strings.Contains(out, "no quorum") ||
				strings.Contains(out, "another node leads") {
				t.Errorf("%s list does not say that no node leads: %s", list, out)
			}
		}
		if out := ok("status"); !strings.Contains(out, "no quorum: 2 of 2 voting nodes are needed") {
			t.Error(out)
		}
		c.Must(c.Start(1))
		c.AwaitStatus("service again", synced)
	})

	t.Run("shutdown", func(t *testing.T) {
		c := c.For(t)
		ok("cluster", "shutdown")
		for _, n := range c.Nodes {
			c.AwaitTrue(n.Name+" to stop", func() bool {
				return !n.Running()
			})
		}
		for _, i := range []int{1, 0} {
			c.Must(c.Start(i))
		}
		c.AwaitStatus("service again", synced)
	})
}

// TestNodeLimit: a cluster has its largest number of nodes. Another machine is refused and gets no identity.
func TestNodeLimit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 7})
	tok, err := c.Client().NewToken(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.Default()
	cfg.Name, cfg.State = "node8", filepath.Join(t.TempDir(), "state")
	cfg.Address = config.Address{Cluster: "127.0.0.1:0", API: "127.0.0.1:0", Portal: "127.0.0.1:0"}
	text, err := cfg.Text()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "node8.toml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, bin, file, []string{"join", tok.Token}, "the cluster has 7 nodes already")
	if _, err := os.Stat(filepath.Join(cfg.State, "identity")); err == nil {
		t.Error("a refused machine has an identity")
	}
}

// TestReadOnly runs the program as a user who cannot write to the state directory.
func TestReadOnly(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("only root can become another user")
	}
	dir, err := os.MkdirTemp("", "pmsapp-readonly")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	bin := filepath.Join(dir, "pmsapp")
	b, err := os.ReadFile(program.Build(t))
	if err == nil {
		err = program.Write(bin, b, 0o755)
	}
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.Default()
	cfg.Name, cfg.State = "a", filepath.Join(dir, "state")
	cfg.Address = config.Address{Cluster: "127.0.0.1:0", API: "127.0.0.1:0", Portal: "127.0.0.1:0"}
	text, err := cfg.Text()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "a.toml")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
	nobody := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), bin, append(args, "--config", file)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
		out, err := cmd.CombinedOutput()
		if err == nil {
			t.Errorf("%q succeeded: %s", args, out)
		}
		return string(out)
	}
	if out := nobody("init"); !strings.Contains(out, "permission denied") || !strings.Contains(out, cfg.State) {
		t.Error(out)
	}
	if out, err := pmsapp(t, bin, file, "init"); err != nil {
		t.Fatal(out)
	}
	// The state directory belongs to root now. No other user can read it, and above all not the keys.
	if out := nobody("serve"); !strings.Contains(out, "permission denied") || !strings.Contains(out, cfg.State) {
		t.Error(out)
	}
	if out := nobody("status"); !strings.Contains(out, "permission denied") {
		t.Error(out)
	}
}
