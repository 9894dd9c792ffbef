package guest

import "testing"

// TestGuestUpgradesAFileServer begins with the script of release 0.8.0, which testdata has without its variables.
func TestGuestUpgradesAFileServer(t *testing.T) {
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
	s.saveScript("files", "samba")
	sh(t, "sed '/^$/q' %[1]s/setup.sh | cat - testdata/file_server_0.8.0.txt >%[1]s/former.sh", s.shared)
	s.do("sh /host/former.sh")
	s.check("use_former_release")
	c.Insist("snapshot create files --name before-upgrade")

	// This record stands for the portal of a site that is lost. No machine on the bridge has its address.
	const lostPortal = "iscsiadm -m node -T iqn.2026-11.app.pmsapp:files -p 10.77.0.250:3260"
	s.do("%s -o new; %[1]s -o update -n node.startup -v automatic", lostPortal)

	s.setUp("files", "samba")
	s.check("upgrade_keeps_settings_files_and_acls", "refused 'No records' "+lostPortal, "first_people",
		"files_follow_their_folder", "archive_of_a_mac_is_taken", "saves_take_the_quota_of_one_copy 12",
		"bin_takes_a_name_like_its_own", "second_run_changes_nothing")

	// The rollback must not undo a new name either, or a copy would take that of the real server.
	s.setUp("files", "samba", "--name", "archive")
	s.check("works people remove paul")

	s.shutDown()
	c.Insist("snapshot rollback files before-upgrade --yes")
	switchOn(s.nodeMachine)
	s.awaitSamba()
	s.check("rollback_keeps_upgrade_and_accounts")
	s.expectInExplorer("ARCHIVE")
}
