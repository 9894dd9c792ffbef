package rename

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// reported has the texts of the catalog that choose volumes by name. Each has a state in which it refers to the volume
// a-1, and the effects of renaming that to b-1.
var reported = map[string]struct {
	set  func(st *catalog.State, v *catalog.Volume)
	want []string
}{
	"Schedule.Volumes": {func(st *catalog.State, _ *catalog.Volume) {
		st.Schedules = map[ids.ID]catalog.Schedule{{1}: {Name: "exact", Volumes: []string{"x", "a-1"}},
			{2}: {Name: "pattern", Volumes: []string{"a-*"}}, {3}: {Name: "stays", Volumes: []string{"*-1"}},
			{4}: {Name: "then", Volumes: []string{"b-*"}}}
	}, []string{api.LeavesSchedule + " exact", api.LeavesSchedule + " pattern", api.EntersSchedule + " then"}},
	"Invitation.Volumes": {func(st *catalog.State, _ *catalog.Volume) {
		st.Pairing.Invitation = &catalog.Invitation{Volumes: []string{"a-*"}}
	}, []string{api.LeavesStandby + " "}},
	"APIToken.Prefix": {func(st *catalog.State, _ *catalog.Volume) {
		st.APITokens = []catalog.APIToken{{Name: "a", Prefix: "a-"}, {Name: "b", Prefix: "b-"},
			{Name: "c", Prefix: "c-"},
			{Name: "admin"}, {Name: "session", User: "u", Prefix: "a-"}}
	}, []string{api.LeavesPrefix + " a", api.EntersPrefix + " b"}},
	"User.Prefix": {func(st *catalog.State, _ *catalog.Volume) {
		st.Users = map[string]catalog.User{"u": {Name: "u", Prefix: "a-"}, "anna": {Name: "anna"}}
	}, []string{api.LeavesPrefix + " u"}},
	"Mapping.Host": {func(st *catalog.State, v *catalog.Volume) {
		st.APITokens = []catalog.APIToken{{Name: "a", Prefix: "a-"}}
		st.Maps = map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "h"}, {Host: "a-h"}}}
	}, []string{api.LeavesPrefix + " a", api.LosesHost + " a"}},
	"ExportHost.Name": {func(st *catalog.State, v *catalog.Volume) {
		st.APITokens = []catalog.APIToken{{Name: "a", Prefix: "a-"}}
		st.Exports[v.ID] = catalog.Export{Volume: v.ID, Hosts: []catalog.ExportHost{{Name: "h"}, {Name: "a-h"}}}
	}, []string{api.LeavesPrefix + " a", api.LosesHost + " a"}},
	"Volume.Name": {func(_ *catalog.State, v *catalog.Volume) { v.Name = "pms-vm-101-disk-0" },
		[]string{api.LostByProxmox + " 101"}},
	"Volume.Labels": {func(_ *catalog.State, v *catalog.Volume) { v.Labels = map[string]string{claimLabel: "pvc-1"} },
		[]string{api.LostByKubernetes + " pvc-1"}},
	"Alarm.Subject": {func(st *catalog.State, _ *catalog.Volume) {
		st.Alarms = map[string]catalog.Alarm{"1": {Kind: "degraded", Subject: "volume a-1"},
			"2": {Kind: "degraded", Subject: "volume a-10"},
			"3": {Kind: "stale", Subject: `"volume" "a-1" "node2" ""`}, "4": {Subject: `"node" "a-1" "" ""`}}
	}, []string{api.RestartsAlarm + " degraded", api.RestartsAlarm + " stale"}},
}

// unaffected has all other texts of the catalog, by the reason why a rename need not mention them.
var unaffected = map[string]string{
	"it is the name of a node, and everything else refers to nodes by id": "Node.Name",
	"it is the name of a room, which refers to nothing else":              "Node.Room",
	"it names a host, a group, a user or a receiver, which cannot be renamed": `APIToken.Hosts APIToken.User LeaderAffinity.Hosts
		Host.Name SnapshotExport.Host SourceAddresses.Groups State.AddressGroups State.Hosts State.Receivers State.Users
		Tunable.Host`,
	"it is a name of its own": `APIToken.Name GroupMember.Name Receiver.Name Schedule.Name Snapshot.Name User.Name
		PoolClass.Class Volume.Class`,
	"it belongs to the id of a volume or a snapshot, and stays as it is": `Snapshot.Labels Snapshot.Note
		SnapshotExport.Target Volume.Note`,
	"it says why a replica moves to another pool, or cannot": "PoolMove.Failed PoolMove.Why",
	"it is about initiators and the targets that they may know, and a rename updates it": `FormerLUN.Initiator
		LUNHistory.Used Opener.ISID Opener.Initiator TargetHistory.Names`,
	"it is what a connector has reported of its hosts, and refers to volumes by id": `State.Connectors
		Connector.Guests ConnectorFault.Host ConnectorFault.Cause ConnectorFault.Detail`,
	"it is about the other site of a pair, which knows volumes by id, and gets their names in each run": `CutVolume.Name
		CutVolume.Why Pairing.Sites PeerSite.Addresses PeerSite.Name PeerSite.Token PointVolume.Name PrimarySite.Volumes
		Promotion.Addresses Promotion.Stage Promotion.Token PromotionOutcome.Failure PromotionOutcome.Notes
		RecoveryPoint.Name RecoveryPoint.Pinned RecoveryPoint.Site SiteCut.Site StandbyCopy.Stage StandbyCopy.Why
		StandbyReport.Trouble StandbyVolume.Name StandbyVolume.OwnName`,
	"it stands in for a key of the nodes' configuration files": `BackupCopies.CA BackupCopies.Directory BackupCopies.URL
		Overrides.UPS UPS.Feeds UPS.Name UPS.Password UPS.User VirtualAddress.FormerInterfaces
		VirtualAddress.Interfaces`,
	"it identifies a caller or a call, and names no volume": "State.Calls CallRecord.Digest CallRecord.Steps",

	"it names the whole cluster": "State.ClusterName",
	"it is in the audit log, which keeps the names of that time": `AuditEntry.Action AuditEntry.Call AuditEntry.From
		AuditEntry.Node AuditEntry.Result AuditEntry.Who AuditLog.Categories AuditSerial.Writer
		AuditSubmission.Category`,
	"it has the host names that a CA has signed": "WebCertificate.Chain WebCertificate.Key",
	"it is one of two fixed words":               "Volume.Use",
	"it is made of Alarm.Subject":                "State.Alarms State.Mutes",
	"it tells what has happened, with the names of that time": `APIToken.By Alarm.Text Event.Text Keys.Exposed MissedEvents.Text
		Incident.Kind Incident.Snapshot Event.Args TokenUse.Name Tunable.By OpenReductions.Text`,
	"it is an address, a path, or the name of an initiator or a port": `APIToken.From Export.Initiators
		GroupMember.Initiator Host.IQNs HostFence.Initiators
		Nexus.Initiator Node.API Node.Address Node.NFS Node.PeerPortal Node.Portal
		Node.Links CableEnd.Address NodeEncryption.From Removal.NewPath Removal.Path SpareDisk.Disk SpareDisk.NewPath SpareDisk.Path
		Node.Portmap Outcome.Port Pool.Path Receiver.From Receiver.To Receiver.TokenURL Receiver.URL TokenUse.From
		Heartbeat.URL Heartbeat.CA`,
	"it is about a repository, which knows volumes by id, and follows its node to a new name": `BackupOrigin.Name
		JobFailure.Cause JobFailure.Job JobFailure.Text Repository.Unique RepositorySettings.Address RepositorySettings.CA
		RepositorySettings.Fingerprint RepositorySettings.Name RepositorySettings.Node OtherWriter.Cluster
		ImportState.Source
		RestoreState.Name BackupRun.Name Secrets.Key Secrets.KeyID Secrets.Passphrase WantedBackup.Redo WantedBackup.Stage`,
	"it is what Proxmox has told of a guest, and Volume.Name says that Proxmox loses the disk": `Guest.Config
		Guest.Firewall Guest.ID Guest.Name Guest.Prefix Guest.Type GuestDisk.Key GuestDisk.Volume BootTest.Result
		BootTest.Why FreezeFailures.Why`,
	"it is about a restore of files, which knows the share by id": `FileRestore.Before FileRestore.Failure
		FileRestore.Name FileRestore.Original FileRestore.Path FileRestore.Repository FileRestore.Request
		FileRestore.Source FileRestore.To`,
	"it is about a task, whose key has ids, and whose result keeps the names of that time": `TaskRecord.Call
		TaskRecord.Details TaskRecord.ID TaskRecord.Key TaskRecord.Kind TaskRecord.Request TaskRecord.State
		TaskRecord.Title TaskRecord.Volume TaskRecord.Why`,
	"it is about a restore from a repository, which knows volumes by id": `Repository.RestoreMode RestoredBackup.Name
		SiteRestore.Failure StepFailure.Why WithheldAccess.Repository`,
	"it is the maker of an invitation or a join token, which ends if that name is gone": `Maker.Node Maker.Token
		Maker.User`,
	"the leader asks the nodes for it again":                         "State.AdminTokenNodes",
	"it is about the sealed secrets of a backup":                     "CatalogKey.Key SealedSecrets.Paths",
	"it is about a key server, which follows its node to a new name": "KeyServer.Node KeyServer.URL ServerKey.Advert",
	"it is for a login": `Export.CHAPUser Host.CHAPUser Host.MutualUser Receiver.ClientID Receiver.User User.Password
		SecondFactor.Key State.SecondFactors`,
	"it is an id, or a word of the program": `APIToken.Role Alarm.Kind Event.Kind Event.Warning Export.Paths Host.Paths
		LeavingReplica.Why CorruptMark.Until MissedEvents.Kind MissedEvents.Warning Node.Release Outcome.Digest Receiver.Form Receiver.MinLevel
		Receiver.Trial
		Request.ID ScrubReport.Request ShareRule.Squash Snapshot.By Times.Zone Tunable.Key Tunables.Profile User.Role
		State.Declined DiskEncryption.Key DiskEncryption.ExposedSecrets NodeEncryption.BoundPolicy NodeEncryption.CleanedRound NodeEncryption.RemainingKey NodeEncryption.Round ServerKey.ID`,
}

func TestEffects(t *testing.T) {
	for name, c := range reported {
		st, v := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "a-1"}
		st.Upgraded = catalog.Version
		c.set(st, &v)
		st.Volumes = map[ids.Volume]catalog.Volume{v.ID: v}
		var got []string
		for _, e := range Effects(st, v, "b-1") {
			got = append(got, e.Kind+" "+e.Name)
			if e.Name == "exact" && !strings.HasSuffix(e.Text, "pmsapp schedule set exact --volumes 'x,b-1'") {
				t.Error(e.Text)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
		if st.Volumes[v.ID].Name != v.Name || Effects(st, v, v.Name) != nil {
			t.Errorf("%s: the state has changed, or the same name has effects", name)
		}
	}
}

// TestWithoutTokens: operators learn what a rename does to plugins, but not the names of tokens and users.
func TestWithoutTokens(t *testing.T) {
	st, v := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "a-1"}
	st.Upgraded, st.Volumes = catalog.Version, map[ids.Volume]catalog.Volume{v.ID: v}
	st.APITokens = []catalog.APIToken{{Name: "secret1", Prefix: "a-"}, {Name: "secret2", Prefix: "b-"}}
	st.Users = map[string]catalog.User{"secret3": {Name: "secret3", Prefix: "a-"}}
	st.Maps = map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "h"}}}
	got := WithoutTokens(Effects(st, v, "b-1"))
	if len(got) != 3 || slices.ContainsFunc(got, func(e api.RenameEffect) bool {
		return strings.Contains(e.Name+e.Text, "secret")
	}) {
		t.Error(got)
	}
}

// TestEveryText walks all fields of the catalog that have texts. A new one has to be added to reported or to
// unaffected.
func TestEveryText(t *testing.T) {
	var known []string
	for name := range reported {
		known = append(known, name)
	}
	for _, names := range unaffected {
		known = append(known, strings.Fields(names)...)
	}
	found := map[string]bool{}
	collectTexts(reflect.TypeFor[catalog.State](), "", found, map[reflect.Type]bool{})
	for name := range found {
		if !slices.Contains(known, name) {
			t.Errorf("can %s have the name of a volume, a node or a host, and what does a rename do to it?", name)
		}
	}
	for _, name := range known {
		if !found[name] {
			t.Errorf("the catalog has no text %s", name)
		}
	}
}

// collectTexts adds the fields to found that have a text in t, also as the key of a map. t is the type of field.
func collectTexts(t reflect.Type, field string, found map[string]bool, seen map[reflect.Type]bool) {
	switch t.Kind() {
	case reflect.String:
		found[field] = true
	case reflect.Map:
		collectTexts(t.Key(), field, found, seen)
		collectTexts(t.Elem(), field, found, seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		collectTexts(t.Elem(), field, found, seen)
	case reflect.Struct:
		if seen[t] {
			return
		}
		seen[t] = true
		for _, f := range reflect.VisibleFields(t) {
			if f.IsExported() && len(f.Index) == 1 {
				collectTexts(f.Type, t.Name()+"."+f.Name, found, seen)
			}
		}
	}
}
