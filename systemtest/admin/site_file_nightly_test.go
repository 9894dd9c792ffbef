package admin

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestFileUndoesNoRemovalUnasked(t *testing.T) {
	t.Parallel()

	s := newWholeSite(t, 1)
	file := s.Run("site export")

	for _, commands := range []string{
		"user remove bob --tokens",
		"user set bob --role read-only",
		"lun unmap mapped esx1",
		"lun unmap named esx2",
		"lun unmap named esx2; host remove esx2",
		"lun unexport own",
		"share unexport docs",
		"address-group remove lab pc2",
		"host set esx1 --address 127.0.0.99",
		"host set esx1 --iqn iqn.2026-11.test:new",
		"host set esx2 --chap-user esx2 --secrets-file $DIR/other",
		"notify remove chat",
		"notify add chat $URL/other --change --type slack",
		"heartbeat remove",
		"heartbeat set $URL/second",
		"schedule delete nightly",
	} {
		for command := range strings.SplitSeq(s.expand(commands), ";") {
			s.Run(command, "--yes")
		}

		before := s.Run("site export")
		s.expect(3, "which was removed", "diff", file)
		s.expect(1, `"kind":"widens-access"`, "apply", file, "--accept", "cuts-host")
		if after := s.Run("site export"); after != before {
			t.Errorf("expected the file to leave %q in force, got\n%s", commands, after)
		}

		s.expect(0, "", "apply", file, "--accept", "widens-access,cuts-host,reduces-protection")
	}

	t.Log("the former place of a repository is not even tried")
	s.Must(os.Rename(s.expand("$DIR/nas"), s.expand("$DIR/moved")))
	s.Run(s.expand("repository set nas --address $DIR/moved --yes"))
	s.expect(3, "which was removed", "diff", file)
	s.expect(1, "on node1 of the repository nas, which was removed", "apply", file, "--accept", "unsafe-place")

	s.Must(os.Rename(s.expand("$DIR/moved"), s.expand("$DIR/nas")))
	s.expect(0, "", "apply", file, "--accept", "widens-access,unsafe-place,reduces-protection")

	t.Log("a removed repository is not even tried")
	s.Run("repository remove nas --yes")
	const nas = "repositories: {nas: {address: $DIR/nas, node: node1}}"
	s.expect(3, "which was removed", "diff", nas)
	s.expect(1, "the file brings back the repository nas", "apply", nas, "--accept", "unsafe-place")

	t.Log("what was never removed needs no acceptance, and a command needs none to undo a removal")
	s.expect(0, "created", "apply", "users: {carl: {role: admin, password_file: password}}")
	s.Run("lun unmap mapped esx1")
	s.Run("lun map mapped esx1 --accept unsafe-place")
}

func TestFileAppliesWhileANodeWithASizedPoolIsDown(t *testing.T) {
	t.Parallel()

	s := newFileSite(t, 3)
	s.Run("pool set node3 --size 2G", s.AwaitHealthy().Nodes[2].Pools[0].Path)
	file := s.Run("site export")

	s.Must(s.Kill(2))
	s.AwaitStatus("another leader", func(now api.Status) bool { return now.Leader != "" && now.Leader != "node3" })

	s.expect(0, "is offline, so it is not compared", "diff", file)
	s.expect(0, "is offline, so it is not compared", "apply", file)
}

func TestExactApplyOfTheFormerFileUndoesACommit(t *testing.T) {
	t.Parallel()

	s := newFileSite(t, 1)
	s.Must(os.Mkdir(filepath.Join(s.folder, "nas"), 0o700))
	s.Run("user add root --role admin --password-file", s.save("root", "another good password 7\n"))

	former := s.Run("site export")
	s.expect(0, "created", "apply", wholeSite, "--yes")

	s.expect(1, "the file takes the user bob away", "apply", former, "--exact")
	s.expect(0, "removed", "apply", former, "--exact", "--yes")

	plan, _ := s.site("diff", former, "--exact")
	var left []string
	for _, x := range plan.Extras {
		left = append(left, x.Kind)
	}

	want := []string{"repository", "volume", "volume", "volume", "share"}
	if plan.Changed || !slices.Equal(left, want) {
		t.Errorf("expected only %q to be left, got %s", want, describePlan(plan))
	}

	s.expect(1, "last admin", "apply", "format: 1\nusers: none", "--exact", "--yes")
	s.Refuses("without a format number", "site apply --exact --yes", s.save("old.yaml", "users: {root: }"))

	t.Log("the commit comes back, but only with an acceptance")
	s.expect(1, "the file brings back the user bob", "apply", wholeSite, "--accept", "cuts-host")
	s.expect(0, "created", "apply", wholeSite, "--yes")
	s.expect(0, "", "diff", wholeSite)
}

func TestUnreadableRepositoryStopsOnlyNewVolumes(t *testing.T) {
	t.Parallel()

	s := newWholeSite(t, 1)
	file := s.Run("site export")
	s.Must(os.Rename(filepath.Join(s.folder, "nas"), filepath.Join(s.folder, "unmounted")))

	s.expect(0, "", "diff", file, "--exact")
	s.expect(0, "", "apply", file, "--exact")
	s.expect(0, "changed", "apply", "volumes: {own: {note: kept}}")
	s.expect(1, "cannot be read now", "apply", "volumes: {new: {size: 16M, replicas: 1}}", "--yes")
}

var siteVolumes = flag.Int("site-volumes", 10, "how many volumes TestUnchangedFileOfManyVolumes has")

// With -v and -site-volumes 1000, this test prints the times of a large site. It does not judge them.
func TestUnchangedFileOfManyVolumes(t *testing.T) {
	t.Parallel()

	s := newFileSite(t, 1)
	for i := range *siteVolumes {
		s.CreateVolume(api.NewVolume{Name: fmt.Sprint("vm", i), Size: 1 << 20, Replicas: 1})
	}

	file := s.Run("site export")
	for _, command := range []string{"diff", "apply"} {
		began := time.Now()
		plan, status := s.site(command, file)
		t.Logf("site %s took %v for %d volumes", command, time.Since(began), *siteVolumes)

		if status != 0 || plan.Changed || len(plan.Steps) < *siteVolumes {
			t.Errorf("expected site %s to find each volume unchanged, got %d and %s", command, status,
				describePlan(plan))
		}
	}
}

func TestFileNeverPutsAnEmptyVolumeInThePlaceOfData(t *testing.T) {
	t.Parallel()

	lost := newWholeSite(t, 1)
	file := lost.Run("site export")

	lost.Run("backup create own")
	lost.AwaitTrue("the backup", func() bool {
		list, err := lost.Client().Backups(lost.Ctx, api.BackupsQuery{})
		return err == nil && len(list.Backups) > 0
	})

	lost.Run("volume delete mapped --unexport --yes")
	lost.expect(1, "pmsapp volume restore mapped", "apply", file, "--yes")
	lost.Run("volume restore mapped")
	lost.expect(0, "", "apply", file, "--yes")

	t.Log("another cluster gets the same file")
	s := newFileSite(t, 1)
	s.folder = lost.folder

	s.save("secrets/repository-nas.passphrase", "not the passphrase\n")
	s.expect(1, "a step for repositories: nas was refused", "apply", file, "--accept", "widens-access")
	s.expect(3, "the file names another cluster", "diff", file)

	s.save("secrets/repository-nas.passphrase", lost.Run("repository show nas --sheet"))
	s.expect(1, "pmsapp backup restore own latest --from nas", "apply", file, "--yes")
	s.Refuses("own", "volume show own")
	s.Run("volume show named")

	s.expect(0, "created", "apply", file, "--yes", "--accept", string(api.EmptyVolume))
}

func TestTwoAppliesAtOnceBothSucceed(t *testing.T) {
	t.Parallel()

	s := newFileSite(t, 1)
	s.Must(os.Mkdir(filepath.Join(s.folder, "nas"), 0o700))
	file := s.save("site.yaml", wholeSite)

	var both sync.WaitGroup
	for range 2 {
		both.Go(func() {
			out, err := s.Command(s.Ctx, "site apply --yes", file).CombinedOutput()
			if err != nil {
				t.Errorf("expected both commands to succeed, got %v:\n%s", err, out)
			}
		})
	}
	both.Wait()

	s.expect(0, "", "diff", wholeSite)

	t.Log("apply passes the advice of the single commands on")
	s.expect(0, "run their script again", "apply", "timeouts: {hosts.noop_timeout: 30s}", "--yes")
	s.expect(0, "write", "apply", "shares: {office: {size: 16M, replicas: 1, rules: {127.0.0.0/8: }}}")
}

func TestNewVolumeHasTwoReplicasByDefault(t *testing.T) {
	t.Parallel()

	s := newFileSite(t, 2)
	if v := s.CreateVolume(api.NewVolume{Name: "vm1", Size: 1 << 20}); len(v.Replicas) != 2 {
		t.Errorf("expected two replicas, got %+v", v.Replicas)
	}
}

// The site and the tasks are those of the manual.
func TestAnsibleAppliesTheManualsSiteWithAVault(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ansible-playbook"); err != nil {
		t.Skip("needs Debian's ansible-core, which make deps installs")
	}

	manual, err := os.ReadFile("../../docs/SITEFILE.md")
	if err != nil {
		t.Fatal(err)
	}
	block := func(start string) string {
		return regexp.MustCompile(`(?m)^    ` + start + `.*\n(    .*\n)*`).FindString(string(manual))
	}

	const password = "correct horse battery 9"

	s := newFileSite(t, 2)
	s.save("site.yaml", block("format: 1"))
	s.save("vault-password", "opens the vault\n")
	s.save("secrets/anna", password+"\n")
	s.save("secrets/esx1", "the secret of esx1\n")
	s.save("play.yaml", "- hosts: localhost\n  gather_facts: false\n  tasks:\n"+
		strings.ReplaceAll(block("- name:"), "/root/site", "$DIR/copy"))

	ansible := func(program string, args ...string) string {
		cmd := exec.CommandContext(s.Ctx, program, append(args, "--vault-password-file", "vault-password")...)
		cmd.Dir = s.folder
		cmd.Env = append(os.Environ(), "PMSAPP_CONFIG="+s.Nodes[0].File, "PMSAPP_ACCEPT=",
			"LC_ALL=C.UTF-8", "ANSIBLE_HOME="+s.folder,
			"ANSIBLE_REMOTE_TMP="+s.folder, fmt.Sprint("PATH=", filepath.Dir(s.Binary), ":", os.Getenv("PATH")))

		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", program, err, out)
		}

		return string(out)
	}

	ansible("ansible-vault", "encrypt", "secrets/anna", "secrets/esx1")
	for _, want := range []string{"changed=2", "changed=0"} {
		if out := ansible("ansible-playbook", "play.yaml"); !strings.Contains(out, want) {
			t.Errorf("expected %s, got\n%s", want, out)
		}
	}

	newREST(t, s.Site, 0).must("POST", "/v1/login", api.NewRequest(), `{"user":"anna","password":"`+password+`"}`, nil)
}
