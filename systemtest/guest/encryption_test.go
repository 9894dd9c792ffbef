package guest

import (
	"context"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var slowly = flag.Bool("encryption", false, "run the long tests of encrypted disks")

// These texts are searched for on raw disks: data of the guest, a note in the catalog, and a part of a node's identity.
const guestData, catalogText, identityText = "ledger, byte ", "the salaries of 2026", `"CAKey": "`

// office is the cluster of these tests: the storage nodes a and b, and perhaps the witness w.
type office struct {
	t       *testing.T
	a, b, w *nodeMachine
	all     []*nodeMachine
	api     *api.Client
	content *qemuguest.Image // of the volume
}

// TestGuestEncryption converts two nodes with real cryptsetup, clevis and tang, changes their key, and cuts the power.
// The two chapters that kill root's service take turns.
func TestGuestEncryption(t *testing.T) {
	t.Parallel()
	o := newOffice(t, 2)
	if o == nil {
		return
	}
	taken := turn.Pick(t, []string{"format", "headers"}, 1)
	chapters := []func(){o.beginUnencrypted, o.refuse, o.convert}
	if slices.Contains(taken, "format") {
		chapters = append(chapters, o.interruptFormat)
	}
	if slices.Contains(taken, "headers") {
		chapters = append(chapters, o.changeKey, o.corruptHeaders, o.blackStart, o.checkHeaderEvents)
	} else {
		chapters = append(chapters, o.changeKey, o.blackStart)
	}
	if *slowly {
		chapters = append(chapters, o.forceQuorum, o.restore, o.changeDisks, o.useLVM, o.useConsole)
	}
	o.runChapters(chapters...)
}

// TestEncryptedLife follows three nodes that are encrypted from the beginning. Two of them have a cable.
func TestEncryptedLife(t *testing.T) {
	if !*slowly {
		t.Skip("takes five minutes, so it needs -encryption")
	}
	if o := newOffice(t, 3); o != nil {
		o.a.cable, o.b.cable = `"10.78.0.101/24"`, `"10.78.0.102/24"`
		o.runChapters(o.beginEncrypted, o.hideFileNames, o.startWithWitness, o.blackStart,
			o.reinstall, o.restore, o.useKeyServer)
	}
}

// newOffice returns nil in the outer process of the test.
func newOffice(t *testing.T, nodes int) *office {
	img, yes := apart(t, nodeImage)
	if yes {
		return nil
	}
	newBridge(t)
	o := &office{t: t}
	for i, m := range []**nodeMachine{&o.a, &o.b, &o.w}[:nodes] {
		*m = newNodeMachine(t, img, i+1)
		o.all = append(o.all, *m)
	}
	return o
}

func (o *office) runChapters(chapters ...func()) {
	for i, chapter := range chapters {
		began := time.Now()
		chapter()
		o.t.Logf("chapter %d took %v", i+1, time.Since(began).Round(time.Second))
	}
}

const startNode = "\nsystemctl enable --no-reload --now pmsapp; sync"

// begin makes the cluster, and a volume with data.
func (o *office) begin(pool, init string) {
	switchOn(o.all...)
	o.formCluster(pool, init)
}

// formCluster is begin for machines that are on.
func (o *office) formCluster(pool, init string) {
	o.a.configure(pool)
	o.b.configure(pool)
	o.a.do("%s"+startNode, init)
	o.connect(o.a)
	o.b.do("pmsapp join %s"+startNode, o.token(false))
	if o.w != nil {
		o.w.configure("")
		o.w.do("pmsapp join --witness %s"+startNode, o.token(true))
	}
	o.awaitServed(len(o.all))
	o.a.until("pmsapp volume create ledger --size 8M") // it is refused until the leader has reached both pools
	o.a.do(`pmsapp volume set ledger --note '%s'; pmsapp lun export ledger --everybody --yes
pmsapp catalog backup /host/backup; sync`, catalogText)
	o.withGuest(func(g *qemuguest.Guest) { g.Rewrite() })
}

func (o *office) beginEncrypted() {
	o.begin(`"/dev/ubdc"`, `for sheet in first second; do
	refused 'nothing was changed yet' pmsapp init --encrypt >/host/$sheet
done
pmsapp init --encrypt --sheet /host/second`)
	o.awaitDisks("")
	for _, m := range o.all {
		o.raw(false, m.disks[1], guestData)
		o.raw(false, m.system(), catalogText, identityText)
	}
}

// hideFileNames: all nodes have the names of a share's files in their state, and no raw disk shows them.
func (o *office) hideFileNames() {
	const name = "letters to the lawyer"
	o.a.do(`pmsapp share enable; pmsapp share create papers --size 64M --for hypervisors
pmsapp share export papers --insecure --client 10.77.0.0/24 --squash none`)
	c := nfsclient.New(nfsclient.Dial(virtualAddress + ":2049"))
	defer c.Close()
	o.await("a directory in the share", func(ctx context.Context) (bool, error) {
		root, _, err := c.Mount(ctx, "/papers")
		if err == nil {
			_, err = c.Mkdir(ctx, root, name, nfs3.SetAttr{})
		}
		return err == nil, err
	})
	for _, m := range o.all {
		m.until("grep -rq '" + name + "' /var/lib/pmsapp && sync")
		o.raw(false, m.system(), name)
		o.raw(false, m.disks[1], name)
	}
	c.Close()
	o.a.do("pmsapp share unexport papers --yes; pmsapp share delete papers --purge --yes")
}

// startWithWitness: a storage node and the witness unlock each other, while the third key server hangs.
func (o *office) startWithWitness() {
	o.a.do(`systemctl stop pmsapp pmsapp-tang.socket
systemd-run systemd-socket-activate -al 0.0.0.0:7461 --inetd sleep 600`)
	o.awaitServed(2)
	switchOff(o.b, o.w)
	switchOn(o.b, o.w)
	o.awaitServed(2)
	o.timeStart(o.b)
	o.withGuest(func(*qemuguest.Guest) {})
}

func (o *office) beginUnencrypted() {
	o.begin(`"/dev/ubdb"`, "pmsapp init")
	o.timeStart(o.b)
	o.a.do(`test -z "$(ss -Hltn sport 7461)"; refused inactive systemctl is-active pmsapp-unlock`)
	o.raw(true, o.a.disks[0], guestData)
	o.raw(true, o.a.system(), catalogText, identityText)
	o.raw(true, o.a.shared+"/backup", catalogText)
}

// refuse: nothing begins with a mistyped key, or with a node that cannot encrypt.
func (o *office) refuse() {
	o.b.do("mv /usr/bin/clevis /root")
	o.a.do("refused 'on guest2 the program clevis is missing: apt install' pmsapp encryption on")
	o.b.do("mv /root/clevis /usr/bin; echo 'install dm-crypt /bin/false' >/etc/modprobe.d/none.conf")
	o.a.do("refused 'the kernel has no dm-crypt' pmsapp encryption on")
	o.b.do("rm /etc/modprobe.d/none.conf; sync")
	o.a.do(`refused 'nothing was changed yet' pmsapp encryption on >/host/first
sed -E 's/(Recovery key: +)[^-]*-[^-]*/\1AAAAA-AAAAA/' /host/first >mistyped
refused mistyped pmsapp encryption on --sheet mistyped`)
}

// withSheet runs cryptsetup with the key of the sheet in a file.
const withSheet = `with() { sed -n 's/ *Recovery key: *//p' "$1" | cryptsetup "${@:2}"; }` + "\n"

// changeKey: cryptsetup by itself accepts the new sheet, and not the former one, even with an old header of the state.
// Only nodes get answers from a key server. A closed port is found before a start.
func (o *office) changeKey() {
	const peek = withSheet + `with /host/first open --readonly --header old-header /var/lib/pmsapp.luks old
blkid -po value -s TYPE /dev/mapper/old || echo noise; cryptsetup close old`
	for _, m := range o.all {
		m.until(countCopies + " -ge 2")
		m.do("cp /var/lib/pmsapp-unlock/headers/state old-header")
	}
	o.b.do("cat >/host/first <<'END'\n%s\nEND", o.a.do("cat /host/first"))
	o.a.do(`refused 'nothing was changed yet' pmsapp encryption sheet --new >/host/second
pmsapp encryption sheet --new --sheet /host/second`)
	o.awaitDisks("")
	for _, m := range o.all {
		if found := m.do(peek); !strings.Contains(found, "noise") {
			o.t.Errorf("the former sheet and an old header find %q in the state of %s", found, m.name)
		}
	}
	o.a.do(withSheet + `opens() { with "$1" open --test-passphrase "$2"; }
pmsapp encryption status | tee told; test ! -e /run/pmsapp-held
grep 'still read /dev/ubdc of guest1 and /dev/ubdc of guest2' told; grep 'admin token --new' told
refused 403 curl -qfsS --interface 127.0.0.1 http://127.0.0.1:7461/adv
for header in /dev/ubdc1 /var/lib/pmsapp.luks /var/lib/pmsapp-unlock/headers/*; do
	opens /host/second $header; refused 'No key available' opens /host/first $header
done
mv /host/backup /host/plain; pmsapp catalog backup /host/backup`)
	o.raw(false, o.a.shared+"/backup", catalogText)
	o.b.do("systemctl mask --runtime --now pmsapp-tang.socket")
	o.a.until("refused 'guest1 cannot use the key server of guest2' pmsapp encryption status --check")
}

// blackStart: one node alone stays locked, and does not look new. Two unlock each other, also without their cable.
func (o *office) blackStart() {
	switchOff(o.all...)
	sh(o.t, "truncate -s 768M %s", o.a.disks[1])
	switchOn(o.a)
	o.a.until("grep 'waits for guest2' /etc/issue.d/pmsapp-locked.issue")
	o.a.until("systemctl is-active multi-user.target")
	o.a.do(`refused 'waits for guest2' pmsapp status; refused 'still locked' pmsapp init
refused 'is not from the sheet with the key ID' pmsapp unlock </host/first
refused 'It may have the only copy' pmsapp pool format /dev/ubdc --wipe
refused 'run pmsapp unlock first' pmsapp pool repair /dev/ubdc
test "$(ls -A /var/lib/pmsapp)" = identity
ip address delete 10.78.0.101/24 dev vec0`)
	switchOn(o.b)
	o.awaitServed(2)
	o.timeStart(o.b)
	o.withGuest(func(*qemuguest.Guest) {})
	o.awaitStatus("the pool to grow", func(s api.Status) bool { return s.Nodes[0].Pools[0].Size > 600<<20 })
	o.a.do("ip address add 10.78.0.101/24 dev vec0")
}

// lockAgain locks the state of a node as a restart of its machine would.
const lockAgain = "systemctl stop pmsapp; umount /var/lib/pmsapp; systemctl start pmsapp\n"

// forceQuorum: the last node is unlocked with the recovery sheet, and forces quorum.
func (o *office) forceQuorum() {
	switchOff(o.b)
	o.a.do(lockAgain + "pmsapp unlock --sheet /host/second | grep 'is unlocked'")
	o.a.until("pmsapp cluster force-quorum --yes | grep 'needs the recovery sheet'")
	o.withGuest(func(*qemuguest.Guest) {})
}

// useKeyServer: a single node is unlocked by a server that is no node.
func (o *office) useKeyServer() {
	switchOn(o.w) // It stays locked, and is no node of the restored cluster.
	o.w.do("mkdir keys; systemd-run systemd-socket-activate -al 0.0.0.0:7500 --inetd /usr/libexec/tangd /run/keys")
	o.a.do("refused 'is on the machine of guest1' pmsapp encryption on --key-server http://localhost:7500")
	o.a.until("pmsapp encryption on --key-server http://" + o.w.address + ":7500")
	o.awaitDisks("")
	o.a.do(lockAgain)
	o.awaitServed(1)
}

// reinstall: a new system opens the old pool, and never has an unencrypted secret. The old system is not unlocked any
// more.
func (o *office) reinstall() {
	binding := o.b.do("jose fmt -j /var/lib/pmsapp-unlock/binding -g Sealed -u-")
	switchOff(o.b)
	testsite.Must(o.t, os.Remove(o.b.system()))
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
	switchOff(o.all...)
	testsite.Must(o.t, os.Remove(o.a.system()))
	switchOn(o.a)
	o.a.configure(`"/dev/ubdc"`)
	o.a.do(`test ! -e /host/plain ||
	refused 'does not open' pmsapp init --yes --former-cluster-off --restore /host/plain --sheet /host/first
refused 'from another sheet' pmsapp init --yes --restore /host/backup </host/first
pmsapp init --yes --restore /host/backup </host/second; umount /var/lib/pmsapp` + startNode + `
refused 'No other machine can unlock it' pmsapp status; pmsapp unlock --sheet /host/second
pmsapp unlock --sheet /host/first | grep 'tries this key'`)
	o.connect(o.a)
	o.a.until("pmsapp volume force ledger --replica guest1 --yes")
	o.awaitServed(1)
	o.withGuest(func(*qemuguest.Guest) {})
	o.raw(false, o.a.system(), catalogText, identityText)
}

// timeStart logs when the service of a node was started, and when the node ran.
func (o *office) timeStart(m *nodeMachine) {
	o.t.Log(m.do("journalctl -b -u pmsapp -o short-monotonic | grep 'Started\\|node runs' | cut -c 1-100"))
}
