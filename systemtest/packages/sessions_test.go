package packages

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
)

// idleSessions: before its appliance stops, a Proxmox host logs out of the targets of pmsApp, but not of one whose
// device is in use, and not of other storage.
func idleSessions(t *testing.T) {
	root := t.TempDir()
	const sessions, ours = "sys/class/iscsi_session/", "iqn.2026-11.app.pmsapp:"
	for file, text := range map[string]string{
		sessions + "session1/targetname": ours + "idle\n", sessions + "session1/device/target1/1/block/sda/dev": "",
		sessions + "session2/targetname": ours + "held\n", sessions + "session2/device/target2/2/block/sdb/dev": "",
		sessions + "session3/targetname": "iqn.2004-04.com.example:nas\n",
		"dev/sda":                        "",
		"bin/iscsiadm":                   "#!/bin/sh\necho \"$*\"\n",
	} {
		file = filepath.Join(root, file)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o700))
		if err != nil {
			t.Fatal(err)
		}
	}
	disk := loop.New(t, filepath.Join(root, "dev/sdb"), filepath.Join(root, "image"), 1<<20)
	held, err := os.OpenFile(disk.Path, os.O_RDONLY|unix.O_EXCL, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	t.Setenv("PATH", root+"/bin:"+os.Getenv("PATH"))
	out := container.Run(t, "perl", "-I", top+"/plugin/proxmox/lib", "-MPmsApp::Sessions", "-e",
		"$PmsApp::Sessions::root = shift; PmsApp::Sessions::end_idle()", root)
	if strings.Count(out, "--logout") != 1 || !strings.Contains(out, "--mode session --sid 1 --logout") {
		t.Error(out)
	}
}
