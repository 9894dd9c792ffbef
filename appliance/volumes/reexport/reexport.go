// Package reexport returns the CLI commands that would recreate the present exports of a volume. The trash does not
// keep exports, so the command line prints these commands when it deletes a volume, and the event log keeps them.
package reexport

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Commands returns the CLI commands that recreate the present exports of a volume. For a share, the parameter rules has
// its NFS export rules.
func Commands(v api.Volume, rules []api.ShareRule) []string {
	return event.Args{Exports: Exports(v, rules)}.Commands(v.Name)
}

// Exports returns a volume's present iSCSI export, LUN mappings and NFS export rules, each as the verb and options of a
// CLI command. For a share, the parameter rules has its NFS export rules.
func Exports(v api.Volume, rules []api.ShareRule) (all []event.Export) {
	add := func(verb, options string) {
		all = append(all, event.Export{Verb: verb, Options: strings.TrimSpace(options)})
	}
	if l := v.LUN; l != nil {
		initiators, addresses := l.OwnRule()
		options := HostFlags(l.Hosts, l.ReadOnlyHosts())
		for _, name := range initiators {
			options += " --initiator " + humanize.Word(name)
		}
		if l.CHAPUser != "" {
			options += " --chap-user " + humanize.Word(l.CHAPUser)
		}
		if options == "" && len(addresses) == 0 {
			options = " --everybody"
		}
		if l.Paths != "" && l.Paths != "virtual" {
			options += " --paths " + humanize.Word(l.Paths)
		}
		add("lun export", options+AccessFlags(addresses, l.ReadOnly))
	}
	for _, m := range v.Maps {
		options := fmt.Sprintf("%s --lun %d", humanize.Word(m.Host), m.LUN)
		if m.ReadOnly {
			options += " --read-only"
		}
		add("lun map", options)
	}
	for _, r := range rules {
		add("share export", shareOptions(r))
	}
	return all
}

// shareOptions returns the flags that give a share this rule. It leaves out flags whose values are the defaults.
func shareOptions(r api.ShareRule) string {
	options := "--client " + humanize.Word(r.Client)
	if r.ReadOnly {
		options += " --read-only"
	}
	if r.Squash != "" && r.Squash != "root" {
		options += " --squash " + humanize.Word(r.Squash)
	}
	if r.AnonUID != api.Nobody || r.AnonGID != api.Nobody {
		options += fmt.Sprintf(" --anon-uid %d --anon-gid %d", r.AnonUID, r.AnonGID)
	}
	if !r.Secure {
		options += " --insecure"
	}
	if r.ManageGIDs {
		options += " --manage-gids"
	}
	return options
}

// HostFlags returns the flags of `pmsapp lun export` that name hosts. Each flag is preceded by a space.
func HostFlags(hosts, readOnly []string) (flags string) {
	for _, name := range hosts {
		flags += " --host " + humanize.Word(name)
	}
	for _, name := range readOnly {
		flags += " --read-only-host " + humanize.Word(name)
	}
	return flags
}

// AccessFlags returns the flags --address and --read-only of `pmsapp lun export` for the given values. Each flag is
// preceded by a space.
func AccessFlags(addresses []string, readOnly bool) (flags string) {
	for _, a := range addresses {
		flags += " --address " + humanize.Word(a)
	}
	if readOnly {
		flags += " --read-only"
	}
	return flags
}
