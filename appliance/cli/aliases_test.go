package cli

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestAliases: an alias is replaced only where it names a command, and never in an argument or a value.
func TestAliases(t *testing.T) {
	root := kong.Must(&grammar{}).Model.Node
	for typed, want := range map[string]string{
		"snapshot rollback vm1 rollback":         "snapshot restore vm1 rollback",
		"--config support-bundle support-bundle": "--config support-bundle support",
		"volume --api=import import ID --name v": "volume --api=import adopt ID --name v",
		"volume create import --size 1G":         "volume create import --size 1G",
		"--json failover-test --dry-run":         "--json drill --dry-run",
		"floating-ip list":                       "home-address list",
	} {
		if got, _, unknown := resolveAliases(root, strings.Fields(typed)); strings.Join(got, " ") != want ||
			unknown != "" {
			t.Errorf("%s becomes %q, with the unknown word %q", typed, got, unknown)
		}
	}
	help := helpOf(t, "help", "volume", "force")
	if help != helpOf(t, "volume", "force-online", "--help") || strings.Count(help, "force-online.") != 1 {
		t.Errorf("the help lacks an alias:\n%s", help)
	}
}

// TestNearMisses: the words of other storage systems run nothing, and get a suggestion in one line.
func TestNearMisses(t *testing.T) {
	cases := map[string]string{
		"health":             "status",
		"--api h:1 alerts":   "status --all",
		"logs":               "event list",
		"update":             "cluster upgrade check",
		"osd tree":           "pool list",
		"resource list":      "volume list",
		"primary r0":         "leader transfer",
		"pool status":        "pool list",
		"pool create tank":   "pool add",
		"volume ls":          "volume list",
		"volume info vm1":    "volume show",
		"volume destroy vm1": "volume delete",
		"share grow s":       "share resize",
		"node delete n":      "node remove",
		"resync status":      "resync show",
	}
	root := kong.Must(&grammar{}).Model.Node
	for command, entries := range nearMisses() {
		if _, found, unknown := resolveAliases(root, strings.Fields(command)); unknown != "" ||
			!found.Leaf() && command != "--version" {
			t.Errorf("there is no command %s", command)
		}
		for typed := range strings.SplitSeq(entries, ",") {
			if _, group, word := resolveAliases(root, strings.Fields(typed)); suggestion(group, word) !=
				"pmsapp "+command {
				t.Errorf("%s is a command, or is listed twice", typed)
			}
		}
	}
	for typed, want := range cases {
		status, message := call(t, strings.Fields(typed)...)
		if status != misuse || !strings.Contains(message, `did you mean "pmsapp `+want+`"?`) ||
			strings.Count(message, "\n") != 1 {
			t.Errorf("%s: status %d, %s", typed, status, message)
		}
	}
}
