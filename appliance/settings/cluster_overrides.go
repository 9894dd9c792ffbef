package settings

import (
	"maps"
	"slices"
	"strings"
)

// overrideRows returns the settings that take the place of sections of the configuration files. They describe the
// machines and the network of one site, so neither a restored site nor a standby site gets them.
func overrideRows() []Row {
	return []Row{{
		Name: "virtual_address", Title: "the virtual address", Scope: OfCluster,
		Fields: "Overrides.Virtual VirtualAddress.Portal VirtualAddress.Former VirtualAddress.Interfaces " +
			"VirtualAddress.FormerInterfaces",
		Read: virtualAddressOf, Line: lineWithArgument("virtual-address set"),
		Restore: LeftOut, Why: "the old cluster may still have it",
	}, {
		Name: "ups", Title: "the UPS of the nodes", Scope: OfCluster,
		Fields: "Overrides.UPS UPS.Name UPS.User UPS.Password UPS.Feeds UPS.Wait",
		Read:   upsNamesOf, Line: func(Owner, string) string { return commandLine("ups set", "UPS@HOST") },
		Restore: LeftOut, Why: "the new machines may have another power supply",
	}, {
		Name: "catalog_copies", Title: "the copying of the catalog's backups", Scope: OfCluster,
		Fields: "Overrides.Backup BackupCopies.Directory BackupCopies.URL BackupCopies.CA", Default: "off",
		Read: catalogCopiesOf, Line: func(Owner, string) string { return commandLine("catalog copies set --url URL") },
		Restore: LeftOut, Why: "a repository must not decide who gets the cluster's secrets",
	}}
}

func virtualAddressOf(o Owner) string {
	if v := o.State.Overrides.Virtual; v.IsSet() {
		return v.Portal.Addr().String()
	}

	return ""
}

func upsNamesOf(o Owner) string {
	names := map[string]bool{}
	for _, ups := range o.State.Overrides.UPS {
		if ups.Name != "" {
			names[ups.Name] = true
		}
	}

	return strings.Join(slices.Sorted(maps.Keys(names)), " ")
}

// catalogCopiesOf tells only whether there are copies, because the URL is a secret.
func catalogCopiesOf(o Owner) string {
	copies := o.State.Overrides.Backup

	return boolValue(copies != nil && (copies.Directory != "" || copies.URL != ""), "on", "off")
}
