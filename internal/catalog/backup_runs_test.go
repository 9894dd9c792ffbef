package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The life cycle of backups in the catalog, with failovers and faults, is simulated in package appliance/backup/plan.

func offsite() AddRepository {
	return AddRepository{ID: ids.ID{1}, Unique: "u", Settings: RepositorySettings{Name: "offsite", Address: "s3://h/b",
		Secrets: Secrets{Passphrase: "hush-the-phrase", KeyID: "hush-the-key-id", Key: "hush-the-key"}}}
}

// withRepository returns a cluster with a repository and a volume that is served.
func withRepository(t *testing.T) (m *machine, n [3]Node, v Volume, j RepositoryJob) {
	m = newMachine(t)
	n, v = m.three()
	m.do(FinishUpgrade{To: BackupsSince})
	m.serve(v.ID)
	m.do(offsite())
	return m, n, v, RepositoryJob{Epoch: 1, Repository: offsite().ID}
}

// wantBackup requests a backup as a person would.
func (m *machine) wantBackup(name string, v ids.Volume) BackupID {
	b := m.cut(name, v)
	b.BackupTo = offsite().ID
	m.do(b)
	return BackupID{v, b.Points[0].ID}
}

// backUp makes a backup that passes its check, and completes its run.
func (m *machine) backUp(name string, v ids.Volume) BackupID {
	id, j := m.wantBackup(name, v), RepositoryJob{m.s.Epoch, offsite().ID}
	m.do(BackupSaved{RepositoryJob: j, Snapshot: id.Snapshot})
	m.do(BackupsChecked{RepositoryJob: j, Passed: []BackupID{id}})
	m.do(RunSaved{RepositoryJob: j, Run: m.offsite().Last[v].Run, Volumes: 1})
	return id
}

func (m *machine) offsite() Repository { return m.s.Repositories[offsite().ID] }

// restoring creates a volume that is being restored, and serves it.
func (m *machine) restoring(like Volume, name string, isShare bool, g RestoreState) (Volume, RestoreJob) {
	v := like
	g.Repository = offsite().ID
	v.ID, v.Lineage, v.Name, v.Share, v.Restoring = ids.NewVolume(), ids.NewLineage(), name, isShare, &g
	m.do(CreateVolume{Epoch: 1, Volume: v})
	m.serve(v.ID)
	return m.s.Volumes[v.ID], RestoreJob{1, v.ID, v.Lineage}
}

// TestBackupsNeedUpgrade: nothing about backups is written before the upgrade is finished, nor by a cluster that does
// not use them.
func TestBackupsNeedUpgrade(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{To: BackupsSince - 1})
	m.serve(v.ID)
	x, cut := m.hourly("hourly"), m.cut("s", v.ID)
	m.do(PutSchedule{Schedule: x})
	m.do(cut)
	for _, word := range []string{"BackupTo", "Repositories", "Restoring"} {
		if bytes.Contains(snapshot(t, m.s), []byte(word)) {
			t.Errorf("the state has %s", word)
		}
	}
	x.BackupTo, cut.BackupTo, v.Restoring = ids.ID{1}, ids.ID{1}, &RestoreState{}
	all := []Body{PutSchedule{Schedule: x}, cut, CreateVolume{Volume: v}, AdoptVolume{Volume: v}}
	for _, c := range commandTable["backups"] {
		b, err := c.read([]byte("{}"))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	for _, b := range all {
		m.fails(ErrUnfinished, b)
	}
}

// TestNeverHalfAVolume walks all commands that name a volume. Each is refused while the volume is being restored, or is
// listed with the reason why it does no harm.
func TestNeverHalfAVolume(t *testing.T) {
	m, n, like, _ := withRepository(t)
	from := RestoreState{Backup: m.backUp("b", like.ID)}
	v, it := m.restoring(like, "lun", false, from)
	share, _ := m.restoring(like, "share", true, from)
	m.do(PutHost{Host{Name: "h", IQNs: []string{"iqn.h"}}})
	m.do(FinishUpgrade{To: ExportHostsSince})
	rules := []ShareRule{{Clients: netip.MustParsePrefix("192.0.2.0/24"), Squash: SquashNone}}
	refused := []Body{
		SetExport{1, Export{Volume: v.ID}}, MapLUN{1, v.ID, Mapping{Host: "h"}},
		SetMapReadOnly{Epoch: 1, Volume: v.ID, Host: "h"},
		ExportShare{1, ShareExport{share.ID, rules}}, m.cut("s", v.ID), BeginRollback{Epoch: 1, Volume: v.ID},
		ExportSnapshot{Epoch: 1, Volume: v.ID}, SetServer{Volume: v.ID, Server: n[1].ID},
		ResizeVolume{Epoch: 1, Volume: v.ID}, ChangeOutcomes{Epoch: 1, Volume: v.ID},
		ChangeReservations{Epoch: 1, Volume: v.ID}, BeginFileRestore{Volume: share.ID},
	}
	harmless := map[string]string{
		"it needs a snapshot or an export, and the volume has none": `change-sources drop-snapshot end-source
			prune-snapshots set-flatten set-snapshot set-whole went-back record-pruned end-file-restore`,
		"it is about a restored catalog, in which no restore goes on": "adopt-volume find-snapshot",
		"it takes the volume from hosts": `demote-volumes remove-export take-away unexport-share unexport-snapshot unmap-lun
			withdraw hold-served-volumes`,
		"it is about replicas": `add-member add-replica begin-copy cancel-pool-move drop-replica force-volume
			forget-replica move-to-pool recall-replica remove-member rescue retire-replica rival-force keep-blocks
			scrubbed served remove-idle-member remove-idle-unfenced end-eligibility confirm-servers readmit-replicas
			set-durability set-volatile set-volume-class set-wanted switch-pool relocate-replica record-progress
			put-removal`,
		"it is about the trash, which the volume skips": `delete-volume keep-volume purge-for-room purge-volume
			restore-volume wake-trashed confirm-purges`,
		"it is about scrubs, or the progress of work": "advance-cursors begin-scrub end-scrub set-scrub-deadline",
		"it needs a standby volume or a clone": "activate-volumes begin-copies make-share record-copies " +
			"save-cut trash-standby-volume",
		"it needs an import, which hosts get only when all of it is verified": "open-import checkpoint-import " +
			"finish-import",
		"it is about warnings, and holds snapshots": "raise-incident acknowledge-incidents",
		"it says where, or how, it would be served": "follow set-use",
		"it changes only words":                     "add-events rename-volume set-alarms set-labels",
		"it limits only the writes of NFS clients":  "set-user-quotas",
		"it is refused as an export is":             "reset-share-clock",
		"it concerns only mapped hosts":             "lift-bar fence-hosts",
		"it records unreadable ranges":              "accept-loss record-corruption",
		"it is about a guest":                       "set-guest prove-guest report-connector record-freezes",
		"it is about backups, or a step of the restore": `backups-checked backups-deleted change-tree create-volume
			delete-backups prune-backups repeat-backup restore-done restore-failed restore-progress resume-restore
			switch-restore`,
	}
	known := map[Kind]bool{}
	for _, b := range refused {
		m.fails(ErrRestoring, b)
		known[kindOf(b)] = true
	}
	for _, names := range harmless {
		for name := range strings.FieldsSeq(names) {
			known[Kind(name)] = true
		}
	}
	for kind, c := range commandTypes() {
		b, err := c.read([]byte("null"))
		if err != nil {
			t.Fatal(err)
		}
		if namesVolume(reflect.TypeOf(b), 0) && !known[kind] {
			t.Errorf("can %s let anybody use a volume that is being restored?", kind)
		}
	}
	m.do(UnmapLUN{1, v.ID, "h"}) // plugins take volumes from hosts without asking whether they have them
	m.do(RestoreDone{RestoreJob: it})
	m.do(refused[0])
}

// namesVolume tells whether a type has the id of a volume in it.
func namesVolume(t reflect.Type, depth int) bool {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[ids.Volume]():
		return true
	case kind == reflect.Slice || kind == reflect.Pointer:
		return namesVolume(t.Elem(), depth+1)
	case kind == reflect.Map:
		return namesVolume(t.Key(), depth+1)
	case kind == reflect.Struct && depth < 4:
		return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
			return namesVolume(f.Type, depth+1)
		})
	}
	return false
}

// TestSwitchRestore: only a restore that is stuck takes another backup, and only one of the same volume.
func TestSwitchRestore(t *testing.T) {
	m, _, like, j := withRepository(t)
	old, last := m.backUp("old", like.ID), m.backUp("new", like.ID)
	v, it := m.restoring(like, "back", false, RestoreState{Backup: last})
	instead := SwitchRestore{Volume: v.ID, Repository: j.Repository, Backup: old, Name: "old"}
	m.do(RestoreProgress{it, 4096, 512})
	m.fails(ErrInUse, instead)
	m.do(RestoreFailed{RestoreJob: it, Cause: CauseDamaged})
	m.fails(ErrInUse, SwitchRestore{Volume: v.ID, Repository: j.Repository, Backup: BackupID{v.ID, old.Snapshot}})
	m.do(instead)
	if g := m.s.Volumes[v.ID].Restoring; g.Backup != old || g.Offset+g.Zeros != 0 || !g.Switched || g.IsStuck() {
		t.Errorf("%+v", g)
	}
	m.do(RestoreDone{RestoreJob: it})
	m.fails(ErrInUse, instead)
}

// TestRestore: a restore protects its backup and its repository, starts again after volume force, and ends with the
// exports that are still possible.
func TestRestore(t *testing.T) {
	m, _, like, j := withRepository(t)
	old := m.backUp("old", like.ID)
	m.backUp("new", like.ID)
	m.do(PutHost{Host{Name: "h", IQNs: []string{"iqn.h"}}})
	v, it := m.restoring(like, "back", false, RestoreState{Backup: old, Maps: []Mapping{{Host: "gone"}, {Host: "h"}}})
	m.fails(ErrInUse, DeleteBackups{j.Repository, []BackupID{old}})
	m.fails(ErrInUse, RemoveRepository{j.Repository})
	if m.do(PruneBackups{j, []BackupID{old}}); len(m.offsite().Deletions) > 0 {
		t.Error("a backup is pruned while it is restored")
	}
	m.do(RestoreProgress{it, 4096, 512})
	if back := RestoredState(m.s, ids.NewLineage(), nil, m.at).Volumes[v.ID]; back.Restoring != nil || back.Note == "" {
		t.Errorf("a restored catalog would overwrite what hosts have written, or says nothing: %+v", back)
	}

	m.do(TakeOver{v.Replicas[0].Node, 2})
	m.do(ForceVolume{Epoch: 2, Volume: v.ID, Version: v.Version, Place: v.Replicas[0], From: v.Lineage,
		Lineage: ids.Lineage{7}})
	m.serve(v.ID)
	m.fails(ErrEpoch, RestoreProgress{it, 8192, 0})
	it.Epoch = 2
	m.fails(ErrNotWanted, RestoreProgress{it, 8192, 0})
	m.fails(ErrNotWanted, RestoreDone{RestoreJob: it})
	if g := m.s.Volumes[v.ID].Restoring; g.Offset != 0 || g.Zeros != 0 {
		t.Errorf("it goes on at %d with a replica that may lack what is before", g.Offset)
	}
	it.Lineage = ids.Lineage{7}
	if r := m.do(RestoreDone{RestoreJob: it}); len(r.Left) != 1 || len(m.s.Maps[v.ID]) != 1 {
		t.Errorf("%+v, %+v", r, m.s.Maps)
	}
	m.do(RestoreDone{RestoreJob: it})

	m.do(DeleteBackups{j.Repository, []BackupID{old}})
	v.ID, v.Name = ids.NewVolume(), "late"
	m.fails(ErrInUse, CreateVolume{Epoch: 2, Volume: v})
}

// TestDeletionCancelsBackup tries each way in which a snapshot or its volume can go while its backup is made.
func TestDeletionCancelsBackup(t *testing.T) {
	for name, c := range map[string]struct{ cloned, volume, forGood bool }{
		"the snapshot": {}, "a snapshot that a clone reads": {cloned: true}, "into the trash": {volume: true},
		"for good": {volume: true, forGood: true}, "hidden": {cloned: true, volume: true},
	} {
		m, _, v, j := withRepository(t)
		id := m.wantBackup("s", v.ID)
		m.do(BackupProgress{RepositoryJob: j, Snapshot: id.Snapshot, Offset: 1})
		x := m.s.Snapshots[v.ID][0]
		if x.By != BySchedule {
			t.Fatal("a full pool could not have the snapshot deleted")
		}
		if c.cloned {
			m.do(CreateVolume{Epoch: 1, Volume: cloneOf(v, x, "clone")})
		}
		switch {
		case !c.volume:
			m.do(DropSnapshot{Epoch: 1, Volume: v.ID, Snapshot: x.ID})
		case c.forGood:
			m.do(DeleteVolume{1, v.ID, 1, 0})
		default:
			m.do(DeleteVolume{1, v.ID, 1, 60})
		}
		m.fails(ErrNotWanted, BackupSaved{RepositoryJob: j, Snapshot: id.Snapshot})
		if r := m.offsite(); len(r.Wanted)+len(r.Runs) > 0 || len(r.Ended) != 1 || r.Ended[0].Lost != 1 {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

// TestSnapshotsOfBackups: only the base stays, and what is locked. It stays through a rename and the trash. A restored
// catalog deletes no snapshot, and does nothing that was wanted before.
func TestSnapshotsOfBackups(t *testing.T) {
	m, _, v, j := withRepository(t)
	names := func() (all []string) {
		for _, x := range m.s.Snapshots[v.ID] {
			all = append(all, x.Name)
		}
		return all
	}
	m.do(m.cut("own", v.ID))
	locked := m.backUp("locked", v.ID)
	m.do(SetSnapshot{Epoch: 1, Volume: v.ID, Snapshot: locked.Snapshot, LockedUntil: new(m.at.Add(time.Hour))})
	spent := m.backUp("spent", v.ID)
	base := m.backUp("base", v.ID)
	m.do(RenameVolume{Epoch: 1, Volume: v.ID, Name: "renamed"})
	m.do(DeleteVolume{1, v.ID, 1, 60})
	m.do(RestoreVolume{Volume: v.ID, Since: m.s.Trash[v.ID].Since})
	m.serve(v.ID)
	if m.offsite().Last[v.ID].BackupID != base || !slices.Equal(names(), []string{"own", "locked", "base"}) {
		t.Fatal(names(), m.offsite())
	}
	if m.do(PruneBackups{j, []BackupID{spent, base}}); !slices.Equal(m.offsite().Deletions, []BackupID{spent}) {
		t.Errorf("the last good backup is pruned: %+v", m.offsite())
	}
	m.wantBackup("wanted", v.ID)

	before := m.s
	m.s = RestoredState(m.backup(), ids.NewLineage(), nil, m.at)
	if r := m.offsite(); len(r.Wanted)+len(r.Runs)+len(r.Deletions) > 0 || r.Secrets != offsite().Settings.Secrets {
		t.Errorf("%+v", r)
	}
	if m.do(RemoveRepository{j.Repository}); len(names()) != 4 {
		t.Error("a restored catalog has deleted snapshots:", names())
	}
	m.s = before
	if m.do(RemoveRepository{j.Repository}); !slices.Equal(names(), []string{"own", "locked"}) {
		t.Error(names())
	}
}

// TestRepositoryNode: a repository follows its node to a new name, and can be given to another one when that is gone.
func TestRepositoryNode(t *testing.T) {
	m, n, _, j := withRepository(t)
	on := func(node string) SetRepository {
		b := SetRepository{j.Repository, m.offsite().RepositorySettings, m.offsite().Changed}
		b.Settings.Node = node
		return b
	}
	m.fails(ErrNoNode, on("nobody"))
	stale := on(n[1].Name)
	m.do(on(n[2].Name))
	m.fails(ErrRepositoryChanged, stale)
	n[2].Name = "renamed"
	m.do(PutNode{Node: n[2]})
	m.do(RemoveNode{n[2].ID})
	if _, ok := m.s.RepositoryNode(m.offsite().RepositorySettings); ok || m.offsite().Node != "renamed" {
		t.Error(m.offsite().Node)
	}
	m.do(on("renamed")) // other settings can still be changed
	m.do(on(n[0].Name))
}

// TestChangesAreAnnounced: a change of any setting, except the confirmation of the recovery sheet, leaves an event in
// the same command. So do a take-over and the removal.
func TestChangesAreAnnounced(t *testing.T) {
	m, n, _, j := withRepository(t)
	m.do(FinishUpgrade{To: Version})
	announces := func(b Body) bool {
		m.do(b)
		return slices.ContainsFunc(m.s.Events, func(e Event) bool {
			return e.Index == m.s.Index && e.Kind == string(event.RepositoryChanged) && event.Decode(e.Args).Name != ""
		})
	}
	for i, f := range reflect.VisibleFields(reflect.TypeFor[RepositorySettings]()) {
		x := m.offsite().RepositorySettings
		switch field := reflect.ValueOf(&x).Elem().Field(i); field.Kind() {
		case reflect.String:
			field.SetString(n[0].Name)
		case reflect.Bool:
			field.SetBool(true)
		case reflect.Struct:
			x.Secrets.Key = "another"
		default:
			field.SetInt(7)
		}
		if announces(SetRepository{j.Repository, x, m.offsite().Changed}) == (f.Name == "Confirmed") {
			t.Error(f.Name)
		}
	}
	if !announces(TakeOverRepository{j.Repository}) || !announces(RemoveRepository{j.Repository}) {
		t.Error("a take-over or a removal is not announced")
	}
}

// TestSecretsStayHidden: the secrets are in no text that is printed or logged of a repository, and in no failure or
// event, even if a server repeats them.
func TestSecretsStayHidden(t *testing.T) {
	m, _, v, j := withRepository(t)
	const echo = "hush-the-phrase hush-the-key-id hush-the-key is refused"
	_, it := m.restoring(v, "back", false, RestoreState{Backup: m.backUp("a", v.ID)})
	id := m.wantBackup("b", v.ID)
	m.do(RestoreFailed{it, CauseDenied, echo})
	m.do(JobFailed{RepositoryJob: j, Kind: JobClean, Cause: CauseDenied, Text: echo})
	for range MaxAttempts {
		m.do(JobFailed{RepositoryJob: j, Kind: JobBackup, Snapshot: id.Snapshot, Cause: CauseOther, Text: echo})
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %+v %#v %s %q %+v %+v", m.offsite(), offsite(), m.offsite(), m.offsite().Secrets,
		m.offsite().Secrets, m.s.Events, *m.s.Volumes[it.Volume].Restoring)
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "key", m.offsite().Secrets.Key)
	slog.New(slog.NewTextHandler(&out, nil)).Info("", "repository", m.offsite())
	if strings.Contains(out.String(), "hush") || strings.Count(out.String(), "is refused") < 4 {
		t.Error(out.String())
	}
	if n := bytes.Count(snapshot(t, m.s), []byte("hush")); n != 3 {
		t.Errorf("the state has the three secrets %d times", n)
	}
}

// TestOnlyTheWriterWrites: a cluster that only reads wants no backup and no deletion, and saves no token.
func TestOnlyTheWriterWrites(t *testing.T) {
	m, _, v, j := withRepository(t)
	id := m.backUp("a", v.ID)
	m.do(WriterFound{RepositoryJob: j})
	cut := m.cut("b", v.ID)
	cut.BackupTo = j.Repository
	writes := []Body{cut, DeleteBackups{j.Repository, []BackupID{id}}, PruneBackups{RepositoryJob: j},
		NextToken{j, WriterToken{1, ids.ID{1}}}}
	for _, b := range writes {
		m.fails(ErrNotWriter, b)
	}
	m.do(TakeOverRepository{j.Repository})
	for _, b := range writes {
		m.do(b)
	}
	twice := offsite()
	twice.ID, twice.Settings.Name = ids.ID{2}, "past"
	m.fails(ErrInUse, twice)
	twice.AsOf = m.at
	m.do(twice)
	if _, err := m.try(Command{Body: TakeOverRepository{twice.ID}}); !errors.Is(err, ErrInvalid) {
		t.Errorf("the past is taken over: %v", err)
	}
}
