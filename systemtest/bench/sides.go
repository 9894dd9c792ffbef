package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

// side is one of the servers that are compared.
type side struct {
	name      string
	copies    int // the number of replicas; 0 if the server is not ours
	disk      disk
	procs     []measure.Proc
	stop      func()
	trace     []string // the command that traces its LUN; nil if there is none
	isRawDisk bool     // the side is the disk itself, which has neither sessions nor a cache
	isEmpty   bool     // its LUN is only for newDataCase

	isUndoFloor bool // it takes part only in the cases of first overwrites

	snapshot *load.HourlySnapshot // nil if its LUN gets none
	fresh    load.FreshPlaces     // what first overwrites have used since that snapshot
}

func (s *side) renewSnapshot(ctx context.Context) error {
	s.fresh = load.FreshPlaces{}
	if s.snapshot == nil {
		return nil
	}

	if err := s.snapshot.Renew(ctx); err != nil {
		return fmt.Errorf("the snapshot of %s: %w", s.name, err)
	}

	return nil
}

// nextCase returns a case for the side's next run. First overwrites get the side's own fresh places.
func (s *side) nextCase(ctx context.Context, c load.Case) (_ load.Case, err error) {
	if c.Fresh == nil {
		return c, nil
	}

	if s.fresh.IsHalfUsed(*size) {
		err = s.renewSnapshot(ctx)
	}

	c.Fresh = &s.fresh

	return c, err
}

// disk is what a side is measured by. *load.Disk says what the methods do.
type disk interface {
	Connect(context.Context) error
	Run(context.Context, load.Case, time.Duration) (load.Result, error)
	Close()
}

// runs tells whether the side takes part in a case.
func (s *side) runs(j job) bool {
	if s.isEmpty != (j.name == newDataCase) {
		return false
	}

	if j.Fresh != nil || s.isUndoFloor {
		return j.Fresh != nil && (s.isUndoFloor || s.snapshot != nil)
	}

	return !s.isRawDisk || ((j.Write || *uncached) && j.Sessions <= 1)
}

// lunKind describes one of the LUNs that a cluster has for each number of replicas.
type lunKind struct {
	volume, label        string
	isEmpty, hasSnapshot bool
}

func lunKinds() []lunKind {
	return []lunKind{
		{volume: "bench", hasSnapshot: *snapshots},
		{volume: "empty", isEmpty: true, hasSnapshot: *snapshots},
		{volume: "bare", label: ", no snapshot", isEmpty: true},
	}
}

// startOurs starts a cluster of three nodes and makes LUNs for each number of replicas. One replica is always at the
// leader.
func startOurs(ctx context.Context, v variant, dir string) (sides []*side, stop func(), err error) {
	bin, err := filepath.Abs(v.program)
	if err != nil {
		return nil, nil, err
	}
	c, err := local.New(local.Config{Binary: bin, Dir: dir, Nodes: 3, Log: slog.New(slog.DiscardHandler),
		Change: func(_ int, c *config.Config) {
			if *uncached {
				c.ReadCache = 0
			}
		}})
	if err != nil {
		return nil, nil, err
	}
	if err = c.Form(ctx); err == nil && v.isUnencrypted {
		_, err = c.Client().EncryptTraffic(ctx, false)
	}
	if err == nil && v.isUnbounded {
		err = removeBounds(ctx, c.Client())
	}
	if err == nil {
		sides, err = makeLUNs(ctx, c, bin)
	}
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return sides, c.Close, nil
}

// removeBounds takes the default reserve from all pools, and with it their automatic sizes.
func removeBounds(ctx context.Context, c *api.Client) error {
	status, err := c.Status(ctx, false)
	if err != nil {
		return err
	}

	for _, node := range status.Nodes {
		for _, pool := range node.Pools {
			if pool.Bounds.Reserve == 0 {
				return fmt.Errorf("%s has no reserve anyway: give -dir on the system's file system", pool.Path)
			}

			none := api.SetPoolBounds{Node: node.Name, Pool: pool.Path, Reserve: new(int64(0))}
			if _, err := c.SetPoolBounds(ctx, none); err != nil {
				return err
			}
		}
	}

	return nil
}

func makeLUNs(ctx context.Context, c *local.Cluster, program string) (sides []*side, err error) {
	for n := range strings.SplitSeq(*copies, ",") {
		for _, kind := range lunKinds() {
			s, err := makeLUN(ctx, c, n, kind)
			if err != nil {
				return nil, err
			}

			s.trace = []string{program, "trace", kind.volume + n, "--config", c.Nodes[0].File}
			sides = append(sides, s)
		}
	}

	return sides, nil
}

func makeLUN(ctx context.Context, c *local.Cluster, replicas string, kind lunKind) (*side, error) {
	n, err := strconv.Atoi(replicas)
	if err != nil || n < 1 || n > 2 {
		return nil, fmt.Errorf("-replicas %s: it is 1, 2, or 2,1", replicas)
	}
	on, err := load.NodesLeaderFirst(ctx, c)
	if err != nil {
		return nil, err
	}
	s := &side{name: fmt.Sprintf("pmsapp, %d replicas", n), copies: n, isEmpty: kind.isEmpty}
	if n == 1 {
		s.name = "pmsapp, 1 replica"
	}
	s.name += kind.label

	for i, name := range []string{"leader", "follower"}[:n] {
		s.procs = append(s.procs, measure.Proc{Name: name, PID: c.Nodes[c.Index(on[i])].PID(), Go: true})
	}

	volume, bytes := kind.volume+replicas, *size
	if kind.isEmpty {
		bytes = emptySize
	}
	if kind.hasSnapshot {
		s.snapshot = &load.HourlySnapshot{Cluster: c, Volume: volume}
	}

	s.disk, err = load.New(ctx, c, volume, bytes, on[:n])
	return s, err
}

// startTgtd starts tgtd with two LUNs in files and with its write cache off, so that it syncs each write before it
// answers. The second one stays empty. The first side stops it.
func startTgtd(ctx context.Context, dir string) ([]*side, error) {
	const sockets, name = "/var/run/tgtd", "iqn.2001-04.com.example:tgtd"
	if err := os.MkdirAll(sockets, 0o755); err != nil {
		return nil, fmt.Errorf("it needs %s: %w", sockets, err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	portal, port := l.Addr().String(), l.Addr().(*net.TCPAddr).Port
	l.Close()
	control := fmt.Sprint(port % 32768)
	var log bytes.Buffer
	daemon := exec.Command("tgtd", "-f", "-C", control, "--iscsi", "portal="+portal)
	daemon.Stdout, daemon.Stderr = &log, &log
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := daemon.Start(); err != nil {
		return nil, fmt.Errorf("%w (Debian package tgt)", err)
	}
	s := &side{name: "tgtd", disk: &load.Disk{Portal: portal, Target: name, LUN: 1, Size: *size},
		procs: []measure.Proc{{Name: "tgtd", PID: daemon.Process.Pid}}}
	s.stop = func() {
		daemon.Process.Kill() // on SIGTERM it would wait for its targets
		daemon.Wait()
		os.Remove(sockets + "/socket." + control)
		os.Remove(sockets + "/socket." + control + ".lock")
	}
	admin := func(args ...string) error {
		out, err := exec.CommandContext(ctx, "tgtadm", append([]string{"-C", control, "--lld", "iscsi"},
			args...)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("tgtadm %v: %w: %s", args, err, out)
		}
		return nil
	}
	for range 250 {
		if err = admin("--mode", "sys", "--op", "show"); err == nil {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	addLUN := func(lun string, size int64) error {
		image := filepath.Join(dir, "disk"+lun)

		return errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size),
			admin("--mode", "logicalunit", "--op", "new", "--tid", "1", "--lun", lun, "--backing-store", image),
			// This is the caching mode page with WCE (write cache enabled) off.
			admin("--mode", "logicalunit", "--op", "update", "--tid", "1", "--lun", lun, "--params",
				"mode_page=8:0:18:0x10:0:0xff:0xff:0:0:0xff:0xff:0xff:0xff:0x80:0x14:0:0:0:0:0:0"))
	}
	err = errors.Join(err, admin("--mode", "target", "--op", "new", "--tid", "1", "--targetname", name),
		addLUN("1", *size), addLUN("2", emptySize),
		admin("--mode", "target", "--op", "bind", "--tid", "1", "--initiator-address", "ALL"))
	if err != nil {
		s.stop()
		return nil, err
	}

	empty := &side{name: s.name, procs: s.procs, isEmpty: true,
		disk: &load.Disk{Portal: portal, Target: name, LUN: 2, Size: emptySize}}

	return []*side{s, empty}, nil
}
