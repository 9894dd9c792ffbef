package catalog

import (
	"cmp"
	"encoding"
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
)

const schemaPage = "SCHEMA.md"

const schemaIntroduction = `# The catalog's commands and state

This page is generated from the table of commands and the Go types, by this command:

    UPDATE=1 go test ./internal/catalog -run TestSchemaPage

It lists the keys under which the log and its snapshots store them as JSON. A name in brackets is the type of a key's
objects, which has a row under [Objects](#objects). The comments of the Go types say what the keys mean.
[FORMATS](../../docs/dev/FORMATS.md#commands-and-the-state) has the bytes around the JSON.

## Commands
The column "since" has the first catalog version that knows the command. Some of its keys may need a later one.
`

func TestSchemaPageIsCurrent(t *testing.T) {
	want := schemaText()

	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(schemaPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	got, err := os.ReadFile(schemaPage)
	if err != nil {
		t.Fatal(err)
	}

	if diff := gocmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is stale; run this test with UPDATE=1 (-want +got):\n%s", schemaPage, diff)
	}
}

// schemaText returns the page: the commands by subject, and then each struct that they or the state contain.
func schemaText() string {
	var page strings.Builder
	objects := schemaObjects{}

	page.WriteString(schemaIntroduction)

	for _, subject := range slices.Sorted(maps.Keys(commandTable)) {
		fmt.Fprintf(&page, "\n### %s%s\n", strings.ToUpper(subject[:1]), subject[1:])
		page.WriteString("| command | since | Go type | keys |\n|---|---|---|---|\n")

		for _, row := range commandTable[subject] {
			fmt.Fprintf(&page, "| `%s` | %d | %s | %s |\n", row.kind, row.since, row.body.Name(),
				objects.describe(row.body))
		}
	}

	fmt.Fprintf(&page, "\n## The state\n%s\n", objects.describe(reflect.TypeFor[State]()))
	page.WriteString("\n## Objects\n| Go type | keys |\n|---|---|\n")

	for _, name := range slices.Sorted(maps.Keys(objects)) {
		fmt.Fprintf(&page, "| %s | %s |\n", name, objects[name])
	}

	return page.String()
}

// schemaObjects has the keys of each struct that was found inside another one, by the name of its type.
type schemaObjects map[string]string

// describe returns the keys of a type as one line.
func (objects schemaObjects) describe(t reflect.Type) string {
	if t == reflect.TypeFor[Batch]() { // It encodes itself.
		return "a list of commands, each with `kind` and `body`"
	}

	return cmp.Or(strings.Join(objects.keysOf(t), ", "), "none")
}

// keysOf returns the JSON keys of a struct. Those of an embedded struct take its place, as in encoding/json.
func (objects schemaObjects) keysOf(t reflect.Type) []string {
	var keys []string

	for field := range t.Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Anonymous && key == "" {
			keys = append(keys, objects.keysOf(field.Type)...)
			continue
		}

		if key == "-" || !field.IsExported() {
			continue
		}

		text := "`" + cmp.Or(key, field.Name) + "`"
		if name := objects.add(field.Type); name != "" {
			text += " (" + name + ")"
		}

		keys = append(keys, text)
	}

	return keys
}

// add records the struct that a type is, points to or contains, and returns its name. If the type's values are not
// stored as objects, the name is empty.
func (objects schemaObjects) add(t reflect.Type) string {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, t.Kind()) {
		t = t.Elem()
	}

	if t.Kind() != reflect.Struct || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return ""
	}

	name := strings.TrimPrefix(path.Base(t.PkgPath())+"."+t.Name(), "catalog.")
	if _, isKnown := objects[name]; !isKnown {
		objects[name] = "" // A type may contain itself.
		objects[name] = objects.describe(t)
	}

	return name
}
