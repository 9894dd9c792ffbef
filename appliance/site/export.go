package site

import (
	"bytes"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
)

// ExportOf returns an export as it is stored in site.json.
func ExportOf(e catalog.Export) *api.NewExport {
	return &api.NewExport{Initiators: e.Initiators, CHAPUser: e.CHAPUser, CHAPSecret: string(e.CHAPSecret),
		Paths: e.Paths, Addresses: settings.Addresses(e.From), ReadOnly: &e.ReadOnly, Hosts: e.HostNames(),
		ReadOnlyHosts: api.HostList(grants.ReadOnlyHosts(e))}
}

// spelledOut returns the export without hosts that stands in for e where hosts are not known. One rule cannot say what
// several do, so it errs towards less access: it demands a secret if any rule does, and is read-only if any rule is.
func spelledOut(st *catalog.State, e catalog.Export) catalog.Export {
	rules := st.ExportRules(e)

	var chap catalog.Credentials
	if i := slices.IndexFunc(rules, func(rule catalog.LoginRule) bool { return rule.CHAP.User != "" }); i >= 0 {
		chap = rules[i].CHAP
	}

	// This secret must not work from the addresses of those who need another.
	alike := slices.DeleteFunc(slices.Clone(rules), func(rule catalog.LoginRule) bool {
		return rule.CHAP.User != "" && (rule.CHAP.User != chap.User || !bytes.Equal(rule.CHAP.Secret, chap.Secret))
	})

	return catalog.Export{Initiators: catalog.InitiatorsOf(rules), From: catalog.SourcesOf(alike),
		CHAPUser: chap.User, CHAPSecret: chap.Secret, Paths: rules[0].Paths,
		ReadOnly: slices.ContainsFunc(rules, func(rule catalog.LoginRule) bool { return rule.ReadOnly })}
}

// ExportIn returns the export that a volume is to get in a cluster, or nil. Until its upgrade is finished, a cluster
// cannot name hosts.
func (v Volume) ExportIn(st *catalog.State) *api.NewExport {
	if v.HostExport != nil && st.MayWrite(catalog.ExportHostsSince) == nil {
		return v.HostExport
	}

	return v.Export
}
