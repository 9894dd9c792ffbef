package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// troubled is a state of a cluster.
type troubled struct {
	name   string
	change func(*site)
}

func (c troubled) facts() Facts {
	s := newSite()
	c.change(s)
	return s.facts()
}

// troubledStates returns states in which each rule finds each variant of its warning.
func troubledStates() []troubled {
	return slices.Concat(nodeStates(), networkStates(), poolStates(), volumeStates(), clusterStates(),
		lastingStates(), lastCopyStates(), roomStates(), hostRuleStates())
}

func clusterStates() []troubled {
	return []troubled{
		{"backups", func(s *site) {
			s.node(0).Machine.BackupError, s.node(1).Machine.Backup = "the disk is full", s.Now.Add(-100*time.Hour)
			s.UnencryptedBackupServer = "backup.example.com"
		}},
		{"findings on a machine", func(s *site) {
			s.node(1).Machine.Findings = warning.Findings{
				Firewall: []warning.Finding{{About: "host", Todo: "type this on that host", Command: "pvesh create",
					Summary: "the firewall of Proxmox is on, and closes inbound UDP to 7460"}},
				Machine: []warning.Finding{{About: "pools", Summary: "/dev/sdb: guest 100 has this disk"}}}
		}},
		{"loops that fail", func(s *site) { s.node(1).Machine.PanickedLoops = []string{"history", "schedules"} }},
		{"encrypted nodes that may stay locked", func(s *site) {
			s.State.DiskEncryption = catalog.DiskEncryption{Key: "key",
				NodeStatus: map[ids.Node]catalog.NodeEncryption{s.node(0).ID: {StateEncrypted: true}}}
			s.node(1).Machine.Locks = []warning.LockFault{{Problem: warning.ServerFails, About: "w",
				Summary: "refused"},
				{Problem: warning.HeaderFails, About: "/p"}}
		}},
		{"a former sheet, and a key server on a node", func(s *site) {
			s.State.DiskEncryption = catalog.DiskEncryption{Key: "key",
				NodeStatus: map[ids.Node]catalog.NodeEncryption{s.node(0).ID: {Stale: true}}}
			s.node(1).Machine.HasKeyServer = true
		}},
		{"a share that is low on space", func(s *site) { s.fillShare(s.volume("images", InSync, InSync), 90) }},
		{"a user near the quota", func(s *site) { s.fillQuota(s.volume("office", InSync, InSync), 95) }},
		{"a full share", func(s *site) { s.fillShare(s.volume("images", InSync, InSync), 100) }},
		{"a catalog that fills", func(s *site) { s.CatalogFilled = 0.806 }},
		{"resyncs that are held", func(s *site) {
			s.State.Resync = catalog.ResyncLimits{Paused: true,
				Limit: 50 << 20}
		}},
		{"an overdue scrub", func(s *site) { s.scrubDeadlines(-time.Hour, time.Hour) }},
		{"overdue scrubs", func(s *site) { s.scrubDeadlines(-time.Hour, -48*time.Hour, -time.Hour) }},
		{"an abandoned import beside one that runs", func(s *site) {
			for i, idle := range []time.Duration{2 * time.Hour, time.Minute} {
				v := s.State.Volumes[s.volume(fmt.Sprint("vm", i+1), InSync, InSync).ID]
				v.Restoring = &catalog.RestoreState{Offset: v.Size / 4,
					Import: &catalog.ImportState{Active: s.Now.Add(-idle)}}
				s.State.Volumes[v.ID] = v
			}
		}},
		{"restored volumes whose former cluster may run, one of them from a removed repository", func(s *site) {
			s.State.Repositories = map[ids.ID]catalog.Repository{{1}: {ID: ids.ID{1}, Unique: "u", ReadOnly: true,
				RepositorySettings: catalog.RepositorySettings{Name: "offsite"}}}
			for i, repository := range []string{"u", "removed"} {
				v := s.State.Volumes[s.volume(fmt.Sprint("vm", i+1), InSync, InSync).ID]
				v.Withheld = &catalog.WithheldAccess{Repository: repository}
				s.State.Volumes[v.ID] = v
			}
		}},
		{"two releases", func(s *site) { s.node(1).Release, s.node(2).Release = "1.1.0", "1.2.0+ab" }},
		{"an upgrade", func(s *site) { s.State.Upgraded = catalog.Version - 1 }},
		{"a failed update", func(s *site) {
			s.node(1).Machine.Updates = &Updates{Record: UpdateRecord{Run: "1",
				Failure: UpdateFailure{Node: "b", Reason: "dpkg: error processing package tzdata\nE: dpkg has failed"}}}
		}},
		{"a failed installation", func(s *site) {
			s.node(1).Machine.Updates = &Updates{InstallError: "E: dpkg has failed"}
		}},
		{"an unreadable source", func(s *site) {
			s.node(1).Machine.Updates = &Updates{Checked: s.Now.AddDate(0, 0, -20), CheckError: "E: Failed to fetch"}
		}},
		{"an expiring source key", func(s *site) {
			s.node(1).Machine.Updates = &Updates{OwnSource: true, KeyExpires: s.Now.AddDate(0, 0, 20)}
		}},
		{"an expired source key", func(s *site) {
			s.node(1).Machine.Updates = &Updates{DebianOnly: true, KeyExpires: s.Now.AddDate(0, 0, -1)}
		}},
		{"an old boot loader", func(s *site) { s.node(1).Machine.Updates = &Updates{HasOldBootLoader: true} }},
		{"an unconfirmed sheet for the catalog", func(s *site) {
			s.State.Upgraded, s.State.CatalogKey = catalog.Version, catalog.CatalogKey{Key: "key", Needed: true}
		}},
		{"secrets that a restore lacked", func(s *site) {
			lost := catalog.StandIn("abcdefghijk")
			s.State.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", CHAPUser: "esx1", CHAPSecret: lost,
				MutualUser: "pms", MutualSecret: lost}}
			s.State.Overrides.UPS = map[string]catalog.UPS{"a": {User: "nut", Password: catalog.Secret(lost)}}
		}},
		{"exposed keys", func(s *site) { s.State.Keys.Exposed = []string{"c"} }},
		{"exposed keys of a name that is in use", func(s *site) { s.State.Keys.Exposed = []string{"B", "c"} }},
		{"new keys", func(s *site) { s.State.Keys.Change = &catalog.KeyChange{} }},
		{"new keys that wait", func(s *site) {
			s.State.Keys.Change, s.KeysWaitFor = &catalog.KeyChange{}, []string{"a", "b", "w"}
		}},
	}
}
