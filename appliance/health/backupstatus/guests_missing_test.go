package backupstatus

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	system = "pms-vm-100-disk-0"
	data   = "pms-vm-100-disk-1"
)

var nas, cloud, nightly = ids.ID{1}, ids.ID{2}, ids.ID{3}

// office is a cluster whose guest 100 has two disks, which a schedule backs up.
type office struct {
	*catalog.State
	owners map[string]Owner
}

func newOffice() office {
	o := office{catalog.Empty(), map[string]Owner{}}
	o.Upgraded, o.Volumes = catalog.Version, map[ids.Volume]catalog.Volume{}
	o.Repositories = map[ids.ID]catalog.Repository{nas: {ID: nas}, cloud: {ID: cloud}}
	o.Schedules = map[ids.ID]catalog.Schedule{nightly: {Name: "nightly", Volumes: []string{"*"}, BackupTo: nas}}
	o.volume(data, plain)
	o.volume(system, func(v *catalog.Volume) {
		v.Guest = &catalog.Guest{Prefix: "pms-", ID: "100",
			Disks: []catalog.GuestDisk{{Key: "scsi0", Volume: system}, {Key: "scsi1", Volume: data}}}
	})
	return o
}

func plain(*catalog.Volume)       {}
func scratch(v *catalog.Volume)   { v.Scratch = true }
func exempt(v *catalog.Volume)    { v.Labels = map[string]string{"backup": "none"} }
func restoring(v *catalog.Volume) { v.Restoring = &catalog.RestoreState{} }

// volume changes a volume, which it makes if there is none.
func (o office) volume(name string, change func(*catalog.Volume)) {
	v := catalog.Volume{ID: ids.Volume{byte(len(o.Volumes) + 1)}, Name: name}
	for _, there := range o.Volumes {
		if there.Name == name {
			v = there
		}
	}
	change(&v)
	parts := strings.Split(name, "-")
	o.Volumes[v.ID], o.owners[name] = v, Owner{Prefix: parts[0] + "-", ID: parts[2]}
}

func (o office) schedule(paused bool, volumes ...string) {
	o.Schedules[nightly] = catalog.Schedule{Name: "nightly", Volumes: volumes, BackupTo: nas, Paused: paused}
}

func (o office) overlay(disk string, below func(*catalog.Volume)) {
	o.volume(disk, below)
	o.volume(disk+overlaySuffix, scratch)
}

// TestMissingGuests lists the ways in which backups come to lack a guest, and the states that only look like one.
func TestMissingGuests(t *testing.T) {
	const partly = "partly"
	seen := map[warning.GuestGap]bool{}
	for name, c := range map[string]struct {
		want   warning.GuestGap
		change func(office)
	}{
		"all is well":         {"", func(office) {}},
		"a live restore":      {warning.GapOverlay, func(o office) { o.overlay(data, restoring) }},
		"no switch":           {warning.GapOverlay, func(o office) { o.overlay(data, scratch); o.Schedules = nil }},
		"live after a fire":   {"", func(o office) { o.overlay(data, restoring); o.Schedules = nil }},
		"a scratch disk":      {warning.GapScratch, func(o office) { o.volume(data, scratch) }},
		"another pattern":     {warning.GapUnscheduled, func(o office) { o.schedule(false, "db-*") }},
		"no schedule yet":     {"", func(o office) { o.Schedules = nil }},
		"a paused schedule":   {warning.GapPaused, func(o office) { o.schedule(true, "*") }},
		"one disk left out":   {partly, func(o office) { o.schedule(false, system) }},
		"no backup is wanted": {"", func(o office) { o.volume(system, exempt); o.volume(data, exempt) }},
		"a new guest":         {warning.GapNoConfig, func(o office) { o.volume("pms-vm-101-disk-0", plain) }},
		"another storage":     {warning.GapNoConfig, func(o office) { o.volume("hdd-vm-100-disk-0", plain) }},
		"a new disk":          {warning.GapStaleConfig, func(o office) { o.volume("pms-vm-100-disk-2", plain) }},
		"an ordinary restore": {"", func(o office) { o.volume("pms-vm-101-disk-0", restoring) }},
		"a fleecing disk":     {"", func(o office) { o.volume("pms-vm-100-fleece-0", scratch) }},
		"a boot test":         {"", func(o office) { o.volume("pms-vm-999999001-disk-0", plain) }},
		"a snapshot's memory": {"", func(o office) { o.volume("pms-vm-100-state-friday", plain) }},
		"one disk is restored before the other": {"", func(o office) {
			for _, guest := range []string{"pms-vm-100", "pms-vm-101"} {
				o.volume(guest+"-disk-2", plain)
				o.volume(guest+"-disk-3", restoring)
			}
		}},
		"a restored site": {"", func(o office) {
			o.schedule(true, "*")
			o.Repositories[nas] = catalog.Repository{ID: nas, ReadOnly: true}
		}},
		"two repositories": {warning.GapSplit, func(o office) {
			o.schedule(false, system)
			o.Schedules[ids.ID{4}] = catalog.Schedule{Name: "weekly", Volumes: []string{data}, BackupTo: cloud}
		}},
	} {
		o := newOffice()
		c.change(o)
		var got warning.GuestGap
		for _, w := range Warnings(o.State, o.owners, time.Time{}) {
			if a, ok := w.Args.(warning.MissingGuests); ok {
				got, seen[a.Reason] = got+a.Reason, true
			} else if w.Kind == warning.GuestPartlyBackedUp.Kind {
				got += partly
			}
		}
		if got != c.want {
			t.Errorf("%s: the reason is %q, and should be %q", name, got, c.want)
		}
	}
	for _, gap := range warning.GuestGaps() {
		if !seen[gap] {
			t.Errorf("no case has the reason %s", gap)
		}
	}
}
