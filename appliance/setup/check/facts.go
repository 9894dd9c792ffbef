package check

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/nodes/memlimit"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/mounttable"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/nfs"
)

// statusTimeout is how long the cluster may take to answer.
const statusTimeout = 5 * time.Second

// Run checks a configuration file and this machine. The function ask fetches the cluster's status, and returns an error
// if no cluster can be reached.
func Run(ctx context.Context, file string, ask func(context.Context) (api.Status, error)) Report {
	r := Report{File: file}
	c, err := config.Load(file)
	if err == nil {
		c, _, err = c.Resolve(ctx, net.DefaultResolver)
	}
	if err != nil {
		r.Findings = []Finding{newFinding(Error, "file", "/usr/share/doc/pmsapp/pmsapp.example.toml has every key",
			"%v", err)}
		return r
	}
	f := hostFacts(ctx, file, c)
	c.Virtual = f.Config.Virtual // an admin may have set another one
	f.Virtual, f.State, f.Machine, f.Runs = virtualFault(c), stateOf(c.State), machineNow(c.State),
		isNodeRunning(c.State)
	f.Node.Cluster, f.Node.Witness, f.Node.Err = cluster.PeekIdentity(c.State)
	f.Sockets = probeSockets(neededSockets(c), c.State)
	if f.lacksPortmap() {
		f.Rpcbind = rpcbindFault(ctx, c)
	}
	f.Pools = poolsOf(c, f.Runs)
	f.Settings = settingsBelow(ctx, c.State, f.Pools)
	f.Start = startOf(f)
	cached := catalogcache.Read(c.State)
	f.IsVirtualOverridden, f.IsBackupOverridden = cached.Virtual.IsSet(), cached.IsBackupOverridden
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if s, err := ask(ctx); err == nil {
		f.Status = &s
	}
	r.Node, r.Runs, r.Findings = c.Name, f.Runs, Judge(f)
	return r
}

// hostFacts returns the facts about the machine's other programs and its files.
func hostFacts(ctx context.Context, file string, c config.Config) Facts {
	root, c := os.DirFS("/"), appliance.WithListening(c)
	exposed, _ := vip.Exposed() // the node itself warns if it cannot list the addresses
	f := Facts{Config: c, Own: ownAddresses(c), Firewall: Firewall(root, c),
		Host: slices.Concat(CheckLocalHypervisor(root, c), checkBackupPassword(file, c), checkCertificate(c,
			time.Now()),
			checkMigrationNetwork(root, exposed), checkUnencryptedSwap(root))}
	if err := rpcbindFault(ctx, c); err == nil {
		f.Host = append(f.Host, lockingMounts(root, c)...)
	} else if errors.Is(err, nfs.ErrOtherServer) {
		f.Rpcbind = err
	}
	return f
}

// poolAt returns what is known of a pool without opening it.
func poolAt(path string) Pool {
	return Pool{Path: path, LUN: lunUnder(path), Guest: blockdev.Under("/", path).Guest()}
}

// isNodeRunning reports whether a running node has the state directory open. A node holds a lock on catalog.db as long
// as it runs.
func isNodeRunning(state string) bool {
	f, err := ownfile.Open(filepath.Join(state, "catalog.db"))

	return err == nil && exclusive.LockedFile(f)
}

// probeSockets opens each socket for a moment. If one is in use, it finds out by which program.
func probeSockets(all []Socket, state string) []Socket {
	for i := range all {
		s := &all[i]
		s.Err = exclusive.TryPort(s.Network, s.Addr)
		if ap, err := netip.ParseAddrPort(s.Addr); err == nil && errors.Is(s.Err, syscall.EADDRINUSE) {
			s.Holder, s.Ours = socketHolder(s.Network, ap, state)
		}
	}
	return all
}

// ownAddresses returns the addresses of this machine that others can reach, without the floating ones.
func ownAddresses(c config.Config) (out []string) {
	all, _ := ownaddress.List(c)
	for _, a := range all {
		out = append(out, a.Addr().String())
	}
	return out
}

func virtualFault(c config.Config) error {
	v := c.Virtual
	portal, err := netip.ParseAddrPort(v.Portal)
	if err != nil || v.Interface == "" {
		return nil
	}
	return vip.New(vip.Config{Addr: portal.Addr(), Prefix: v.Prefix, Interface: v.Interface, Lifetime: v.Lifetime,
		Log: slog.New(slog.DiscardHandler)}).Check()
}

func stateOf(path string) (d Dir) {
	var fs unix.Statfs_t
	var st unix.Stat_t
	if d.Err = errors.Join(unix.Statfs(path, &fs), unix.Stat(path, &st)); d.Err != nil {
		return d
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		d.Err = syscall.ENOTDIR
		return d
	}
	d.Err = unix.Access(path, unix.W_OK|unix.X_OK)
	d.Size, d.Free = int64(fs.Blocks)*int64(fs.Bsize), int64(fs.Bavail)*int64(fs.Bsize)
	d.LUN = lunUnder(path)
	d.InMemory = fs.Type == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC
	d.FileSystem = mounttable.FileSystemOf(path)
	return d
}

// poolsOf examines the pools in the configuration file, and those that an admin has added to the running node. The
// parameter runs says whether the node is running. If it is not, a pool that is open all the same is in use by another
// node on this machine, and gets an error.
func poolsOf(c config.Config, runs bool) (out []Pool) {
	known, spent := pools.Remembered(c.State)
	paths := slices.Clone(c.Pools)
	byName := map[string]ids.Pool{}
	for id, path := range known {
		byName[path] = id
	}
	for _, path := range slices.Sorted(maps.Keys(byName)) {
		if !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	for _, path := range paths {
		p := poolAt(path)
		p.Known, p.Former = byName[path], slices.Contains(spent, path)
		if !slices.Contains(c.Pools, path) { // Only the daemon names it.
			p.Err = ownfile.CheckPoolPath(path)
		}
		if p.Err == nil {
			p.PathInfo, p.Err = luks.Inspect(path)
		}
		if p.Err == nil && !p.Device {
			p.Err = unix.Access(path, unix.W_OK|unix.X_OK)
		}
		if p.Pool.IsZero() && !p.Cluster.IsZero() { // it is encrypted, and only the node can look into it
			p.Pool = p.Known
		} else if p.Err == nil && !runs {
			p.Err = pools.InUse(path)
		}
		isOurs := !p.Pool.IsZero() && known[p.Pool] != ""
		isNew := p.Pool.IsZero() && p.Known.IsZero() && !p.Former
		if p.Err == nil && !p.Device && (isOurs || isNew) {
			p.Flush = measureFlush(path)
		}
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil {
			p.FileSystem, p.Subvolume, p.File = mounttable.FileSystemOf(path), uint64(st.Dev), st.Ino
		}
		if known[p.Pool] != "" {
			p.Known = p.Pool
		}
		// The node forgets a path of a pool when it finds the pool under another one.
		moved := func(q Pool) bool {
			return q.Pool == byName[path] && p.Pool != q.Pool || q.File == p.File && q.Subvolume == p.Subvolume
		}
		if slices.Contains(c.Pools, path) || !slices.ContainsFunc(out, moved) {
			out = append(out, p)
		}
	}
	return out
}

// lunUnder returns the device of a LUN of pmsApp that a path lies on, or "" if there is none.
func lunUnder(path string) string {
	if all := blockdev.Under("/", path).LUNs(); len(all) > 0 {
		return all[0].Device
	}
	return ""
}

func machineNow(state string) Machine {
	m := Machine{Now: time.Now(), Memory: memlimit.Usable(nodeProcess(state))}
	var t unix.Timex
	if clock, err := unix.Adjtimex(&t); err == nil {
		m.ClockError = time.Duration(t.Maxerror) * time.Microsecond
		if clock == unix.TIME_ERROR || t.Status&unix.STA_UNSYNC != 0 {
			m.ClockError = -1
		}
	}
	return m
}
