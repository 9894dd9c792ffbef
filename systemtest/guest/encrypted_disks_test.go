package guest

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// This file has the chapters of encryption_test.go in which something happens to a disk or to a machine.

// interruptFormat kills root's service after each program of a format, and between the last two. The command can be
// repeated each time. A pool that is removed loses the copy of its header.
func (o *office) interruptFormat() {
	o.b.do(`mv /usr/sbin/cryptsetup /root; touch die-luksFormat die-open die-before-config die-config
cat >/usr/sbin/cryptsetup <<'END'
#!/bin/sh
die() { [ ! -e /run/die-$1 ] || { rm /run/die-$1; kill -9 $PPID; exit 9; }; }
case $* in *--test-passphrase*) exec /root/cryptsetup "$@" ;; *config*) step=config ;; *) step=$1 ;; esac
die before-$step; /root/cryptsetup "$@" && die $step
END
chmod +x /usr/sbin/cryptsetup
truncate -s 128M /root/disk; losetup /dev/loop5 /root/disk
until pmsapp pool add /dev/loop5; do sleep 0.5; done
mv /root/cryptsetup /usr/sbin; test -z "$(ls | grep ^die-)"`)
	o.b.until(countCopies + " = 3")
	o.b.until(nothingLeft)
	o.b.until("pmsapp pool remove guest2 /dev/loop5 --yes")
	o.b.until(countCopies + " = 2")
}

const countCopies = "test $(ls /var/lib/pmsapp-unlock/headers | wc -l)"

// nothingLeft holds if root has no workspace, and neither a mapping nor a loop device of one.
const nothingLeft = `test -z "$(ls -A /dev/mapper /run/pmsapp-unlock | grep work; losetup -nO RO | grep 1)"`

// corruptHeaders: a running node restores a header that was erased, although root's service is killed during the first
// trial. Other data need an admin. Then the node loses both headers just before its power fails.
func (o *office) corruptHeaders() {
	o.a.do(`mv /usr/sbin/cryptsetup /root
cat >/usr/sbin/cryptsetup <<'END'
#!/bin/sh
case $* in *--readonly*) ;; *) exec /root/cryptsetup "$@" ;; esac
/root/cryptsetup "$@"; ls /dev/mapper >/run/killed; mv /root/cryptsetup /usr/sbin; kill -9 $PPID
END
chmod +x /usr/sbin/cryptsetup
dd if=/dev/urandom of=/dev/ubdc bs=1M count=5 oflag=direct
dd if=/dev/zero of=/var/lib/pmsapp.luks bs=1M count=4 conv=notrunc,fsync`)
	o.a.until("refused 'pmsapp pool repair /dev/ubdc' pmsapp encryption status --check")
	o.awaitRestored("the state of node guest1", 1)
	o.a.do(`cryptsetup isLuks /var/lib/pmsapp.luks; grep pmsapp_work killed
refused 'use --yes' pmsapp pool repair /dev/ubdc; pmsapp pool repair /dev/ubdc --yes | grep 'its pool again'
test "$(blkid -po value -s PTTYPE /dev/ubdc)" = gpt; cryptsetup isLuks /dev/ubdc1`)
	o.a.until(nothingLeft)
	o.a.do(`systemctl stop pmsapp
dd if=/dev/zero of=/dev/ubdc bs=1M count=5 oflag=direct
dd if=/dev/urandom of=/var/lib/pmsapp.luks bs=1M count=4 conv=notrunc,fsync`)
}

// checkHeaderEvents checks that there is an event for each header that the node has restored by itself, also during its
// start. The admin's repair must not cause one.
func (o *office) checkHeaderEvents() {
	o.awaitRestored("the state of node guest1", 2)
	o.awaitRestored("pool /dev/ubdc on node guest1", 1)
}

// awaitRestored waits until the node has reported all restored headers, and counts the warnings about one of them.
func (o *office) awaitRestored(what string, times int) {
	o.t.Helper()
	const list = "pmsapp event list --min-severity warning --kind header-restored"
	o.a.until(`test -d /run/pmsapp-restored && test -z "$(ls /run/pmsapp-restored)"`)
	o.a.until(list + " >restored && grep '" + what + "' restored")
	o.a.do("cat restored; test $(grep -c '%s' restored) = %d", what, times)
}

// awaitPool takes any path that ends with name, because a slow node may find a logical volume under its other path.
func (o *office) awaitPool(name string, holds func(api.Pool) bool) {
	o.t.Helper()
	o.awaitStatus("the pool "+name, func(s api.Status) bool {
		return slices.ContainsFunc(s.Nodes[0].Pools, func(p api.Pool) bool {
			return strings.HasSuffix(p.Path, name) && holds(p)
		})
	})
}

func isOK(p api.Pool) bool { return p.State == api.PoolOK }

// changeDisks: the state grows, and a disk is pulled. It comes back as another device, with a partition of others and
// without its header. A copy of it is not taken for the pool.
func (o *office) changeDisks() {
	o.a.do(`fallocate -l 800M /var/lib/pmsapp/ballast
truncate -s 128M /root/disk; losetup /dev/loop5 /root/disk; pmsapp pool add /dev/loop5`)
	o.a.until(countCopies + " = 3")
	o.a.do("cp --sparse=always /root/disk /root/kept; truncate -s 0 /root/disk; losetup -c /dev/loop5")
	o.a.until("test -z \"$(ls /sys/block/loop5/holders)\"")
	o.a.do(`losetup -d /dev/loop5; cp --sparse=always /root/kept /root/disk
dd if=/dev/urandom of=/root/disk bs=1M count=5 conv=notrunc; losetup /dev/loop6 /root/disk
pmsapp pool repair /dev/loop6 --yes`)
	o.awaitPool("/dev/loop6", isOK)
	o.a.do(`losetup /dev/loop7 /root/kept; refused copy pmsapp pool add /dev/loop7; systemctl restart pmsapp`)
	o.awaitPool("/dev/loop6", isOK)
	o.a.until("test -z \"$(ls /sys/block/loop7/holders)\"")
	o.a.until("test $(stat -f -c %a /var/lib/pmsapp) -gt 65536")
}

// useLVM: a pool on a logical volume grows, and survives pvcreate with an admin's consent. A new file system stays.
func (o *office) useLVM() {
	const volume = "/dev/store/pool"
	o.a.do(`truncate -s 512M /root/lvm; pv=$(losetup --find --show /root/lvm)
vgcreate store $pv; lvcreate -n pool -L 128M store; pmsapp pool add ` + volume + `; lvextend -L 256M store/pool`)
	o.awaitPool("pool", func(p api.Pool) bool { return isOK(p) && p.Size > 200<<20 })
	o.a.until(countCopies + " = 4")
	const closed = "systemctl stop pmsapp; cryptsetup close $(lsblk -nro NAME " + volume + " | tail -n 1)\n"
	o.a.do(closed + "wipefs -a " + volume + "; systemctl start pmsapp")
	o.awaitPool("pool", isOK)
	o.a.do(closed + "wipefs -a " + volume + "; mkswap " + volume + "; systemctl start pmsapp")
	o.a.until("pmsapp pool list | grep 'pmsapp pool repair /dev/'")
	o.a.do("pmsapp pool repair --yes " + volume)
	o.awaitPool("pool", isOK)
	o.a.do(closed + "mkfs.ext4 -qF " + volume + `; systemctl start pmsapp
refused 'cannot be repaired' pmsapp pool repair --yes ` + volume + "; e2fsck -fn " + volume)
}

// useConsole tries the appliance's logins. After "new", the machine has no keys, and can become a node again.
func (o *office) useConsole() {
	sh(o.t, "cp ../../packaging/image/package/tree/usr/lib/pmsapp/appliance/login %s", o.a.shared)
	o.a.do(lockAgain + `login() { { cat; echo; } | sh /host/login -- $1 2>&1 || :; }
login unlock </host/first | grep 'is not from the sheet'; login unlock </host/second | grep 'is unlocked'
echo '{}' >/var/lib/pmsapp/copied; echo yes | login new
test -e /var/lib/pmsapp.copied-*/state.luks; test ! -e /var/lib/pmsapp-unlock; test -z "$(ls /var/lib/pmsapp)"
test -z "$(ss -Hltn sport 7461)"; test -z "$(ls /dev/mapper | grep pmsapp)"
systemctl stop pmsapp-setup; rm -r /var/lib/pmsapp.copied-*`)
	o.a.configure(`"/dev/ubdb"`)
	o.a.do(`pmsapp pool format /dev/ubdb --wipe --yes
refused 'nothing was changed yet' pmsapp init --encrypt >/host/third; pmsapp init --encrypt --sheet /host/third` +
		startNode)
	o.connect(o.a)
	o.awaitPool("/dev/ubdb", isOK)
}

// TestEncryptedStart measures how long two of three machines need after a power cut, without and with encryption.
func TestEncryptedStart(t *testing.T) {
	if !*slowly {
		t.Skip("is a measurement of five minutes, so it needs -encryption")
	}
	o := newOffice(t, 3)
	if o == nil {
		return
	}
	o.a.cable, o.b.cable = `"10.78.0.101/24"`, `"10.78.0.102/24"`
	for _, begin := range []func(){func() { o.begin(`"/dev/ubdb"`, "pmsapp init") }, o.beginEncrypted} {
		begin()
		for _, pair := range [][]*nodeMachine{{o.a, o.b}, {o.a, o.b}, {o.b, o.w}} { // each has its own processor
			switchOff(o.all...)
			began := time.Now()
			switchOn(pair...)
			o.awaitStatus("the volume", func(s api.Status) bool { return s.Volumes[0].Served })
			t.Logf("%s and %s serve after %.1f s", pair[0].name, pair[1].name, time.Since(began).Seconds())
			o.timeStart(pair[0])
			o.withGuest(func(*qemuguest.Guest) {})
		}
		switchOff(o.all...)
		for _, m := range o.all {
			testsite.Must(o.t, os.Remove(m.system()))
		}
		o.content = nil
	}
}
