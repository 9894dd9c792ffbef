package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// longWork names each type of the product that counts how much is done of a total, and each kind of job in a
// repository. The value is the task.Kind by which the list of tasks shows that work, or else why it is no task.
var longWork = map[string]string{
	"task.Progress": "no task: it is the progress of every task",
	"api.Task":      "no task: it is the form in which the API has every task",

	"mirror.ResyncStatus":       "Resync",
	"controller.ResyncStatus":   "Resync",
	"health.Replica":            "Resync",
	"api.Replica":               "Resync",
	"peer.MoveState":            "Move",
	"controller.PoolMoveStatus": "Move",
	"api.PoolMove":              "Move",
	"mirror.ScrubStatus":        "Scrub",
	"api.Scrub":                 "Scrub",
	"mirror.FlattenStatus":      "Flatten",
	"api.Flattening":            "Flatten",
	"controller.RollbackStatus": "Restore",
	"repository.Progress":       "Backup",
	"jobs.progress":             "Backup",
	"imagecopy.copier":          "BackupRestore",
	"api.BackupJob":             "Backup",
	"api.DiskEncryption":        "DiskEncryption",

	"catalog.JobBackup":  "Backup",
	"catalog.JobRun":     "Backup",
	"catalog.JobRestore": "BackupRestore",
	"catalog.JobCheck":   "BackupCheck",
	"catalog.JobPrune":   "BackupDelete",
	"catalog.JobDelete":  "BackupDelete",
	"catalog.JobClean":   "BackupClean",
	"catalog.JobLocks":   "BackupLocks",
}

// TestLongWorkIsListed: work that has a progress of its own, or that is a job in a repository, is in the one list of
// tasks. Each kind of task is in api.TaskKinds and in the manual.
func TestLongWorkIsListed(t *testing.T) {
	found, kinds, listed := map[string]bool{}, map[string]bool{}, map[string]bool{}
	words := map[string]string{} // the values of the constants of package api
	eachProductFile(t, func(name string, file *ast.File) {
		pkg := file.Name.Name
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				if hasProgress(n) {
					found[pkg+"."+n.Name.Name] = true
				}
			case *ast.ValueSpec:
				first := n.Names[0].Name
				if of, ok := n.Type.(*ast.Ident); ok && pkg+"."+of.Name == "catalog.JobKind" {
					found[pkg+"."+first] = true
				} else if path.Dir(name) == "appliance/api" && len(n.Values) > 0 {
					if text, ok := n.Values[0].(*ast.BasicLit); ok {
						words[first] = strings.Trim(text.Value, `"`)
					}
				}
			case *ast.GenDecl:
				if name == "appliance/api/tasks.go" && n.Tok == token.CONST {
					for _, spec := range n.Specs {
						kinds[strings.TrimPrefix(spec.(*ast.ValueSpec).Names[0].Name, "Task")] = true
					}
				}
			case *ast.FuncDecl:
				if pkg+"."+n.Name.Name == "api.TaskKinds" {
					addNames(listed, n.Body)
				}
			}
			return true
		})
	})
	for _, state := range []string{"Running", "Waiting", "Failed", "Done", "Cancelled"} {
		delete(kinds, state)
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if shown := longWork[name]; !kinds[shown] && !strings.HasPrefix(shown, "no task: ") {
			t.Errorf("%s is long work. Give it a task (\"A long job\" in appliance/admin/DESIGN.md), and name its "+
				"kind in longWork, or say there why it is no task", name)
		}
	}
	for name := range longWork {
		if !found[name] {
			t.Errorf("longWork names %s, which does not exist", name)
		}
	}
	manual, err := os.ReadFile("../../docs/METRICS.md")
	if err != nil {
		t.Fatal(err)
	}
	for kind := range kinds {
		if !listed["Task"+kind] {
			t.Errorf("api.TaskKinds lacks Task%s", kind)
		}
		if !strings.Contains(string(manual), "\n| `"+words["Task"+kind]+"` |") {
			t.Errorf("docs/METRICS.md has no row for api.Task%s", kind)
		}
	}
}

// TestTasksInSizingTable: each kind of task has a row in the manual that says what its time grows with, and what is
// repeated after an interruption (docs/adr/cursors.md). TestLongWorkIsListed proves that the manual lists all kinds.
func TestTasksInSizingTable(t *testing.T) {
	section := func(page, heading string) string {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(text), "\n## "+heading+"\n")
		rest, _, _ = strings.Cut(rest, "\n## ")
		return rest
	}
	kinds := regexp.MustCompile("(?m)^\\| (`[a-z-]+`) \\|").FindAllStringSubmatch(section("METRICS.md", "Tasks"), -1)
	if len(kinds) == 0 {
		t.Fatal("docs/METRICS.md lists no kinds of tasks")
	}
	table := section("SIZING.md", "Long work")
	for _, kind := range kinds {
		if !regexp.MustCompile(`(?m)^\|[^|\n]*` + kind[1] + `[^|\n]*(\| [^|\n]+ ){2}\|$`).MatchString(table) {
			t.Errorf("the table in docs/SIZING.md does not say how a task of the kind %s resumes", kind[1])
		}
	}
}

// hasProgress tells whether a type is a struct with the fields Done and Total, exported or not.
func hasProgress(t *ast.TypeSpec) bool {
	s, ok := t.Type.(*ast.StructType)
	if !ok {
		return false
	}
	has := map[string]bool{}
	for _, f := range s.Fields.List {
		for _, name := range f.Names {
			has[strings.ToLower(name.Name)] = true
		}
	}
	return has["done"] && has["total"]
}

// addNames adds all identifiers below a node to a set.
func addNames(to map[string]bool, below ast.Node) {
	ast.Inspect(below, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok {
			to[id.Name] = true
		}
		return true
	})
}
