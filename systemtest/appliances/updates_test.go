package appliances

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// library is a sample package that unattended updates may install. The others stand for those that must wait.
const library = "libsample"

var heldBack = []string{"linux-image-sample", "systemd-sample", "cryptsetup-sample"}

// These scripts print the id of the machine's boot, and the version of the sample library.
const (
	bootID         = "cat /proc/sys/kernel/random/boot_id"
	libraryVersion = "dpkg-query -W -f '${Version} ${db:Status-Status}' " + library
)

// updatedSite is a site whose machines get their updates from an archive of the test.
type updatedSite struct {
	site
	host      *host
	security  string // the directory of the repository that stands for Debian's security archive
	program   string // pmsapp, for the admin's own computer
	tokenFile string
	release   string // the version of our packages in the archive
}

// TestApplianceUpdates updates two appliances and a witness with the real apt and systemd, while a host writes.
func TestApplianceUpdates(t *testing.T) {
	prepared, inside := container.Inside(t, func() string {
		packages := debianPackages(t)
		return tree(t, packages) + "\n" + packages
	})
	if !inside {
		return
	}
	kept, packages, _ := strings.Cut(prepared, "\n")
	s := setUpWithArchive(t, kept, packages)

	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"unattended", s.installsSecurityUpdatesOnOneNode},
		{"clean", s.updatesAndRebootsAll},
		{"broken package", s.stopsAtBrokenPackage},
		{"power cut", s.survivesPowerCut},
		{"guards", s.refusesUnsafeUpdates},
		{"button", s.updatesByTheButton},
	} {
		isPassed := t.Run(part.name, func(t *testing.T) {
			s.host.takeLongestPause()
			part.run(t)
			s.host.waitForProgress(t)
			t.Log("the host's longest pause was", s.host.takeLongestPause())
		})
		if !isPassed {
			for _, m := range s.machines(t) {
				log, _ := m.Try("journalctl --no-pager --lines=60 --identifier=pmsapp-update --identifier=pmsapp")
				t.Logf("%s:\n%s", m.Name, log)
			}
			return
		}
	}
}

// setUpWithArchive starts a site with the first versions of the samples. The archive has newer ones of all packages.
func setUpWithArchive(t *testing.T, tree, packages string) *updatedSite {
	a, dir := startArchive(t), t.TempDir()
	s := &updatedSite{security: a.repository(t, "security"), program: dir + "/pmsapp", tokenFile: dir + "/token"}

	s.image = container.Change(t, install(t, tree, packages), func(root string) {
		a.useInsteadOfDebian(t, root, archiveURL+"/security ./")
		for _, name := range append(heldBack, library) {
			sample{name: name, version: 1}.build(t, root+"/tmp")
		}
		container.Run(t, "chroot", root, "sh", "-ec", `dpkg --install /tmp/*.deb && rm /tmp/*.deb
systemctl --quiet mask pmsapp-update.timer`) // the test starts its service
		container.Run(t, "cp", root+"/usr/bin/pmsapp", s.program)
	})

	own := a.repository(t, "pmsapp")
	s.release = newer(t, packages, own)
	container.Run(t, top+"/packaging/debian/repository", own, archiveKey)
	for _, name := range heldBack {
		sample{name: name, version: 2, postinst: "touch /run/reboot-required"}.build(t, s.security)
	}
	s.publish(t, sample{name: library, version: 2})

	s.source = fmt.Sprintf("- [sh, -c, 'printf %%s \"$0\" >/run/pmsapp.asc', %q]\n", a.key) +
		"- appliance source " + archiveURL + "/pmsapp /run/pmsapp.asc\n"
	s.setUp(t)
	s.node1.Run("pmsapp token add test --role admin --out /root/token")
	container.Run(t, "cp", s.node1.Root+"/root/token", s.tokenFile)
	s.host = startHost(t, "vm1")
	s.host.waitForProgress(t)

	return s
}

// publish adds a security update to the archive.
func (s *updatedSite) publish(t *testing.T, p sample) {
	p.build(t, s.security)
	signAsDebian(t, s.security, "Debian-Security", debian.Appliance+"-security")
}

func (s *updatedSite) machines(t *testing.T) []machine {
	return []machine{s.witness.in(t), s.node1.in(t), s.node2.in(t)}
}

// each runs a script on the witness and both nodes, and returns their outputs in this order.
func (s *updatedSite) each(t *testing.T, script string) (outputs []string) {
	for _, m := range s.machines(t) {
		outputs = append(outputs, m.Run(script))
	}

	return outputs
}

func (s *updatedSite) expectEach(t *testing.T, script string, want ...string) {
	t.Helper()
	if got := s.each(t, script); !slices.Equal(got, want) {
		t.Errorf("%s should print %q, but prints %q", script, want, got)
	}
}

// command returns a command of pmsapp on the admin's own computer.
func (s *updatedSite) command(args ...string) *exec.Cmd {
	return exec.Command(s.program, append([]string{"--api", s.node1.address + ":7443," + s.node2.address + ":7443",
		"--token-file", s.tokenFile}, args...)...)
}

func (s *updatedSite) status() (status api.Status, err error) {
	out, err := s.command("status", "--json").Output()
	if err != nil {
		return status, err
	}

	err = json.Unmarshal(out, &status)
	return status, err
}

// runUntil plays the hypervisor, which starts the machines that reboot, until isOver returns true.
func runUntil(t *testing.T, machines []machine, what string, isOver func() bool) {
	t.Helper()
	err := local.Wait(t.Context(), what, 15*time.Minute, func(context.Context) (bool, error) {
		for _, m := range machines {
			if m.IsHalted() {
				m.WaitHalted()
				m.Boot()
				m.WaitReady()
			}
		}
		return isOver(), nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// apply runs `cluster upgrade apply`, calls meanwhile again and again, and returns what the command has printed.
func (s *updatedSite) apply(t *testing.T, meanwhile func()) (output string, err error) {
	t.Helper()
	s.node1.in(t).waitHealthy()
	p := child.Start(t, s.command("cluster", "upgrade", "apply"))
	p.ExpectExit()
	runUntil(t, s.machines(t), "the update to end", func() bool {
		meanwhile()
		select {
		case <-p.Done():
			return true
		default:
			return false
		}
	})

	t.Log(p.Output())
	return p.Output(), p.Wait()
}

func (s *updatedSite) installsSecurityUpdatesOnOneNode(t *testing.T) {
	s.node1.in(t).waitHealthy()
	processes, day := s.each(t, program), time.Now().UTC().YearDay()

	// A source that cannot be read must hold back none of Debian's updates.
	const dead = "/etc/apt/sources.list.d/dead.list"
	s.each(t, "echo 'deb "+archiveURL+"/dead ./' >"+dead+" && systemctl start pmsapp-update.service")
	versions := s.each(t, libraryVersion)
	s.each(t, "rm "+dead+" && systemctl start pmsapp-update.service")

	slices.Sort(versions)
	isSameDay := time.Now().UTC().YearDay() == day
	if want := []string{"1 installed", "1 installed", "2 installed"}; isSameDay && !slices.Equal(versions, want) {
		t.Errorf("one node should have the new library, but the versions are %q", versions)
	}
	s.expectEach(t, "dpkg-query -W -f '${Version}' "+strings.Join(heldBack, " "), "111", "111", "111")
	s.expectEach(t, program, processes...)

	for _, want := range []string{"5 updates are pending, 3 for security.", "6 updates are pending, 4 for security."} {
		runUntil(t, s.machines(t), "the status to say "+want, func() bool {
			out, _ := s.command("status", "--all").Output()
			return strings.Contains(string(out), want) && !strings.Contains(string(out), "not known yet")
		})
	}
	metrics := s.node1.in(t).Run("curl --silent --insecure --header \"Authorization: Bearer $(cat /root/token)\" " +
		"https://" + virtual + ":7443/metrics")
	if want := `pmsapp_node_security_updates_pending{node="witness"} `; !strings.Contains(metrics, want) {
		t.Errorf("the metrics should have %s, but are:\n%s", want, metrics)
	}
}

func (s *updatedSite) updatesAndRebootsAll(t *testing.T) {
	boots := s.each(t, bootID)
	output, err := s.apply(t, func() {})
	if err != nil || strings.Count(output, ": No update is pending.\n") != 3 {
		t.Fatalf("all three should be up to date, but the command has ended with %v", err)
	}

	s.expectEach(t, "dpkg-query -W -f '${Version}' pmsapp", s.release, s.release, s.release)
	s.expectEach(t, "dpkg-query -W -f '${Version}' "+strings.Join(heldBack, " "), "222", "222", "222")
	for i, boot := range s.each(t, bootID) {
		if boot == boots[i] {
			t.Errorf("%s should have rebooted, but has not", s.machines(t)[i].Name)
		}
	}
}

func (s *updatedSite) stopsAtBrokenPackage(t *testing.T) {
	processes := s.each(t, program)
	s.publish(t, sample{name: library, version: 3, postinst: "echo this package is broken; exit 1"})

	output, err := s.apply(t, func() {})
	for _, want := range []string{"stopped at witness", "this package is broken", "dpkg returned an error code"} {
		if err == nil || !strings.Contains(output, want) {
			t.Errorf("the command should fail with %q, but has ended with %v", want, err)
		}
	}
	s.expectEach(t, libraryVersion, "3 half-configured", "2 installed", "2 installed")
	s.expectEach(t, program, processes...)

	status, err := s.status()
	isWarned := slices.ContainsFunc(status.Alerts, func(a api.Alert) bool { return a.Kind == "update-failed" })
	if err != nil || !isWarned || status.Maintenance != nil {
		t.Errorf("the status should warn, and have no maintenance, but is %+v (%v)", status, err)
	}
}

// survivesPowerCut repairs the broken package. The power of a storage node fails while dpkg configures it.
func (s *updatedSite) survivesPowerCut(t *testing.T) {
	victim := s.node2.in(t)
	victim.Run("touch /root/slow")
	s.publish(t, sample{name: library, version: 4,
		postinst: "if mv /root/slow /root/configuring 2>/dev/null; then exec sleep infinity; fi"})
	boots := s.each(t, bootID)

	isCut := false
	_, err := s.apply(t, func() {
		if _, err := os.Stat(filepath.Join(victim.Root, "root/configuring")); err == nil && !isCut {
			isCut = true
			victim.CutPower()
			victim.Boot()
			victim.WaitReady()
		}
	})
	if err != nil || !isCut {
		t.Fatalf("the update should succeed after a power cut, but has ended with %v; cut: %v", err, isCut)
	}

	s.expectEach(t, libraryVersion, "4 installed", "4 installed", "4 installed")
	if got := s.each(t, bootID); !slices.Equal(got[:2], boots[:2]) {
		t.Errorf("the other machines need no reboot, but their boots %q are now %q", boots[:2], got[:2])
	}
}

func (s *updatedSite) refusesUnsafeUpdates(t *testing.T) {
	m := s.witness.in(t)
	refuses := func(script, want string) {
		t.Helper()
		if out, err := m.Try(script); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s should fail with %q, but has ended with %v: %s", script, want, err, out)
		}
		m.Expect("nothing is installed", libraryVersion, "4 installed")
	}

	s.publish(t, sample{name: library, version: 5, claimKiB: 1 << 40})
	refuses("appliance update", "MiB free")

	s.publish(t, sample{name: library, version: 5})
	const list = "/etc/apt/sources.list.d/unchecked.list"
	refuses("echo 'deb [trusted=yes] file:/srv ./' >"+list+"; appliance update", "signature apt does not check")
	m.Run("rm " + list)

	container.Run(t, "sed", "-i", "s/^Origin: Debian/&\\nVersion: forged/", s.security+"/InRelease")
	refuses("echo 'APT::Get::AllowUnauthenticated true; Acquire::AllowInsecureRepositories true;' "+
		">/etc/apt/apt.conf; appliance update", "signature")
	m.Run("rm /etc/apt/apt.conf")

	m.Expect("the node cannot name a package", "echo install "+library+" | nc -U /run/pmsapp-update.socket",
		"failed\nthere is no such job\n")
}
