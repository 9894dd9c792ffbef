package admin

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

func text(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestManual compares the tables of the manual with the program. Every error code and command must be in the
// manual. Tests of the packages api and event do the same for the calls and the events.
func TestManual(t *testing.T) {
	t.Parallel()
	rest, commands := text(t, "../../docs/REST.md"),
		text(t, "../../docs/COMMANDS.md")
	codes := regexp.MustCompile(`Code: "([a-z-]+)"`).FindAllStringSubmatch(text(t, "../../appliance/api/errors.go"), -1)
	if len(codes) == 0 {
		t.Error("no codes in the source")
	}
	for _, m := range codes {
		if !strings.Contains(rest, m[1]) {
			t.Errorf("the manual lacks the code %s", m[1])
		}
	}

	bin := program.Build(t)
	for _, group := range []string{"", "node", "pool", "volume", "lun", "host", "share", "event", "leader", "catalog",
		"cluster", "admin", "notify", "user", "token"} {
		args := strings.Fields(group + " --help")
		out, err := exec.Command(bin, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %s", group, out)
		}
		_, list, _ := strings.Cut(string(out), "Commands:\n")
		for _, m := range regexp.MustCompile(`(?m)^  ([a-z-]+(?: [a-z-]+)?)`).FindAllStringSubmatch(list, -1) {
			name := strings.TrimSpace(m[1])
			if group != "" && !strings.HasPrefix(name, group) {
				name = group + " " + name
			}
			if !strings.Contains(commands, "`"+name) {
				t.Errorf("COMMANDS.md lacks the command %s", name)
			}
		}
	}
}
