package appliances

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

// TestApplianceFromDebian12 types the commands of the manual on an appliance with Debian 12. Afterwards it has Debian
// 13, and serves the data that it had.
func TestApplianceFromDebian12(t *testing.T) {
	prepared, inside := container.Inside(t, func() string {
		packages := debianPackages(t)
		old := treeOf(t, "bookworm", packages)
		return strings.Join([]string{old, packages, packagesOfDebian13(t, old)}, "\n")
	})
	if !inside {
		return
	}
	parts := strings.Split(prepared, "\n")
	old, packages, downloaded := parts[0], parts[1], parts[2]

	a := startArchive(t)
	mirror := a.repository(t, "trixie")
	container.Run(t, "sh", "-c", `ln -s "$0"/*.deb "$1"`, downloaded, mirror)
	signAsDebian(t, mirror, "Debian", "trixie")
	signAsDebian(t, a.repository(t, "bookworm"), "Debian", "bookworm")
	image := container.Change(t, install(t, old, packages), func(root string) {
		a.useInsteadOfDebian(t, root, archiveURL+"/bookworm ./")
	})

	m := newMachine(t, image, hardware{name: "node1", address: network + "11", disk: true,
		seed: map[string]string{"user-data": settings(t)}})
	m.Boot()
	m.WaitReady()
	m.waitHealthy()
	m.Run("pmsapp volume create vm1 --size 64M --replicas 1 && pmsapp lun export vm1 --everybody --yes")
	const lun = "iscsi://" + virtual + "/iqn.2026-11.app.pmsapp:vm1/1"
	container.Run(t, "qemu-io", "-f", "raw", "-c", "write -P 7 0 8M", lun)

	// This unit runs the commands, because they may take longer than a script of the rig may.
	m.Run("cat >/root/commands <<'END'\n" + commandsForDebian13(t) + "END\n" +
		"systemd-run --quiet --unit=commands --setenv=DEBIAN_FRONTEND=noninteractive sh -e /root/commands")
	runUntil(t, []machine{m}, "the commands to end", func() bool {
		out, _ := m.Try("sleep 5; systemctl is-active commands")
		return out == "inactive\n" || out == "failed\n"
	})
	if out, _ := m.Try("systemctl is-failed commands"); out == "failed\n" {
		t.Fatal("the commands should succeed, but: ", m.Run("journalctl --no-pager --lines=40 --unit=commands"))
	}
	m.Run("systemctl --no-block reboot")
	m.WaitHalted()
	m.Boot()
	m.WaitReady()
	m.waitHealthy()

	m.Expect("it has Debian 13", ". /etc/os-release; echo $VERSION_ID", "13\n")
	m.Expect("no unit has failed", "systemctl --failed --plain --no-legend", "")
	m.Expect("the console has its login", "test -x /bin/login && echo yes", "yes\n")
	m.shows("This is a node.")
	m.Run("appliance update")
	if out := container.Run(t, "qemu-io", "-f", "raw", "-c", "read -P 7 0 8M", lun); strings.Contains(out, "failed") {
		t.Error("the volume should have its data, but: ", out)
	}
}

// commandsForDebian13 returns the commands of the manual that upgrade Debian, without the reboot.
func commandsForDebian13(t *testing.T) string {
	t.Helper()
	manual, err := os.ReadFile(top + "/docs/UPGRADE.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(manual), "\n## From Debian 12 to 13\n")
	block := regexp.MustCompile(`(?m)(^ +sudo .*\n)+`).FindString(section)
	commands, hasReboot := strings.CutSuffix(block, "sudo reboot\n")
	if !hasReboot {
		t.Fatalf("the manual should have commands that end with a reboot, but has %q", block)
	}

	return strings.TrimRight(commands, " ")
}

// packagesOfDebian13 returns a directory with the packages that the upgrade of a root tree needs.
func packagesOfDebian13(t *testing.T, root string) string {
	return container.Tree(t, "appliances", "the upgrade of "+root, func(at string) {
		container.Run(t, "sh", "-ec", `mkdir -p "$1/partial" "$2/lists/partial" "$2/none"
sed s/bookworm/trixie/ "$0/etc/apt/sources.list" >"$2/sources.list"
options="-o Dir::Etc::sourcelist=$2/sources.list -o Dir::Etc::sourceparts=$2/none -o Dir::State::lists=$2/lists
-o Dir::State::status=$0/var/lib/dpkg/status -o Dir::State::extended_states=$0/var/lib/apt/extended_states
-o Dir::Cache=$2 -o Dir::Cache::archives=$1 -o APT::Install-Recommends=false -o Debug::NoLocking=true"
apt-get $options update --error-on=any
apt-get $options full-upgrade --download-only --yes`, root, at, t.TempDir())
	})
}
