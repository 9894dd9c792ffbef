package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// madeAt returns the backup of a volume at so many hours after a midnight.
func madeAt(volume byte, hour int) Found {
	return Found{Shown: api.Backup{Name: fmt.Sprint(hour)}, Backup: repository.Backup{Volume: ids.Volume{volume},
		Snapshot: ids.ID{volume, byte(hour)}, Time: time.Date(2027, 1, 1, hour, 0, 0, 0, time.UTC)}}
}

// TestNewestConsistentRun: each run is written as its hour and the volumes that it backs up. With ! its backups are
// damaged. With ? the chosen run is not consistent.
func TestNewestConsistentRun(t *testing.T) {
	for history, want := range map[string]string{
		"0:ab 24:ab":          "24:ab",
		"0:ab 12:a":           "0:ab",
		"0:ab 1:c 12:a 13:a":  "1:c",
		"0:ab 1:c 12:c":       "12:c",
		"0:ab 11:a 12:b":      "12:b",
		"0:ab 24:a":           "24:a?", // One failed backup must not cost the others a night.
		"0:ab 12:a 13:c":      "13:c?",
		"0:ab! 12:a":          "12:a?",
		"0:ab 1:ab 2:ab 23:b": "2:ab",
	} {
		var runs []repository.Run
		var all []Found
		last := map[byte]Found{}
		for text := range strings.FieldsSeq(history) {
			hour, volumes := 0, ""
			fmt.Sscanf(strings.TrimSuffix(text, "!"), "%d:%s", &hour, &volumes)
			run := repository.Run{ID: text, Time: madeAt(0, hour).Backup.Time}
			for _, v := range []byte(volumes) {
				f := madeAt(v, hour)
				f.Shown.FailedCheck = strings.HasSuffix(text, "!")
				all, last[v] = append(all, f), f
			}
			for _, f := range last {
				run.Of = append(run.Of, repository.BackupOf(f.backupID()))
			}
			runs = append(runs, run)
		}
		got, isConsistent := newestConsistentRun(runs, all, func(catalog.BackupID) bool { return false })
		if !isConsistent {
			got.ID += "?"
		}
		if got.ID != want {
			t.Errorf("%s: it takes %s, want %s", history, got.ID, want)
		}
	}
}

// TestChooseCopy: a schedule sends to the repositories a, b and c. c is unplugged, and has the backup of the hour 2.
// A copy with ! has failed a check, one with ? has unreadable bytes, and one with + is of a newer release.
func TestChooseCopy(t *testing.T) {
	st := catalog.Empty()
	st.Schedules = map[ids.ID]catalog.Schedule{{}: {BackupTo: ids.ID{'a'}, AlsoTo: []ids.ID{{'b'}, {'c'}}}}
	st.Repositories = map[ids.ID]catalog.Repository{{'c'}: {ID: ids.ID{'c'},
		RepositorySettings: catalog.RepositorySettings{Name: "c"},
		Last: map[ids.Volume]catalog.LastBackup{{1}: {BackupOrigin: catalog.BackupOrigin{
			Time: madeAt(1, 2).Backup.Time}}}}}
	for _, c := range []struct{ listed, name, want string }{
		{"a1 a3 b1 b3", "latest", "a3 of 2"},
		{"a1 b1 b3", "latest", "b3 of 1"},
		{"a3! b3", "latest", "b3 of 2"},
		{"a3? b3", "latest", "b3 of 2"},
		{"a3? b3!", "latest", "a3 of 2"},
		{"a3+ b3", "3", "b3 of 2"},
		{"a1 a3 b1", "1", "a1 of 2"},
		{"a4! b3", "latest", ""},
		{"a1 b1", "latest", ""},
		{"a3 d3", "latest", ""},
	} {
		var all []Found
		for text := range strings.FieldsSeq(c.listed) {
			f := madeAt(1, int(text[1]-'0'))
			f.Repository.ID, f.Shown.FailedCheck = ids.ID{text[0]}, strings.HasSuffix(text, "!")
			f.Shown.Unreadable, f.Shown.Newer = int64(strings.Count(text, "?")), strings.HasSuffix(text, "+")
			all = append(all, f)
		}
		got := ""
		if f, ok := chooseCopy(st, all, []api.SilentRepository{{Name: "c"}}, api.BackupName{Backup: c.name}); ok {
			got = fmt.Sprintf("%c%s of %d", f.Repository.ID[0], f.Shown.Name, f.Shown.Copies)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
