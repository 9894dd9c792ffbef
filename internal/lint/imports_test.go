// Package lint holds tests about the code itself.
package lint

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// layers lists which top-level folders of this module each one may import, besides itself (ARCHITECTURE.md, Where
// things are).
var layers = map[string][]string{
	"cmd":         {"appliance", "plugin"},
	"plugin":      {"appliance", "internal"},
	"packaging":   {"appliance", "internal"},
	"appliance":   {"cluster", "target", "replication", "nfs", "internal", "docs"},
	"cluster":     {"internal"},
	"target":      {"internal"},
	"replication": {"internal"},
	"nfs":         {"internal"},
	"internal":    {},
	"docs":        {},
	"systemtest":  {"packaging", "plugin", "appliance", "cluster", "target", "replication", "nfs", "internal"},
}

// applianceLayers has the folders of appliance, from the top layer to the lowest one, as the map in appliance/doc.go
// shows them. The empty name is the package appliance itself.
var applianceLayers = [][]string{
	{"cli"},
	{"setup"},
	{"extensions"},
	extensionFolders,
	{""},
	{"admin"},
	{"access", "catalogbackup", "hosts", "monitor", "network", "nodes", "schedules", "storage", "volumes"},
	{"site"},
	{"settings"},
	{"change"},
	{"health", "base", "web"},
	{"api", "config"},
}

// extensionFolders has the features that use the core. The core is the package appliance, and all layers below it.
var extensionFolders = []string{"backup", "standby", "uploads"}

// layerOf returns the folder of appliance in which a package lies, and its layer, which is -1 for an unknown folder.
func layerOf(path string) (folder string, layer int) {
	folder, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(path, module+"appliance"), "/"), "/")
	return folder, slices.IndexFunc(applianceLayers, func(l []string) bool { return slices.Contains(l, folder) })
}

// breaksLayers tells whether a package of appliance imports another folder of its own layer, or of a higher one.
func breaksLayers(from, to string) bool {
	if top(from) != "appliance" || top(to) != "appliance" {
		return false
	}
	own, ownLayer := layerOf(from)
	other, otherLayer := layerOf(to)
	return ownLayer < 0 || own != other && otherLayer <= ownLayer
}

// walled are packages that get all that they need of the node by interfaces of their own. So they do not import
// nodeParts, even those of their own subject.
var (
	walled = []string{"appliance/schedules", "appliance/access/accounts", "appliance/hosts/leaderaffinity",
		"appliance/monitor/history"}
	nodeParts = []string{"appliance", "appliance/admin", "appliance/storage/pools", "appliance/hosts/shares",
		"appliance/base/views", "appliance/hosts/vip", "appliance/monitor/notify", "appliance/monitor/metrics",
		"cluster"}
)

const module = "github.com/pmsapp/pmsapp/"

// isWalledOff tells whether a package would reach past its interfaces by an import.
func isWalledOff(from, to string) bool {
	from, to = strings.TrimPrefix(from, module), strings.TrimPrefix(to, module)
	if strings.HasPrefix(to, "github.com/kopia/") { // its API may change with each release
		return from != "appliance/backup/repository"
	}
	if to == "docs" { // each package that imports it is recompiled when a page changes
		return from != "appliance/web/manual"
	}
	return from != to && contains(walled, from) && (contains(walled, to) || contains(nodeParts, to))
}

// TestImports checks the direction of imports: cmd imports plugin and appliance, plugin imports appliance, appliance
// imports its siblings, and those import internal. It also checks the layers of appliance, and keeps kopia in one
// package. So the core depends neither on an extension nor on kopia. A test may import any folder of appliance.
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
		for _, imp := range p.Imports {
			if breaksLayers(p.ImportPath, imp) {
				t.Errorf("%s imports %s, which is in no lower layer of appliance/doc.go", p.ImportPath, imp)
			}
		}
	}
	if n < 10 {
		t.Fatalf("only %d packages seen", n)
	}
}

func TestLayersBite(t *testing.T) {
	for imports, breaks := range map[[2]string]bool{
		{"appliance/hosts/leaderaffinity", "appliance/nodes/drill"}:       true,
		{"appliance/config", "appliance/nodes/ups"}:                       true,
		{"appliance/storage", "appliance/admin"}:                          true,
		{"appliance", "appliance/backup/jobs"}:                            true,
		{"appliance", "appliance/extensions"}:                             true,
		{"appliance/admin", "appliance/uploads"}:                          true,
		{"appliance/volumes", "appliance/standby"}:                        true,
		{"appliance/standby", "appliance/backup"}:                         true,
		{"appliance/standby", "appliance/volumes/sharetree"}:              false,
		{"appliance/admin", "appliance"}:                                  true,
		{"appliance/unknown", "appliance/api"}:                            true,
		{"appliance/hosts/leaderaffinity", "appliance/hosts/homeaddress"}: false,
		{"appliance", "appliance/nodes/drill"}:                            false,
	} {
		if breaksLayers(module+imports[0], module+imports[1]) != breaks {
			t.Errorf("%s imports %s: that should break the layers: %v", imports[0], imports[1], breaks)
		}
	}
}

func top(path string) string {
	rest, ours := strings.CutPrefix(path, module)
	if !ours {
		return ""
	}
	first, _, _ := strings.Cut(rest, "/")
	return first
}

func contains(list []string, s string) bool {
	return slices.Contains(list, s)
}
