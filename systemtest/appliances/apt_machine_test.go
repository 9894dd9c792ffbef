package appliances

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes/updates"
	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// These paths are those inside an aptMachine.
const (
	updateScript = "/usr/lib/pmsapp/appliance/update"
	updateState  = "/var/lib/pmsapp-appliance/updates/"
	ownKeyring   = "/etc/apt/keyrings/pmsapp.asc"
)

// aptMachine is a root tree with apt and the appliance's scripts. Nothing boots there, so it is quick.
type aptMachine struct {
	*testing.T
	root string

	// These are the directories of its repositories: Debian's point release and security archive, and pmsApp's.
	point, security, own string
}

// aptTree returns a minimal Debian 13 with unattended-upgrades. /srv has the packages of its boot loader.
func aptTree(t *testing.T) string {
	const download = `--customize-hook=cd "$1/srv" && APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get download ` +
		"shim-signed grub-efi-" + runtime.GOARCH + "-signed"

	return container.Tree(t, "apt", debian.Appliance+download, func(root string) {
		container.Run(t, "mmdebstrap", "--mode=root", "--variant=apt", "--include=unattended-upgrades",
			`--aptopt=Acquire::Languages "none"`, "--dpkgopt=force-unsafe-io", download, debian.Appliance, root)
	})
}

// newAptMachine gives a writable aptTree the scripts, and empty repositories of Debian in the archive.
func newAptMachine(t *testing.T, a archive, root string) aptMachine {
	container.Run(t, "find", a.dir, "-mindepth", "1", "-delete")
	m := aptMachine{T: t, root: root, point: a.repository(t, "point"), security: a.repository(t, "security"),
		own: a.repository(t, "pmsapp")}

	container.Run(t, "cp", "-r", recipe+"package/tree/usr", root)
	container.Run(t, "cp", "-r", recipe+"tree/etc/dpkg", recipe+"tree/etc/pmsapp-appliance", root+"/etc")
	m.write("/etc/apt/keyrings/test.asc", a.key)
	const line = "deb [signed-by=/etc/apt/keyrings/test.asc] " + archiveURL
	m.write("/etc/apt/sources.list", line+"/point ./\n"+line+"/security ./\n")
	m.publishDebian()

	return m
}

func (m aptMachine) write(path, text string) {
	m.Helper()
	if err := os.WriteFile(filepath.Join(m.root, path), []byte(text), 0o755); err != nil {
		m.Fatal(err)
	}
}

// run runs a script, which must succeed, and returns its standard output.
func (m aptMachine) run(script string) string {
	m.Helper()
	var messages strings.Builder
	cmd := exec.Command("chroot", m.root, "sh", "-ec", script)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin"}
	cmd.Stderr = &messages

	out, err := cmd.Output()
	if err != nil {
		m.Fatalf("%s should succeed, but has ended with %v: %s%s", script, err, out, &messages)
	}

	return strings.TrimSpace(string(out))
}

func (m aptMachine) expect(script, want string) {
	m.Helper()
	if got := m.run(script); got != want {
		m.Fatalf("%s should print %q, but prints %q\n%s", script, want, got,
			m.run("tail -v "+updateState+"*-error || true"))
	}
}

// expectVersions compares the versions of packages, in the order of their names.
func (m aptMachine) expectVersions(names, want string) {
	m.Helper()
	m.expect("dpkg-query --show --showformat '${Version} ' "+names, want)
}

// expectOtherSources checks whether the last job has used other sources than Debian's: "used" or "left out".
func (m aptMachine) expectOtherSources(want string) {
	m.Helper()
	m.expect("if [ -e "+updateState+"debian-only ]; then echo left out; else echo used; fi", want)
}

// report returns what a node on this machine would tell the leader.
func (m aptMachine) report() health.Updates {
	m.write("/run/pmsapp-update.socket", "")
	report, _ := updates.Appliance{Root: m.root, State: m.root + "/var/lib/pmsapp"}.Packages()

	return report
}

// serve asks for jobs as the node does, and expects each to succeed.
func (m aptMachine) serve(jobs ...string) {
	m.Helper()
	for _, job := range jobs {
		m.expect("echo "+job+" | "+updateScript+" serve", "ok")
	}
}

func (m aptMachine) install(packages ...sample) {
	m.Helper()
	for _, p := range packages {
		p.build(m.T, m.root+"/tmp")
	}

	m.run("dpkg --install /tmp/*.deb; rm /tmp/*.deb")
}

func (m aptMachine) publishDebian() {
	signAsDebian(m.T, m.point, "Debian", debian.Appliance)
	signAsDebian(m.T, m.security, "Debian-Security", debian.Appliance+"-security")
}

// publishOwn signs pmsApp's repository with a key, and announces the next one unless that is empty.
func (m aptMachine) publishOwn(key, next string) {
	container.Run(m, "env", "NEXT_KEY="+next, top+"/packaging/debian/repository", m.own, key)
}

// addOwnSource gives the machine pmsApp's repository, with the keys that it has now.
func (m aptMachine) addOwnSource() {
	container.Run(m, "env", "ROOT="+m.root, m.root+"/usr/sbin/appliance", "source", archiveURL+"/pmsapp",
		m.own+"/pmsapp.asc")
}

// newKey generates a signing key, and returns its fingerprint.
func newKey(t *testing.T, name string, options ...string) string {
	return strings.TrimSpace(container.Run(t, "sh", append([]string{"-ec", `exec 2>/dev/null
gpg --batch --passphrase '' "$@" --quick-generate-key "$0" ed25519 sign 1y
gpg --with-colons --list-keys "=$0" | awk -F: '/^fpr/ { print $10 }'`, name}, options...)...))
}
