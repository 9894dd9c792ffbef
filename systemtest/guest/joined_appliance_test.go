package guest

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestGuestEncryptedJoinedPool follows one machine whose set-up joins and encrypts its disks. LVM and mdadm have the
// configuration of the appliance.
func TestGuestEncryptedJoinedPool(t *testing.T) {
	t.Parallel()
	if s, isInside := newJoinedSite(t, 1, "128M"); isInside {
		s.runChapters(s.setUpOnePool, s.extendEncrypted, s.moveOffFailingDisk, s.restartBesideGuestDisks,
			s.extractAndJoinAgain)
	}
}

// callSetup makes a call of the set-up page, and returns the answer.
func (s joinedSite) callSetup(path string, plan setup.Plan) string {
	body, err := json.Marshal(plan)
	testsite.Must(s.t, err)

	return s.a.do(`code=$(sed -n 's/.*Claim code: //p' issue.d/pmsapp.issue)
curl -ksS --fail-with-body -H "Authorization: Bearer $code" https://%s:7443%s -d '%s'`, s.a.address, path, body)
}

func (s joinedSite) setUpOnePool() {
	switchOn(s.a)
	s.a.configure(`"/dev/ubdb"`)
	s.a.do("vgcreate former /dev/ubdc; systemctl restart pmsapp-setup")
	s.a.until("grep -s 'Claim code' issue.d/pmsapp.issue")

	disks := []string{"/dev/disk/by-path/platform-uml-blkdev.1", "/dev/disk/by-path/platform-uml-blkdev.2"}
	plan := setup.Plan{Pools: disks, OnePool: disks, Accept: []string{"state", "memory", "clock", "host"}}
	if got := s.callSetup("/v1/setup/check", plan); !strings.Contains(got, disks[1]+" cannot be joined") {
		s.t.Fatalf("got the findings %s, want a refusal of the disk with data", got)
	}

	var sheet api.ClusterSheet
	plan.Wipe = disks[1:]
	testsite.Must(s.t, json.Unmarshal([]byte(s.callSetup("/v1/setup/sheet", plan)), &sheet))

	plan.Encrypt = &setup.Confirmation{Key: sheet.Key, ID: sheet.ID}
	s.callSetup("/v1/setup", plan)

	s.a.until("pmsapp volume create ledger --size 8M --replicas 1")
	s.a.do("echo %s >/host/sheet; pmsapp lun export ledger --everybody --yes", sheet.Key)
	s.connect(s.a)
	s.withGuest(func(g *qemuguest.Guest) { g.Rewrite() })
}

func (s joinedSite) extendEncrypted() {
	s.whileWriting("the extension", func() {
		s.t.Log(s.a.do(`pmsapp pool add /dev/ubdd; pmsapp pool remove guest1 /dev/ubdd
for attempt in first repeated; do pmsapp pool extend guest1 %s ubdd --yes; done`, s.a.joinedPool()))
	})

	s.awaitPool("joined", func(p api.Pool) bool { return isOK(p) && p.Size > 300<<20 })
	for _, disk := range s.a.disks {
		s.raw(false, disk, guestData)
	}
}

// moveOffFailingDisk needs a stand-in for smartctl, because these disks have no SMART.
func (s joinedSite) moveOffFailingDisk() {
	s.a.do(`cat >/usr/sbin/smartctl <<'END'
#!/bin/sh
case $* in *ubdb*) passed=false ;; *) passed=true ;; esac
echo '{"json_format_version":[1,0],"smart_status":{"passed":'$passed'}}'
END
chmod +x /usr/sbin/smartctl; pmsapp disk examine; pmsapp disk list`)

	old := s.a.joinedPool()
	s.awaitAdvice("pmsapp pool replace guest1 " + old)

	s.whileWriting("the replacement", func() {
		s.a.do(`pmsapp pool join guest1 ubde --yes; new=$(ls /dev/mapper/pmsapp_*-joined | grep -v %[1]s)
pmsapp pool replace guest1 %[1]s $new; pmsapp pool extend guest1 $new ubdc ubdd --yes`, old)
	})

	s.a.do("wipefs --all /dev/ubdb") // It stands for another disk from now on.
}

// restartBesideGuestDisks cuts the power of a machine that sees the volume group and the array of a guest.
func (s joinedSite) restartBesideGuestDisks() {
	sh(s.t, "cp ../../packaging/image/package/tree/usr/lib/pmsapp/appliance/activation %s", s.a.shared)
	s.a.do(`touch /etc/pmsapp-appliance; /host/activation
vgcreate guests /dev/ubdb; lvcreate --yes -n root -L 8M guests
mdadm --create /dev/md0 --run --level 1 --force --raid-devices 1 /dev/ubdf; sync`)

	const restarted = `udevadm settle; while systemctl is-active --quiet 'lvm-activate-*'; do sleep 0.5; done; `
	switchOff(s.a)
	switchOn(s.a)
	s.a.until("ls /dev/mapper/pmsapp_*-joined")
	s.a.do(restarted + `test ! -e /dev/guests/root; test -z "$(ls /sys/block/ubdf/holders)"`)

	s.a.do("vgchange --addtag pmsapp guests; mdadm --examine --scan >>/etc/mdadm/mdadm.conf; sync")
	switchOff(s.a)
	switchOn(s.a)
	s.a.do(restarted + `test -e /dev/guests/root; test -n "$(ls /sys/block/ubdf/holders)"`)

	s.a.until("pmsapp unlock --sheet /host/sheet")
	s.withGuest(func(*qemuguest.Guest) {})
}

func (s joinedSite) extractAndJoinAgain() {
	pool := s.a.joinedPool()
	s.a.do(`pmsapp snapshot create ledger --name monday; pmsapp snapshot read ledger monday >/root/read
systemctl stop pmsapp; cryptsetup close /dev/mapper/pmsapp_pool_*
pmsapp pool extract %s ledger --sheet /host/sheet --to /root/extracted; cmp /root/read /root/extracted
systemctl start pmsapp`, pool)
	s.awaitServed(1)

	s.t.Log(s.a.do(`pmsapp lun unexport ledger --yes; pmsapp volume delete ledger --purge --yes
pmsapp pool remove guest1 %s; pmsapp pool join guest1 ubde ubdc --yes
pmsapp pool extend guest1 /dev/mapper/pmsapp_*-joined ubdd --yes
lsblk -no TYPE /dev/ubdd | grep crypt`, pool))
}
