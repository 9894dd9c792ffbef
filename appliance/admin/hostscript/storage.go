package hostscript

import (
	"net/netip"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
)

// Storage is what a host is set up for. Either LUN or Share is set.
type Storage struct {
	Name  string // the volume's name; for a snapshot, "VOLUME-SNAPSHOT"
	LUN   *LUN
	Share *Share
	Hold  time.Duration     // the cluster's hold_timeout
	Tuned hosttimers.Timers // for this host
	// OtherTimers names the hosts and initiators that may use the LUN, and have other tuned timers.
	OtherTimers []string
	// Plugin is api.Proxmox or api.Kubernetes if that system's plugin logs the host in.
	Plugin string
}

// LUN says how a host reaches a volume or a snapshot by iSCSI. It has no secrets.
type LUN struct {
	Target  string
	Number  uint16
	Portals []netip.AddrPort // those that discovery reports to the host; at least one
	// Redirect says that each portal sends the host to the serving node, so that the host must use only one of them.
	Redirect bool
	Serial   string // VPD page 80h
	NAA      []byte
	Block    int // bytes in a logical block

	CHAPUser, MutualUser string
	// LongSecret says that a CHAP secret is longer than MaxWindowsSecret.
	LongSecret bool

	Initiators []string // the names with which the host may log in; empty: any
	// SoleInitiator is the name of the only initiator that may use the volume. It is empty if there can be several.
	SoleInitiator string
	// SeveralWriters says that the host may write to the volume, and that another host may, too.
	SeveralWriters bool
	ReadOnly       bool
	Snapshot       bool // the host needs it only for a while, so nothing waits for it at boot

	// IsCopy says that the volume is a clone, or was restored beside an original that may still be in use.
	IsCopy bool
	// Replaced has the NAA designators of the deleted volumes whose place this one has taken.
	Replaced [][]byte
}

// MaxWindowsSecret is the length in bytes of the longest CHAP secret that Windows' initiator takes.
const MaxWindowsSecret = 16

// Share says how a host mounts a share.
type Share struct {
	Path   string
	Server api.ShareServer
	// RootWrites says that a rule of the share lets root write as root, which hypervisors need.
	RootWrites bool
	Warnings   []string // why any client may fail to mount the share
}

// usedPortals returns the portals at which the host logs in.
func (l *LUN) usedPortals() []netip.AddrPort {
	if l.Redirect {
		return l.Portals[:1]
	}
	return l.Portals
}

// needsMultipath reports whether the host has to choose among several paths by ALUA.
func (l *LUN) needsMultipath() bool { return len(l.usedPortals()) > 1 }

// label returns the name by which the host knows the storage: that of a file, a datastore or a task. Proxmox has the
// strictest rule for such names, and all kinds of hosts follow it.
func (s Storage) label() string {
	name := strings.Map(func(r rune) rune {
		if isLetter(r) || r >= '0' && r <= '9' || r == '_' || r == '.' {
			return r
		}
		return '-'
	}, s.Name)
	if len(name) < 2 || !isLetter(rune(name[0])) {
		name = "pms-" + name
	}
	return strings.TrimRight(name, "-_.")
}

func isLetter(r rune) bool { return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' }
