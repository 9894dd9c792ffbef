package csi

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/exclusive"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lunAccess says how a node reaches a LUN. The ticket is empty if the export has none (see newTicket).
type lunAccess struct {
	portal, target, serial, ticket string
	homes                          string   // the value of homesKey
	isHome                         bool     // portal is at a home address
	timers                         []string // the result of timerSettings
}

// attach logs in to a volume if this node has no session with it, and returns the path of the device. It finds the
// device by the serial number of the volume. So it is never another volume's device, whatever name or number it has.
func (n *Node) attach(ctx context.Context, l lunAccess) (device string, err error) {
	if disks, _ := n.disks(l.target); disks[l.serial] == "" || n.isStale(l.target, l.ticket) {
		l = n.viaHomeAddress(ctx, l)
		err := n.login(ctx, l)
		n.addressState.recordLogin(l.portal)
		if err != nil {
			return "", err
		}
	}
	began := time.Now()
	for { // the kernel looks for disks after the login, and udev makes the devices of multipath later
		if at := n.device(l); at != "" {
			recordStep(ctx, "waiting for the device", began)
			for _, dir := range n.sessions(l.target) {
				// The volume is usable even if this fails. The monitor tries again, and logs a failure.
				_ = n.liftTimeouts(dir)
			}
			return at, nil
		}
		if !sleep(ctx, 20*time.Millisecond) {
			return "", statusError(codes.Unavailable,
				"this node has logged in to %s, but no device with the serial number "+
					"%s has appeared", l.target, l.serial)
		}
	}
}

// isStale reports whether this node has a leftover iSCSI session with a target from an earlier export, which had
// another ticket (CHAP name). The target refuses that session's logins permanently, and the node's cached data of the
// volume may be outdated.
func (n *Node) isStale(target, ticket string) bool {
	return ticket != "" && slices.ContainsFunc(n.sessions(target), func(dir string) bool {
		shown, err := readSysfs(filepath.Join(dir, "username"))
		return err == nil && shown != ticket
	})
}

// errStale returns the error for a volume that this node still uses through the iSCSI session of an earlier export.
func errStale(target string) error {
	return statusError(codes.FailedPrecondition, "this node still uses %s from before the volume was taken from it: "+
		"delete the pods on this node that use the volume, or restart the node", target)
}

// login logs in to a target. An existing session is logged out first, because it belongs to an earlier export, or to a
// former volume with the same name.
func (n *Node) login(ctx context.Context, l lunAccess) error {
	if err := n.detach(ctx, l.target); err != nil {
		if status.Code(err) == codes.FailedPrecondition && n.isStale(l.target, l.ticket) {
			return errStale(l.target)
		}
		return err
	}
	record := []string{"--mode", "node", "--targetname", l.target, "--portal", l.portal}
	// The orchestrator decides which node uses a volume, and this one must not log in by itself when it boots.
	settings := []string{"--op", "update", "--name", "node.startup", "--value", "manual"}
	// Pods wait for a cluster that is offline, however long that takes.
	settings = append(settings, "--name", "node.session.timeo.replacement_timeout", "--value", "-1")
	// An exclusive volume has one connection, whatever iscsid.conf says.
	settings = append(settings, "--name", "node.session.nr_sessions", "--value", "1")
	settings = append(settings, l.timers...)
	if l.isHome { // reconnect at once: the address fails over before this host notices the lost connection
		settings = append(settings, "--name", "node.session.iscsi.DefaultTime2Wait", "--value", "0")
	}
	if l.ticket != "" {
		settings = append(settings, "--name", "node.session.auth.authmethod", "--value", "CHAP",
			"--name", "node.session.auth.username", "--value", l.ticket,
			"--name", "node.session.auth.password", "--value", l.ticket)
	}
	run := func(step ...string) error {
		_, err := n.system.Run(ctx, "iscsiadm", append(record, step...)...)
		return err
	}
	err := run("--op", "new")
	if err == nil {
		err = run(settings...)
	}
	if err == nil {
		// Offer both CHAP algorithms: nodes in FIPS mode have no MD5. An old open-iscsi refuses this setting, and uses
		// MD5.
		_ = run("--op", "update", "--name", "node.session.auth.chap_algs", "--value", "SHA256,MD5")
		err = run("--login")
	}
	if err != nil {
		return n.loginError(ctx, l, err)
	}
	return nil
}

// loginError returns the error for a login that has failed with err. It says what to do about the usual mistakes.
func (n *Node) loginError(ctx context.Context, l lunAccess, err error) error {
	// These exit statuses of iscsiadm say that it does not reach the portal, that it does not reach iscsid, and that
	// the target has refused the login.
	const timeOut, noDaemon, refused = 8, 20, 24
	if ctx.Err() != nil || exitCode(err) == timeOut {
		return statusError(codes.Unavailable,
			"this node could not log in at %s in time: check that no firewall is between "+
				"them, and that pmsapp node list shows a leader (%v)", l.portal, err)
	}
	if exitCode(err) == noDaemon {
		return statusError(codes.Unavailable,
			"iscsid does not run on this node: start it there, as with systemctl enable "+
				"--now iscsid (%v)", err)
	}
	if now, e := initiatorOf(n.system); e == nil && now != "" && now != n.id.Initiator {
		return statusError(codes.Unavailable,
			"this node has the iSCSI name %s now, and Kubernetes still knows it by the "+
				"name %s: delete the driver's pod on this node, so that a new one reports the name (%v)", now,
			n.id.Initiator, err)
	}
	if exitCode(err) == refused {
		return statusError(codes.Unavailable,
			"pmsApp has refused the login. If this node has a new address, the driver "+
				"lets it in after a minute or two. Otherwise pmsapp event list shows the reason (%v)", err)
	}
	return statusError(codes.Unavailable, "%v", err)
}

// detach logs out of a target. It refuses to log out while a device of the target is in use, because the file system
// would lose its dirty data.
func (n *Node) detach(ctx context.Context, target string) error {
	disks, session := n.disks(target)
	if !session {
		return nil
	}
	for _, disk := range disks {
		if err := n.releaseDisk(ctx, disk, target); err != nil {
			return err
		}
	}
	for _, step := range []string{"--logout", "--op=delete"} {
		if _, err := n.system.Run(ctx, "iscsiadm", "--mode", "node", "--targetname", target, step); err != nil {
			return fmt.Errorf("logging out: %w", err)
		}
	}
	return nil
}

// releaseDisk prepares a disk of an iSCSI target for the logout. It returns an error if the disk is still in use, and
// otherwise removes the multipath device above the disk, if there is one.
func (n *Node) releaseDisk(ctx context.Context, disk, target string) error {
	at := n.pathOf(disk)
	f, err := exclusive.Open(at, os.O_RDONLY)
	if errors.Is(err, exclusive.ErrHeld) {
		return statusError(codes.FailedPrecondition, "%s is still in use on this node: it is %s", at, target)
	}
	if err == nil {
		f.Close()
	}
	if above := n.multipathOf(disk); above != "" { // it would outlive its disk, and block programs' I/O
		_, err := n.system.Run(ctx, "multipath", "-f", above)
		return err
	}
	return nil
}

// device returns the path of a volume's device, or "" if this node has none.
func (n *Node) device(l lunAccess) string {
	disks, _ := n.disks(l.target)
	disk, known := disks[l.serial]
	if !known {
		return ""
	}
	at := n.pathOf(disk)
	if _, err := os.Stat(at); err != nil { // udev has not made it yet
		return ""
	}
	return at
}

// pathOf returns the path of the device by which a disk can be used, such as /dev/sdb. If multipathd has claimed the
// disk, as it does with every disk on some hosts, the result is the multipath device above it. The disk itself cannot
// be mounted then.
func (n *Node) pathOf(disk string) string {
	if above := n.multipathOf(disk); above != "" {
		return n.system.Path("/dev/mapper/" + above)
	}
	return n.system.Path("/dev/" + disk)
}

// multipathOf returns the name of the multipath device above a disk, or "" if there is none.
func (n *Node) multipathOf(disk string) string {
	above, _ := filepath.Glob(n.system.Path("/sys/block/" + disk + "/holders/dm-*/dm")) // the pattern is correct
	for _, dir := range above {
		id, err := os.ReadFile(filepath.Join(dir, "uuid"))
		if err != nil || !strings.HasPrefix(string(id), "mpath-") { // a device of LVM, or it has gone just now
			continue
		}
		if name, err := os.ReadFile(filepath.Join(dir, "name")); err == nil {
			return strings.TrimSpace(string(name))
		}
	}
	return ""
}

// disks returns the names of a target's disks, such as sdb, by their serial numbers. The result `session` tells whether
// this node is logged in to the target.
func (n *Node) disks(target string) (bySerial map[string]string, session bool) {
	bySerial = map[string]string{}
	for _, s := range n.sessions(target) {
		session = true
		for _, b := range disksOf(s) {
			page, err := os.ReadFile(filepath.Join(b, "device/vpd_pg80"))
			if err == nil && len(page) > 4 { // a header of 4 bytes
				bySerial[strings.Trim(string(page[4:]), " \x00")] = filepath.Base(b)
			}
		}
	}
	return bySerial, session
}

// disksOf returns the sysfs directories of the disks of an iSCSI session.
func disksOf(session string) []string {
	all, _ := filepath.Glob(filepath.Join(session, "device/target*/*/block/*")) // the pattern is correct
	return all
}

// allSessions returns the sysfs directories of this node's iSCSI sessions.
func (n *Node) allSessions() []string {
	all, _ := filepath.Glob(n.system.Path("/sys/class/iscsi_session/session*")) // the pattern is correct
	return all
}

// sessions returns the sysfs directories of the iSCSI sessions with one target.
func (n *Node) sessions(target string) []string {
	return slices.DeleteFunc(n.allSessions(), func(dir string) bool {
		name, err := readSysfs(filepath.Join(dir, "targetname"))
		return err != nil || name != target // the session may have ended just now
	})
}
