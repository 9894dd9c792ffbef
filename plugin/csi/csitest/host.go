// Package csitest has a simulated Linux host for tests of the CSI driver's node service. Its files are in a directory,
// and its commands change only these files. The test supplies the function that performs an iSCSI login (Host.Login),
// and that function may use a real target.
package csitest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// Disk is the LUN that the simulated host sees after a login to an iSCSI target.
type Disk interface {
	Serial() string
	Size() (int64, error) // in bytes
	Close()               // ends the session
}

// Host is a simulated host. It knows the commands that the node service runs, and refuses others.
type Host struct {
	Root      string // the directory with its files
	Login     func(portal, target, user, password string) (Disk, error)
	Multipath bool // multipathd takes every disk

	mu       sync.Mutex // guards the fields below
	sessions map[string]*session
	records  map[string]map[string]string // the settings of iscsiadm for each target
	mounts   []mountEntry
	ran      []string
	made     int // the number of logins so far
}

type session struct {
	Disk
	dir, device string
	above       string // the name of the multipath device that has taken the disk; empty: none has
}

type mountEntry struct{ root, path, kind, source string }

// exitStatus is the exit status of a command that has failed.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// ExitCode returns the exit status.
func (s exitStatus) ExitCode() int { return int(s) }

// Path returns the real path, below h.Root, of a file of the simulated host.
func (h *Host) Path(file string) string { return filepath.Join(h.Root, file) }

// Start makes the directories that every host has.
func (h *Host) Start() error {
	h.sessions, h.records = map[string]*session{}, map[string]map[string]string{}
	return errors.Join(os.MkdirAll(h.Path("/dev"), 0o755), os.MkdirAll(h.Path("/proc/self"), 0o755), h.writeMountinfo())
}

// TakeCommands returns the commands that were run since the last call.
func (h *Host) TakeCommands() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := h.ran
	h.ran = nil
	return all
}

// Leftovers returns what is still mounted, and to which targets the host is logged in.
func (h *Host) Leftovers() (all []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.mounts {
		all = append(all, m.path)
	}
	for target := range h.sessions {
		all = append(all, target)
	}
	return all
}

// Run simulates a Linux command, and records its name. An unknown command fails with the exit status 127.
func (h *Host) Run(_ context.Context, name string, args ...string) (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if strings.HasPrefix(name, "mkfs.") && strings.EqualFold(args[0], "-n") { // a dry run
		return "", nil
	}
	h.ran = append(h.ran, name)
	last := args[len(args)-1]
	switch name {
	case "iscsiadm":
		return "", h.iscsiadm(args)
	case "mount":
		return "", h.mount(args)
	case "umount":
		return "", h.umount(last)
	case "blkid":
		return blkid(last)
	case "mkfs.ext4":
		return "", put(last, ext4At, ext4)
	case "mkfs.xfs":
		return "", put(last, 0, xfs)
	case "multipath", "multipathd":
		return "", h.multipath(name, last)
	case "e2fsck", "resize2fs", "xfs_growfs":
		return "", nil
	}
	return "", exitStatus(127)
}

// iscsiadm simulates the iscsiadm commands that the driver runs.
func (h *Host) iscsiadm(args []string) error {
	value := func(flag string) string {
		if i := slices.Index(args, flag); i >= 0 && i+1 < len(args) {
			return args[i+1]
		}
		return ""
	}
	target := value("--targetname")
	s := h.sessions[target]
	switch {
	case value("--op") == "new":
		h.records[target] = map[string]string{}
	case value("--op") == "update":
		for i, a := range args {
			if a == "--name" {
				h.records[target][args[i+1]] = args[i+3]
			}
		}
	case slices.Contains(args, "--login"):
		if s != nil {
			return exitStatus(15) // there is a session
		}
		return h.login(value("--portal"), target)
	case s == nil && (slices.Contains(args, "--logout") || slices.Contains(args, "--rescan")):
		return exitStatus(21) // there is no session
	case slices.Contains(args, "--logout"):
		if s.above != "" {
			return errors.New("what is above the disk would keep programs waiting")
		}
		s.Close()
		delete(h.sessions, target)
		return errors.Join(os.RemoveAll(s.dir), os.Remove(s.device))
	case slices.Contains(args, "--rescan"):
		return s.resize()
	}
	return nil // it changes only its own records
}

// login logs in through h.Login, and creates the sysfs files and the device that the kernel would create.
func (h *Host) login(portal, target string) error {
	var user, password string
	if r := h.records[target]; r["node.session.auth.authmethod"] == "CHAP" {
		user, password = r["node.session.auth.username"], r["node.session.auth.password"]
	}
	disk, err := h.Login(portal, target, user, password)
	if err != nil {
		return err
	}
	h.made++
	name := fmt.Sprintf("sd%c%c", 'a'+h.made/26%26, 'a'+h.made%26)
	s := &session{Disk: disk, dir: h.Path(fmt.Sprintf("/sys/class/iscsi_session/session%d", h.made)),
		device: h.Path("/dev/" + name)}
	block := filepath.Join(s.dir, "device/target1:0:0/1:0:0:1/block", name, "device")
	h.sessions[target] = s
	if h.Multipath {
		s.above = fmt.Sprintf("mpath%d", h.made)
		if err := h.addMultipath(name, s.above); err != nil {
			return err
		}
	}
	if err := h.describe(s, name, portal, h.records[target]); err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(block, 0o755), os.WriteFile(filepath.Join(s.dir, "targetname"),
		[]byte(target+"\n"), 0o600), os.WriteFile(filepath.Join(s.dir, "username"), []byte(user+"\n"), 0o600),
		os.WriteFile(filepath.Join(block, "vpd_pg80"), []byte("\x00\x80\x00\x20"+disk.Serial()), 0o600), s.resize())
}

// describe writes the simulated sysfs files that contain the portal and the timeouts of a session and its disk.
func (h *Host) describe(s *session, disk, portal string, record map[string]string) error {
	recovery := "120"
	switch {
	case h.Multipath: // multipathd overrides the record
		recovery = "5"
	case record["node.session.timeo.replacement_timeout"] == "-1":
		recovery = "off"
	}
	address, port, err := net.SplitHostPort(portal)
	connection := s.dir + "/device/connection1:0/iscsi_connection/connection1:0"
	for file, value := range map[string]string{s.dir + "/recovery_tmo": recovery,
		h.Path("/sys/block/" + disk + "/device/timeout"): "30",
		connection + "/persistent_address":               address, connection + "/persistent_port": port} {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(value+"\n"), 0o600))
	}
	return err
}

// addMultipath puts a multipath device above a disk.
func (h *Host) addMultipath(disk, above string) error {
	dm := h.Path("/sys/block/" + disk + "/holders/dm-0/dm")
	return errors.Join(os.MkdirAll(dm, 0o755), os.MkdirAll(h.Path("/dev/mapper"), 0o755),
		os.WriteFile(filepath.Join(dm, "uuid"), []byte("mpath-3600\n"), 0o600),
		os.WriteFile(filepath.Join(dm, "name"), []byte(above+"\n"), 0o600),
		os.Symlink("../"+disk, h.Path("/dev/mapper/"+above)))
}

// multipath simulates the two commands of multipath-tools that the driver runs: multipath removes a multipath device,
// and multipathd resizes it. The parameter `above` is the name of that device.
func (h *Host) multipath(command, above string) error {
	for _, s := range h.sessions {
		if s.above != above {
			continue
		}
		if command == "multipathd" {
			return nil
		}
		s.above = ""
		return errors.Join(os.Remove(h.Path("/dev/mapper/"+above)),
			os.RemoveAll(h.Path("/sys/block/"+filepath.Base(s.device))))
	}
	return exitStatus(1)
}

// resize gives the device the size that the disk has now.
func (s *session) resize() error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(s.device, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Truncate(size)
}

// mount simulates the mount command by adding an entry to the mount table. The last two arguments are what to mount and
// the mount point.
func (h *Host) mount(args []string) error {
	m := mountEntry{root: "/", source: args[len(args)-2], path: resolved(args[len(args)-1])}
	options := ""
	for i, a := range args[:len(args)-2] {
		switch a {
		case "--types":
			m.kind = args[i+1]
		case "--options":
			options = args[i+1]
		}
	}
	if _, err := os.Stat(m.path); err != nil {
		return exitStatus(32)
	}
	if strings.HasPrefix(options, "bind") {
		i := slices.IndexFunc(h.mounts, func(o mountEntry) bool { return o.path == resolved(m.source) })
		if i >= 0 {
			m.kind, m.source = h.mounts[i].kind, h.mounts[i].source
		} else {
			m.root, m.kind, m.source = "/"+filepath.Base(m.source), "devtmpfs", "udev"
		}
	}
	h.mounts = append(h.mounts, m)
	return h.writeMountinfo()
}

// resolved returns a path as the kernel lists it, without symbolic links.
func resolved(path string) string {
	if to, err := filepath.EvalSymlinks(path); err == nil {
		return to
	}
	return path
}

func (h *Host) umount(path string) error {
	for i, m := range slices.Backward(h.mounts) {
		if m.path == resolved(path) {
			h.mounts = slices.Delete(h.mounts, i, i+1)
			return h.writeMountinfo()
		}
	}
	return exitStatus(32)
}

// writeMountinfo writes /proc/self/mountinfo.
func (h *Host) writeMountinfo() error {
	var text strings.Builder
	for i, m := range h.mounts {
		fmt.Fprintf(&text, "%d 1 0:%d %s %s rw,relatime shared:1 - %s %s rw\n", i+30, i+30, m.root,
			strings.ReplaceAll(m.path, " ", `\040`), m.kind, m.source)
	}
	return os.WriteFile(h.Path(mounttable.File), []byte(text.String()), 0o600)
}

// These are the signatures of the simulated file systems. That of ext4 is at the offset ext4At, and that of xfs at
// offset 0.
const (
	ext4   = "a simulated ext4"
	ext4At = 1024
	xfs    = "XFSB, simulated"
)

// blkid simulates the blkid command: it detects the signatures of the simulated file systems on a device.
func blkid(device string) (string, error) {
	f, err := os.Open(device)
	if err != nil {
		return "", exitStatus(2)
	}
	defer f.Close()
	b := make([]byte, ext4At+len(ext4))
	if _, err := f.ReadAt(b, 0); err != nil {
		return "", exitStatus(2) // like the real blkid
	}
	switch {
	case strings.HasPrefix(string(b), xfs):
		return "TYPE=xfs\n", nil
	case string(b[ext4At:]) == ext4:
		return "TYPE=ext4\n", nil
	}
	return "", exitStatus(2)
}

// put writes a text to a device.
func put(device string, at int64, text string) error {
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt([]byte(text), at)
	return err
}
