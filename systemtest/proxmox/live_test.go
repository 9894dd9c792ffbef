package proxmox

import (
	"bufio"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

const overlay = ".writes.qcow2"

// startsLive starts guests from their backups, and interrupts their merges. Each write that a guest has seen
// acknowledged must be on the restored disk.
func startsLive(s site) {
	pause := func(is bool) { s.must(s.c.Client().SetThrottle(s.t.Context(), api.SetThrottle{Paused: &is})) }
	pause(true)
	g := s.fromBackup(100)
	s.refusesChanges(g.disk)
	s.must(nil, s.c.Kill(0))
	s.must(nil, s.c.Start(0))
	g.writes()
	pause(false)
	// Each merge comes one step further, and the guest outlives them all.
	steps := []string{"drive-mirror", "stop", "set_merged", "block-job-complete", "cont", "discard", "replace"}
	for _, step := range steps {
		if s.killed("finish", step); step == "block-job-complete" {
			s.losesMirror(g)
		}
	}
	s.guests(0, "finish", "uses the restored disk")
	g.writes()
	s.isWhole(100, g)

	// The host dies. Before the commit only the overlay may be used, and after it only the disk.
	for i, step := range steps {
		g := s.fromBackup(101 + i)
		if s.killed("finish", step); step == "stop" || step == "discard" {
			g.writes()
		}
		g.off()
		if step == "stop" { // The last write has reached only the disk. The next start must see it.
			s.must(nil, s.qemu(g.disk, "write -P 9 200M 4k"))
			s.inOverlay(g.disk, "read -P 9 200M 4k")
		}
		current, stale := g.disk+overlay, g.disk
		if i > slices.Index(steps, "set_merged") {
			current, stale = stale, current
		}
		s.do("activate_volume", pms, s.storage, current)
		s.refused(stale, "activate_volume", pms, s.storage, stale)
		s.guests(0, "finish")
		s.isWhole(101+i, g)
	}

	pause(true)
	s.guests(0, "restore 100 --as 120 --live --no-wait")
	s.send(map[string]any{"method": "status", "args": []any{pms, s.storage}, "list": true})
	s.fileHas("calls", "systemctl start --no-block pmsapp-proxmox-finish.service")
	s.do("free_image", pms, s.storage, "vm-120-disk-0"+overlay)
	s.contains("the volumes", fmt.Sprint(s.volumes()), "!vm-120", "!"+overlay)
}

// fromBackup starts guest 100 from its backup under a number. Odd numbers get their disk as machines before version 10
// do in Proxmox.
func (s site) fromBackup(id int) *guest {
	s.t.Helper()
	s.guests(0, fmt.Sprint("restore 100 --live --no-wait --as ", id), "runs from its backup")
	disk := fmt.Sprintf("vm-%d-disk-0", id)
	s.fileHas("started", disk+overlay+",format=qcow2")
	s.do("activate_volume", pms, s.storage, disk+overlay)
	// Zeros have no data in an overlay, and must replace those of the backup all the same.
	s.inOverlay(disk, "write -z 254M 1M")
	args := []string{"-object", "throttle-group,id=limits", "-blockdev", `{"driver":"throttle",
		"node-name":"drive-scsi0","throttle-group":"limits",
		"file":{"driver":"qcow2","file":` + s.options(disk+overlay) + `}}`}
	if id%2 == 1 {
		args = []string{"-drive", "if=none,id=drive-scsi0,format=qcow2,cache=none,discard=on,detect-zeroes=unmap," +
			"file=" + s.do("path", s.storage, disk+overlay, pms)}
	}
	monitor := filepath.Join(s.root, fmt.Sprintf("var/run/qemu-server/%d.qmp", id))
	g := s.bootWith(disk, append(args, "-qmp", "unix:"+monitor+",server=on,wait=off")...)
	g.writes()
	return g
}

// inOverlay runs a command of qemu-io on the overlay of a disk.
func (s site) inOverlay(disk, command string) {
	s.t.Helper()
	path := s.do("path", s.storage, disk+overlay, pms)
	if out, err := s.tool("qemu-io", "-f", "qcow2", "-c", command, path); err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// losesMirror ends the mirror of guest 100 after the commit. The next merge must take the commit back, and let the
// guest go on with its overlay.
func (s site) losesMirror(g *guest) {
	conn, err := net.Dial("unix", filepath.Join(s.root, "var/run/qemu-server/100.qmp"))
	s.must(nil, err)
	s.must(fmt.Fprintln(conn, `{"execute":"qmp_capabilities"}
		{"execute":"job-cancel","arguments":{"id":"pmsapp-drive-scsi0"}}`))
	for lines := bufio.NewScanner(conn); !strings.Contains(lines.Text(), `"null"`); { // the last state of a job
		if !lines.Scan() || strings.HasPrefix(lines.Text(), `{"error"`) {
			s.t.Fatalf("the mirror does not end: %s %v", lines.Text(), lines.Err())
		}
	}
	s.must(nil, conn.Close())
	s.killed("finish", "drive-mirror")
	s.do("activate_volume", pms, s.storage, g.disk+overlay)
	g.writes()
}

// refusesChanges tries what would part a disk from its overlay, or make an overlay of another disk.
func (s site) refusesChanges(disk string) {
	const later = "pmsapp-guests finish"
	s.refused(later, "activate_volume", pms, s.storage, disk)
	s.refused(later, "rename_volume", s.storage, pms, disk, "130")
	s.refused(later, "free_image", pms, s.storage, disk)
	s.refused(later, "rename_volume", s.storage, pms, disk+overlay, "130")
	s.refused(later, "create_base", pms, s.storage, disk+overlay)
	s.refused(later, "volume_snapshot", s.storage, pms, disk+overlay, "now")
	s.refused(later, "volume_resize", s.storage, pms, disk+overlay, 1<<30)
	s.refused(later, "alloc_image", pms, s.storage, "130", "raw", strings.Replace(disk, "100", "130", 1)+overlay, 1024)
}

// isWhole checks that a guest has an ordinary disk, with its writes and with the data of the backup.
func (s site) isWhole(id int, g *guest) {
	s.t.Helper()
	s.fileHas(configOf(fmt.Sprint(id)), "scsi0: pmsapp-test:"+g.disk+",size=256M\n")
	g.check()
	s.must(nil, s.qemu(g.disk, "read -P 0 254M 1M", "read -P 7 255M 1M"))
	if v, err := s.c.Client().Volume(s.t.Context(), "pms-"+g.disk); err != nil || v.Scratch {
		s.t.Errorf("%s is still a scratch volume: %v", g.disk, err)
	}
}
