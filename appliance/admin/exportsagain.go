package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// The trash does not keep exports. So when a volume is deleted with its exports, the event log gets the commands that
// make them again, and whoever restores the volume is told these commands.

// ExportCommands returns the commands that export a volume as it is exported now. rules are those of a share.
func ExportCommands(v api.Volume, rules []api.ShareRule) (commands []string) {
	if l := v.LUN; l != nil {
		command := "pmsapp lun export " + v.Name
		for _, name := range l.Initiators {
			command += " --initiator " + name
		}
		if l.CHAPUser != "" {
			command += " --chap-user " + l.CHAPUser
		}
		if l.Paths != "" && l.Paths != "virtual" {
			command += " --paths " + l.Paths
		}
		commands = append(commands, command+accessFlags(l.Addresses, l.ReadOnly))
	}
	for _, m := range v.Maps {
		command := fmt.Sprintf("pmsapp lun map %s %s --lun %d", v.Name, m.Host, m.LUN)
		if m.ReadOnly {
			command += " --read-only"
		}
		commands = append(commands, command)
	}
	for _, r := range rules {
		commands = append(commands, shareCommand(v.Name, r))
	}
	return commands
}

// nobody is the default of --anon-uid and --anon-gid.
const nobody = 65534

// shareCommand returns the command that gives a share this rule. It leaves out flags whose values are the defaults.
func shareCommand(share string, r api.ShareRule) string {
	command := fmt.Sprintf("pmsapp share export %s --client %s", share, r.Client)
	if r.ReadOnly {
		command += " --read-only"
	}
	if r.Squash != "" && r.Squash != "root" {
		command += " --squash " + r.Squash
	}
	if r.AnonUID != nobody || r.AnonGID != nobody {
		command += fmt.Sprintf(" --anon-uid %d --anon-gid %d", r.AnonUID, r.AnonGID)
	}
	if r.Secure {
		command += " --secure"
	}
	if r.ManageGIDs {
		command += " --manage-gids"
	}
	return command
}

// These texts are around the commands in the event log.
const (
	deletedWithExports = " was deleted with its exports. After a restore these commands make them again: "
	betweenCommands    = "; "
)

// eventsOfExports returns the events that keep the commands in the log. There are several if the commands are too long
// for one. A command that is too long even for an event of its own is left out.
func eventsOfExports(v catalog.Volume, commands []string) (out []catalog.Event) {
	begin := "volume " + v.Name + deletedWithExports
	text := begin
	add := func() {
		if text != begin {
			out = append(out, catalog.Event{Kind: string(controller.VolumeDeleted), Volume: v.ID, Text: text})
		}
		text = begin
	}
	for _, c := range commands {
		if len(begin)+len(c) > catalog.MaxText {
			continue
		}
		if len(text)+len(betweenCommands)+len(c) > catalog.MaxText {
			add()
		}
		if text != begin {
			text += betweenCommands
		}
		text += c
	}
	add()
	return out
}

// exportsOf returns the events that keep the commands for the present exports of a volume or a share.
func (b *Backend) exportsOf(id ids.Volume) []catalog.Event {
	v, there := b.Cluster.State().Volumes[id]
	if !there {
		return nil
	}
	shown, err := b.show(id)
	var rules []api.ShareRule
	if err == nil && v.Share {
		var s api.Share
		s, err = b.share(b.Cluster.State(), v)
		rules = s.Rules
	}
	if err != nil { // the volume was deleted meanwhile
		return nil
	}
	return eventsOfExports(v, ExportCommands(shown, rules))
}

// formerExports returns the commands that make the exports which a volume had when it was deleted. They contain the
// name that the volume has now. The result is empty if the volume had no exports, or had lost them before.
func formerExports(st *catalog.State, t catalog.Trashed, name string) (commands []string) {
	for _, e := range st.Events {
		_, list, found := strings.Cut(e.Text, deletedWithExports)
		if !found || e.Volume != t.Volume.ID || e.Index <= t.Since {
			continue
		}
		for command := range strings.SplitSeq(list, betweenCommands) {
			words := strings.Fields(command)
			if len(words) < 4 {
				continue
			}
			words[3] = name // behind "pmsapp lun export", "pmsapp lun map" or "pmsapp share export"
			if c := strings.Join(words, " "); !slices.Contains(commands, c) {
				commands = append(commands, c)
			}
		}
	}
	return commands
}
