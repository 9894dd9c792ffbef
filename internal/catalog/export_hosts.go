package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// ExportHost names a host in an export. The host's record says how it logs in there (docs/adr/export-hosts.md).
type ExportHost struct {
	Name     string `json:"Name"`
	ReadOnly bool   `json:"ReadOnly,omitempty"`
}

// LoginRule says how some initiators log in to a target. No initiator has two rules at one target.
type LoginRule struct {
	Host         string   // empty: it is the target's own rule
	Initiators   []string // empty: any name
	CHAP, Mutual Credentials
	From         SourceAddresses
	Paths        string
	ReadOnly     bool
}

// AdmitsAnyName reports whether an export has no list of hosts or initiators.
func (e Export) AdmitsAnyName() bool { return len(e.Initiators)+len(e.Hosts) == 0 }

// HasOwnRule reports whether an export admits anybody besides its hosts.
func (e Export) HasOwnRule() bool { return len(e.Initiators) > 0 || len(e.Hosts) == 0 }

// NamesHost reports whether a host is one of those of an export.
func (e Export) NamesHost(name string) bool {
	return slices.ContainsFunc(e.Hosts, func(h ExportHost) bool { return h.Name == name })
}

// HostNames returns the names of the hosts of an export.
func (e Export) HostNames() (names []string) {
	for _, h := range e.Hosts {
		names = append(names, h.Name)
	}

	return names
}

// OnlyHosts returns an export without its own rule. The export must name hosts, or the result admits everybody.
func (e Export) OnlyHosts() Export {
	e.Initiators, e.CHAPUser, e.CHAPSecret, e.From = nil, "", nil, SourceAddresses{}

	return e
}

// Rule returns how a host logs in.
func (h Host) Rule() LoginRule {
	return LoginRule{Host: h.Name, Initiators: h.IQNs, CHAP: Credentials{h.CHAPUser, h.CHAPSecret},
		Mutual: Credentials{h.MutualUser, h.MutualSecret}, From: h.From, Paths: h.Paths}
}

// ExportRules returns the rule of each host of an export, and then the export's own rule, if it has one.
func (s *State) ExportRules(e Export) (all []LoginRule) {
	for _, named := range e.Hosts {
		if h, exists := s.Hosts[named.Name]; exists { // A rule without initiators would admit any name.
			rule := h.Rule()
			rule.Paths, rule.ReadOnly = cmp.Or(e.Paths, h.Paths), e.ReadOnly || named.ReadOnly
			all = append(all, rule)
		}
	}

	if e.HasOwnRule() {
		all = append(all, LoginRule{Initiators: e.Initiators, CHAP: Credentials{e.CHAPUser, e.CHAPSecret},
			From: e.From, Paths: e.Paths, ReadOnly: e.ReadOnly})
	}

	return all
}

// TargetRules returns the ExportRules of a volume, or nothing if it has no target of its own.
func (s *State) TargetRules(v ids.Volume) []LoginRule {
	e, isExported := s.Exports[v]
	if !isExported {
		return nil
	}

	return s.ExportRules(e)
}

// RuleFor returns the rule of a host among those of a target, or else the target's own rule.
func RuleFor(rules []LoginRule, host string) (_ LoginRule, found bool) {
	for _, rule := range rules {
		if rule.Host == host || rule.Host == "" {
			return rule, true
		}
	}

	return LoginRule{}, false
}

// SnapshotRules returns who may read a snapshot: the host that its export names, whose rule is then the target's own,
// or else all who may use the volume's export. The addresses of the snapshot's export replace those of each rule.
func (s *State) SnapshotRules(x Snapshot) (all []LoginRule) {
	if x.Export == nil {
		return nil
	}

	if h, exists := s.Hosts[x.Export.Host]; exists && len(h.IQNs) > 0 {
		all = []LoginRule{h.Rule()}
		all[0].Host = ""
	} else if e, isExported := s.Exports[x.Volume]; isExported && x.Export.Host == "" {
		all = s.ExportRules(e)
	}

	for i := range all {
		all[i].ReadOnly, all[i].From = true, x.Export.sourcesOr(all[i].From)
	}

	return all
}

// sourcesOr returns the addresses that the export of a snapshot names, or else those that it inherits.
func (e SnapshotExport) sourcesOr(inherited SourceAddresses) SourceAddresses {
	if e.From.IsZero() {
		return inherited
	}

	return e.From
}

// InitiatorsOf returns the names that some rules admit. An empty result stands for any name.
func InitiatorsOf(rules []LoginRule) (all []string) {
	for _, rule := range rules {
		all = append(all, rule.Initiators...)
	}

	return all
}

// SourcesOf returns the addresses that any of some rules admits.
func SourcesOf(rules []LoginRule) (all SourceAddresses) {
	for _, rule := range rules {
		if rule.From.IsZero() {
			return SourceAddresses{}
		}

		all.Networks, all.Groups = appendNew(all.Networks, rule.From.Networks), appendNew(all.Groups, rule.From.Groups)
	}

	return all
}

func appendNew[T comparable](all, more []T) []T {
	for _, x := range more {
		if !slices.Contains(all, x) {
			all = append(all, x)
		}
	}

	return all
}

// WithoutHostsInitiators takes the initiators of an export's hosts out of its own list. If one stayed there, it would
// get in again when it is removed from its host.
func (s *State) WithoutHostsInitiators(e Export) Export {
	if len(e.Hosts) == 0 {
		return e
	}

	for _, h := range e.Hosts {
		e.Initiators = initiatorsNotIn(e.Initiators, s.Hosts[h.Name].IQNs)
	}

	if len(e.Initiators) == 0 {
		return e.OnlyHosts()
	}

	return e
}

// followHost is called after a host has changed, which may have got an initiator that one of its exports lists.
func (s *State) followHost(name string) {
	for id, e := range s.Exports {
		if !e.NamesHost(name) {
			continue
		}

		if next := s.WithoutHostsInitiators(e); len(next.Initiators) < len(e.Initiators) {
			s.Exports = maps.Clone(s.Exports)
			s.Exports[id] = next
		}
	}
}

func (s *State) checkExportHosts(e Export) error {
	for i, h := range e.Hosts {
		if _, exists := s.Hosts[h.Name]; !exists {
			return fmt.Errorf("%.80s: %w", h.Name, ErrNoHost)
		}

		if slices.Contains(Export{Hosts: e.Hosts[:i]}.HostNames(), h.Name) {
			return invalid("the export names the host %s twice", h.Name)
		}
	}

	return nil
}
