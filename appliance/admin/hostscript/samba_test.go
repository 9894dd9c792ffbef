package hostscript

// This file tests the decisions of the script for Samba. Package systemtest/guest runs it with the real programs.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// becomeDebianGuest gives a host the files and the commands that the script for Samba needs.
func (h *host) becomeDebianGuest() {
	for name, text := range map[string]string{
		"etc/iscsi/initiatorname.iscsi": "## A comment\nInitiatorName=" + strings.ToUpper(initiator) + "\n",
		"etc/passwd":                    "root:x:0:0::/root:/bin/sh\nadmin:x:1000:1000::/home/admin:/bin/sh\n",
		"etc/group":                     "root:x:0:\n",
		"etc/nsswitch.conf":             "passwd: files systemd\ngroup: files # local\nhosts: files dns\n",
		"etc/samba/smb.conf":            "[global]\n",
		"etc/avahi/avahi-daemon.conf":   "[server]\n#host-name=foo\n#host-name-from-machine-id=no\n",
		"state/packages":                "open-iscsi\n",
	} {
		h.write(name, text)
	}

	standin, err := filepath.Abs("testdata/debian.sh")
	must(h.T, err)
	must(h.T, os.Rename(h.path("bin/cmp"), h.path("bin/real-cmp")))
	must(h.T, os.Remove(h.path("bin/mount")))
	must(h.T, os.Remove(h.path("bin/sync")))
	must(h.T, os.Symlink(program(h.T, "ls"), h.path("bin/ls")))

	for name := range strings.FieldsSeq("id uname dpkg-query apt-get cmp mkfs.xfs blkid mountpoint mount pdbedit " +
		"testparm xfs_io chown setfattr xfs_growfs sync umount pmsapp-people") {
		must(h.T, os.Symlink(standin, h.path("bin/"+name)))
	}
}

func TestSambaScriptLeavesAloneWhatIsNotItsOwn(t *testing.T) {
	for _, c := range []struct{ why, file, text string }{
		{"contains data", "state/content", string(make([]byte, 8<<20-1)) + "x"},
		{"and this guest is iqn.other", "etc/iscsi/initiatorname.iscsi", "InitiatorName=iqn.other\n"},
		{"has accounts", "state/samba-users", "anna:1000:\n"},
		{"has accounts", "var/lib/extrausers/passwd", "anna:x:1000:1000:::\n"},
		{"another disk is mounted", "state/mounted", ""},
		{"which the volume would hide", "srv/files/letter", ""},
		{"has /dev/sdb at", "etc/fstab", "/dev/sdb ROOT/srv/files ext4 defaults 0 0\n"},
	} {
		h := newHost(t, "samba")
		h.write(c.file, strings.ReplaceAll(c.text, "ROOT", h.root))
		h.refuses(lun(), c.why)

		if h.called("mkfs.xfs") || h.called("mount") || h.called("samba") {
			t.Errorf("%s: expected neither a format, nor a mount, nor Samba, got:\n%s", c.why, h.read("calls"))
		}
	}
}

func TestSambaScriptFormatsNoVolumeThatItCannotRead(t *testing.T) {
	h := newHost(t, "samba")
	must(t, os.Remove(h.path("state/content")))
	h.refuses(lun(), "could not be read")

	if h.called("mkfs.xfs") {
		t.Error("expected no format, got a call of mkfs.xfs")
	}
}

func TestSambaScriptInstallsWhatIsMissingAndRestartsNothingLater(t *testing.T) {
	h := newHost(t, "samba")
	h.mustSetUp(lun())

	for file, want := range map[string]string{
		"state/packages":              "open-iscsi\nxfsprogs\nattr\nsamba\nlibnss-extrausers\navahi-daemon\nwsdd2\n",
		"etc/avahi/avahi-daemon.conf": "[server]\nhost-name=files-of-the-wh\n#host-name-from-machine-id=no\n",
		"etc/nsswitch.conf": "passwd: files systemd extrausers \ngroup: files  extrausers # local\n" +
			"hosts: files dns\n",
	} {
		if got := h.read(file); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}

	h.mustSetUp(lun())

	if h.called("apt-get") || h.called("mkfs.xfs") || h.called("stop") || h.called("restart") {
		t.Errorf("expected a second run not to install, format or restart anything, got:\n%s", h.read("calls"))
	}
}

func TestSambaScriptTakesARestoredVolumeInPlaceOfOneThatIsGone(t *testing.T) {
	h := newHost(t, "samba")
	h.mustSetUp(lun())
	want := h.read("etc/fstab")

	must(t, os.Remove(h.path("state/mounted")))
	must(t, os.RemoveAll(h.path("srv/files")))
	h.write("etc/fstab", strings.ReplaceAll(want, scsiID, "3999"))
	h.mustSetUp(lun())

	if got := h.read("etc/fstab"); got != want || h.called("mkfs.xfs") {
		t.Errorf("expected no format and the table %q, got %q after:\n%s", want, got, h.read("calls"))
	}
}

func TestSambaScriptRefusesAGuestThatHasAPersonsNameOrID(t *testing.T) {
	for _, person := range []string{"admin:*:70001:70000:::\n", "anna:*:1000:70000:::\n"} {
		h := newHost(t, "samba")
		h.mustSetUp(lun())
		h.write("srv/files/server/passwd", person)
		h.refuses(lun(), "the name or the id of admin")
	}
}
