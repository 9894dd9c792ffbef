package hostscript

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
)

// variable is a line of a script's header.
type variable struct{ name, value string }

// variables returns all that a script may need to know. The items of a list are separated by spaces, which none of
// them can contain.
func variables(s Storage, initiator hosttimers.Initiator) []variable {
	all := []variable{{"NAME", s.label()}}
	if s.Share != nil {
		at := s.Share.Server
		return append(all, variable{"SERVER", at.Host}, variable{"SHARE", s.Share.Path},
			variable{"SOURCE", at.MountSource(s.Share.Path)}, variable{"OPTIONS", at.MountOptions()},
			variable{"NFS_TIMEOUT", fmt.Sprint(hosttimers.XCPngNFSTimeout)},
			variable{"NFS_RETRANS", fmt.Sprint(hosttimers.XCPngNFSRetrans)})
	}
	l := s.LUN
	timers, _ := initiator.Timers(s.Tuned, l.needsMultipath())
	var portals, addresses []string
	for _, p := range l.usedPortals() {
		portals, addresses = append(portals, p.String()), append(addresses, p.Addr().String())
	}

	var replaced []string
	for _, naa := range l.Replaced {
		replaced = append(replaced, udevID(naa))
	}

	return append(all, []variable{
		{"TARGET", l.Target},
		{"LUN", fmt.Sprint(l.Number)},
		{"PORTALS", strings.Join(portals, " ")},
		{"ADDRESSES", strings.Join(addresses, ",")},
		{"PORT", fmt.Sprint(l.Portals[0].Port())},
		{"MULTIPATH", yesNo(l.needsMultipath())},
		{"SERIAL", l.Serial},
		{"SCSI_ID", udevID(l.NAA)},
		{"IS_COPY", yesNo(l.IsCopy)},
		{"REPLACED_IDS", strings.Join(replaced, " ")},
		{"CHAP_USER", l.CHAPUser},
		{"MUTUAL_USER", l.MutualUser},
		{"INITIATORS", strings.Join(l.Initiators, " ")},
		{"SOLE_INITIATOR", l.SoleInitiator},
		{"SEVERAL_WRITERS", yesNo(l.SeveralWriters)},
		{"AT_BOOT", yesNo(!l.Snapshot)},
		{"LOGIN_TIMEOUT", seconds(timers.Login)},
		{"NOOP_INTERVAL", seconds(timers.NoopInterval)},
		{"NOOP_TIMEOUT", seconds(timers.NoopTimeout)},
		{"RECOVERY_TIMEOUT", seconds(timers.Recovery)},
		{"REPLACEMENT_TIMEOUT", fmt.Sprint(hosttimers.LinuxReplacement)},
		{"COMMAND_TIMEOUT", seconds(hosttimers.LinuxCommand)},
		{"LOGIN_RETRIES", fmt.Sprint(hosttimers.LinuxLoginRetries(timers.Login))},
		{"BOOT_WAIT", seconds(hosttimers.LinuxBootWait)},
		{"OUTAGE_TIMEOUT", seconds(hosttimers.WindowsOutage)},
		{"PATH_RECOVERY", seconds(hosttimers.WindowsPathRecovery)},
		{"REQUEST_TIMEOUT", seconds(hosttimers.WindowsRequest(s.Hold))},
	}...)
}

// udevID returns a designator of type 3, NAA, as udev's scsi_id writes it.
func udevID(naa []byte) string { return "3" + hex.EncodeToString(naa) }

// seconds returns "" for zero, which makes a script leave the timer alone.
func seconds(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return fmt.Sprint(int64(d / time.Second))
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
