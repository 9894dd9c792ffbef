package catalog

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Limits of hosts.
const (
	MaxHosts    = 256
	MaxHostIQNs = 16
	MaxLUN      = 16383
)

// Host is an initiator that LUNs can be mapped to. It has one or more iSCSI names.
type Host struct {
	Name         string          `json:"Name"`
	IQNs         []string        `json:"IQNs"`     // in lower case; the slice is never changed in place
	CHAPUser     string          `json:"CHAPUser"` // the host's CHAP name; empty: no authentication
	CHAPSecret   SecretBytes     `json:"CHAPSecret"`
	MutualUser   string          `json:"MutualUser"` // the target's name for mutual CHAP; empty: no mutual CHAP
	MutualSecret SecretBytes     `json:"MutualSecret"`
	Paths        string          `json:"Paths,omitempty"` // a constant below: the portals that the host uses
	From         SourceAddresses `json:"From,omitzero"`   // the addresses from which it may log in
}

// Values of Host.Paths: through which portals a host connects. Empty means PathsVirtual.
const (
	PathsVirtual  = "virtual"
	PathsNodes    = "nodes"
	PathsRedirect = "redirect"
)

func checkPaths(p string) error {
	switch p {
	case "", PathsVirtual, PathsNodes, PathsRedirect:
		return nil
	}
	return invalidIn("paths", "paths: %q is none of %s, %s, %s", p, PathsVirtual, PathsNodes, PathsRedirect)
}

func (h Host) equal(o Host) bool {
	return h.Name == o.Name && slices.Equal(h.IQNs, o.IQNs) && h.CHAPUser == o.CHAPUser &&
		bytes.Equal(h.CHAPSecret, o.CHAPSecret) && h.From.Equal(o.From) &&
		h.Paths == o.Paths && h.MutualUser == o.MutualUser && bytes.Equal(h.MutualSecret, o.MutualSecret)
}

// Mapping makes a volume a LUN of a host.
type Mapping struct {
	Host     string `json:"Host"`
	LUN      uint16 `json:"LUN"`
	ReadOnly bool   `json:"ReadOnly,omitempty"`
}

type (
	// PutHost adds a host. It succeeds if the same host exists.
	PutHost struct {
		Host Host `json:"Host"`
	}
	// RemoveHost removes a host. It is refused while a LUN is mapped to the host, or an export names it.
	RemoveHost struct {
		Name string `json:"Name"`
	}
	// MapLUN makes a volume a LUN of a host, and UnmapLUN ends that. Only the leader that serves the volume can do so
	// (invariant 17).
	MapLUN struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
		Map    Mapping    `json:"Map"`
	}
	UnmapLUN struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
		Host   string     `json:"Host"`
	}
)

func (b PutHost) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.putHost(b.Host)
}

func (b RemoveHost) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.removeHost(b.Name)
}

func (b MapLUN) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.mapLUN(b)
}

func (b UnmapLUN) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.unmapLUN(b)
}

func (h Host) check() error {
	switch {
	case h.Name == "" || len(h.Name) > 63 || len(h.IQNs) == 0 || len(h.IQNs) > MaxHostIQNs:
		return invalidIn("iqns", "a host needs a name and 1 to %d iSCSI names", MaxHostIQNs)
	case !bothOrNeither(h.CHAPUser, h.CHAPSecret) || !bothOrNeither(h.MutualUser, h.MutualSecret):
		return invalidIn("chap_secret", "host %s: CHAP needs a name and a secret", h.Name)
	case h.MutualUser != "" && (h.CHAPUser == "" || bytes.Equal(h.CHAPSecret, h.MutualSecret)):
		return invalidIn("mutual_secret", "host %s: mutual CHAP needs CHAP with another secret", h.Name)
	}
	if err := checkPaths(h.Paths); err != nil {
		return err
	}
	return h.From.check()
}

func (s *State) putHost(h Host) error {
	if err := h.check(); err != nil {
		return err
	}
	if old, ok := s.Hosts[h.Name]; ok {
		if old.equal(h) {
			return nil
		}
		return fmt.Errorf("a host named %s: %w", h.Name, ErrNameTaken)
	}
	if s.Upgraded >= NamesSince {
		if err := s.CheckHostNameFree(h.Name); err != nil {
			return err
		}
	}
	if len(s.Hosts) >= MaxHosts {
		return fmt.Errorf("%w hosts: at most %d are allowed", ErrLimit, MaxHosts)
	}
	if err := s.checkInitiatorsFree(h); err != nil {
		return err
	}
	s.setHost(h)
	return nil
}

// checkInitiatorsFree refuses initiator names that are invalid, or that another host has.
func (s *State) checkInitiatorsFree(h Host) error {
	for _, iqn := range h.IQNs {
		if iqn == "" || len(iqn) > 223 {
			return invalidIn("iqns", "an initiator's name cannot have %d bytes", len(iqn))
		}
		for _, o := range s.Hosts {
			if o.Name != h.Name && slices.Contains(o.IQNs, iqn) {
				return fault.In("iqns", fault.Because(ErrNameTaken, "the initiator %s belongs to host %s", iqn, o.Name))
			}
		}
	}
	return nil
}

func (s *State) setHost(h Host) {
	s.Hosts = maps.Clone(s.Hosts)
	if s.Hosts == nil {
		s.Hosts = map[string]Host{}
	}
	s.Hosts[h.Name] = h
	s.followHost(h.Name)
}

func bothOrNeither(user string, secret []byte) bool {
	return (user == "") == (len(secret) == 0) && len(user) <= 255 && len(secret) <= 255
}

func (s *State) removeHost(name string) error {
	if _, ok := s.Hosts[name]; !ok {
		return ErrNoHost
	}
	for _, v := range s.sortedVolumes() {
		if slices.ContainsFunc(s.Maps[v.ID], func(m Mapping) bool { return m.Host == name }) {
			return fmt.Errorf("%s is mapped to %s: %w", v.Name, name, ErrInUse)
		}
		if s.Exports[v.ID].NamesHost(name) {
			return fmt.Errorf("%s is exported to %s: %w", v.Name, name, ErrInUse)
		}
	}
	if err := s.checkNoSnapshotExportsTo(name); err != nil {
		return err
	}
	s.Hosts = maps.Clone(s.Hosts)
	delete(s.Hosts, name)
	s.endTunables(name)
	s.forgetHostNode(name)
	return nil
}

func (s *State) mapLUN(b MapLUN) error {
	if err := s.mayOffer(b.Epoch, b.Volume); err != nil {
		return err
	}
	if _, ok := s.Hosts[b.Map.Host]; !ok {
		return ErrNoHost
	}
	if b.Map.LUN > MaxLUN {
		return invalid("there is no LUN %d", b.Map.LUN)
	}
	v := s.Volumes[b.Volume]
	_, exported := s.Exports[b.Volume]
	switch {
	case v.Share:
		return fmt.Errorf("%s: %w", v.Name, ErrIsShare)
	case exported:
		return fmt.Errorf("%s is exported, not mapped: %w", v.Name, ErrInUse)
	}
	for id, all := range s.Maps {
		for _, m := range all {
			switch {
			case id == b.Volume && m == b.Map:
				return nil
			case id == b.Volume && m.Host == b.Map.Host:
				return fmt.Errorf("%s is mapped to %s as LUN %d already: %w", v.Name, m.Host, m.LUN, ErrInUse)
			case m.Host == b.Map.Host && m.LUN == b.Map.LUN:
				return fmt.Errorf("LUN %d of %s is another volume: %w", m.LUN, m.Host, ErrInUse)
			}
		}
	}
	s.setMaps(b.Volume, append(slices.Clone(s.Maps[b.Volume]), b.Map))
	return nil
}

func (s *State) unmapLUN(b UnmapLUN) error {
	if err := s.mayUnexport(b.Epoch, b.Volume); err != nil {
		return err
	}
	left := slices.DeleteFunc(slices.Clone(s.Maps[b.Volume]), func(m Mapping) bool { return m.Host == b.Host })
	if len(left) == len(s.Maps[b.Volume]) {
		return nil
	}
	s.setMaps(b.Volume, left)
	s.forgetOpenedInitiators(b.Volume, s.Hosts[b.Host].IQNs)
	if len(left) == 0 {
		s.endReservations(b.Volume)
	}
	return nil
}

// setMaps replaces the LUN mappings of a volume, and records the removed ones in the LUN history. Every removal of a
// mapping goes through this function.
func (s *State) setMaps(v ids.Volume, all []Mapping) {
	for _, m := range s.Maps[v] {
		if !slices.ContainsFunc(all, func(o Mapping) bool { return o.Host == m.Host && o.LUN == m.LUN }) {
			s.noteUnmapped(v, m)
		}
	}
	s.Maps = maps.Clone(s.Maps)
	if s.Maps == nil {
		s.Maps = map[ids.Volume][]Mapping{}
	}
	if len(all) == 0 {
		delete(s.Maps, v)
		return
	}
	s.Maps[v] = all
}

// HostOf returns the name of the host that has an initiator, or "".
func (s *State) HostOf(iqn string) string {
	for _, h := range s.Hosts {
		if slices.Contains(h.IQNs, iqn) {
			return h.Name
		}
	}
	return ""
}
