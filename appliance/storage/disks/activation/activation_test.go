package activation

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

const (
	emptyAutoList  = "activation/auto_activation_volume_list=[]"
	appliancesList = `activation/auto_activation_volume_list=["@pmsapp_joined","@pmsapp"]`
	useDevicesFile = "devices/use_devicesfile=1\n" + `devices/devicesfile="system.devices"` + "\n"
	devicesFile    = "etc/lvm/devices/system.devices"
	rejectAll      = `devices/filter="r|.*|"`
)

func TestEachSettingThatKeepsAVolumeInactiveIsFound(t *testing.T) {
	for cause, s := range map[string]settings{
		causeFilter:          {lvm: `devices/filter=["a|^/dev/sdb$|","r|.*|"]`},
		causeGlobalFilter:    {lvm: `devices/global_filter="r/by-id\\/ata/"`},
		causeDevicesFile:     {lvm: useDevicesFile, files: files{devicesFile: "PVID=other"}},
		causeVolumeList:      {lvm: `activation/volume_list=["vg2","vg/pool2","@*"]`},
		causeHostTags:        {hostTags: "here"},
		causeAutoList:        {lvm: emptyAutoList},
		causeReadOnlyList:    {lvm: `activation/read_only_volume_list="vg"`},
		causeGroupFlag:       {volume: row{"vg_autoactivation": "0"}},
		causeVolumeFlag:      {volume: row{"lv_autoactivation": "0"}},
		causeSkipFlag:        {volume: row{"lv_skip_activation": "1"}},
		causeEventActivation: {lvm: "global/event_activation=0"},
		causeMissingDisk:     {volume: row{"vg_missing_pv_count": "1"}},
		causeApplianceTag:    {lvm: appliancesList, files: files{"etc/pmsapp-appliance": ""}},
	} {
		m := newMachine(t, s)
		if got := m.Inspect(t.Context(), volumePath); causesOf(got) != cause || !IsProven(got[0]) || m.changes != nil {
			t.Errorf("got the findings %v and the changes %q, want only the proven finding %s", got, m.changes, cause)
		}

		m.deactivate("dm-0")
		want := cause + " " + causeInactiveVolume
		if got := causesOf(m.InspectMissing(t.Context(), volumePath, volumeIdentity)); got != want {
			t.Errorf("after the boot the findings are %q, want %q", got, want)
		}
	}
}

func TestVolumeThatTheBootActivatesHasNoFinding(t *testing.T) {
	for name, s := range map[string]settings{
		"the defaults":           {},
		"one accepted link":      {lvm: `devices/filter=["a|/by-id/ata-|","r|.*|"]`},
		"the filter of Proxmox":  {lvm: `devices/global_filter=["r|/dev/zd.*|","r|/dev/rbd.*|"]`},
		"a pattern that differs": {lvm: `devices/filter=["a|sd\\d|","r|.*|"]`},
		"a filter that is void":  {lvm: useDevicesFile + rejectAll, files: files{devicesFile: "PVID=ppp"}},
		"no devices file yet":    {lvm: useDevicesFile},
		"a listed group":         {lvm: `activation/volume_list="vg"`, hostTags: "here"},
		"a tag of the group":     {lvm: appliancesList, volume: row{"vg_tags": "other,pmsapp"}},
		"a tag of the host":      {lvm: `activation/volume_list="@*"`, hostTags: "here", volume: row{"lv_tags": "here"}},
		"the admin's unit":       {lvm: emptyAutoList, files: files{adminsUnit: "ExecStart=/sbin/vgchange -ay vg"}},
		"a container":            {lvm: rejectAll, files: files{"run/systemd/container": ""}},
	} {
		if got := newMachine(t, s).Inspect(t.Context(), volumePath); got != nil {
			t.Errorf("with %s the findings are %v, want none", name, got)
		}
	}
}

func TestDiskThatLVMWasNotShownIsNotCalledMissing(t *testing.T) {
	for device, want := range map[string]string{"nbd0": "", "gone": causeMissingDisk} {
		m := newMachine(t, settings{volume: row{"vg_missing_pv_count": "1"},
			moreDisk: row{"pv_name": "[unknown]", "pv_uuid": "q-qq", "vg_uuid": "g-gg"}})
		m.addDevice("nbd0", nil)
		m.link(linkOfLabel+"q-qq", "../../"+device)

		if got := causesOf(m.Inspect(t.Context(), volumePath)); got != want {
			t.Errorf("with the group's second disk on %s the findings are %q, want %q", device, got, want)
		}
	}
}

func TestTwoJobsListAnArrayOnce(t *testing.T) {
	m := newMachine(t, settings{files: files{"etc/pmsapp-appliance": "", mdadmConf: "AUTO -all"}})
	array := []blockdev.Device{blockdev.Named(m.Root, "md0")}
	first, second := m.obstaclesOfArrays(array), m.obstaclesOfArrays(array)

	m.removeOwn(t.Context(), first)
	m.removeOwn(t.Context(), second)

	if got := m.Inspect(t.Context(), arrayPath); got != nil {
		t.Errorf("got the findings %v, want none", got)
	}
}

func TestMountOfAnAdminsContainerNeedsNoFstab(t *testing.T) {
	const mounts = "1 1 0:1 / / rw - overlay overlay rw\n1 1 0:1 / /srv rw - xfs /dev/sdb rw\n"
	m := newMachine(t, settings{files: files{mounttable.File: mounts}})

	if got := m.Inspect(t.Context(), "/srv/pool"); got != nil {
		t.Errorf("got the findings %v, want none", got)
	}
}

func TestOldLVMWithoutInitramfsNeedsTheKernelsNameInItsFilter(t *testing.T) {
	for _, c := range []struct{ version, file, want string }{
		{"2.03.16", "other", `put "a|^/dev/sda$|"`}, {"2.03.16", "run/initramfs/log", ""}, {"2.03.19", "other", ""},
	} {
		m := newMachine(t, settings{lvm: `devices/filter=["a|/by-id/ata-|","r|.*|"]`, version: c.version,
			files: files{"run/udev/data/c1:1": "", c.file: ""}})

		got := m.Inspect(t.Context(), volumePath)
		if (c.want == "") != (got == nil) || got != nil && !strings.HasPrefix(got[0].Todo, c.want) {
			t.Errorf("LVM %s with %s has the findings %v, want the advice %q", c.version, c.file, got, c.want)
		}
	}
}

func TestOnlyAUnitThatActivatesTheGroupCounts(t *testing.T) {
	for _, line := range []string{"ExecStart=vgchange -ay other", "ExecStop=vgchange -an vg", "# vgchange -ay vg"} {
		m := newMachine(t, settings{lvm: emptyAutoList, files: files{adminsUnit: line}})
		if got := causesOf(m.Inspect(t.Context(), volumePath)); got != causeAutoList {
			t.Errorf("with %q the findings are %q, want %q", line, got, causeAutoList)
		}
	}
}

func TestNewVolumeIsJudgedByItsTagAndItsDisks(t *testing.T) {
	for config, want := range map[string]string{
		appliancesList: "", useDevicesFile: "",
		emptyAutoList: `add "@pmsapp_joined" to activation/auto_activation_volume_list`,
		rejectAll:     `put "a|^/dev/disk/by-id/ata-DISK$|" at the beginning of devices/filter in /etc/lvm/lvm.conf`,
	} {
		m := newMachine(t, settings{lvm: config, files: files{devicesFile: "", "etc/lvm/lvm.conf": "\tfilter = []"}})
		got := m.InspectNew(t.Context(), Volume{Group: "new", Name: "joined", Tags: []string{"pmsapp_joined"},
			NewDisks: []blockdev.Device{blockdev.Named(m.Root, "sda")}})

		if (want == "") != (got == nil) || got != nil && !strings.HasPrefix(got[0].Todo, want) {
			t.Errorf("with %s the findings are %v, want the advice %q", config, got, want)
		}
	}
}

func TestEachLineThatKeepsAnArrayStoppedIsFound(t *testing.T) {
	for config, want := range map[string]string{
		"AUTO -all\n":                             causeArrayUnlisted,
		"auto +imsm # comment\n  -1.x +all\n":     causeArrayUnlisted,
		"AUTO no\nAUTO +all\n#" + arrayLine:       causeArrayUnlisted,
		arrayLine + arrayLine:                     causeArrayTwice,
		arrayLine + " <ignore>\n":                 causeArrayIgnored,
		"DEVICE /dev/sd[!b]\n":                    causeArrayMember,
		"":                                        "",
		"AUTO -all\n" + arrayLine:                 "",
		"AUTO +1 -all\n":                          "",
		"AUTO -0.90\n":                            "",
		"AUTO homehost -all\n":                    "",
		"AUTO -all\nARRAY /dev/md0 name=host:0\n": "",
		"DEV /dev/sda\nDEV partitions\n":          "",
	} {
		m := newMachine(t, settings{files: files{mdadmConf: config}})
		if got := causesOf(m.Inspect(t.Context(), arrayPath)); got != want {
			t.Errorf("with %q the findings are %q, want %q", config, got, want)
		}
	}
}

func TestOnlyTheApplianceArrangesItsSettings(t *testing.T) {
	for marker, isAppliance := range map[string]bool{"etc/pmsapp-appliance": true, "etc/other": false} {
		m := newMachine(t, settings{lvm: appliancesList, files: files{marker: "", mdadmConf: "AUTO -all"}})

		for _, path := range []string{volumePath, arrayPath, volumePath, arrayPath} {
			if got := m.Arrange(t.Context(), path); (got == nil) != isAppliance {
				t.Errorf("with %s, %s has the findings %v, want some only on another machine", marker, path, got)
			}
		}

		if isTagged := slices.Equal(m.changes, []string{"--addtag pmsapp vg/pool"}); isTagged != isAppliance {
			t.Errorf("with %s the changes are %q, want one tag only on the appliance", marker, m.changes)
		}
	}
}

func TestDeviceWithoutItsDisksIsNotCalledInactive(t *testing.T) {
	for name, c := range map[string]struct {
		identity blockdev.Identity
		volume   row
		want     string
	}{
		"a whole volume":   {volumeIdentity, nil, causeInactiveVolume},
		"a partial volume": {volumeIdentity, row{"lv_attr": "-wi-----p-"}, ""},
		"another volume":   {"LVM-other", nil, ""},
		"a whole array":    {arrayIdentity + ", partition 1", row{"members": "1"}, causeInactiveArray},
		"half an array":    {arrayIdentity, row{"members": "2"}, ""},
		"a disk":           {"naa.5000", nil, ""},
	} {
		m := newMachine(t, settings{volume: c.volume})
		m.deactivate("dm-0")
		m.deactivate("md0")

		if got := causesOf(m.InspectMissing(t.Context(), "/dev/vg/pool", c.identity)); got != c.want {
			t.Errorf("%s has the findings %q, want %q", name, got, c.want)
		}
	}
}

func TestVolumeIsInactiveIfItsOwnArrayIsStopped(t *testing.T) {
	id := strings.Repeat("v", 32)
	backup := `device = "/dev/md0"` + "\n" + `id = "` + id[:6] + "-" + id[6:] + `"`

	for host, want := range map[string]string{"host\n": causeArrayUnlisted + " " + causeInactiveArray, "other": ""} {
		m := newMachine(t, settings{volume: row{"members": "1"}, files: files{mdadmConf: "AUTO -all",
			"proc/sys/kernel/hostname": host, "etc/lvm/backup/vg": backup}})

		if got := causesOf(m.InspectMissing(t.Context(), "/dev/vg/x", blockdev.Identity("LVM-ggg"+id))); got != want {
			t.Errorf("on the machine %q the findings are %q, want %q", host, got, want)
		}
	}
}

func TestInactiveVolumeBelowADirectoryIsAlsoMounted(t *testing.T) {
	const want = "lvchange --activate y vg/pool && mount /srv"
	m := newMachine(t, settings{files: files{"etc/fstab": "/dev/vg/pool /srv xfs nofail 0 0\n"}})

	if got := m.InspectMissing(t.Context(), "/srv/pool", ""); len(got) != 1 || got[0].Command != want {
		t.Errorf("got the findings %v, want the command %q", got, want)
	}
}

func TestZpoolIsInactiveUntilItIsImported(t *testing.T) {
	m := newMachine(t, settings{files: files{"sys/block/sdb/dev": "8:16",
		"run/udev/data/b8:16": "E:ID_FS_TYPE=zfs_member\nE:ID_FS_LABEL=tank\n"}})

	for _, want := range []string{causeInactiveZpool, ""} {
		if got := causesOf(m.InspectMissing(t.Context(), "/dev/zvol/tank/pmsapp", "")); got != want {
			t.Errorf("got the findings %q, want %q", got, want)
		}

		m.write(files{"proc/spl/kstat/zfs/tank/state": "ONLINE"})
	}
}

func TestWhatWasMadeByHandIsFoundUntilTheBootMakesIt(t *testing.T) {
	const mounts = "1 1 0:1 / / rw - ext4 /dev/sda rw\n1 1 0:1 / /srv rw - xfs /dev/sdb rw\n" +
		"1 1 0:1 / /srv/pool rw - xfs /dev/sdb ro\n"

	for cause, c := range map[string]struct {
		path           string
		device, remedy files
	}{
		causeLoop:       {"/dev/x", files{"loop/backing_file": "/f"}, files{adminsUnit: "ExecStart=losetup -f /f"}},
		causeMapping:    {"/dev/x", files{"dm/name": "own"}, files{"etc/rc.local": "/sbin/dmsetup create own table"}},
		causeArrayBuilt: {"/dev/x", files{"md/metadata_version": "none"}, files{adminsUnit: "ExecStart=-mdadm -B"}},
		causeCrypttab: {"/dev/x", files{"dm/name": "own", "dm/uuid": "CRYPT-LUKS2-1"},
			files{crypttab: "own /d", crypttabReader: ""}},
		causeFstab: {"/srv/pool", nil, files{blockdev.Fstab: "UUID=1 /srv/ xfs nofail 0 0\n"}},
	} {
		m := newMachine(t, settings{files: files{mounttable.File: mounts,
			blockdev.Fstab: "UUID=1 /srv xfs noauto\n"}})
		m.addDevice("x", c.device)

		got := m.Inspect(t.Context(), c.path)
		if causesOf(got) != cause || len(m.Lasting(got)) > 0 {
			t.Errorf("got the findings %v, want %s, which does not last without the service", got, cause)
		}

		m.write(files{unitDir + "/pmsapp.service": ""})
		if lasting := causesOf(m.Lasting(got)); lasting != cause {
			t.Errorf("with the service the lasting findings are %q, want %q", lasting, cause)
		}

		m.write(c.remedy)
		if got := m.Inspect(t.Context(), c.path); got != nil {
			t.Errorf("with %v the findings are %v, want none", c.remedy, got)
		}
	}
}

func TestCrypttabNeedsBothItsLineAndItsReader(t *testing.T) {
	for want, present := range map[string]files{
		"systemd-cryptsetup": {crypttab: "own /d"},
		"does not open own":  {crypttab: "other /d", crypttabReader: ""},
	} {
		m := newMachine(t, settings{files: present})
		m.addDevice("x", files{"dm/name": "own", "dm/uuid": "CRYPT-LUKS2-1"})

		got := m.Inspect(t.Context(), "/dev/x")
		if causesOf(got) != causeCrypttab || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("with %v the findings are %v, want one that says %q", present, got, want)
		}
	}
}
