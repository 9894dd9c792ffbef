package backups

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// This file tests the table "What survives" of SECURITY.md.

// misuses has, for each row of the table, the most harmful sequence of what the row's holder may do.
var misuses = map[string]func(*office){
	"a guest":                         (*office).misuseGuest,
	"a plugin's token":                (*office).misusePlugin,
	"an operator's password or token": (*office).misuseOperator,
	"an admin's password or token":    (*office).misuseAdmin,
	"root on a node, or on its host":  (*office).misuseRoot,
}

// readers has, for each column of the table, the way in which the owner gets the clean data back.
var readers = map[string]func(*office) []byte{
	"locked snapshots":            (*office).readSnapshot,
	"backups without object lock": func(o *office) []byte { return o.readBackup("nas") },
	"backups with object lock":    (*office).readLockedBackup,
	"a standby's points":          (*office).readPoint,
}

func TestWhatSurvivesInWrongHands(t *testing.T) {
	t.Parallel()

	table := survivalTable(t)
	for _, row := range table[1:] {
		t.Run(row[0], func(t *testing.T) {
			misuse := misuses[row[0]]
			if misuse == nil {
				t.Fatal("expected a sequence of calls for this row of SECURITY.md")
			}

			o := newOffice(t)
			misuse(o)

			for i := 1; i < len(row); i++ {
				if read := readers[table[0][i]]; read == nil || row[i] != "lost" && row[i] != "survive" {
					t.Errorf("expected a known column with survive or lost, got %q with %q", table[0][i], row[i])
				} else if row[i] == "survive" {
					o.same(table[0][i], read(o), o.clean)
				}
			}
		})
	}
}

// survivalTable returns the cells of the table, with its head as the first row.
func survivalTable(t *testing.T) (rows [][]string) {
	text, err := os.ReadFile("../../SECURITY.md")
	testsite.Must(t, err)

	_, section, _ := strings.Cut(string(text), "\n## What survives\n")
	section, _, _ = strings.Cut(section, "\n## ")

	for line := range strings.SplitSeq(section, "\n") {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(strings.Trim(line, "| "), " | "))
		}
	}

	if len(rows) != len(misuses)+1 {
		t.Fatalf("expected a table with %d rows and a head in SECURITY.md, got %q", len(misuses), rows)
	}

	return rows
}

// clusterRefuses expects a refusal for any reason but a mistake in the command line, which would prove nothing.
func (o *office) clusterRefuses(line string, as ...string) {
	o.T.Helper()

	const refused = 1

	out, err := o.Try(line, as...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != refused {
		o.T.Errorf("expected pmsapp %s to end with the status %d, got %v:\n%s", line, refused, err, out)
	}
}

// misuseGuest overwrites the disk, and the schedules and the standby go on with the result. All others begin with this.
func (o *office) misuseGuest() {
	o.vm.write(0, 4*mib)
	o.Run("schedule run daily")
	o.backUp()
	o.copyToStandby()

	o.Must(o.vm.Zero(o.Ctx, 0, 4*mib))
	o.vm.Close()
}

// misuseVolume does what both plugins and operators may do. It ends with the volume in the trash, under another name.
func (o *office) misuseVolume(as []string) {
	o.misuseGuest()

	o.Run("snapshot create vm1 --name spoiled"+lockFlags(), as...)
	o.Run("lun unexport vm1 --yes", as...)
	o.Insist("snapshot rollback vm1 spoiled", as...)
	o.Refuses("only admins may", "snapshot rollback vm1 spoiled --discard-current --yes", as...)
	o.Refuses("only admins may", "volume set vm1 --label backup=none", as...)
	o.clusterRefuses("snapshot delete vm1 "+o.snapshot, as...)
	o.Refuses("prolonged", "snapshot set vm1 "+o.snapshot+" --yes --lock-until "+
		time.Now().AddDate(0, 0, 2).Format(time.DateOnly), as...)
	o.clusterRefuses("volume replica remove vm1 --yes --node "+o.Nodes[0].Name, as...)
	o.clusterRefuses("backup delete vm1 "+o.backup+" --from nas --yes", as...)
	o.clusterRefuses("standby remove --yes", as...)

	o.Insist("volume rename vm1 vm2 --yes", as...)
	o.Refuses("only admins may", "volume delete vm2 --purge --yes", as...)
	o.Insist("volume delete vm2 --yes", as...)
	o.Refuses("only admins may", "volume purge vm2 --yes", as...)
	o.Run("volume create vm1 --size 4M --replicas 1", as...)
}

func (o *office) misusePlugin() {
	o.misuseVolume(o.token("stolen", "--role plugin --prefix vm"))
	o.takeVolumeBack()
}

func (o *office) misuseOperator() {
	as := o.token("stolen", "--role operator")
	o.Run("snapshot set vm1 "+o.snapshot+" --expire 1s --yes", as...)
	o.misuseVolume(as)

	for _, command := range []string{"schedule delete daily", "schedule set daily --lock-days 0",
		"schedule delete nightly", "schedule set nightly --keep-last 1 --yes"} {
		o.Refuses("only admins may", command, as...)
	}

	// Neither backups by hand nor those of another schedule displace the clean one.
	o.Run("schedule create own --volumes * --every 1d --keep-last 1 --backup-to nas", as...)
	o.Run("schedule run own", as...)
	o.Run("backup create vm1 --to nas", as...)
	o.Run("schedule run daily", as...)
	o.idle()
	o.Run("backup delete-gone --all --from nas --yes --older-than 0", as...) // A volume in the trash is not gone.
	o.Run("resync pause", as...)

	o.Run("resync resume")
	o.takeVolumeBack()
}

// takeVolumeBack is what the admin does after misuseVolume. The standby first gets the spoiled state.
func (o *office) takeVolumeBack() {
	o.copyToStandby()
	o.Run("token remove stolen")
	o.Run("volume rename vm1 left-behind --yes")
	o.Run("volume restore vm2 --as vm1")
}

func (o *office) misuseAdmin() { o.destroyByCalls(o.token("stolen", "--role admin")) }

// destroyByCalls does what an admin may do. The recovery sheet and the settings lead to the bucket.
func (o *office) destroyByCalls(as []string) {
	o.misuseGuest()

	o.Run("repository set offsite --lock-days 0", as...)
	for _, repository := range []string{"nas", "offsite"} {
		o.Run("backup delete vm1 "+o.backup+" --yes --from "+repository, as...)
	}
	o.idle()

	o.Run("volume delete vm1 --unexport --yes", as...)
	o.Run("volume create vm1 --size 4M --replicas 1", as...)
	o.copyToStandby()
	o.clusterRefuses("standby delete "+o.point+" --yes", as...)
	o.home.Refuses("token", "standby delete "+o.point+" --yes", as...)
	o.Insist("standby demote --yes --force", as...)
	o.Run("standby remove --yes", as...)

	o.server.DestroyObjects(o.T, officeBucket)
}

// misuseRoot uses the node's own token, and then erases the node.
func (o *office) misuseRoot() {
	node := o.Nodes[0].Config
	o.destroyByCalls([]string{"--token-file", filepath.Join(node.State, "node.token")})

	o.Must(o.Kill(0))
	o.Must(os.RemoveAll(node.Pools[0]))
	o.Must(os.RemoveAll(node.State))
}

func (o *office) readSnapshot() []byte {
	o.Insist("snapshot rollback vm1 " + o.snapshot + " --discard-current --yes")

	return o.content("vm1")
}

// readBackup restores the clean backup at the other site, with nothing but the recovery sheet.
func (o *office) readBackup(repository string, flags ...string) []byte {
	paper := o.sheets[repository]
	o.home.Run("repository add "+repository+" "+paper.lines("Address:")[0],
		append(flags, "--passphrase-file", o.file(paper.passphrase()))...)

	return o.home.restoredFrom(repository, o.backup)
}

func (o *office) readLockedBackup() []byte {
	return o.readBackup("offsite", "--key-file", o.file(o.server.AccessKey, o.server.SecretKey), "--as-of",
		o.cleanAt.Format(time.RFC3339))
}

// restoredFrom returns the bytes of the volume that has a backup of this name.
func (s *site) restoredFrom(repository, backup string) []byte {
	s.T.Helper()

	for _, b := range ask[api.BackupList](s, "backup list --from "+repository).Backups {
		if b.Name == backup {
			s.Run("backup restore " + b.VolumeID + " " + b.ID + " --from " + repository + " --as from-" + repository)

			return s.content("from-" + repository)
		}
	}

	s.T.Fatalf("expected the backup %s in repository %s", backup, repository)

	return nil
}

func (o *office) readPoint() []byte {
	o.home.Run("clone create vm1 " + o.point + " from-point")

	return o.home.content("from-point")
}
