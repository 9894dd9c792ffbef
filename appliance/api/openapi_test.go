package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// reports returns the answer to GET path. ok is false if the fake back end lacks the method that the call needs.
func (f *fake) reports(t *testing.T, path string) (r Reply, ok bool) {
	r = f.server.Do(t.Context(), Call{Method: http.MethodGet, Path: path})
	if ok = !strings.Contains(string(r.Body), panicguard.ErrPanic.Error()); !ok {
		t.Logf("the fake does not know %s", path)
	}
	return r, ok
}

// TestOpenAPI: the document is valid OpenAPI 3.1 and describes all that a client must know of each call, and the
// actual answers match it.
func TestOpenAPI(t *testing.T) {
	w := newWorld(t)
	b, err := w.a.server.openAPI()
	if err != nil {
		t.Fatal(err)
	}
	doc, err := openapi3.NewLoader().LoadFromData(b)
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil {
		t.Fatal(err)
	}

	// The fake leaves most fields of its answers empty.
	for _, schema := range doc.Components.Schemas {
		for _, property := range schema.Value.Properties {
			if property.Value.Enum != nil {
				property.Value.Enum = append(property.Value.Enum, "")
			}
		}
	}

	for _, e := range w.a.server.calls {
		method, path, _ := strings.Cut(e.pattern, " ")
		o := doc.Paths.Find(path).GetOperation(method)
		if o == nil || o.Summary != e.does || (o.RequestBody != nil) != (e.body != nil || e.takesBytes) ||
			(o.Parameters.GetByInAndName("header", "Idempotency-Key") != nil) != (method != http.MethodGet) {
			t.Errorf("%s: %+v", e.pattern, o)
			continue
		}
		if method != http.MethodGet || e.do == nil {
			continue
		}
		r, ok := w.a.reports(t, strings.ReplaceAll(path, "{name}", "x"))
		if !ok {
			continue
		}
		var answer any
		if err := json.Unmarshal(r.Body, &answer); err != nil || r.Status != http.StatusOK {
			t.Fatal(e.pattern, r.Status, err)
		}
		schema := o.Responses.Value("200").Value.Content["application/json"].Schema.Value
		if err := schema.VisitJSON(answer, openapi3.EnableJSONSchema2020()); err != nil {
			t.Errorf("%s: %v", e.pattern, err)
		}
	}

	size := doc.Components.Schemas["NewVolume"].Value.Properties["size"].Value
	if size.Description != "bytes, a multiple of the logical block; for a share, of 4096" {
		t.Errorf("the type's comments are not there: %q", size.Description)
	}
	limit := doc.Paths.Find("/v1/events").Get.Parameters.GetByInAndName("query", "limit")
	if limit == nil || limit.Description == "" || limit.Required {
		t.Errorf("%+v", limit)
	}
	for body, want := range map[string]bool{`{"name":"v","size":4096,"replicas":2}`: true,
		`{"size":4096,"replicas":2}`: false, `{"name":"v","size":4096,"replicas":2,"nmae":"x"}`: false, `{"name":"v","size":"4096","replicas":2}`: false} {
		var v any
		if err := json.Unmarshal([]byte(body), &v); err != nil {
			t.Fatal(err)
		}
		err := doc.Components.Schemas["NewVolume"].Value.VisitJSON(v, openapi3.EnableJSONSchema2020())
		if (err == nil) != want {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestServedOpenAPIIsTheGeneratedOneWithTheVersion(t *testing.T) {
	if os.Getenv("UPDATE") != "" {
		return // This test program has embedded the document from before the update.
	}

	w := newWorld(t)
	generated, err := w.a.server.openAPI()
	if err != nil {
		t.Fatal(err)
	}

	var served rawResponse
	if err := w.client(t, w.as.URL).call(t.Context(), http.MethodGet, "/v1/openapi.json", nil, &served); err != nil {
		t.Fatal(err)
	}

	if !bytes.Equal(served, generated) {
		t.Errorf("the served document has %d bytes, want exactly the %d generated ones", len(served), len(generated))
	}
}

// TestOpenAPINames compares the names of all schemas and operations with testdata/openapi_names.txt. Generated clients
// use these names, and those of schemas come from Go types. UPDATE=1 writes the file; it may gain lines, but must not
// lose any.
func TestOpenAPINames(t *testing.T) {
	const file = "testdata/openapi_names.txt"
	b, err := newWorld(t).a.server.openAPI()
	if err != nil {
		t.Fatal(err)
	}
	var doc struct {
		Paths      map[string]map[string]struct{ OperationID string }
		Components struct{ Schemas map[string]json.RawMessage }
	}
	if err := json.Unmarshal(b, &doc); err != nil {
		t.Fatal(err)
	}
	var names []string
	for name := range doc.Components.Schemas {
		names = append(names, "schema "+name)
	}
	for _, methods := range doc.Paths {
		for _, operation := range methods {
			names = append(names, "operation "+operation.OperationID)
		}
	}
	slices.Sort(names)
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(strings.Join(names, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pinned := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, name := range pinned {
		if !slices.Contains(names, name) {
			t.Errorf("%s is gone, but generated clients use it", name)
		}
	}
	for _, name := range names {
		if !slices.Contains(pinned, name) {
			t.Errorf("%s lacks %q (UPDATE=1 writes it)", file, name)
		}
	}
}
