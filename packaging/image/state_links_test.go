package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const helpers = "package/tree/usr/lib/pmsapp/appliance/"

func TestConsoleShowsNoFileThatTheDaemonPointsAt(t *testing.T) {
	for _, name := range []string{"copied", "identity", "node.token"} {
		for _, link := range []func(target, name string) error{os.Symlink, os.Link} {
			m := newMachine(t)
			for _, command := range []string{"ip", "lsblk", "agetty"} {
				m.stubCommand(command, "")
			}
			m.write("bin/pmsapp", "#!/bin/sh\nexit 1\n")
			m.write("etc/secret", "pmsapp locked: the secret of root\n")
			if name != "identity" {
				m.write("var/lib/pmsapp/identity", "")
			}

			if err := link(m.root+"/etc/secret", filepath.Join(m.root, "var/lib/pmsapp", name)); err != nil {
				t.Fatal(err)
			}

			m.run("notices")
			login, _ := exec.Command(helpers+"login", "--", "token").CombinedOutput()

			got := m.read("run/issue.d/60-appliance.issue") + string(login)
			if strings.Contains(got, "secret") || strings.Contains(got, "encrypted") {
				t.Errorf("%s: expected nothing of root's file, got %q", name, got)
			}
		}
	}
}

// TestScriptsReadTheStateOnlyByReadState goes through all scripts and units that root runs.
func TestScriptsReadTheStateOnlyByReadState(t *testing.T) {
	inState := regexp.MustCompile(`(\$state|/var/lib/pmsapp)/`)
	harmless := regexp.MustCompile(`-e "?(\$state|(\$here)?/var/lib/pmsapp)/|^ConditionPathExists=.*|^\s*#.*|` +
		`mv -T "\$state.luks" "\$state/`)

	for _, pattern := range []string{helpers + "*", helpers + "units/*", helpers + "units/*/*", "package/post*",
		"package/tree/usr/sbin/*", "../systemd/*", "../debian/p*", "../debian/sandbox.conf"} {
		files, _ := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Errorf("expected files for %s, got none", pattern)
		}

		for _, file := range files {
			text, _ := os.ReadFile(file) // Directories have none.
			for line := range strings.Lines(string(text)) {
				if inState.MatchString(harmless.ReplaceAllString(line, "")) && file != helpers+"read-state" {
					t.Errorf("%s: expected read-state for a file of the daemon, got %q", file, line)
				}
			}
		}
	}
}
