package luns

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// MayAddWriters refuses write access for further hosts or initiators if several Windows hosts would then have it, and
// nobody has said how the volume is used (target/scsi/DESIGN.md, "Several writers"). The export e may be nil.
func MayAddWriters(ctx context.Context, st *catalog.State, v catalog.Volume, e *catalog.Export, hosts ...string) error {
	mapped, old := mappedWriters(st, v), st.Exports[v.ID]
	before, after := windowsWriters(st, &old, mapped), windowsWriters(st, e, slices.Concat(mapped, hosts))
	for _, initiator := range slices.Clone(before) { // It is no further writer if the export names its host instead.
		before = append(before, st.HostOf(initiator))
	}

	return checkNewWriters(ctx, v, before, after)
}

// mappedWriters returns the hosts to which a volume is mapped for writing.
func mappedWriters(st *catalog.State, v catalog.Volume) (hosts []string) {
	for _, m := range st.Maps[v.ID] {
		if !m.ReadOnly {
			hosts = append(hosts, m.Host)
		}
	}

	return hosts
}

// checkNewWriters compares the Windows hosts that may write to a volume before and after a change.
func checkNewWriters(ctx context.Context, v catalog.Volume, before, after []string) error {
	if v.Use != catalog.UseUnknown || requests.IsRestoring(ctx) {
		return nil
	}

	if len(after) < 2 || !slices.ContainsFunc(after, func(name string) bool { return !slices.Contains(before, name) }) {
		return nil
	}

	declare := "add --use shared"
	if !v.ID.IsZero() {
		declare = "first run pmsapp volume set " + v.Name + " --use shared"
	}

	return api.Errorf(api.ErrConflict.In("use"), "if they form a failover cluster, "+declare,
		"the Windows hosts %s would corrupt %s if both mounted it", humanize.Names(after), v.Name)
}

// windowsWriters returns those of some hosts that run Windows, and those that may write by an export.
func windowsWriters(st *catalog.State, e *catalog.Export, hosts []string) []string {
	isWindows := func(name string) bool { return strings.HasPrefix(strings.ToLower(name), scsi.WindowsPrefix) }

	if e != nil {
		for _, rule := range st.ExportRules(*e) {
			if rule.Host != "" && !rule.ReadOnly {
				hosts = append(slices.Clip(hosts), rule.Host)
			}
		}
	}

	var writers []string
	for _, name := range hosts {
		if slices.ContainsFunc(st.Hosts[name].IQNs, isWindows) {
			writers = append(writers, name)
		}
	}

	if e != nil && !e.ReadOnly {
		for _, initiator := range e.Initiators {
			if isWindows(initiator) {
				writers = append(writers, initiator)
			}
		}
	}

	slices.Sort(writers)

	return slices.Compact(writers)
}
