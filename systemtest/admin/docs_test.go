package admin

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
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

// code returns the source code of all packages below a directory, without tests.
func code(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(f string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(f, ".go") && !strings.HasSuffix(f, "_test.go") {
			all.WriteString(text(t, f))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// TestManual compares the tables of the manual with the program. Every error code, event and command must be in the
// manual, and every event in the manual must exist. A test of package api does the same for the calls.
func TestManual(t *testing.T) {
	t.Parallel()
	rest, events, commands := text(t, "../../docs/REST.md"), text(t, "../../docs/EVENTS.md"),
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
	kinds := map[string]bool{}
	source := text(t, "../../replication/controller/effect.go") + code(t, "../../appliance") +
		code(t, "../../internal/catalog")
	source = strings.Replace(source, text(t, "../../appliance/spaces/spaces.go"), "", 1) // Its kinds are no events.
	for _, m := range regexp.MustCompile(`Kind(?: =|:) "([a-z-]+)"`).FindAllStringSubmatch(source, -1) {
		kinds[m[1]] = true
		if !strings.Contains(events, "`"+m[1]+"`") {
			t.Errorf("the manual lacks the event %s", m[1])
		}
	}
	table := events[strings.Index(events, "## Events"):strings.Index(events, "## Warnings")]
	for _, m := range regexp.MustCompile("(?m)^\\| (`[^|]+) \\|").FindAllStringSubmatch(table, -1) {
		for _, k := range strings.Split(m[1], ", ") {
			if !kinds[strings.Trim(k, "`")] {
				t.Errorf("there is no event %s", k)
			}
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
