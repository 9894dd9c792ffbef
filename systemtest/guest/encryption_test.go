package guest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
)

var blackStarts = flag.Bool("black-starts", false, "TestGuestEncryption also times the start of each pair of nodes")

// These texts are searched for on raw disks: data of the guest, a note in the catalog, and a part of a node's identity.
const guestData, catalogText, identityText = "ledger, byte ", "the salaries of 2026", `"CAKey": "`

// office is the cluster of TestGuestEncryption: the storage nodes a and b, and the witness w.
type office struct {
	t       *testing.T
	a, b, w *nodeMachine
	api     *api.Client
	content *qemuguest.Image // of the volume
}

// TestGuestEncryption follows a cluster with real cryptsetup, clevis and tang through its life.
func TestGuestEncryption(t *testing.T) {
	t.Parallel()
	img, yes := apart(t, nodeImage)
	if yes {
		return
	}
	newBridge(t)
	o := &office{t: t, a: newNodeMachine(t, img, 1), b: newNodeMachine(t, img, 2), w: newNodeMachine(t, img, 3)}
	for i, chapter := range []func(){o.beginPlain, o.timeStarts, o.refuse, o.convert, o.timeStarts, o.changeKey,
		o.startBlack, o.reinstall, o.restore, o.changeDisks} {
		began := time.Now()
		chapter()
		t.Logf("chapter %d took %v", i+1, time.Since(began).Round(time.Second))
	}
}

const startNode = "\nsystemctl enable --now pmsapp; sync"

func (o *office) beginPlain() {
	switchOn(o.a, o.b, o.w)
	o.a.configure(`"/dev/ubdb"`)
	o.b.configure(`"/dev/ubdb"`)
	o.w.configure("")
	o.a.do("pmsapp init" + startNode)
	o.connect(o.a)
	o.b.do("pmsapp join %s"+startNode, o.token(false))
	o.w.do("pmsapp join --witness %s"+startNode, o.token(true))
	o.awaitServed(3)
	o.a.do(`pmsapp volume create ledger --size 8M; pmsapp volume set ledger --note '%s'
pmsapp lun export ledger --yes
pmsapp catalog backup /host/plain.backup
test -z "$(ss -Hltn sport 7461)"; refused inactive systemctl is-active pmsapp-unlock; sync`, catalogText)
	o.withGuest(func(g *qemuguest.Guest) { g.Rewrite() })
	o.raw(true, o.a.disks[0], guestData)
	o.raw(true, o.a.system(), catalogText, identityText)
	o.raw(true, o.a.shared+"/plain.backup", catalogText)
}

// refuse: nothing begins with a mistyped key, or with a node that cannot encrypt.
func (o *office) refuse() {
	o.w.do("mv /usr/bin/clevis /root")
	o.a.do("refused 'on guest3 the program clevis is missing: apt install' pmsapp encryption on")
	o.w.do("mv /root/clevis /usr/bin; echo 'install dm-crypt /bin/false' >/etc/modprobe.d/none.conf")
	o.a.do("refused 'the kernel has no dm-crypt' pmsapp encryption on")
	o.w.do("rm /etc/modprobe.d/none.conf; sync")
	o.a.do(`refused 'nothing was changed yet' pmsapp encryption on >/host/first
sed -E 's/(Recovery key: +)[^-]*-[^-]*/\1AAAAA-AAAAA/' /host/first >mistyped
refused mistyped pmsapp encryption on --sheet mistyped`)
}

// convert encrypts everything while a guest writes.
func (o *office) convert() {
	o.withGuest(func(g *qemuguest.Guest) {
		ctx, stop := context.WithCancel(o.t.Context())
		var work sync.WaitGroup
		defer work.Wait()
		defer stop()
		g.Work(ctx, &work, 1, 300*time.Millisecond)
		o.a.do("pmsapp encryption on --sheet /host/first")
		o.awaitDisks("a pool is still plain")
		o.a.do(`install -d -o pmsapp /srv/pool; refused 'would stay plain' pmsapp pool add /srv/pool
pmsapp pool replace guest1 /dev/ubdb /dev/ubdc --detach; pmsapp pool replace guest2 /dev/ubdb /dev/ubdc --detach`)
		o.awaitDisks("")
		o.t.Logf("the slowest write during the conversion took %v", g.Slowest())
	})
	o.raw(false, o.a.disks[1], guestData, "PMSPOOL")
	o.a.do(`test "$(systemctl show --value -p MemorySwapMax pmsapp)" = 0; test "$(blkid -po value -s PTTYPE /dev/ubdc)" = gpt`)
}

// changeKey: plain cryptsetup takes the new sheet, and not the former one. A closed port is found before a start.
func (o *office) changeKey() {
	o.a.do(`refused 'nothing was changed yet' pmsapp encryption sheet --new >/host/second
pmsapp encryption sheet --new --sheet /host/second
opens() { sed -n 's/ *Recovery key: *//p' "$1" | cryptsetup open --test-passphrase "$2"; }
for header in /dev/ubdc1 /var/lib/pmsapp.luks; do
	opens /host/second $header; refused 'No key available' opens /host/first $header
done
pmsapp catalog backup /host/sealed.backup`)
	o.raw(false, o.a.shared+"/sealed.backup", catalogText)
	o.w.do("systemctl stop pmsapp-tang.socket")
	o.a.until("refused 'guest2 cannot use the key server of guest3' pmsapp encryption status --check")
}

// startBlack: one node alone stays locked, and does not look new. Two unlock each other, also without their cable.
func (o *office) startBlack() {
	switchOff(o.a, o.b, o.w)
	sh(o.t, "truncate -s 768M %s", o.a.disks[1])
	switchOn(o.a)
	o.a.until("grep 'waits for guest2 or guest3' /etc/issue.d/pmsapp-locked.issue")
	o.a.until("systemctl is-active multi-user.target")
	o.a.do(`refused 'waits for guest2 or guest3' pmsapp status; refused 'still locked' pmsapp init
refused 'is not from the sheet with the key ID' pmsapp unlock </host/first
refused 'It may have the only copy' pmsapp pool format /dev/ubdc --wipe
test "$(ls -A /var/lib/pmsapp)" = identity
ip address delete 10.78.0.101/24 dev vec0`)
	switchOn(o.b)
	o.awaitServed(2)
	o.withGuest(func(*qemuguest.Guest) {})
	o.awaitStatus("the pool to grow", func(s api.Status) bool { return s.Nodes[0].Pools[0].Size > 600<<20 })
	o.a.do("ip address add 10.78.0.101/24 dev vec0")
}

// reinstall: a new system opens the old pool, and never has a plain secret. The old system is not unlocked any more.
func (o *office) reinstall() {
	binding := o.b.do("jose fmt -j /var/lib/pmsapp-unlock/binding -g Sealed -u-")
	switchOff(o.b)
	o.must(os.Remove(o.b.system()))
	switchOn(o.b, o.w)
	key := o.b.do("printf %s | clevis decrypt", binding)
	o.awaitServed(2)
	o.b.configure(`"/dev/ubdc"`)
	o.b.do("pmsapp join --reinstalled %s | grep 'keeps its replicas'"+startNode, o.token(false))
	o.awaitServed(3)
	o.awaitDisks("")
	o.b.do("printf %s | refused 'Error communicating' clevis decrypt; sync", binding)
	o.raw(false, o.b.system(), catalogText, identityText, key)
}

// restore: the sheet, a sealed catalog and one pool are enough. A node alone opens with the sheet.
func (o *office) restore() {
	switchOff(o.a, o.b, o.w)
	o.must(os.Remove(o.a.system()))
	switchOn(o.a)
	o.a.configure(`"/dev/ubdc"`)
	o.a.do(`refused 'from another sheet' pmsapp init --yes --restore /host/sealed.backup </host/first
pmsapp init --yes --restore /host/sealed.backup </host/second; umount /var/lib/pmsapp` + startNode + `
refused 'No other machine can unlock it' pmsapp status; pmsapp unlock --sheet /host/second`)
	o.connect(o.a)
	o.a.until("pmsapp volume force ledger --replica guest1 --yes")
	o.awaitServed(1)
	o.withGuest(func(*qemuguest.Guest) {})
	o.raw(false, o.a.system(), catalogText, identityText)
}

// changeDisks: the state grows, a disk is pulled and comes back as another device, and its header is damaged.
func (o *office) changeDisks() {
	o.a.do(`fallocate -l 800M /var/lib/pmsapp/ballast
truncate -s 128M /root/disk; losetup /dev/loop5 /root/disk; pmsapp pool add /dev/loop5
cp --sparse=always /root/disk /root/kept; truncate -s 0 /root/disk; losetup -c /dev/loop5`)
	o.a.until("test -z \"$(ls /sys/block/loop5/holders)\"")
	o.a.do("losetup -d /dev/loop5; mv /root/kept /root/disk; losetup /dev/loop6 /root/disk")
	o.awaitStatus("the pool to be back", func(s api.Status) bool {
		return slices.ContainsFunc(s.Nodes[0].Pools, func(p api.Pool) bool {
			return p.Path == "/dev/loop6" && p.State == api.PoolOK
		})
	})
	o.a.do("dd if=/dev/zero of=/dev/loop6 bs=32k seek=1 count=1 oflag=direct")
	o.a.until("refused 'pmsapp pool replace guest1 /dev/loop6' pmsapp encryption status --check")
	o.a.until("test $(stat -f -c %a /var/lib/pmsapp) -gt 65536")
}

// timeStarts only measures.
func (o *office) timeStarts() {
	for i := 0; *blackStarts && i < 3; i++ {
		all := []*nodeMachine{o.a, o.b, o.w, o.a, o.b}[i:][:3]
		switchOff(all...)
		began := time.Now()
		switchOn(all[:2]...)
		o.awaitServed(2)
		o.t.Logf("%s and %s serve after %v", all[0].name, all[1].name, time.Since(began))
		switchOn(all[2])
		o.awaitServed(3)
	}
}

func (o *office) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *office) raw(want bool, disk string, texts ...string) {
	o.t.Helper()
	for _, text := range texts {
		if shows(o.t, disk, text) != want {
			o.t.Errorf("%s should show %q: %v", disk, text, want)
		}
	}
}

func (o *office) connect(first *nodeMachine) {
	c, err := api.NewClient([]string{virtualAddress + ":7443"}, first.do("cat /var/lib/pmsapp/admin.token"))
	o.must(err)
	o.t.Cleanup(c.Close)
	o.api = c
}

func (o *office) await(what string, holds func(context.Context) (bool, error)) {
	o.t.Helper()
	err := local.Wait(o.t.Context(), what, nodeLimit, func(ctx context.Context) (bool, error) {
		await.Sleep(ctx, 250*time.Millisecond) // each call costs the guests much
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		return holds(ctx)
	})
	if err != nil {
		o.t.Fatal(err, "\n", o.a.do("journalctl -n 40 -o cat -u pmsapp"))
	}
}

func (o *office) token(witness bool) (text string) {
	o.await("a token", func(ctx context.Context) (bool, error) {
		t, err := o.api.NewToken(ctx, witness)
		text = t.Token
		return err == nil, err
	})
	return text
}

func (o *office) awaitStatus(what string, holds func(api.Status) bool) {
	o.t.Helper()
	o.await(what, func(ctx context.Context) (bool, error) {
		s, err := o.api.Status(ctx, false)
		return err == nil && s.Leader != "" && holds(s), err
	})
}

// awaitServed waits until so many nodes live, and all volumes are served. With three, all replicas are in sync.
func (o *office) awaitServed(nodes int) {
	o.t.Helper()
	o.awaitStatus(fmt.Sprint(nodes, " nodes to serve"), func(s api.Status) bool {
		isBehind := func(r api.Replica) bool { return nodes == 3 && r.State != api.ReplicaInSync }
		lacks := func(v api.Volume) bool { return !v.Served || slices.ContainsFunc(v.Replicas, isBehind) }
		isAway := func(n api.Node) bool { return n.State != api.NodeAlive || !n.Voter }
		return len(slices.DeleteFunc(s.Nodes, isAway)) == nodes && !slices.ContainsFunc(s.Volumes, lacks)
	})
}

// awaitDisks waits until the encryption waits for this, or for nothing.
func (o *office) awaitDisks(waits string) {
	o.t.Helper()
	told := ""
	o.await("the encryption", func(ctx context.Context) (bool, error) {
		e, err := o.api.Encryption(ctx)
		if err != nil {
			return false, err
		}
		if e.Disks.Waits != told {
			told = e.Disks.Waits
			o.t.Log(time.Now().Format(time.TimeOnly), told)
		}
		now, _, _ := strings.Cut(told, ":")
		return now == waits, nil
	})
}

// withGuest starts a virtual machine on the volume, which checks all its data in the end.
func (o *office) withGuest(do func(*qemuguest.Guest)) {
	o.t.Helper()
	var lun *api.LUN
	o.awaitStatus("the LUN", func(s api.Status) bool { lun = s.Volumes[0].LUN; return s.Volumes[0].Served })
	g, err := qemuguest.Start(o.t.Context(), o.t, qemuguest.Config{Name: "ledger", Dir: o.t.TempDir(), Large: 1,
		From: o.content, Fail: func(err error) { o.t.Error(err) },
		URL: fmt.Sprintf("iscsi://%s/%s/%d", virtualAddress, lun.Target, lun.Number)})
	o.must(err)
	do(g)
	g.CheckAll()
	o.content = g.Frozen(func() {})
	g.Stop()
}
