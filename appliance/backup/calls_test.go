package backup

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestTypedPassphrase: a passphrase of a sheet may be typed in small letters, and without its hyphens. Others stay as
// they are.
func TestTypedPassphrase(t *testing.T) {
	made := repository.NewPassphrase([]byte("a seed"))
	for _, text := range []string{made, " " + strings.ToLower(made), strings.ReplaceAll(made, "-", " "),
		strings.ReplaceAll(made, "-", "")} {
		if got := string(typedPassphrase(text)); got != made {
			t.Errorf("%q: %q", text, got)
		}
	}
	if got := string(typedPassphrase("Correct horse")); got != "Correct horse" {
		t.Error(got)
	}
}

// TestChoose: a name that fits several backups chooses none of them.
func TestChoose(t *testing.T) {
	backup := func(volume, snapshot byte, name string) repository.Backup {
		return repository.Backup{Volume: ids.Volume{volume}, VolumeName: "vm1", Snapshot: ids.ID{snapshot}, Name: name}
	}
	listing := []repository.Backup{backup(1, 1, "monday"), backup(2, 2, "monday"), backup(2, 3, "tuesday"),
		backup(2, 3, "tuesday")} // Volume 1 was deleted, and the last backup is being replaced.
	one := func() []Found { return describeBackups(catalog.Empty(), catalog.Repository{ID: ids.ID{1}}, listing) }
	two := append(one(), describeBackups(catalog.Empty(), catalog.Repository{ID: ids.ID{2}}, listing[:1])...)
	for _, c := range []struct {
		all  []Found
		name string
		want ids.ID
	}{
		{one(), "latest", ids.ID{3}}, {one(), "tuesday", ids.ID{3}}, {one(), ids.ID{1}.String(), ids.ID{1}},
		{one(), "monday", ids.ID{}}, {one(), "friday", ids.ID{}}, {two, "latest", ids.ID{}}, {nil, "latest", ids.ID{}},
	} {
		f, err := chooseBackup(c.all, api.BackupName{Volume: "vm1", Backup: c.name})
		if f.Backup.Snapshot != c.want || (err != nil) != c.want.IsZero() {
			t.Errorf("%s: %+v, %v", c.name, f.Shown, err)
		}
	}
}

// TestLatestIsNotSuspect: a backup that has failed a check is used only if somebody names it.
func TestLatestIsNotSuspect(t *testing.T) {
	volume := ids.Volume{1}
	origin := func(snapshot byte) catalog.BackupOrigin {
		return catalog.BackupOrigin{Volume: volume, Snapshot: ids.ID{snapshot}}
	}
	older, newest := origin(1), origin(2)
	damaged := catalog.JobFailure{Cause: catalog.CauseDamaged, Count: catalog.MaxAttempts}
	for name, c := range map[string]struct {
		last    catalog.LastBackup
		wanted  []catalog.WantedBackup
		refused bool
	}{
		"of another cluster": {},
		"passed":             {last: catalog.LastBackup{BackupOrigin: newest}},
		"turned bad":         {last: catalog.LastBackup{BackupOrigin: newest, Bad: true}, refused: true},
		"given up":           {last: catalog.LastBackup{BackupOrigin: older, Failure: damaged}, refused: true},
		"waits for its check": {last: catalog.LastBackup{BackupOrigin: older, Failure: damaged},
			wanted: []catalog.WantedBackup{{BackupOrigin: newest, Stage: catalog.StageSaved}}},
		"is made again": {last: catalog.LastBackup{BackupOrigin: older}, refused: true,
			wanted: []catalog.WantedBackup{{BackupOrigin: newest, Redo: catalog.RedoRepair}}},
	} {
		r := catalog.Repository{Last: map[ids.Volume]catalog.LastBackup{volume: c.last}, Wanted: c.wanted}
		for backup, refused := range map[string]bool{"latest": c.refused, "tuesday": false} {
			all := describeBackups(catalog.Empty(), r, []repository.Backup{{Volume: volume, Snapshot: older.Snapshot},
				{Volume: volume, Snapshot: newest.Snapshot, Name: "tuesday"}})
			if _, err := chooseBackup(all, api.BackupName{Volume: "vm1", Backup: backup}); (err != nil) != refused {
				t.Errorf("%s, as %s: %v", name, backup, err)
			}
		}
	}
}

// TestJobStates: the state of a backup job follows from the catalog alone, so any leader can report it to a waiting
// command.
func TestJobStates(t *testing.T) {
	run := catalog.BackupRun{ID: ids.ID{5}}
	away := catalog.JobFailure{Job: catalog.JobClean, Cause: catalog.CauseNotThere, Count: 1, Last: time.Unix(1, 0)}
	for name, c := range map[string]struct {
		r        catalog.Repository
		state    string
		retrying bool
	}{
		"waits": {catalog.Repository{Runs: []catalog.BackupRun{run}}, api.JobWaiting, false},
		"place is away": {catalog.Repository{Runs: []catalog.BackupRun{run}, Failures: []catalog.JobFailure{away}},
			api.JobWaiting, true},
		"was away before the command": {catalog.Repository{Runs: []catalog.BackupRun{run},
			Failures: []catalog.JobFailure{{Job: catalog.JobBackup, Count: 3}}}, api.JobWaiting, false},
		"another writer": {catalog.Repository{Runs: []catalog.BackupRun{run},
			Writer: catalog.WriterState{Other: &catalog.OtherWriter{}}}, api.JobWaiting, true},
		"done": {catalog.Repository{Ended: []catalog.BackupRun{{ID: run.ID, Good: 2}}}, api.JobDone, false},
		"half done": {catalog.Repository{Ended: []catalog.BackupRun{{ID: run.ID, Good: 1, Lost: 1}}}, api.JobFailed,
			false},
		"cancelled": {catalog.Repository{Ended: []catalog.BackupRun{run}}, api.JobFailed, false},
	} {
		st := &catalog.State{Repositories: map[ids.ID]catalog.Repository{{1}: c.r}}
		if j, ok := (jobView{st: st}).jobByID(run.ID.String()); !ok || j.State != c.state || j.Retrying != c.retrying {
			t.Errorf("%s: %+v", name, j)
		}
	}
}

// TestOwnShare: a mount is one of the cluster's own shares only if both the server and the export name match.
func TestOwnShare(t *testing.T) {
	st := catalog.Empty()
	st.Nodes = map[ids.Node]catalog.Node{{1}: {NFS: "192.0.2.1:2049"}}
	st.Volumes = map[ids.Volume]catalog.Volume{{1}: {ID: ids.Volume{1}, Name: "files", Share: true}}
	virtual := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.10:3260")}
	for source, want := range map[string]bool{"192.0.2.1:/files": true, "192.0.2.10:/files/backups": true,
		"127.0.0.1:/files": true, "192.0.2.2:/files": false, "127.0.0.1:/tunnel": false, ":": false} {
		server, export, _ := strings.Cut(source, ":")
		m := address.Mount{Export: export}
		m.Server, _ = netip.ParseAddr(server)
		if _, got := ownShareMountedAt(st, virtual, m); got != want {
			t.Errorf("%s: %v", source, got)
		}
	}
}

// TestSourceOfRun: a run of an earlier release names a later backup than its own. The restore takes its own.
func TestSourceOfRun(t *testing.T) {
	night, db, log := ids.ID{1}, ids.Volume{1}, ids.Volume{2}
	at := time.Unix(1e9, 0)
	w := runContents{run: repository.Run{Run: night, Name: "night", Time: at.Add(-time.Hour),
		Of: []repository.BackupOf{{Volume: db, Snapshot: ids.ID{13}}, {Volume: log, Snapshot: ids.ID{12}}}}}
	w.runs = []repository.Run{w.run}
	w.backups = describeBackups(catalog.Empty(), catalog.Repository{}, []repository.Backup{
		{Volume: db, Snapshot: ids.ID{11}, Run: night, Time: at, Order: 1},
		{Volume: log, Snapshot: ids.ID{12}, Run: night, Time: at, Order: 1},
		{Volume: db, Snapshot: ids.ID{13}, Run: ids.ID{2}, Time: at.Add(time.Second), Order: 2}})
	got := w.siteRun()
	if !slices.Equal(got.Named, []string{ids.ID{11}.String(), ids.ID{12}.String()}) || !got.Time.Equal(at) ||
		len(got.Runs) != 1 {
		t.Errorf("%+v", got)
	}
}

// TestBackupsOfDeletedVolumes: the backups of a volume in the cluster or in its trash are never among those that are
// deleted together.
func TestBackupsOfDeletedVolumes(t *testing.T) {
	st := catalog.Empty()
	st.Volumes = map[ids.Volume]catalog.Volume{{1}: {}, {2}: {Hidden: &catalog.HiddenVolume{}},
		{3}: {Hidden: &catalog.HiddenVolume{Purged: true}}}
	st.Trash = map[ids.Volume]catalog.TrashedVolume{{4}: {}}
	all := func() (out []Found) {
		for i := range byte(5) {
			out = append(out, Found{Backup: repository.Backup{Volume: ids.Volume{i + 1}}})
		}
		return out
	}
	if gone, err := backupsOfDeletedVolumes(st, all(), nil); err != nil || len(gone) != 2 {
		t.Errorf("%+v, %v", gone, err)
	}
	for i, isGone := range []bool{false, false, true, false, true} {
		gone, err := backupsOfDeletedVolumes(st, all(), []string{ids.Volume{byte(i + 1)}.String()})
		if (err == nil) != isGone || isGone && len(gone) != 1 {
			t.Errorf("volume %d: %+v, %v", i+1, gone, err)
		}
	}
}
