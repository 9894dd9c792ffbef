package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestDeclarationsMatchGoldenFile makes each change of a route, a role or an audit text visible in review.
func TestDeclarationsMatchGoldenFile(t *testing.T) {
	targets := map[routeTarget]string{anywhere: "anywhere", leader: "leader", leaderAnyway: "leader-anyway",
		leaderOrLocal: "leader-or-local", namedNode: "named-node"}

	var lines []string
	for _, c := range tableOf(t) {
		lines = append(lines, fmt.Sprintf("%s | role %q at %s names %q", c.pattern, c.may, targets[c.at], c.names))

		for i, text := range c.audit {
			lines = append(lines, fmt.Sprintf("%s | text %d: %s", c.pattern, i+1, text))
		}
		for i, text := range c.auditOfShare {
			lines = append(lines, fmt.Sprintf("%s | text of a share %d: %s", c.pattern, i+1, text))
		}
		if c.isDownload {
			lines = append(lines, c.pattern+" | text of a download")
		}
	}

	slices.Sort(lines)
	checkGoldenFile(t, "testdata/calls.txt", strings.Join(lines, "\n")+"\n")
}

// TestAdminCommandsMatchGoldenFile records which commands the declarations name. Package cli compares the file with the
// calls that the commands really make.
func TestAdminCommandsMatchGoldenFile(t *testing.T) {
	var lines []string
	for _, c := range tableOf(t) {
		if c.may != admin && len(c.commands) > 0 {
			t.Errorf("%s names the commands %q, but needs no admin; want none", c.pattern, c.commands)
		}
		for _, command := range c.commands {
			lines = append(lines, command+" | "+c.pattern)
		}
	}

	slices.Sort(lines)
	checkGoldenFile(t, "testdata/admin_commands.txt", strings.Join(lines, "\n")+"\n")
}

// TestPageHasTheRolesOfTheDeclarations generates the module from which the web interface takes the roles of calls.
func TestPageHasTheRolesOfTheDeclarations(t *testing.T) {
	list := func(has func(role, bool) bool) string {
		var lines []string
		for _, c := range tableOf(t) {
			if has(c.may, c.method() == http.MethodGet) {
				lines = append(lines, "  '"+inPath.ReplaceAllString(c.pattern, "*")+"',\n")
			}
		}

		slices.Sort(lines)

		return "[\n" + strings.Join(lines, "") + "]\n"
	}

	checkGoldenFile(t, "../web/page/call_roles.js", `// @ts-check
// Generated from the declarations of the REST calls, by TestPageHasTheRolesOfTheDeclarations in appliance/api.
// Apart from these lists, each role may read, and operators may make changes. A star stands for a name.

export const adminCalls = `+list(func(may role, _ bool) bool { return may == admin })+`
export const operatorReads = `+list(func(may role, reads bool) bool { return reads && may == operator })+`
export const readOnlyChanges = `+list(func(may role, reads bool) bool { return !reads && may <= reader }))
}

// TestEmbeddedOpenAPIIsCurrent generates the document, in one line for each operation and each schema.
func TestEmbeddedOpenAPIIsCurrent(t *testing.T) {
	encoded, err := newWorld(t).a.server.openAPI()
	if err != nil {
		t.Fatal(err)
	}

	var document map[string]any
	if err := json.Unmarshal(encoded, &document); err != nil {
		t.Fatal(err)
	}
	delete(document["info"].(map[string]any), "version")

	var text strings.Builder
	writeMembers(&text, "", document, 3)
	checkGoldenFile(t, "openapi.txt", text.String())
}

// writeMembers writes a line for each value that is nested in depth JSON objects, with the keys that lead to it.
func writeMembers(text *strings.Builder, keys string, value any, depth int) {
	object, isObject := value.(map[string]any)
	if !isObject || depth == 0 {
		encoded, _ := json.Marshal(value) // It was decoded from JSON.
		fmt.Fprintf(text, "%s%s\n", keys, encoded)
		return
	}

	for _, key := range slices.Sorted(maps.Keys(object)) {
		writeMembers(text, keys+key+" ", object[key], depth-1)
	}
}

// checkGoldenFile fails for each line in which a text differs from a file. With UPDATE=1 it writes the file instead.
func checkGoldenFile(t *testing.T, file, got string) {
	t.Helper()

	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	gotLines, wantLines := strings.Split(got, "\n"), strings.Split(string(want), "\n")
	for _, line := range gotLines {
		if !slices.Contains(wantLines, line) {
			t.Errorf("%s lacks this line (UPDATE=1 writes it): %.300s", file, line)
		}
	}
	for _, line := range wantLines {
		if !slices.Contains(gotLines, line) {
			t.Errorf("%s has a line that is gone (UPDATE=1 removes it): %.300s", file, line)
		}
	}
}
