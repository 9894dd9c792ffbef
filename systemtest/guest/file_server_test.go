package guest

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestGuestServesAnOfficeBySMB follows docs/OFFICE.md with Debian's Samba. A boot is slow, so one server lives through
// all steps. Those that run in the guest are in file_server_checks.sh and file_server_office.sh.
func TestGuestServesAnOfficeBySMB(t *testing.T) {
	t.Parallel()

	img, isOutside := apart(t, fileServerImage)
	if isOutside {
		return
	}

	newBridge(t)
	sh(t, "for pool in /run/a /run/b; do mkdir $pool; mount -t tmpfs -o size=4G none $pool; done")
	c := newClusterWithPools(t, true, "/run/a", "/run/b")
	s := newFileServer(c, img, 1)

	c.Insist("volume create files --size 512M" + s.admission())
	t.Log(s.setUp("files", "samba"))
	s.check("first_people", "bad_input", "only_people_get_in", "common_folder_has_acls",
		"bin_opens_no_restricted_folder", "bin_keeps_deleted_files", "quota_stops_only_its_person",
		"time_machine_has_a_limit", "removal_ends_access_and_keeps_files", "is_announced", "second_run_changes_nothing")
	s.expectInExplorer("GUEST1")
	s.check("saves_take_the_quota_of_one_copy 500", "files_follow_their_folder", "archive_of_a_mac_is_taken",
		"restricted_files_stay_so_through_the_bin", "owner_reaches_what_others_delete", "bin_has_a_size",
		"bin_takes_a_name_like_its_own", "office_moves_in", "files_of_a_leaver_are_handed_over")

	isSameServer := "is_same_server " + regexp.MustCompile(`S-1-5-21[-0-9]+`).FindString(s.do("net getlocalsid"))
	c.Insist("snapshot create files --name monday")
	c.Insist("repository add usb --node node1", t.TempDir())
	c.Insist("backup create files")

	s.getFileBack()
	s.copyThroughFailover()
	s.surviveFullPoolAndCrash()
	s.check(isSameServer)
	s.rollBack()
	s.check(isSameServer)

	next := s.moveToBackup()
	next.check(isSameServer, "is_announced", "ids_are_new gina")
	next.expectInExplorer("GUEST1")
	next.grow("restored")
	next.check("bin_expires")
}

func (s fileServer) getFileBack() {
	s.do("rm /srv/files/homes/anna/letter")
	s.c.Insist("clone create files monday old --export")

	disk := regexp.MustCompile(`/dev/disk/by-id/scsi-\w+`).FindString(s.setUp("old", "linux"))
	s.check("file_comes_back_from_clone " + disk)
	s.do("iscsiadm -m node -T %s --logout; iscsiadm -m node -T %[1]s -o delete", "iqn.2026-11.app.pmsapp:old")
}

// copyThroughFailover also compares the pause of Linux' SMB client with that of a program that writes to the LUN.
func (s fileServer) copyThroughFailover() {
	s.do("mount -t cifs -o 'ip=127.0.0.1,username=anna,password=secret of anna' //127.0.0.1/anna /mnt")
	s.do("mkdir /srv/files/load")
	bySMB := s.start("smb", "records -dir /mnt -told /run/smb"+paced)
	local := s.start("lun", "records -dir /srv/files/load -told /run/lun"+paced)

	copied := make(chan struct{})
	go func() {
		defer close(copied)
		s.check("copy")
	}()

	s.until("test -s /srv/files/homes/anna/film")
	began, back := s.c.kill(cut)
	s.notify("died")
	waitForProgress(s.t, []*load{bySMB, local}, began)
	<-copied

	bySMB.stop()
	local.stop()
	s.t.Logf("the pause was %v by SMB, and %v on the LUN", bySMB.longest(began).Round(time.Millisecond),
		local.longest(began).Round(time.Millisecond))
	s.do("/host/inside recorded -dir /mnt -least $(od -An -tu8 /run/smb); umount /mnt")

	s.check("office_works_on")

	back()
	s.c.AwaitHealthy()
}

// surviveFullPoolAndCrash cuts the guest's power just after a copy, and lets it boot before its storage answers.
func (s fileServer) surviveFullPoolAndCrash() {
	sh(s.t, `for pool in /run/a /run/b; do
	mount -o remount,size=$(($(df -m --output=used $pool | tail -n 1) + 8))M $pool
done`)
	s.check("full_pool_refuses_a_copy")
	sh(s.t, "for pool in /run/a /run/b; do mount -o remount,size=4G $pool; done")

	s.shutDown()
	switchOn(s.nodeMachine)
	s.awaitSamba()
	s.smb("put large last")

	switchOff(s.nodeMachine)
	sh(s.t, "for n in 1 2; do ip -n node$n route add blackhole %s; done", s.address)
	switchOn(s.nodeMachine)
	s.check("waits_without_the_volume")

	sh(s.t, "for n in 1 2; do ip -n node$n route del blackhole %s; done", s.address)
	s.awaitSamba()
	s.check("has anna anna last /host/large", "has anna anna film film")
}

// rollBack shows that the files go back, and the accounts do not.
func (s fileServer) rollBack() {
	s.check("lock_attacker_out")
	s.shutDown()
	s.c.Insist("snapshot rollback files monday --yes")

	switchOn(s.nodeMachine)
	s.awaitSamba()
	s.check("ended_access_stays_ended", "refused NOT_FOUND smb anna anna 'get last got'", "office_works_on")
}

// moveToBackup returns a new guest, which serves the restored volume with multipath.
func (s fileServer) moveToBackup() fileServer {
	s.saveScript("files", "samba")
	switchOff(s.nodeMachine)

	next := newFileServer(s.c, s.img, 2)
	sh(s.t, "cp %[1]s/setup.sh %[1]s/large %[1]s/letter %[1]s/ids-of-erik %s", s.shared, next.shared)
	next.check("refused 'files admits iqn.2026-11.example:guest1' sh /host/setup.sh")

	s.c.Insist("backup restore files latest --as restored")
	s.c.Insist("lun export restored --paths nodes" + s.admission() + next.admission())
	s.c.Refuses("exactly one initiator", "host script restored --for samba")
	s.c.Insist("lun export restored --change --yes" + next.admission())

	next.do("modprobe dm-multipath; systemctl start multipathd")
	next.saveScript("restored", "samba")
	next.check("copy_serves_nobody")

	output := next.setUp("restored", "samba", "--name", "trial")
	if !strings.Contains(output, "accounts on the volume were last changed on") {
		s.t.Errorf("expected the script to say how old the accounts are, got: %s", output)
	}

	next.expectInExplorer("TRIAL")
	next.check("has anna common plans/private /host/letter")
	next.setUp("restored", "samba", "--name", "guest1")

	return next
}

func (s fileServer) grow(volume string) {
	s.c.Insist("volume resize " + volume + " +256M")
	s.setUp(volume, "samba")
	s.check("prints 'blocks=196608,' xfs_info /srv/files")
}
