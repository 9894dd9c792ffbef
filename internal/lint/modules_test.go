package lint

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// shipped are the programs that users get, and the Go client.
var shipped = []string{"appliance/api", "cmd/pmsapp", "packaging/debian/set-owner", "plugin/vsphere/pmsapp-vsphere"}

// TestModulesOfProgramsAreListed makes each module that a change adds to a program visible in review.
func TestModulesOfProgramsAreListed(t *testing.T) {
	const file = "testdata/modules.txt"

	var got []string
	for _, program := range shipped {
		for _, used := range dependenciesOf(t, program, "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}") {
			got = append(got, fmt.Sprintln(program, used))
		}
	}

	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(strings.Join(got, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	listed := slices.Collect(strings.Lines(read(t, "internal/lint/"+file)))
	for _, line := range got {
		if !slices.Contains(listed, line) {
			t.Errorf("%s lacks this dependency (UPDATE=1 adds it): %s", file, line)
		}
	}
	for _, line := range listed {
		if !slices.Contains(got, line) {
			t.Errorf("%s has a dependency that is gone (UPDATE=1 removes it): %s", file, line)
		}
	}
}

func TestClientDoesNotParseGo(t *testing.T) {
	if slices.Contains(dependenciesOf(t, "appliance/api", "{{.ImportPath}}"), "go/parser") {
		t.Error("the Go client imports go/parser, want only its tests to read source code")
	}
}

// TestNoTestIsEmbedded: an embedded test would be shipped, and each edit of it would recompile the importers.
func TestNoTestIsEmbedded(t *testing.T) {
	const embeddedFiles = `{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}`

	for _, program := range shipped {
		for _, file := range dependenciesOf(t, program, embeddedFiles) {
			isOfTests := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
			if isOfTests && strings.HasPrefix(file, module) {
				t.Errorf("%s embeds %s, want no file of the tests in it", program, file)
			}
		}
	}
}

// dependenciesOf prints a template of `go list` for each package of a program, and returns the distinct words.
func dependenciesOf(t *testing.T, program, template string) []string {
	t.Helper()

	list := exec.Command("go", "list", "-deps", "-f", template, module+program)
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("listing the packages of %s: %v", program, err)
	}

	return slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
}
