package proxmox

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const qemuName = "iqn.2008-11.org.linux-kvm"

// router forwards connections to a portal, and gives them another source address of the loopback network, as NAT does.
type router struct {
	portal string                 // where it listens
	source atomic.Pointer[string] // for new connections
}

func newRouter(t testing.TB, source, to string) *router {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	r := &router{portal: l.Addr().String()}
	r.source.Store(&source)
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			go r.forward(in, to)
		}
	}()
	return r
}

func (r *router) forward(in net.Conn, to string) {
	defer in.Close()
	out, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(*r.source.Load())}}).Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(out, in)
		_ = out.Close()
	}()
	_, _ = io.Copy(in, out)
}

// office is a network with a pmsApp cluster, two Proxmox hosts, and other machines. Each has an address of its own.
type office struct {
	*testsite.Site
	root       string
	one, two   *host
	ofOne      *router
	initiators []string
}

// TestSourceAddresses: only the hosts of the Proxmox cluster get at the disks, also when their addresses change.
func TestSourceAddresses(t *testing.T) {
	t.Parallel()
	needs(t)
	o := &office{Site: testsite.New(t, testsite.Options{Nodes: 3}), root: t.TempDir(),
		initiators: []string{"iqn.1993-08.org.debian:01:pve1", "iqn.1993-08.org.debian:01:pve2", qemuName}}
	o.one, o.two = newHost(t, o.Site, o.root, o.initiators[0]), newHost(t, o.Site, o.root, o.initiators[1])
	o.ofOne = newRouter(t, "127.0.1.1", o.Virtual)
	o.one.storage["portal"], o.two.storage["portal"] = o.ofOne.portal, newRouter(t, "127.0.1.2", o.Virtual).portal
	o.one.add(o.Site)
	o.nodes(`"pve1":{"online":1},"pve2":{"online":1}`)
	o.existingDisk()
	o.newDisk()
	o.template()
	o.servedElsewhere()

	// A node that is off keeps its address, and one that has left loses it.
	o.nodes(`"pve1":{"online":1},"pve2":{"online":0}`)
	o.one.list("status", pms, o.one.storage)
	o.awaitGroup(o.one, "pve1=127.0.1.11 pve2=127.0.1.2")
	o.nodes(`"pve1":{"online":1}`)
	o.awaitGroup(o.one, "pve1=127.0.1.11")
	o.findsNothing("127.0.1.2", o.Virtual, "iqn.2026-11.app.pmsapp:pms-vm-100-disk-0")

	o.withoutPrefix()
	o.nodes(`"pve1":{"online":1}`)
	o.one.manyExports(o.Site)
}

// existingDisk: a disk of an earlier release is closed when the host on which its guest runs is known, and the guest
// does not notice that. Nor does it fail when this host gets another address.
func (o *office) existingDisk() {
	const disk = "vm-100-disk-0"
	o.Succeeds(o.Client().CreateVolume(o.Ctx, api.NewVolume{Name: "pms-" + disk, Size: 64 << 20, Replicas: 2,
		Export: &api.NewExport{Initiators: o.initiators}}))
	o.one.install(disk)
	g := o.one.boot(disk)
	g.writes()
	a := o.two.send(map[string]any{"method": "activate_volume", "args": []any{pms, o.two.storage, disk}})
	if a.Error != "" || len(a.Warnings) != 1 || !strings.Contains(a.Warnings[0], "pve1") || !o.isOpen("pms-"+disk) {
		o.T.Fatalf("the disk has to stay open for pve1, which is not known yet: %+v", a)
	}
	o.awaitGroup(o.one, "pve1=127.0.1.1 pve2=127.0.1.2")
	before := o.volume("pms-" + disk).Sessions
	o.two.do("activate_volume", pms, o.two.storage, disk)
	after := o.volume("pms-" + disk).Sessions
	if o.isOpen("pms-"+disk) || len(before) != 1 || len(after) != 1 || before[0].Remote != after[0].Remote {
		o.T.Fatalf("the disk is open, or the guest's session has ended: %+v, then %+v", before, after)
	}
	address := "127.0.1.11"
	o.ofOne.source.Store(&address)
	o.awaitGroup(o.one, "pve1=127.0.1.11 pve2=127.0.1.2")
	isFormer := func(s api.Session) bool { return s.Remote == after[0].Remote }
	if slices.ContainsFunc(o.volume("pms-"+disk).Sessions, isFormer) {
		o.T.Error("the former address still has a session")
	}
	g.writes()
	g.check()
}

// newDisk: a stranger finds neither a new disk nor its snapshot, at any portal.
func (o *office) newDisk() {
	h := o.one
	disk := h.do("alloc_image", pms, h.storage, "101", "raw", nil, 1024)
	if o.isOpen("pms-" + disk) {
		o.T.Error("a new disk is open")
	}
	h.write(disk, 1)
	h.do("activate_volume", pms, h.storage, disk, h.snapshot(disk, "monday"))
	snapshot := h.do("path", h.storage, disk, pms, "monday")
	if out, err := h.tool("qemu-io", "-r", "-f", "raw", "-c", "read -P 1 0 64k", snapshot); err != nil {
		o.T.Errorf("the host cannot read the snapshot: %v %s", err, out)
	}
	lun := o.volume("pms-" + disk).LUN
	out, err := exec.Command("iscsi-ls", "-i", qemuName, "iscsi://"+o.ofOne.portal).CombinedOutput()
	if err != nil || !strings.Contains(string(out), lun.Target) {
		o.T.Errorf("the host does not find its disk: %s", out)
	}
	for _, portal := range lun.Portals {
		o.findsNothing("127.0.1.66", portal, lun.Target, strings.Split(snapshot, "/")[3])
	}
	if v, err := o.Client().VerifyLUNs(o.Ctx); err != nil || len(v.Faults) > 0 {
		o.T.Error("lun verify:", v.Faults, err)
	}
	h.do("deactivate_volume", pms, h.storage, disk, "monday")
}

// template: a template can be read, but not written. Its clone can, and is closed.
func (o *office) template() {
	h := o.one
	base := h.do("create_base", pms, h.storage, "vm-101-disk-0")
	o.two.do("activate_volume", pms, o.two.storage, base)
	if out, err := h.tool("qemu-io", "-r", "-c", "read -P 1 0 64k", o.two.image(base)); err != nil {
		o.T.Errorf("reading the template: %v %s", err, out)
	}
	if err := h.qemu(base, "write 0 512"); err == nil || !strings.Contains(err.Error(), "write protected") {
		o.T.Error("writing to the template:", err)
	}
	clone := h.do("clone_image", h.storage, pms, base, "102", nil)
	h.has(clone, 1)
	h.write(clone, 2)
	if o.isOpen("pms-"+base) || o.isOpen("pms-vm-102-disk-0") {
		o.T.Error("the template or its clone is open")
	}
}

// withoutPrefix: the disks of a storage whose token has no prefix are closed, too, and a further host gets in.
func (o *office) withoutPrefix() {
	const storage = "plain"
	h := o.one
	o.nodes(`"pve1":{"online":1},"pve2":{"online":1}`)
	t, err := o.Client().AddToken(o.Ctx, api.NewAccess{Name: storage, Role: "operator"})
	o.Must(err)
	h.put("etc/pve/priv/storage/"+storage+".pmsapp", t.Token+"\n\n")
	disk := h.do("alloc_image", storage, h.storage, "103", "raw", nil, 1024)
	a := h.send(map[string]any{"method": "activate_volume", "args": []any{storage, h.storage, disk}})
	if a.Error != "" || len(a.Warnings) > 0 || o.isOpen(disk) {
		o.T.Fatalf("want a closed disk and no warning, got %+v", a)
	}

	o.two.do("activate_volume", storage, o.two.storage, disk)
	if g, err := o.Client().AddressGroup(o.Ctx, "hosts"); len(g.Members) != 2 || o.isOpen(disk) {
		o.T.Errorf("want a closed disk and both hosts in the group, got %+v: %v", g, err)
	}
}

// servedElsewhere: a host loses an address also at a node that does not lead, and that address is not even redirected.
func (o *office) servedElsewhere() {
	client, ctx := o.Client(), o.Ctx
	o.Succeeds(client.AddHost(ctx, api.NewHost{Name: "h", IQNs: o.initiators, Paths: "nodes",
		Addresses: []string{"127.0.2.0/24"}}))
	v, err := client.CreateVolume(ctx, api.NewVolume{Name: "far", Size: 64 << 20, Replicas: 2, Hosts: []string{"h"}})
	s, err2 := client.Status(ctx, false)
	o.Must(errors.Join(err, err2))
	server := v.Replicas[slices.IndexFunc(v.Replicas, func(r api.Replica) bool { return r.Node != s.Leader })].Node
	o.Succeeds(client.SetServer(ctx, "far", server))
	o.await("another server", func() bool { return o.volume("far").ServedBy == server })
	portal := s.Nodes[slices.IndexFunc(s.Nodes, func(n api.Node) bool { return n.Name == server })].Portal
	user := exec.Command("qemu-io", "-f", "raw",
		api.ISCSIURL(newRouter(o.T, "127.0.2.1", portal).portal, v.Maps[0].Target, v.Maps[0].LUN))
	if _, err := user.StdinPipe(); err != nil { // It waits for commands.
		o.T.Fatal(err)
	}
	defer child.Start(o.T, user).Kill()
	o.await("a session", func() bool { return len(o.volume("far").Sessions) == 1 })
	o.Succeeds(client.SetHostAddresses(ctx, "h", []string{"127.0.2.2"}))
	o.await("the end of the session", func() bool { return len(o.volume("far").Sessions) == 0 })
	o.Succeeds(client.SetServer(ctx, "far", "leader"))
	o.Succeeds(client.SetPaths(ctx, "h", "redirect"))
	o.findsNothing("127.0.2.1", portal, v.Maps[0].Target)
}

// findsNothing checks that a machine neither lists nor opens targets at a portal, whatever name it claims.
func (o *office) findsNothing(source, portal string, targets ...string) {
	o.T.Helper()
	at := "iscsi://" + newRouter(o.T, source, portal).portal
	for _, name := range o.initiators {
		for _, target := range targets {
			out, err := exec.Command("iscsi-inq", "-i", name, at+"/"+target+"/1").CombinedOutput()
			if !strings.Contains(string(out), "Authorization failure") {
				o.T.Errorf("%s at %s logs in to %s at %s: %v %s", name, source, target, portal, err, out)
			}
		}
		// A node that does not lead lets a discovery wait while it has nothing to list.
		if portal == o.Virtual {
			if out, err := exec.Command("iscsi-ls", "-i", name, at).CombinedOutput(); err != nil || len(out) > 0 {
				o.T.Errorf("%s at %s lists: %v %s", name, source, err, out)
			}
		}
	}
}

// nodes says which nodes the Proxmox cluster has.
func (o *office) nodes(list string) {
	o.Must(os.WriteFile(filepath.Join(o.root, "pve/.members"), []byte(`{"nodelist":{`+list+`}}`), 0o600))
}

// awaitGroup asks a host for the status of the storage, as pvestatd does, until the group has these members.
func (o *office) awaitGroup(h *host, want string) {
	o.T.Helper()
	o.await("the members "+want, func() bool {
		a := h.send(map[string]any{"method": "status", "args": []any{pms, h.storage}, "list": true})
		g, err := o.Client().AddressGroup(o.Ctx, "pms-hosts")
		var got []string
		for _, m := range g.Members {
			got = append(got, m.Name+"="+strings.Join(m.Addresses, ","))
		}
		o.T.Logf("after %.1f s of status: %q %s %q", a.Seconds, got, a.Error, a.Warnings)
		return err == nil && strings.Join(got, " ") == want
	})
}

func (o *office) await(what string, is func() bool) {
	o.T.Helper()
	o.AwaitTrue(what, is)
}

// volume returns a volume with its sessions.
func (o *office) volume(name string) api.Volume {
	o.T.Helper()
	v, err := o.Client().Volume(o.Ctx, name)
	now, err2 := o.Client().Sessions(o.Ctx)
	o.Must(errors.Join(err, err2))
	v.Sessions = slices.DeleteFunc(now.Sessions, func(s api.Session) bool {
		return (v.LUN == nil || s.Target != v.LUN.Target) && (len(v.Maps) == 0 || s.Target != v.Maps[0].Target)
	})
	return v
}

// isOpen reports whether status says that a volume is open to every machine.
func (o *office) isOpen(name string) bool {
	o.T.Helper()
	s, err := o.Client().Status(o.Ctx, false)
	o.Must(err)
	return s.Open != nil && slices.Contains(s.Open.Volumes, name)
}
