package targets

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/origin"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// These are the reasons for which sessions of hosts are dropped.
var (
	// ErrNotServed is the reason if this node has stopped serving the volume.
	ErrNotServed = fmt.Errorf("this node no longer serves the volume: %w", target.ErrMoved)
	// ErrUnexported is the reason if the export has ended, or does not allow the initiator any more.
	ErrUnexported = errors.New("the export has changed")
)

// Export is a volume with a target of its own, as the catalog has it.
type Export struct {
	Unit
	LUN        uint16
	Initiators []string          // iSCSI names in lower case; if it and Hosts are empty, any may log in
	From       origin.Set        // the addresses from which hosts may log in
	CHAP, Own  iscsi.Credentials // the host's CHAP credentials, and the target's for mutual CHAP
	Paths      Paths
	ReadOnly   bool
	// Hosts log in by their own rules. Each has one LUN, which is this volume.
	Hosts []Host
	// Reused says that this target's name belonged to another disk before, which hosts may still have attached, or that
	// the disk's content has gone back. Openers then lists the initiator ports that have opened the present disk.
	Reused  bool
	Openers []Opener
}

// Host is a host to which volumes are mapped as LUNs, as the catalog has it. All hosts share one target.
type Host struct {
	Name      string
	IQNs      []string          // the names of its initiators, in lower case
	From      origin.Set        // the addresses from which it may log in
	CHAP, Own iscsi.Credentials // the host's CHAP credentials, and the target's for mutual CHAP
	LUNs      []HostLUN
	Paths     Paths
}

// HostLUN is a volume that is mapped to a host.
type HostLUN struct {
	Volume   ids.Volume
	LUN      uint16
	ReadOnly bool
}

// view is a target as certain initiators see it. Each host with mapped LUNs has a view. Each exported volume has one
// for its own rule, even if that admits nobody, and one for each host that it names. This file contains all differences
// between exports and mapped LUNs.
type view struct {
	viewConfig
	target *scsi.Target
	// sessions are the open sessions of this view. Registry.mu guards them.
	sessions map[*session]struct{}
	// lockedOut has the initiator ports whose logins are refused while all volumes of the view are unavailable.
	// Registry.mu guards them.
	lockedOut map[initiatorPort]struct{}
	lost      time.Time // SessionStart.Lost for the next session; Registry.mu guards it
	// watched has, by number, the mapped LUNs whose whole use this node has seen. It is never changed in place.
	watched atomic.Pointer[map[uint16]*watchedLUN]
}

// viewConfig is what the catalog says about a view.
type viewConfig struct {
	key        viewKey // where Registry.views has the view
	owner      viewOwner
	initiators []string   // who may log in: iSCSI names in lower case
	from       origin.Set // and from which addresses
	chap, own  iscsi.Credentials
	luns       []HostLUN
	paths      Paths
	hosts      []string // in the view of an export's own rule: the hosts that have further views of the target
	isReused   bool
	openers    []Opener
}

// viewKey identifies a view. It has the name of the target, and that of the host unless it is an export's own rule.
type viewKey struct{ target, host string }

// viewOwner is what a view belongs to: the exported volume, the host, or both if the export names the host.
type viewOwner struct {
	volume ids.Volume
	host   string
}

// viewConfigs returns the views of an export's hosts, and that of its own rule.
func (e Export) viewConfigs() (all []viewConfig) {
	own := viewConfig{key: viewKey{target: e.target()}, owner: viewOwner{volume: e.Volume}, initiators: e.Initiators,
		from: e.From, chap: e.CHAP, own: e.Own,
		luns: []HostLUN{{Volume: e.Volume, LUN: e.LUN, ReadOnly: e.ReadOnly}}, paths: e.Paths,
		isReused: e.Reused, openers: e.Openers}

	for _, h := range e.Hosts {
		t := h.viewConfig(e.target())
		t.owner.volume, t.isReused, t.openers = e.Volume, e.Reused, e.Openers
		all, own.hosts = append(all, t), append(own.hosts, h.Name)
	}

	return append(all, own)
}

func (h Host) viewConfig(target string) viewConfig {
	return viewConfig{key: viewKey{target, h.Name}, owner: viewOwner{host: h.Name}, initiators: h.IQNs, from: h.From,
		chap: h.CHAP, own: h.Own, luns: h.LUNs, paths: h.Paths}
}

// isExport reports whether the view belongs to an exported volume.
func (t *viewConfig) isExport() bool { return !t.owner.volume.IsZero() }

// isOwnRule reports whether it is the view that every export has. The volume's unit lasts as long as that view.
func (t *viewConfig) isOwnRule() bool { return t.owner.host == "" }

// includes reports whether a view belongs to o. The views of an export's hosts belong to the export, too.
func (o viewOwner) includes(w *view) bool {
	return o == w.owner || o == viewOwner{volume: w.owner.volume}
}

// checkLogin returns why a login may not use this view, or nil. Logins, discovery and existing sessions are all checked
// by it.
func (t *viewConfig) checkLogin(l target.Login) error {
	switch {
	case !t.listsInitiator(l.Initiator):
		return target.ErrForbidden
	case !t.from.Has(l.Remote.Addr()):
		return errAddress
	}
	return nil
}

// listsInitiator reports whether the view is for an initiator with this name. An export without hosts and initiators
// is for all.
func (t *viewConfig) listsInitiator(initiator string) bool {
	isForAll := t.isOwnRule() && len(t.initiators)+len(t.hosts) == 0

	return isForAll || slices.Contains(t.initiators, strings.ToLower(initiator))
}

func (t *viewConfig) has(v ids.Volume) bool {
	return slices.ContainsFunc(t.luns, func(l HostLUN) bool { return l.Volume == v })
}

// sameLogin reports whether the same initiators log in with the same secrets under both configurations.
func (t *viewConfig) sameLogin(o *viewConfig) bool {
	return slices.Equal(t.initiators, o.initiators) && slices.Equal(t.hosts, o.hosts) && sameSecret(t.chap, o.chap) &&
		sameSecret(t.own, o.own)
}

func sameSecret(a, b iscsi.Credentials) bool {
	return a.Name == b.Name && string(a.Secret) == string(b.Secret)
}

// canBecome reports whether a view can take the configuration o without ending its sessions. Only the LUN of an
// exported volume has to stay the same.
func (t *viewConfig) canBecome(o *viewConfig) bool {
	return !t.isExport() || slices.Equal(t.luns, o.luns)
}

// session is a session of a host. It is listed in view.sessions until it has ended.
type session struct {
	*scsi.Nexus
	login target.Login
	view  *view
	in    *Registry
	ended chan struct{} // closed when the session has ended

	opened   time.Time
	start    SessionStart
	hasBegun atomic.Bool // a command has shown how it begins

	index    uint64                 // Registry.index at the login
	versions map[uint16]diskVersion // by LUN: what the checks were made for; Registry.mu guards it
	// checks has the LUNs at which the host may mean a former disk. It is usually nil, and never changed in place.
	checks atomic.Pointer[map[uint16]*diskCheck]
}

// End removes the session from its view, and records how it ended, for the host's next login. It wakes those who wait
// for the session's end.
func (s *session) End(cause error) {
	s.Nexus.End(cause)
	s.in.mu.Lock()
	delete(s.view.sessions, s)
	s.view.noteLoss(s.in.now(), cause)
	s.view.noteLockout(s.login, cause)
	s.in.noteDisk(s, cause)
	s.in.mu.Unlock()
	close(s.ended)
}

// drop ends the sessions that match, and does not wait until they have ended. The caller holds Registry.mu.
func (w *view) drop(cause error, match func(target.Login) bool) {
	for s := range w.sessions {
		if match(s.login) {
			s.login.Drop(cause)
		}
	}
}

func every(target.Login) bool { return true }
