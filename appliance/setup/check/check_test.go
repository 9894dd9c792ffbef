package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// sound returns the facts of a node that has no fault.
func sound() Facts {
	c := config.Default()
	c.Name, c.State, c.Pools = "node1", "/state", []string{"/srv/pool1"}
	c.Address.Cluster = "192.0.2.11:7460"
	c.Virtual.Portal, c.Virtual.Interface = "192.0.2.10:3260", "eth0"
	return Facts{Config: c, Own: []string{"192.0.2.11"}, Node: Identity{Cluster: ids.Cluster{1}},
		State: Dir{Size: 20 << 30, Free: 10 << 30, FileSystem: "8:1"}, Machine: Machine{Memory: 8 << 30,
			Now: earliestBuildDate.AddDate(1, 0, 0)},
		Pools: []Pool{{Path: "/srv/pool1", FileSystem: "8:2", Subvolume: 2, File: 1, Known: ids.Pool{1},
			Cluster: ids.Cluster{1}, Pool: ids.Pool{1}, Size: 1 << 40, Free: 1 << 39}}}
}

// status returns the status of the same cluster, as one of its nodes answers it.
func status(by string) *api.Status {
	return &api.Status{Answered: by, Virtual: sound().Config.Virtual.Portal}
}

// TestJudge: each fault has a finding of its own. Its severity says whether the node can start.
func TestJudge(t *testing.T) {
	if all := Judge(sound()); len(all) > 0 {
		t.Fatalf("nothing is wrong, and found is %+v", all)
	}
	socket := func(err error, holder string, ours bool) func(*Facts) {
		return func(f *Facts) {
			f.Runs = ours
			f.Sockets = []Socket{{"address.nfs", "tcp", "0.0.0.0:2049", err, holder, ours}}
			f.Status = status("other")
		}
	}
	pool := func(change func(p *Pool)) func(*Facts) { return func(f *Facts) { change(&f.Pools[0]) } }
	another := func(change func(p *Pool)) func(*Facts) {
		return func(f *Facts) {
			p := f.Pools[0]
			p.Path, p.File, p.Pool, p.Known = "/srv/pool2", 2, ids.Pool{2}, ids.Pool{2}
			change(&p)
			f.Pools = append(f.Pools, p)
		}
	}
	for name, c := range map[string]struct {
		with func(*Facts)
		want string // severity, subject, and a part of the text; empty: there is no finding
	}{
		"port taken": {socket(syscall.EADDRINUSE, "ganesha (process 7)", false),
			"error address.nfs in use by ganesha"},
		"port of another node": {socket(syscall.EADDRINUSE, "pmsapp (process 8)", false),
			"error address.nfs in use by pmsapp (process 8)"},
		"witness beside the leader": {func(f *Facts) {
			f.Node.Witness, f.Pools = true, nil
			f.Sockets = []Socket{{"virtual.portal", "tcp", "192.0.2.10:3260", syscall.EADDRINUSE, "pmsapp (process 8)",
				false}}
		}, ""},
		"node beside the leader": {func(f *Facts) {
			f.Status = status("other")
			f.Status.Bound = true
			f.Sockets = []Socket{{"virtual.portal", "tcp", "192.0.2.10:3260", syscall.EADDRINUSE, "pmsapp (process 8)",
				false}}
		}, ""},
		"virtual address taken": {func(f *Facts) {
			f.Sockets = []Socket{{"virtual.portal", "tcp", "192.0.2.10:3260", syscall.EADDRINUSE, "tgtd (process 8)",
				false}}
		}, "error virtual.portal in use by tgtd"},
		"port ours":  {socket(syscall.EADDRINUSE, "pmsapp (process 7)", true), ""},
		"no address": {socket(syscall.EADDRNOTAVAIL, "", false), "error address.nfs which has 192.0.2.11"},
		"low port":   {socket(syscall.EACCES, "", false), "error address.nfs may not use"},
		"loopback": {func(f *Facts) { f.Config.Address.Cluster = "127.0.0.1:7460" },
			"warning address.cluster this machine alone"},
		"which address": {func(f *Facts) {
			f.Config.Address.Cluster = "0.0.0.0:1"
			f.Own = append(f.Own,
				"10.0.0.1")
		}, "warning address.cluster and it has others: 10.0.0.1"},
		"not connected": {func(f *Facts) { f.Config.Address.Cluster = "0.0.0.0:1"; f.Own = nil },
			"error address.cluster no address"},
		"only IPv6": {func(f *Facts) { f.Config.Address.Cluster, f.Own = "0.0.0.0:1", []string{"2001:db8::1"} },
			"error address.cluster only IPv6"},
		"both families": {func(f *Facts) {
			f.Config.Address.Cluster, f.Own = "0.0.0.0:1", append(f.Own, "2001:db8::1")
		}, ""},
		"no virtual with IPv6": {func(f *Facts) {
			f.Config.Address.Portal, f.Config.Virtual.Portal = "[2001:db8::1]:3260", ""
		}, "warning virtual.portal cannot move an IPv6 address"},
		"virtual is own": {func(f *Facts) { f.Virtual = fmt.Errorf("%w", vip.ErrOwn) },
			"error virtual.portal own address"},
		"virtual outside": {func(f *Facts) { f.Virtual = vip.ErrOutside },
			"warning virtual.portal outside the networks"},
		"virtual of an admin": {func(f *Facts) { f.Virtual, f.IsVirtualOverridden = vip.ErrOutside, true },
			"warning cluster that an admin has set"},
		"no virtual": {func(f *Facts) { f.Config.Virtual.Portal = "" },
			"warning virtual.portal follows the leader"},
		"not begun": {func(f *Facts) {
			f.Node = Identity{Err: cluster.ErrNoCluster}
			f.Pools[0].PathInfo.Cluster = ids.Cluster{}
			f.Pools[0].Pool, f.Pools[0].Known = ids.Pool{}, ids.Pool{}
		}, ""},
		"identity damaged":  {func(f *Facts) { f.Node.Err = cluster.ErrCorrupt }, "error state"},
		"not this user":     {func(f *Facts) { f.Node.Err = fs.ErrPermission }, "error state by this user"},
		"no state":          {func(f *Facts) { f.State.Err = os.ErrNotExist }, "error state not there"},
		"state read-only":   {func(f *Facts) { f.State.Err = syscall.EROFS }, "error state read-only"},
		"state full":        {func(f *Facts) { f.State.Free = 1 << 20 }, "error state is full"},
		"state almost full": {func(f *Facts) { f.State.Free = 100 << 20 }, "warning state almost full"},
		"state in memory":   {func(f *Facts) { f.State.InMemory = true }, "error state in memory"},
		"state with pool": {func(f *Facts) { f.State.FileSystem = "8:2" },
			"warning state file system of pool /srv/pool1"},
		"witness with pool": {func(f *Facts) { f.Node.Witness = true }, "error pools a witness has no pools"},
		"no pool":           {func(f *Facts) { f.Pools = nil }, "warning pools no pool"},
		"new pool missing": {pool(func(p *Pool) { p.Known, p.Err = ids.Pool{}, os.ErrNotExist }),
			"error pools no such directory"},
		"pool missing": {pool(func(p *Pool) { p.Err = os.ErrNotExist }), "warning pools not there"},
		"pool not mounted": {pool(func(p *Pool) { p.Pool, p.Cluster = ids.Pool{}, ids.Cluster{} }),
			"warning pools is its disk mounted"},
		"not empty": {pool(func(p *Pool) { p.Known, p.Err = ids.Pool{}, replica.ErrNotEmpty }),
			"error pools neither a pool nor empty"},
		"other data has its name": {pool(func(p *Pool) { p.Err = replica.ErrNotEmpty }), "warning pools other data"},
		"foreign pool": {pool(func(p *Pool) { p.Known, p.Cluster = ids.Pool{}, ids.Cluster{9} }),
			"error pools another cluster"},
		"device in use": {pool(func(p *Pool) { p.Err = replica.ErrInUse }), "error pools mounted"},
		"device in our use": {func(f *Facts) {
			f.Runs, f.Status, f.Pools[0].Err = true, status("node1"), replica.ErrInUse
		}, ""},
		"flushes are fast": {pool(func(p *Pool) { p.Flush = 2 * time.Millisecond }), ""},
		"flushes are slow": {pool(func(p *Pool) { p.Flush = 25 * time.Millisecond }), "warning pools at most 40 of"},
		"the node says that a device's flushes are slow": {func(f *Facts) {
			f.Runs, f.Status, f.Pools[0].Err = true, status("node1"), replica.ErrInUse
			f.Status.Nodes = []api.Node{{Name: "node1", Pools: []api.Pool{{Path: f.Pools[0].Path, Flush: 0.05}}}}
		}, "warning pools a flush takes 50 ms"},
		"file system copies": {pool(func(p *Pool) { p.Err = replica.ErrCopyOnWrite }), "error pools copies on write"},
		"pool on root": {pool(func(p *Pool) { p.Warning = "it is on the root file system" }),
			"warning pools root file system"},
		"pool full":       {pool(func(p *Pool) { p.Free = 1 << 30 }), "warning pools almost full"},
		"two pools":       {another(func(*Pool) {}), ""},
		"one place twice": {another(func(p *Pool) { p.File = 1 }), "error pools same place"},
		"copied pool": {another(func(p *Pool) { p.Pool = ids.Pool{1} }),
			"error pools /srv/pool2 is a copy of /srv/pool1"},
		"little memory":   {func(f *Facts) { f.Machine.Memory = 300 << 20 }, "warning memory 300 MiB"},
		"witness' memory": {func(f *Facts) { f.Machine.Memory, f.Node.Witness, f.Pools = 300<<20, true, nil }, ""},
		"no time":         {func(f *Facts) { f.Machine.Now = time.Unix(0, 0) }, "error clock 1970-01-01"},
		"clock not set":   {func(f *Facts) { f.Machine.ClockError = -1 }, "warning clock nothing sets"},
		"clock unsure":    {func(f *Facts) { f.Machine.ClockError = time.Hour }, "warning clock 1h0m0s"},
		"silent":          {func(f *Facts) { f.Runs = true }, "warning cluster does not answer"},
		"cluster warns": {func(f *Facts) {
			f.Status = status("node1")
			f.Status.Warnings = []string{"node b does not answer"}
		}, "warning cluster node b does not answer"},
		"told twice": {func(f *Facts) {
			f.Pools[0].Warning = "it is on the root file system"
			f.Status = status("node1")
			f.Status.Alerts = []api.Alert{
				{Kind: "pool-place", Subject: api.Subject{Type: "pool", Name: "/srv/pool1", Node: "node1"},
					Text: "pool /srv/pool1 of node node1: it is on the root"}}
			f.Status.Warnings = []string{f.Status.Alerts[0].Text}
		}, "warning pools root file system"},
		"told of another": {func(f *Facts) {
			f.Status = status("node1")
			f.Status.Alerts = []api.Alert{
				{Kind: "pool-place", Subject: api.Subject{Type: "pool", Name: "/srv/pool1", Node: "node10"},
					Text: "pool /srv/pool1 of node node10: it is on the root"}}
			f.Status.Warnings = []string{f.Status.Alerts[0].Text}
		}, "warning cluster node10"},
		"file changed": {func(f *Facts) { f.Runs, f.Status = true, &api.Status{Answered: "node1"} },
			"warning virtual.portal runs with none"},
		"one address for two": {func(f *Facts) {
			f.Status = status("c")
			f.Status.Nodes = []api.Node{{Name: "a", Portal: "192.0.2.1:3260", API: "192.0.2.1:3260"},
				{Name: "b", Portal: "192.0.2.1:3260"}, {Name: "c", Portal: "0.0.0.0:3260"}, {Name: "d",
					Portal: "0.0.0.0:3260"}}
		}, "error cluster a and b have the same address"},
		"another virtual": {func(f *Facts) { f.Status = &api.Status{Answered: "node2", Virtual: "192.0.2.9:3260"} },
			"error virtual.portal node node2 has 192.0.2.9:3260"},
		"name taken": {func(f *Facts) {
			f.Node, f.Pools = Identity{Witness: true, Err: cluster.ErrNoCluster}, nil
			f.Status = status("node2")
			f.Status.Nodes = []api.Node{{Name: "node1"}, {Name: "node2"}}
		}, "error name has a node node1"},
	} {
		f := sound()
		c.with(&f)
		all := Judge(f)
		if c.want == "" {
			if len(all) > 0 {
				t.Errorf("%s: %+v", name, all)
			}
			continue
		}
		words := strings.SplitN(c.want+" ", " ", 3)
		if len(all) != 1 || string(all[0].Severity) != words[0] || all[0].About != words[1] ||
			!strings.Contains(all[0].Text, strings.TrimSpace(words[2])) {
			t.Errorf("%s: %+v, and it should be %q", name, all, c.want)
		}
	}
}

// TestLocalHypervisor: settings of Linux' own initiator, LVM and mounts on the same machine are checked.
func TestLocalHypervisor(t *testing.T) {
	c := sound().Config
	node := "etc/iscsi/nodes/" + iqn + "vm1/192.0.2.10,3260,1/default"
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	patient := file("node.session.timeo.replacement_timeout = 120\n")
	for name, x := range map[string]struct {
		files fstest.MapFS
		want  []string
	}{
		"no hypervisor": {fstest.MapFS{"etc/lvm/lvm.conf": file("devices {\n}\n")}, nil},
		"all right":     {fstest.MapFS{node: patient, "etc/lvm/lvm.conf": file(" global_filter = []\n")}, nil},
		"impatient": {fstest.MapFS{node: file("node.session.timeo.replacement_timeout = 15\n")},
			[]string{"gives up after 15 s"}},
		"impatient with multipath": {fstest.MapFS{"etc/multipath.conf": file("defaults {}"),
			node: file("node.session.timeo.replacement_timeout = 5\n")}, nil},
		"LVM": {fstest.MapFS{node: patient, "etc/lvm/lvm.conf": file("# global_filter = []\n")},
			[]string{"volume groups"}},
		"mounts": {fstest.MapFS{"etc/fstab": file("# localhost:/a /a nfs soft 0 0\n" +
			"192.0.2.10:/s /s nfs soft,nofail 0 0\n" +
			"192.0.2.99:/other /o nfs soft 0 0\nlocalhost:/t /t nfs4 defaults 0 0\n")},
			[]string{"/s is mounted soft", "waits for /t"}},
	} {
		all := CheckLocalHypervisor(x.files, c)
		ok := len(all) == len(x.want)
		for i := range x.want {
			ok = ok && strings.Contains(all[i].Text, x.want[i]) && all[i].Do != ""
		}
		if !ok {
			t.Errorf("%s: %+v", name, all)
		}
	}
}

// TestRun checks this machine: a port that this process uses, a missing directory, and a file with a typing error.
func TestRun(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := t.TempDir()
	file := filepath.Join(dir, "pmsapp.toml")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ask := func(context.Context) (api.Status, error) { return api.Status{}, errors.ErrUnsupported }
	write(fmt.Sprintf("name = \"n\"\nstate = %q\npools = [%q]\n[address]\ncluster = \"127.0.0.1:0\"\napi = %q\n"+
		"portal = \"192.0.2.77:3260\"\n", dir, filepath.Join(dir, "none"), taken.Addr()))
	r := Run(t.Context(), file, ask)
	has := func(about, text string) bool {
		return slices.ContainsFunc(r.Findings, func(f Finding) bool {
			return f.Severity == Error && f.About == about && strings.Contains(f.Text, text)
		})
	}
	if r.Node != "n" || r.Runs || r.Errors() != 3 || !has("pools", "no such directory") ||
		!has("address.api", fmt.Sprintf("in use by check.test (process %d)", os.Getpid())) ||
		!has("address.portal", "not an address of this machine") {
		t.Errorf("%+v", r)
	}
	write("nmae = \"n\"\n")
	if r = Run(t.Context(), file, ask); len(r.Findings) != 1 || !has("file", "did you mean \"name\"") {
		t.Errorf("%+v", r)
	}
}
