// Package hosttimers has the values that the hosts' own timers should have, so that hosts wait for their storage, and
// translates tuned timeouts into them (initiators.go). The hosts' set-up scripts set them, and `pmsapp tune forecast`
// calculates with them. They are apart from package timeouts, because package tune needs them, too.
package hosttimers

import (
	"cmp"
	"time"
)

// These are the defaults of ESXi's software initiator. The scripts set them for our targets with one portal, because
// the adapter may have been tuned for another array.
const (
	ESXiNoopInterval = 15 * time.Second
	ESXiNoopTimeout  = 10 * time.Second
	ESXiRecovery     = 10 * time.Second
)

// VMFSHeartbeat is how long a host may leave its heartbeat unwritten, before other hosts may break its locks.
const VMFSHeartbeat = 16 * time.Second

// With these values and ESXiNoopTimeout, which is the least that ESXi takes, a host with several paths gives a silent
// one up and goes on within VMFSHeartbeat.
const (
	esxiMultipathInterval = time.Second
	esxiMultipathRecovery = 2 * time.Second
)

// These values are for Linux' initiator and dm-multipath.
const (
	LinuxReplacement = -1               // replacement_timeout: I/O waits for a lost session without a limit
	LinuxCommand     = 24 * time.Hour   // the timeout of a SCSI command
	LinuxLogin       = 15 * time.Second // the default of login_timeout
	LinuxNoop        = 5 * time.Second  // the default of noop_out_interval and noop_out_timeout
	// LinuxBootWait is how long a boot waits for logins at most. They go on in the background, without a limit.
	LinuxBootWait = 15 * time.Minute
	// multipathNoop is the interval and the timeout of NOP-Out pings, which find a silent path.
	multipathNoop = 2 * time.Second
	// multipathFastFail is how long I/O waits for a dead path before it takes another one.
	multipathFastFail = 2 * time.Second
)

// LinuxLoginRetries returns how many logins a host has to try, so that it uses all of LinuxBootWait.
// login is the tuned timeout of one, or zero.
func LinuxLoginRetries(login time.Duration) int {
	login = cmp.Or(login, LinuxLogin)

	return int((LinuxBootWait + login - 1) / login)
}

// With these values the soft NFS mounts of XCP-ng wait for ten minutes.
const (
	XCPngNFSTimeout = 200 // in tenths of a second
	XCPngNFSRetrans = 30
)

// WindowsLinkDown is the default of LinkDownTime, after which MPIO gives a path up.
const WindowsLinkDown = 15 * time.Second

// WindowsOutage is how long Windows keeps a disk without any connection: MaxRequestHoldTime, and with MPIO
// PDORemovePeriod.
const WindowsOutage = 10 * time.Minute

// WindowsPathRecovery is how often MPIO looks for lost paths. By default it waits for twice PDORemovePeriod, and so
// removes a disk before it looks.
const WindowsPathRecovery = 30 * time.Second

// WindowsRequest returns the TimeOutValue of Windows' disks. It is Windows' default, unless the cluster's hold_timeout
// needs more: the target has to end the session before Windows gives a request up.
func WindowsRequest(hold time.Duration) time.Duration { return max(time.Minute, hold+15*time.Second) }
