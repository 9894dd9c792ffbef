// Package site describes a whole site in a file, site.json, which each run of backups keeps, and restores the site from
// it: volumes and shares with their hosts, exports, LUN mappings, schedules and settings.
//
// site.go has the file. plan.go compares it with a catalog, and says what is to be done; that changes nothing.
// plan_settings.go does so for the rows of package settings, plan_access.go for hosts and exports, and plan_notes.go
// names what is left out. volume_ids.go chooses the ids, and plan_record.go lets each step happen once. restore.go
// carries the plan out. restore_single_volume.go gives its settings to a volume that is restored by itself.
// plan_guests.go has the guests. describe.go describes the site for the file that admins edit, which has no secrets.
//
// Each step is planned from what the catalog has, and takes effect by one command. Nothing is overwritten: where the
// cluster has something else under a name, the step is skipped, and so are those that depend on it. A setting is
// changed only where it has its default. DESIGN.md says how a leader goes on with a restore.
//
// Whoever can write to a repository can write the file. So the file is untrusted: its settings are applied through the
// same validation as the API calls of admins.
package site

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// format is the version of the file. JSON keys may be added without raising the version, unless an older release that
// ignores them would give more hosts access.
const format = 1

// These limit the size of site.json, and the number of steps that it may cause. No real catalog reaches them.
const (
	maxBytes = 64 << 20
	maxSteps = 1 << 18
)

// Site is the content of site.json. It has the CHAP secrets of hosts, and the configurations of guests.
type Site struct {
	Format    int                `json:"format"`
	Volumes   []Volume           `json:"volumes"`
	Groups    []api.AddressGroup `json:"address_groups"`
	Hosts     []api.NewHost      `json:"hosts"`
	Schedules []Schedule         `json:"schedules"`
	// Cluster is the id of the cluster that has made the run. It is missing in the files of older releases, which also
	// lack Settings.
	Cluster  ids.Cluster `json:"cluster,omitzero"`
	Settings []Setting   `json:"settings,omitempty"` // of the hosts and the cluster
	Guests   []api.Guest `json:"guests,omitempty"`
	// Baseline is only in the file for a standby site. It has the access with which a promoted site has begun.
	Baseline []byte `json:"baseline,omitempty"`
}

// Setting is one setting (a settings.Row) whose value differs from the default.
type Setting struct {
	Name  string `json:"name"`
	Of    string `json:"of,omitempty"` // the name of the host, the user or the like; absent: the cluster itself
	Value string `json:"value"`
}

// Volume has the settings of a volume or a share. Its size is that of its backup.
type Volume struct {
	ID         ids.Volume        `json:"id"`
	Name       string            `json:"name"`
	Replicas   int               `json:"replicas"`
	Durability string            `json:"durability,omitempty"`
	Class      string            `json:"class,omitempty"`
	Scratch    bool              `json:"scratch,omitempty"`
	Note       string            `json:"note,omitempty"`
	Labels     map[string]string `json:"labels,omitempty"` // plugins find their volumes by these, and by the name
	Export     *api.NewExport    `json:"export,omitempty"`
	// HostExport is there if the export names hosts. Export then spells out their initiators and addresses, because
	// older releases take an export without initiators as one for everybody.
	HostExport *api.NewExport  `json:"export_to_hosts,omitempty"`
	Maps       []api.NewMap    `json:"maps,omitempty"`
	Rules      []api.ShareRule `json:"share_rules,omitempty"`
	// RestoredFrom is the id of the backup from which the volume came. That stands in until it has one of its own.
	RestoredFrom ids.ID `json:"restored_from,omitzero"`
	// Predecessors has the volumes from whose backups it descends. Their backups are listed as its own.
	Predecessors []ids.Volume `json:"predecessors,omitempty"`
	// Settings has the remaining settings, which have no field above. Those with default values are left out.
	Settings settings.Values `json:"settings,omitempty"`
}

// record returns the volume as the catalog has it when it is created.
func (v Volume) record() catalog.Volume {
	return catalog.Volume{ID: v.ID, Name: v.Name, Wanted: v.Replicas, Memory: v.Durability == api.Memory,
		Class: v.Class, Scratch: v.Scratch, Note: v.Note, Labels: v.Labels}
}

// values returns all values of the volume that are not the defaults.
func (v Volume) values(st *catalog.State) settings.Values {
	values := settings.Values{}
	maps.Copy(values, v.Settings)
	maps.Copy(values, settings.Of(settings.Owner{State: st, Name: v.Name, Volume: v.record()}))
	return values
}

// Schedule has the settings of a schedule. It keeps its id, because its backups refer to that.
type Schedule struct {
	ID      ids.ID         `json:"id"`
	Name    string         `json:"name"`
	Volumes []string       `json:"volumes"`
	Times   schedule.Times `json:"times"`
	Keep    schedule.Keep  `json:"keep"`
	Paused  bool           `json:"paused,omitempty"`
	// BackupTo is the name of its repository. The repository may have another name in another cluster, so it is matched
	// by RepositoryID, which is kopia's unique id.
	BackupTo     string `json:"backup_to,omitempty"`
	RepositoryID string `json:"repository_id,omitempty"`
	// AlsoTo lists the schedule's other repositories.
	AlsoTo []Destination `json:"also_to,omitempty"`
	Freeze bool          `json:"freeze,omitempty"`
	// LockDays is for how many days it locks its snapshots.
	LockDays int `json:"lock_days,omitempty"`
}

// Destination is a repository of a schedule, with kopia's id.
type Destination struct {
	Name string `json:"name"`
	ID   string `json:"repository_id"`
}

// Encode returns site.json for a state of the catalog.
func Encode(st *catalog.State) []byte {
	b, _ := json.MarshalIndent(Of(st), "", " ") // These types can always be encoded.
	return b
}

// Of describes the site that a state of the catalog has. Standby volumes belong to another site.
func Of(st *catalog.State) Site {
	s := Site{Format: format, Cluster: st.Cluster, Settings: settingsOf(st), Guests: GuestsOf(st)}
	for v := range st.VisibleVolumes() {
		if v.Standby == nil {
			s.Volumes = append(s.Volumes, volumeOf(st, v))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(st.AddressGroups)) {
		g := api.AddressGroup{Name: name}
		for _, m := range st.AddressGroups[name] {
			g.Members = append(g.Members, api.GroupMember{Name: m.Name, Initiator: m.Initiator,
				Addresses: settings.Addresses(catalog.SourceAddresses{Networks: m.Networks})})
		}
		s.Groups = append(s.Groups, g)
	}
	for _, name := range slices.Sorted(maps.Keys(st.Hosts)) {
		h := st.Hosts[name]
		s.Hosts = append(s.Hosts, api.NewHost{Name: h.Name, IQNs: h.IQNs, CHAPUser: h.CHAPUser,
			CHAPSecret: string(h.CHAPSecret), MutualUser: h.MutualUser, MutualSecret: string(h.MutualSecret),
			Paths: h.Paths, Addresses: settings.Addresses(h.From)})
	}
	for _, x := range st.SchedulesByName() {
		s.Schedules = append(s.Schedules, scheduleOf(st, x))
	}
	return s
}

func settingsOf(st *catalog.State) (all []Setting) {
	for _, row := range slices.Concat(settings.Rows(settings.OfHost), settings.Rows(settings.OfCluster)) {
		for _, o := range row.Owners(st) {
			if row.IsSet(o) {
				all = append(all, Setting{row.Name, o.Name, row.Read(o)})
			}
		}
	}
	return all
}

// VolumeOf returns the settings of a volume that the catalog has.
func VolumeOf(st *catalog.State, id ids.Volume) (Volume, bool) {
	v, ok := st.Volumes[id]
	return volumeOf(st, v), ok
}

func volumeOf(st *catalog.State, v catalog.Volume) Volume {
	out := Volume{ID: v.ID, Name: v.Name, Replicas: v.Wanted, Class: v.Class, Scratch: v.Scratch, Note: v.Note,
		Labels: v.Labels, RestoredFrom: v.RestoredFrom,
		Settings: settings.Of(settings.Owner{State: st, Name: v.Name, Volume: v})}
	if st.MayWrite(catalog.RestoreModesSince) == nil {
		out.Predecessors = v.Predecessors()
	}
	maps.DeleteFunc(out.Settings, func(name, _ string) bool {
		row, _ := settings.Named(name)
		return row.Restore == settings.AtCreation
	})
	if v.Memory {
		out.Durability = "memory"
	}
	if e, ok := st.Exports[v.ID]; ok {
		out.Export = ExportOf(e)
		if len(e.Hosts) > 0 {
			out.Export, out.HostExport = ExportOf(spelledOut(st, e)), out.Export
		}
	}
	for _, m := range st.Maps[v.ID] {
		out.Maps = append(out.Maps, api.NewMap{Volume: v.Name, Host: m.Host, LUN: &m.LUN, ReadOnly: m.ReadOnly})
	}
	for _, r := range st.Shares[v.ID].Rules {
		out.Rules = append(out.Rules, api.ShareRule{Client: r.Clients.String(), ReadOnly: r.ReadOnly,
			Squash: string(r.Squash), AnonUID: r.AnonUID, AnonGID: r.AnonGID, Secure: r.Secure,
			ManageGIDs: r.ManageGIDs})
	}
	return out
}

func scheduleOf(st *catalog.State, x catalog.Schedule) Schedule {
	out := Schedule{ID: x.ID, Name: x.Name, Volumes: x.Volumes, Times: x.Times, Keep: x.Keep, Paused: x.Paused,
		Freeze: x.Freeze, LockDays: x.LockDays}
	if r, ok := st.Repositories[x.BackupTo]; ok {
		out.BackupTo, out.RepositoryID = r.Name, r.Unique
	}
	for _, id := range x.AlsoTo {
		out.AlsoTo = append(out.AlsoTo, Destination{st.Repositories[id].Name, st.Repositories[id].Unique})
	}
	return out
}

// Parse reads site.json. It checks only what a plan relies on: the settings are checked when they take effect.
func Parse(b []byte) (Site, error) {
	if len(b) > maxBytes {
		return Site{}, errors.New("site.json is too large")
	}
	var s Site
	if err := json.Unmarshal(b, &s); err != nil {
		return Site{}, fmt.Errorf("site.json cannot be read: %.200s", err)
	}
	if s.Format != format {
		return Site{}, fmt.Errorf("site.json has the format %d, and this release knows %d", s.Format, format)
	}
	steps := len(s.Hosts) + len(s.Schedules) + len(s.Settings)
	for _, g := range s.Groups {
		steps += len(g.Members)
	}
	seen := map[ids.Volume]bool{}
	for _, v := range s.Volumes {
		if v.ID.IsZero() || seen[v.ID] {
			return Site{}, fmt.Errorf("site.json has no id of its own for the volume %.100q", v.Name)
		}
		seen[v.ID] = true
		steps += 2 + len(v.Maps) + len(v.Rules) + len(v.Settings)
	}
	if steps > maxSteps || len(s.Volumes) > catalog.MaxVolumes {
		return Site{}, errors.New("site.json describes more than a cluster can have")
	}
	return s, nil
}

// Volume returns the settings of a volume.
func (s Site) Volume(id ids.Volume) (Volume, bool) {
	i := slices.IndexFunc(s.Volumes, func(v Volume) bool { return v.ID == id })
	if i < 0 {
		return Volume{}, false
	}
	return s.Volumes[i], true
}
