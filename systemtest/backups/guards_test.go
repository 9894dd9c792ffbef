package backups

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestGuards: a schedule keeps the backups that its rules say, and one snapshot. No command can use a volume whose
// restore has stopped (invariant 40), and another backup can complete it. Changes of a repository are announced, and
// nothing shows its secrets.
func TestGuards(t *testing.T) {
	t.Parallel()
	server, dir, s := backupservers.S3(t), t.TempDir(), newSite(t, testsite.Options{Nodes: 1})
	vm := s.newDisk("vm1", 4*mib, 4*mib)
	offsite := sheet(s.Run("repository add offsite "+server.Bucket(t, "guards", false)+"/office --key-file",
		s.file(server.AccessKey, server.SecretKey)))
	s.warns("repository-sheet")
	s.warns("backup-missing")
	s.Run("repository confirm offsite --passphrase-file", s.file(offsite.passphrase()))
	s.Run(nightly("offsite"))
	var runs []api.Snapshot
	for range 4 {
		vm.write(0, 4096)
		made := ask[[]api.Snapshot](s, "schedule run nightly")
		s.complete(made)
		runs = append(runs, made[0])
	}
	var left []api.Backup
	st := s.awaitWithLeader("old backups to be deleted", func(api.Status) bool {
		left = ask[api.BackupList](s, "backup list").Backups
		return len(left) <= 2
	})
	if len(left) != 2 || left[0].ID != runs[2].ID || left[1].ID != runs[3].ID {
		t.Errorf("%+v are left of %+v", left, runs)
	}
	if got := ask[[]api.Snapshot](s, "snapshot list vm1"); len(got) != 1 || got[0].ID != runs[3].ID ||
		slices.ContainsFunc(st.Alerts, func(a api.Alert) bool { return a.View == "backups" }) {
		t.Errorf("%+v, %q", got, st.Warnings)
	}

	s.operatorLosesNothing()

	usb := sheet(s.Run("repository add usb", dir))
	db := s.newDisk("db", 16*mib, 4096)
	older := slices.Clone(db.want)
	s.Run("backup create db --to usb --name older")
	for off := 0; off < len(db.want); off += 4 * mib {
		db.write(off, mib)
	}
	s.Run("backup create db --to usb --name newer")
	corruptPacks(t, dir)
	s.Refuses("another backup", "backup restore db newer --as half")
	s.warns("backup-restore")
	s.Run("host add pve1 --iqn " + testsite.HostIQN)
	for _, command := range []string{"lun export half --everybody", "lun map half pve1", "snapshot create half",
		"volume copy half whole", "volume resize half +1M", "backup create half --to usb",
		"volume set half --server " + s.Nodes[0].Name, "repository remove usb --yes"} {
		s.Refuses("being restored", command)
	}
	note, list, _ := strings.Cut(s.Run("schedule run nightly --json"), "\n") // The note is on standard error.
	s.shows(note, "Volume half was left out")
	var made []api.Snapshot
	if err := json.Unmarshal([]byte(list), &made); err != nil || len(made) != 2 {
		t.Errorf("the schedule has taken %s: %v", list, err)
	}
	id := ask[api.Volume](s, "volume show half").ID
	s.Refuses("no volume is overwritten", "backup restore vm1 latest --as half")
	s.Run("backup restore db older --as half")
	if s.same("half", s.content("half"), older); ask[api.Volume](s, "volume show half").ID != id {
		t.Error("the volume has another id")
	}
	s.Refuses("no volume is overwritten", "backup restore db newer --as half")
	s.Refuses("--incomplete", "backup restore db newer --as cancelled")
	s.Run("backup cancel cancelled")
	s.Refuses("cancelled", "volume restore cancelled") // Half a volume does not go to the trash.
	s.idle()
	s.costsAreShown(vm)
	s.Run("schedule set nightly --keep-last 1 --yes")
	s.Run("repository set offsite --limit 9M")
	s.Run("repository remove usb --yes")

	shown := s.everythingShown()
	s.shows(shown, "repository offsite was changed: limit", "repository usb was removed", runs[3].Name+" is complete",
		"schedule nightly was run by hand", "schedule nightly keeps fewer backups", "has read the recovery sheet")
	for i, secret := range []string{server.SecretKey, offsite.passphrase(), usb.passphrase()} {
		if at := strings.Index(shown, secret); at >= 0 {
			t.Errorf("secret %d is shown after %q", i, shown[max(at-200, 0):at])
		}
	}
}

// operatorLosesNothing tries the ways to fewer backups with the token of an operator.
func (s *site) operatorLosesNothing() {
	s.T.Helper()
	s.Run("repository show offsite --sheet")
	s.Run("user rules --permanent-delete admins")
	as := []string{"--token-file", s.file(strings.Fields(s.Run("token add op --role operator"))[0])}
	for _, command := range []string{"schedule set nightly --keep-last 1 --yes", "schedule set nightly --every 1h",
		"schedule set nightly --backup-to none --yes", "schedule pause nightly", "schedule delete nightly",
		"schedule run nightly", "volume set vm1 --label backup=none", "backup delete vm1 latest --yes"} {
		s.Refuses("only admins may", command, as...)
	}
	s.Run("volume set vm1 --label owner=anna", as...)
}

// costsAreShown: in a run of unchanged volumes nothing is read, and the backups of a deleted volume go together.
func (s *site) costsAreShown(vm *disk) {
	s.T.Helper()
	s.Run("volume delete half --unexport --purge --yes")
	run := s.complete(ask[[]api.Snapshot](s, "schedule run nightly"))
	if b := ask[api.Backup](s, "backup show vm1 latest --from offsite"); b.Name != run || b.Read+b.Sent > 0 {
		s.T.Errorf("expected the backup %s, which reads and sends nothing, got %+v", run, b)
	}
	s.restores("vm1", run, vm.want, "--from", "offsite")
	s.awaitWithLeader("the size and the traffic", func(st api.Status) bool {
		u := st.Backups.Repositories[0].Usage
		return u != nil && u.Stored > 4*mib && u.Sent >= u.Stored && u.Received > 4*mib
	})
	s.shows(s.Run("repository show offsite"), "at the last check", "downloaded")
	s.Refuses("in the cluster or its trash", "backup delete-gone db --from offsite --yes")
	s.Run("volume delete db --unexport --purge --yes")
	s.shows(s.Run("backup delete-gone --all --from offsite --older-than 1d"), "no such backups")
	s.Refuses("--yes", "backup delete-gone --all --from offsite --accept cuts-host")
	s.shows(s.Run("backup delete-gone --all --from offsite --yes"), run)
	s.awaitWithLeader("only the backups of vm1 to be left", func(api.Status) bool {
		left := ask[api.BackupList](s, "backup list --from offsite").Backups
		return len(left) > 0 && !slices.ContainsFunc(left, func(b api.Backup) bool { return b.Volume != "vm1" })
	})
}

// everythingShown returns what people who are no admins may get to see: answers, the log, and the support bundle.
func (s *site) everythingShown() string {
	s.T.Helper()
	var all strings.Builder
	for _, command := range []string{"status --all", "event list", "repository list", "repository show offsite",
		"backup list", "schedule show nightly", "volume show vm1"} {
		fmt.Fprintln(&all, s.Run(command), s.Run(command+" --json"))
	}
	log, err := os.ReadFile(s.Nodes[0].Log)
	s.Must(err)
	all.Write(log)
	packed, err := s.Client().Support(s.Ctx)
	s.Must(err)
	files, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	s.Must(err)
	for _, f := range files.File {
		in, err := f.Open()
		s.Must(err)
		_, err = io.Copy(&all, in)
		s.Must(err)
	}
	return all.String()
}
