package main

import (
	"slices"
	"strings"
	"testing"
)

func TestChangedFilesChooseOnlyTheirOwnPackages(t *testing.T) {
	packages := []pkg{{dir: "appliance"}, {dir: "appliance/web"}, {dir: "internal/catalog"}}

	for file, want := range map[string][]string{
		"internal/catalog/names.go":           {"internal/catalog"},
		"internal/catalog/testdata/state.txt": {"internal/catalog"},
		"appliance/web/page/form.js":          {"appliance/web"},
		"appliance/untested/code.go":          nil,
		"README.md":                           nil,
	} {
		var got []string
		for _, p := range changedPackages(packages, []string{file}) {
			got = append(got, p.dir)
		}

		if !slices.Equal(got, want) {
			t.Errorf("a change of %s tests %q, want %q", file, got, want)
		}
	}
}

func TestChangedSystemTestsAreNamedAsLeftToTheGate(t *testing.T) {
	changed := []pkg{
		{dir: "internal/catalog", tests: []string{"TestSomethingQuick"}},
		{dir: "systemtest/admin", tests: []string{"TestWithDaemons"}},
	}

	var out strings.Builder
	printLeftToGate(&out, plans["test-changed"], changed, "HEAD")

	for _, want := range []string{"internal/catalog: its quick unit tests run", "systemtest/admin: left to the gate"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the report is %q, want it to contain %q", &out, want)
		}
	}
}
