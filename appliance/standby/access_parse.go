package standby

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
)

// accessParser reads the access in the other site's site.json. What is invalid there admits nobody.
type accessParser struct {
	m         *Manager
	st        *catalog.State // of this site
	promotion ids.ID
	invalid   []string // what was left out, and why
}

// newSecret returns the secret for a CHAP name that a promotion brings, because the real one does not travel.
func (m *Manager) newSecret(promotion ids.ID, user, of string) []byte {
	if user == "" {
		return nil
	}

	secret := m.secret("chap " + promotion.String() + " " + of)
	return hex.AppendEncode(nil, secret[:8]) // Windows takes at most 16 characters
}

func (p *accessParser) accepts(what string, err error) bool {
	if err != nil {
		p.invalid = append(p.invalid, fmt.Sprintf("Not added: %.200s: %v.", what, err))
	}

	return err == nil
}

func (p *accessParser) parse(s site.Site) grants.Site {
	a := grants.NewSite()

	for _, g := range s.Groups[:min(len(s.Groups), catalog.MaxAddressGroups)] {
		members, err := parseMembers(g)
		if p.accepts("address-group "+g.Name, err) {
			a.Groups[g.Name] = members
		}
	}

	for _, described := range s.Hosts[:min(len(s.Hosts), catalog.MaxHosts)] {
		h, err := p.parseHost(described)
		if p.accepts("host "+described.Name, err) {
			a.Hosts[h.Name] = h
		}
	}

	for _, described := range s.Volumes {
		v, err := p.parseVolume(described)
		if !p.accepts("the exports of "+described.Name, err) {
			v = grants.Volume{}
		}
		a.Volumes[described.ID] = v
	}

	return a
}

// parseAll converts a list of bounded length, and stops at the first error.
func parseAll[S ~[]From, From, To any](list S, most int, parse func(From) (To, error)) (all []To, _ error) {
	if len(list) > most {
		return nil, fmt.Errorf("a list has %d entries, and at most %d are allowed", len(list), most)
	}

	for _, entry := range list {
		parsed, err := parse(entry)
		if err != nil {
			return nil, err
		}
		all = append(all, parsed)
	}

	return all, nil
}

func parseMembers(g api.AddressGroup) ([]catalog.GroupMember, error) {
	members, err := parseAll(g.Members, catalog.MaxGroupMembers, func(m api.GroupMember) (catalog.GroupMember, error) {
		networks, err := parseAll(m.Addresses, catalog.MaxMemberNetworks, api.ParseClients)
		return catalog.GroupMember{Name: site.PlainText(m.Name, catalog.MaxMemberNameBytes), Networks: networks,
			Initiator: site.PlainText(m.Initiator, catalog.MaxMemberNameBytes)}, err
	})

	return members, cmp.Or(catalog.CheckVolumeName(g.Name), err)
}

func parseSources(addresses []string) (from catalog.SourceAddresses, err error) {
	_, err = parseAll(addresses, catalog.MaxSources, func(address string) (network netip.Prefix, err error) {
		if group, isGroup := strings.CutPrefix(address, api.GroupMark); isGroup {
			from.Groups = append(from.Groups, group)
			return network, catalog.CheckVolumeName(group)
		}

		network, err = api.ParseClients(address)
		from.Networks = append(from.Networks, network)
		return network, err
	})

	return from, err
}

func (p *accessParser) parseHost(h api.NewHost) (catalog.Host, error) {
	initiators, initiatorsErr := parseAll(h.IQNs, catalog.MaxHostIQNs, input.Initiator)
	from, fromErr := parseSources(h.Addresses)
	paths, pathsErr := settings.StoredPaths(h.Paths)

	host := catalog.Host{Name: h.Name, IQNs: initiators, From: from, Paths: paths,
		CHAPUser: site.PlainText(h.CHAPUser, 255), CHAPSecret: p.m.newSecret(p.promotion, h.CHAPUser, "host "+h.Name),
		MutualUser:   site.PlainText(h.MutualUser, 255),
		MutualSecret: p.m.newSecret(p.promotion, h.MutualUser, "mutual "+h.Name)}

	return host, cmp.Or(config.CheckName(h.Name), initiatorsErr, fromErr, pathsErr)
}

func (p *accessParser) parseVolume(described site.Volume) (v grants.Volume, err error) {
	switch {
	case described.Export != nil:
		v.Export, err = p.parseExport(described)
	case len(described.Maps) > 0:
		v.Maps, err = parseAll(described.Maps, catalog.MaxHosts, func(m api.NewMap) (catalog.Mapping, error) {
			number := cmp.Or(m.LUN, new(uint16(1)))
			return catalog.Mapping{Host: m.Host, LUN: *number, ReadOnly: m.ReadOnly}, config.CheckName(m.Host)
		})
	default:
		v.Rules, err = parseAll(described.Rules, catalog.MaxRules, parseRule)
	}

	return v, err
}

func (p *accessParser) parseExport(v site.Volume) (*catalog.Export, error) {
	e := v.ExportIn(p.st)
	initiators, initiatorsErr := parseAll(e.Initiators, catalog.MaxInitiator, input.Initiator)
	from, fromErr := parseSources(e.Addresses)
	paths, pathsErr := settings.StoredPaths(e.Paths)

	export := &catalog.Export{Volume: v.ID, LUN: p.m.cfg.ExportLUN, Initiators: initiators, From: from, Paths: paths,
		CHAPUser: site.PlainText(e.CHAPUser, 255), CHAPSecret: p.m.newSecret(p.promotion, e.CHAPUser, "volume "+v.Name),
		ReadOnly: e.ReadOnly != nil && *e.ReadOnly}

	hosts, hostsErr := parseAll(e.Hosts, catalog.MaxHosts, func(name string) (catalog.ExportHost, error) {
		isReadOnly := slices.Contains(api.HostNames(e.ReadOnlyHosts), name)
		return catalog.ExportHost{Name: name, ReadOnly: isReadOnly}, config.CheckName(name)
	})
	export.Hosts = hosts

	return export, cmp.Or(initiatorsErr, fromErr, pathsErr, hostsErr)
}

func parseRule(r api.ShareRule) (catalog.ShareRule, error) {
	clients, err := api.ParseClients(r.Client)
	squash := cmp.Or(catalog.Squash(r.Squash), catalog.SquashRoot)
	if !slices.Contains(grants.Squashes(), squash) {
		err = fmt.Errorf("squash cannot be %.20q", r.Squash)
	}

	return catalog.ShareRule{Clients: clients, ReadOnly: r.ReadOnly, Squash: squash, AnonUID: r.AnonUID,
		AnonGID: r.AnonGID, Secure: r.Secure, ManageGIDs: r.ManageGIDs}, err
}
