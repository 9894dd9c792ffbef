package appliances

import (
	"fmt"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

// TestAptKeepsWorkingForYears runs the script `update` with the real apt, after what happens to a machine over time.
func TestAptKeepsWorkingForYears(t *testing.T) {
	tree, inside := container.Inside(t, func() string { return aptTree(t) })
	if !inside {
		return
	}

	a := startArchive(t)
	for _, c := range []struct {
		name string
		run  func(aptMachine)
	}{
		{"point releases and edited files", installsPointReleasesAndKeepsEditedFiles},
		{"dead source", passesDeadSourceInEachForm},
		{"expired key", passesSourceWithExpiredKey},
		{"unusable release", passesUnusableRelease},
		{"new key", takesOnlyKeysThatThePresentOneSigned},
		{"mirror", keepsTheKeyOfAMirror},
		{"downgrade", findsFormerRelease},
		{"old kernels", removesOldKernels},
		{"failed installation", reportsFailedInstallationUntilItIsRepeated},
		{"boot loader", reportsOlderBootLoaderUnderSecureBoot},
	} {
		t.Run(c.name, func(t *testing.T) {
			container.Change(t, []string{tree}, func(root string) { c.run(newAptMachine(t, a, root)) })
		})
	}
}

func installsPointReleasesAndKeepsEditedFiles(m aptMachine) {
	m.install(sample{name: "edited", version: 1, conffile: "old"}, sample{name: library, version: 1},
		sample{name: "server", version: 1}, sample{name: "systemd-sample", version: 1})
	m.write("/edited.conf", "mine")

	sample{name: "edited", version: 2, conffile: "new"}.build(m.T, m.point)
	sample{name: library, version: 2}.build(m.T, m.point)
	sample{name: "systemd-sample", version: 2}.build(m.T, m.point)
	sample{name: "server", version: 2, depends: library + " (>= 2)"}.build(m.T, m.security)
	m.publishDebian()

	m.run(updateScript + " daily")
	m.expectVersions("edited "+library+" server systemd-sample", "2 2 2 1")
	m.expect("cat /edited.conf; find "+updateState+" -name '*-error'", "mine")
}

// offerUpdates installs a kernel and a stand-in for pmsApp, and publishes a newer version of each.
func (m aptMachine) offerUpdates(key string) {
	m.install(sample{name: "linux-image-sample", version: 1}, sample{name: "pmsapp", version: 1})

	sample{name: "linux-image-sample", version: 2}.build(m.T, m.security)
	sample{name: "pmsapp", version: 2}.build(m.T, m.own)
	m.publishDebian()
	m.publishOwn(key, "")
	m.addOwnSource()
}

// expectOnlyDebianUpdated runs the jobs of a rolling update, and expects this version of the kernel afterwards.
func (m aptMachine) expectOnlyDebianUpdated(kernel int) {
	m.Helper()
	m.serve("check", "install")
	m.expectVersions("linux-image-sample pmsapp", fmt.Sprint(kernel, " 1"))
	m.expectOtherSources("left out")
	m.run("test -s " + updateState + "check-error")
}

func passesDeadSourceInEachForm(m aptMachine) {
	m.offerUpdates(archiveKey)
	m.serve("check") // So apt remembers a package that it cannot download later.
	container.Run(m, "mv", m.own, m.own+"-gone")

	for i, rearrange := range []string{
		"true",
		"cat pmsapp.list >>../sources.list; rm pmsapp.list",
		"apt modernize-sources --assume-yes; test ! -e ../sources.list",
		"{ printf '# Ours.\\n\\n'; sed -s '$G' *.sources; } >all; rm *.sources; mv all all.sources",
	} {
		m.run("cd /etc/apt/sources.list.d; " + rearrange)
		sample{name: "linux-image-sample", version: 2 + i}.build(m.T, m.security)
		m.publishDebian()
		m.expectOnlyDebianUpdated(2 + i)
	}

	m.install(sample{name: library, version: 1})
	sample{name: library, version: 2}.build(m.T, m.security)
	m.publishDebian()
	m.run(updateScript + " daily")
	m.expectVersions(library, "2")
	m.expect("appliance update >&2 || echo failed", "failed")

	container.Run(m, "mv", m.own+"-gone", m.own)
	m.run("appliance update")
	m.expectVersions("pmsapp", "2")
}

// passesSourceWithExpiredKey: the key was extended, but the machine has missed that.
func passesSourceWithExpiredKey(m aptMachine) {
	key := newKey(m.T, "expired", "--faked-system-time", "20200101T000000")
	expired := container.Run(m, "gpg", "--armor", "--export", key)
	container.Run(m, "gpg", "--batch", "--quick-set-expire", key, "never")

	m.offerUpdates(key)
	m.write(ownKeyring, expired)
	m.run("apt modernize-sources --assume-yes")
	m.expectOnlyDebianUpdated(2)
	if got := m.report().KeyExpires; got.Year() != 2020 {
		m.Errorf("the key should have expired in 2020, but expires on %v", got)
	}

	m.addOwnSource()
	m.serve("check", "install")
	m.expectVersions("pmsapp", "2")
	if got := m.report().KeyExpires; !got.IsZero() {
		m.Errorf("the extended key should never expire, but does on %v", got)
	}
}

// passesUnusableRelease: the new package has no program that could accept the cluster.
func passesUnusableRelease(m aptMachine) {
	m.offerUpdates(archiveKey)
	m.write("/usr/local/bin/systemctl", "#!/bin/sh\n") // It says that the node runs.
	m.expectOnlyDebianUpdated(2)
}

func takesOnlyKeysThatThePresentOneSigned(m aptMachine) {
	first := newKey(m.T, "first")
	second := newKey(m.T, "second")
	m.offerUpdates(first)

	for _, step := range []struct{ signs, announces, want string }{
		{second, "", "left out"},
		{first, second, "used"},
		{second, "", "used"},
		{first, "", "left out"},
	} {
		m.publishOwn(step.signs, step.announces)
		m.serve("check")
		m.expectOtherSources(step.want)
	}
}

// keepsTheKeyOfAMirror: an admin signs a copy of the repository, whose package pmsapp-keyring has another key.
func keepsTheKeyOfAMirror(m aptMachine) {
	m.offerUpdates(newKey(m.T, "upstream"))
	container.Run(m, "gpg", "--batch", "--yes", "--local-user", archiveKey, "--clearsign",
		"--output", m.own+"/InRelease", m.own+"/Release")
	m.run("cp /etc/apt/keyrings/test.asc " + ownKeyring)

	m.serve("check")
	m.expect("echo check | "+updateScript+" serve 2>&1 | grep -Eo 'not signed|source stay|^ok$'", "source stay\nok")
	m.expectOtherSources("used")
}

func findsFormerRelease(m aptMachine) {
	sample{name: "pmsapp", version: 1}.build(m.T, m.own)
	if err := os.Rename(m.own+"/pmsapp.deb", m.own+"/pmsapp_1.deb"); err != nil {
		m.Fatal(err)
	}

	m.offerUpdates(archiveKey)
	m.serve("check", "install")
	m.expectVersions("pmsapp", "2")

	m.run("apt install --yes --allow-downgrades pmsapp=1")
	m.expectVersions("pmsapp", "1")
}

func removesOldKernels(m aptMachine) {
	packages := []sample{{name: "driver", version: 1, depends: "linux-image-6.1.7"}}
	for patch := 4; patch <= 11; patch++ {
		packages = append(packages, sample{name: fmt.Sprint("linux-image-6.1.", patch), version: patch})
	}
	m.install(packages...)

	m.write("/usr/local/bin/uname", "#!/bin/sh\necho 6.1.4\n")
	m.run("apt-mark hold linux-image-6.1.5; ln -s boot/vmlinuz-6.1.6 /vmlinuz.old")

	m.serve("check", "install")
	m.expectVersions("'linux-image-6*'", "10 11 4 5 6 7")
}

func reportsFailedInstallationUntilItIsRepeated(m aptMachine) {
	m.install(sample{name: library, version: 1})
	sample{name: library, version: 2, postinst: "test -e /repaired"}.build(m.T, m.security)
	m.publishDebian()

	for day := range 2 {
		m.run(updateScript + " daily")
		if got := m.report(); !got.HasInstallFault() {
			m.Fatalf("day %d: the report should have a failed installation, but is %+v", day, got)
		}
	}

	m.write("/repaired", "")
	m.serve("check", "install")
	if got := m.report(); got.HasInstallFault() {
		m.Errorf("the installation should be repaired, but the report is %+v", got)
	}
}

// reportsOlderBootLoaderUnderSecureBoot has Debian's real shim and GRUB. Files stand for the firmware and the
// partition.
func reportsOlderBootLoaderUnderSecureBoot(m aptMachine) {
	const variable = "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	id := container.Run(m, "sed", "-z", "s/UUID=//; s/. .*/2/", recipe+"tree/etc/fstab")

	container.Run(m, "cp", "-r", m.root+"/srv/.", m.point)
	m.publishDebian()
	m.run(`mkdir -p /sys/firmware/efi/efivars /dev/disk/by-partuuid
for package in /srv/*.deb; do dpkg-deb --extract "$package" /loader; done`)

	for _, c := range []struct {
		secureBoot, older string
		want              bool
	}{
		{"\x01", "grub", true},
		{"\x01", "nothing", false},
		{"\x01", "shim", true},
		{"\x00", "shim", false},
	} {
		m.write(variable, "\x06\x00\x00\x00"+c.secureBoot)
		m.run(fmt.Sprintf(`cd /loader/usr/lib
sed -E 's/^(%s),[0-9]+,/\1,1,/' shim/shim*.signed grub/*/grub*.signed >/dev/disk/by-partuuid/%s`, c.older, id))

		m.run(updateScript + " daily")
		if got := m.report().HasOldBootLoader; got != c.want {
			m.Errorf("%#v: outdated should be %v, but is %v", c, c.want, got)
		}
	}
}
