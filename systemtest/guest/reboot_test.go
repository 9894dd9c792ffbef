package guest

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/setup"
)

const (
	lvmLocal  = "/etc/lvm/lvmlocal.conf"
	mdadmConf = "/etc/mdadm/mdadm.conf"

	// deviceCommands defines `volumes GROUP DISKS NAME...` and `array NUMBER DISK [OPTION]`.
	deviceCommands = `volumes() { vgcreate -q $1 $2; for v in "${@:3}"; do lvcreate -qy -n $v -L 24M $1; done; }
array() { mdadm --create /dev/md$1 --quiet --run --level 1 --force --raid-devices 1 ${3:--e1.2} $2; }
uuid() { mdadm --detail --export /dev/md$1 | sed -n 's/^MD_UUID/UUID/p'; }
`
)

// TestGuestWarnsOfEachPoolThatARebootLoses has a pool for each setting of a host, and each command that takes a device.
func TestGuestWarnsOfEachPoolThatARebootLoses(t *testing.T) {
	t.Parallel()
	if s, isInside := newRebootSite(t, 'm'); isInside {
		s.runChapters(s.takeDevicesByEachCommand, s.loseEachPool, s.reboot, s.awaitAllPools, s.mountByHand)
	}
}

func (s rebootSite) takeDevicesByEachCommand() {
	switchOn(s.a)
	s.a.do(deviceCommands + `volumes manual /dev/ubdb pool; vgchange --setautoactivation n manual
volumes many /dev/ubdc manual skipped unlisted unautomatic
lvchange --setautoactivation n many/manual; lvchange --setactivationskip y many/skipped
volumes filtered /dev/ubdd pool; volumes global /dev/ubde pool; volumes partial '/dev/ubdf /dev/ubdg' pool
array 1 /dev/ubdh -e0.90; array 2 /dev/ubdi; array 3 /dev/ubdj; array 4 /dev/ubdk
printf '%%s\n' 'AUTO -all' 'DEVICE /dev/ubd[h-j]' "ARRAY $(uuid 2)" "ARRAY $(uuid 2)" "ARRAY <ignore> $(uuid 3)" \
	"ARRAY $(uuid 4)" >` + mdadmConf + `
echo 'devices/filter = [ "r|^/dev/ubdm$|" ]' >` + lvmLocal)

	const warns = `warns() { "${@:2}" 2>&1 | tee said; grep -q "missing after a reboot.*$1" said; }; `
	s.a.configure(`"/dev/manual/pool"`)
	s.a.do(warns + `warns 'vgchange --setautoactivation y' pmsapp init
warns 'lvchange --setautoactivation y' pmsapp pool format /dev/many/manual
install -d -o pmsapp /srv/old; cp /var/lib/pmsapp/admin.token /host` + startNode)
	s.connect(s.a)
	s.awaitStatus("the node", func(api.Status) bool { return true })

	s.admin("%s", warns+`warns 'lvchange --setautoactivation y' pmsapp pool add /dev/many/manual
pmsapp pool add /srv/old; pmsapp pool add /dev/many/skipped
warns 'lvchange --setactivationskip n' pmsapp pool replace guest1 /srv/old /dev/many/skipped
refused 'filter hides ubdm' pmsapp pool join guest1 ubdl ubdm --yes
pmsapp pool join guest1 ubdl --yes
for pool in many/un{listed,automatic} {filtered,global,partial}/pool md{1,2,3,4}; do pmsapp pool add /dev/$pool; done`)
	s.admin(warns+"warns 'filter hides ubdm' pmsapp pool extend guest1 %s ubdm --yes", s.a.joinedPool())
}

// loseEachPool changes the machine's settings under pools that exist.
func (s rebootSite) loseEachPool() {
	const others = `"@pmsapp_joined", "manual", "many/manual", "many/skipped", "filtered", "global", "partial"`

	s.a.do(`wipefs --all /dev/ubdg; cat >%s <<'END'
devices/filter = [ "r|^/dev/ubd[dm]$|" ]
devices/global_filter = [ "r|^/dev/ubde$|" ]
activation/volume_list = [ %[2]s, "many/unautomatic" ]
activation/auto_activation_volume_list = [ %[2]s, "many/unlisted" ]
END`, lvmLocal, others)

	s.loseAndRecover(map[string]string{
		"/dev/manual/pool":      "lvm-group-flag",
		"/dev/many/manual":      "lvm-volume-flag",
		"/dev/many/skipped":     "lvm-activation-skip",
		"/dev/many/unlisted":    "lvm-volume-list",
		"/dev/many/unautomatic": "lvm-auto-activation-list",
		"/dev/filtered/pool":    "lvm-filter",
		"/dev/global/pool":      "lvm-global-filter",
		"/dev/partial/pool":     "lvm-missing-disk",
		s.a.joinedPool():        "lvm-filter",
		"/dev/md1":              "md-unlisted",
		"/dev/md2":              "md-listed-twice",
		"/dev/md3":              "md-ignored",
		"/dev/md4":              "md-device-line",
	})
}

// mountByHand also follows the advice for a file system that ignores flushes.
func (s rebootSite) mountByHand() {
	s.a.do(`lvcreate -qy -n files -L 64M manual; mke2fs -qt ext4 /dev/manual/files
mount -o nobarrier /dev/manual/files /mnt; install -d -o pmsapp /mnt/pool`)
	s.admin("pmsapp pool add /mnt/pool 2>&1 | grep '/etc/fstab does not mount /mnt'")
	s.a.do("echo /dev/manual/files /mnt ext4 nofail >>/etc/fstab")

	s.follow(s.awaitFindings(api.FindingIgnoresFlushes, "flushes-ignored", map[string]string{
		"/mnt/pool": "mount-option"}))
	s.awaitAllPools()
}

// TestGuestApplianceKeepsItsPoolsOverAReboot begins with a disk on which another system has left a volume group.
func TestGuestApplianceKeepsItsPoolsOverAReboot(t *testing.T) {
	t.Parallel()
	if s, isInside := newRebootSite(t, 'd'); isInside {
		s.runChapters(s.setUpInOldGroup, s.reboot, s.awaitAllPools, s.loseByGeneralSettings, s.reboot, s.awaitAllPools)
	}
}

const poolOfSetUp, addedPool = "/dev/old/pmsapp", "/dev/added/pool"

func (s rebootSite) setUpInOldGroup() {
	sh(s.t, `truncate -s 2G %s
cp ../../packaging/image/package/tree/usr/lib/pmsapp/appliance/activation %s`, s.a.disks[0], s.a.shared)
	switchOn(s.a)
	s.a.configure(`"` + poolOfSetUp + `"`)
	s.a.do(deviceCommands + `touch /etc/pmsapp-appliance; /host/activation
volumes old /dev/ubdb root; volumes added /dev/ubdc pool; array 0 /dev/ubdd
vgchange --setautoactivation n old; systemctl restart pmsapp-setup`)
	s.a.until("grep -s 'Claim code' issue.d/pmsapp.issue")

	const advice = "vgchange --setautoactivation y old"
	plan := setup.Plan{Pools: []string{poolOfSetUp}, Create: map[string]int64{poolOfSetUp: 1 << 30},
		Accept: []string{"state", "memory", "clock", "host"}}
	if got := s.callSetup("/v1/setup/check", plan); !strings.Contains(got, advice) {
		s.t.Fatalf("got the findings %s, want the advice %q", got, advice)
	}

	s.a.do(advice)
	s.callSetup("/v1/setup", plan)
	s.a.do("cp /var/lib/pmsapp/admin.token /host")
	s.connect(s.a)
	s.awaitStatus("the node", func(api.Status) bool { return true })

	s.admin("pmsapp pool add %s; pmsapp pool add /dev/md0", addedPool)
	s.awaitAllPools()
}

// loseByGeneralSettings has the settings that cannot share a boot with others.
func (s rebootSite) loseByGeneralSettings() {
	s.a.do("test ! -e /dev/old/root; echo devices/use_devicesfile = 1 >>%s", lvmLocal)
	s.a.do("lvm lvmdevices --adddev /dev/ubdb")
	s.loseAndRecover(map[string]string{addedPool: "lvm-devices-file"})

	s.a.do("vgchange --addtag here old; printf 'tags {\nhere {\n}\n}\n' >>%s", lvmLocal)
	s.loseAndRecover(map[string]string{addedPool: "lvm-host-tags"})

	s.a.do("echo global/event_activation = 0 >>%s", lvmLocal)
	s.loseAndRecover(map[string]string{poolOfSetUp: "lvm-event-activation", addedPool: "lvm-event-activation"})
}
