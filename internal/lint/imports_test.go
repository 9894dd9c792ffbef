// Package lint holds tests about the code itself.
package lint

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
)

// layers lists which top-level folders of this module each one may import, besides itself (ARCHITECTURE.md, Where
// things are).
var layers = map[string][]string{
	"cmd":         {"appliance", "plugin"},
	"plugin":      {"appliance", "internal"},
	"packaging":   {"appliance", "internal"},
	"appliance":   {"cluster", "target", "replication", "nfs", "internal"},
	"cluster":     {"internal"},
	"target":      {"internal"},
	"replication": {"internal"},
	"nfs":         {"internal"},
	"internal":    {},
	"systemtest":  {"packaging", "plugin", "appliance", "cluster", "target", "replication", "nfs", "internal"},
}

// subjects are the packages that carry out one subject of the API each. They get what they need of the node from
// package admin, by interfaces of their own. So they import neither each other nor nodeParts.
var (
	subjects = []string{"appliance/schedules", "appliance/access/accounts", "appliance/hosts/beside",
		"appliance/monitor/history"}
	nodeParts = []string{"appliance", "appliance/admin", "appliance/storage/pools", "appliance/hosts/shares",
		"appliance/base/views",
		"appliance/hosts/vip", "appliance/monitor/notify",
		"appliance/monitor/metrics", "cluster"}
)

// isWalledOff tells whether a package would reach past its interfaces by an import.
func isWalledOff(from, to string) bool {
	const module = "github.com/pmsapp/pmsapp/"
	from, to = strings.TrimPrefix(from, module), strings.TrimPrefix(to, module)
	if strings.HasPrefix(to, "github.com/kopia/") { // its API may change with each release
		return from != "appliance/backup/repository"
	}
	return from != to && contains(subjects, from) && (contains(subjects, to) || contains(nodeParts, to))
}

// TestImports checks the direction of imports: cmd imports plugin and appliance, plugin imports appliance, appliance
// imports its siblings, and those import internal. It also keeps the subjects apart, and kopia in one package.
func TestImports(t *testing.T) {
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports,TestImports,XTestImports",
		"github.com/pmsapp/pmsapp/...").Output()
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; n++ {
		var p struct {
			ImportPath                         string
			Imports, TestImports, XTestImports []string
		}
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		from := top(p.ImportPath)
		allowed, known := layers[from]
		if !known {
			t.Errorf("%s: a top-level folder that ARCHITECTURE.md does not know", p.ImportPath)
		}
		for _, imp := range append(append(p.Imports, p.TestImports...), p.XTestImports...) {
			if to := top(imp); to != "" && to != from && !contains(allowed, to) || isWalledOff(p.ImportPath, imp) {
				t.Errorf("%s imports %s", p.ImportPath, imp)
			}
		}
	}
	if n < 10 {
		t.Fatalf("only %d packages seen", n)
	}
}

func top(path string) string {
	rest, ours := strings.CutPrefix(path, "github.com/pmsapp/pmsapp/")
	if !ours {
		return ""
	}
	first, _, _ := strings.Cut(rest, "/")
	return first
}

func contains(list []string, s string) bool {
	for _, e := range list {
		if e == s {
			return true
		}
	}
	return false
}
